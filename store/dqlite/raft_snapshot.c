/* When Raft takes a snapshot, and how much of the log it keeps (docs/adr/0040). dqlite's API sets both as fixed numbers of
 * entries. But a snapshot rewrites all data, and one entry can have many megabytes, so both also go by bytes here. */
#include "store/shim/raft_snapshot.h"

#include "core/base/str.h"

#include <limits.h>
#include <stdlib.h>

#include <src/raft/log.h>
#include <src/raft/uv.h>
#include <src/server.h>

#define MAX_ENTRIES        32768              /* bounds the replay at a start */
#define BULK_BYTES         ((size_t)16 << 20) /* so much is worth a snapshot, however few entries it is */
#define TRAILING_MAX_BYTES ((size_t)32 << 20)
#define TRAILING_MIN       4 /* as in dqlite's API */

struct raft_snapshot_policy {
	struct raft_fsm fsm; /* first: Raft calls this one */
	struct raft_fsm *inner;
	struct raft *raft;
	unsigned threshold, trailing; /* as configured */
	size_t snapshot_bytes;        /* of the latest */
	size_t log_bytes, entries;    /* applied since */
};

static struct raft_snapshot_policy *policy_of(struct raft_fsm *fsm)
{
	return (struct raft_snapshot_policy *)fsm;
}

static void note_snapshot(struct raft_snapshot_policy *p, size_t bytes)
{
	p->snapshot_bytes = bytes;
	p->log_bytes = p->entries = 0;
	p->raft->snapshot.threshold = UINT_MAX;
}

/* Once the log is as large as the latest snapshot, another one at most doubles what has been written. */
static bool is_due(const struct raft_snapshot_policy *p)
{
	return p->entries >= MAX_ENTRIES ||
	       (p->log_bytes >= p->snapshot_bytes && (p->entries >= p->threshold || p->log_bytes >= BULK_BYTES));
}

static unsigned count_trailing(const struct raft_snapshot_policy *p)
{
	size_t bytes = 0;
	unsigned count;

	for (count = 0; count < p->trailing && count < p->raft->last_applied; count++) {
		const struct raft_entry *entry = logGet(p->raft->log, p->raft->last_applied - count);

		bytes += entry != NULL ? entry->buf.len : 0;
		if (bytes > TRAILING_MAX_BYTES)
			return count > TRAILING_MIN ? count : TRAILING_MIN;
	}
	return p->trailing;
}

static int apply(struct raft_fsm *fsm, const struct raft_buffer *buf)
{
	struct raft_snapshot_policy *p = policy_of(fsm);

	p->log_bytes += buf->len;
	p->entries++;
	p->raft->snapshot.threshold = is_due(p) ? 1 : UINT_MAX;
	return p->inner->apply(p->inner, buf);
}

static int take(struct raft_fsm *fsm, struct raft_buffer *bufs[], unsigned *count)
{
	struct raft_snapshot_policy *p = policy_of(fsm);
	int rc = p->inner->snapshot(p->inner, bufs, count);
	size_t bytes = 0;

	if (rc != 0)
		return rc;
	for (unsigned i = 0; i < *count; i++)
		bytes += (*bufs)[i].len;
	note_snapshot(p, bytes);
	p->raft->snapshot.trailing = count_trailing(p);
	return 0;
}

static int restore(struct raft_fsm *fsm, struct raft_buffer *buf)
{
	struct raft_snapshot_policy *p = policy_of(fsm);

	note_snapshot(p, buf->len);
	return p->inner->restore(p->inner, buf);
}

struct raft_snapshot_policy *raft_snapshot_policy_new(struct dqlite_node *n, bool is_embedded)
{
	struct raft_snapshot_policy *p = mem_alloc(sizeof *p);

	*p = (struct raft_snapshot_policy){.fsm = n->raft_fsm,
	                                   .inner = &n->raft_fsm,
	                                   .raft = &n->raft,
	                                   .threshold = n->raft.snapshot.threshold,
	                                   .trailing = n->raft.snapshot.trailing};
	if (is_embedded) { /* no follower needs the entries before a snapshot */
		struct uv *uv = n->raft_io.impl;

		p->trailing = TRAILING_MIN;
		uv->max_trailing_bytes = 0;
	}
	p->fsm.apply = apply;
	p->fsm.snapshot = take;
	p->fsm.restore = restore;
	n->raft.fsm = &p->fsm;
	return p;
}

void raft_snapshot_policy_free(struct raft_snapshot_policy *p)
{
	free(p);
}

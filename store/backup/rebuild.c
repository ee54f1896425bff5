#include "store/backup/rebuild.h"

#include "core/base/file.h"
#include "core/base/random.h"
#include "core/base/save.h"
#include "core/base/try.h"
#include "store/backup/restore.h"
#include "store/backup/salvage.h"
#include "store/node/node_damage.h"
#include "store/node/node_dqlite.h"
#include "store/node/node_integrity.h"
#include "store/shim/connection.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define LATENCY_MS 20
#define LEADER_MS  30000
#define DATABASES  2

static const char *const names[DATABASES] = {"config", "mha"};

struct rebuild {
	struct node_dqlite_params node; /* of the copy */
	char kept[PATH_MAX - 32];       /* the directory for the originals */
	char local[DQLITE_LOCAL_CAP];
	bool is_applied, is_corrupt;
	struct err findings[DATABASES];
	struct backup_db sources[DATABASES];
	struct buf *report;
};

static void rebuild_done(struct rebuild *r)
{
	for (int i = 0; i < DATABASES; i++)
		backup_db_close(&r->sources[i]);
}

static int keep_file(const struct rebuild *r, const char *name, const char *suffix, const void *data, size_t bytes,
                     struct err *e)
{
	char path[PATH_MAX];

	TRY(file_make_dirs(r->kept, 0700, e));
	snprintf(path, sizeof path, "%s/%s%s", r->kept, name, suffix);
	TRY(save_sync_parent(r->kept, e));
	return save_file(path, data, bytes, 0600, e);
}

static int keep_rejected(const struct rebuild *r, int i, struct err *e)
{
	sqlite3_int64 bytes = 0;
	AUTO(sqlite3_free_local) char *data = (char *)sqlite3_serialize(r->sources[i].db, SALVAGE_REJECTED, &bytes, 0);

	if (data == NULL && bytes != 0)
		return err_set(e, ERR_NOMEM, "out of memory for the rejected rows");
	return keep_file(r, names[i], ".rejected.sqlite", data, (size_t)bytes, e);
}

static int salvage(struct rebuild *r, int i, void *image, size_t bytes, struct err *e)
{
	if (r->is_applied)
		TRY(keep_file(r, names[i], ".sqlite", image, bytes, e));
	TRY(salvage_database(image, bytes, &r->sources[i], r->report, e));
	if (r->is_applied)
		TRY(keep_rejected(r, i, e));
	return ERR_OK;
}

static int read_source(struct rebuild *r, int i, struct dq_sync *s, struct err *e)
{
	void *image;
	size_t bytes;

	TRY(dq_sync_dump(s, names[i], &image, &bytes, e));
	if (r->findings[i].code == ERR_OK)
		return backup_db_open(image, bytes, &r->sources[i], e); /* takes image */

	AUTO(free_local) void *corrupt = image;
	buf_printf(r->report, "Database %s is corrupt: %s. A repair copies its readable rows:\n", names[i],
	           r->findings[i].text);
	if (salvage(r, i, corrupt, bytes, e) != ERR_OK)
		return err_wrap(e, "database %s is corrupt", names[i]);
	return ERR_OK;
}

/* Leaves the copy unfit for any other use. */
static int read_sources(struct rebuild *r, struct err *e)
{
	AUTO(node_dqlite_stop_local) struct node_dqlite *node = NULL;

	TRY(node_dqlite_take_over(&r->node, e));
	TRY(node_dqlite_start_private(&r->node, &node, e));

	/* A commit shows that the whole log is applied. */
	AUTO(dq_sync_free_local) struct dq_sync *s = dq_sync_new(r->node.local, "scratch");
	TRY(dq_sync_wait_leader(s, r->node.id, LEADER_MS, e));
	TRY(dq_sync_exec(s, "CREATE TABLE barrier (a)", NULL, 0, e));

	for (int i = 0; i < DATABASES; i++) {
		int found = node_integrity_check(node_dqlite_node(node), names[i], 0, NULL, NULL, &r->findings[i]);

		if (found == NODE_INTEGRITY_CORRUPT)
			r->is_corrupt = true;
		else if (found != ERR_OK)
			return err_set(e, ERR_IO, "could not check database %s: %s", names[i], r->findings[i].text);
	}
	for (int i = 0; r->is_corrupt && i < DATABASES; i++)
		TRY(read_source(r, i, s, e));
	return ERR_OK;
}

static int write_store(const struct rebuild *r, struct err *e)
{
	struct restore_progress progress = {0};
	AUTO(node_dqlite_stop_local) struct node_dqlite *node = NULL;

	TRY(file_remove_tree(r->node.dir, true, e));
	TRY(file_make_dirs(r->node.dir, 0700, e));
	TRY(node_dqlite_bootstrap(&r->node, e));
	TRY(node_dqlite_start_private(&r->node, &node, e));
	for (int i = 0; i < DATABASES; i++) {
		AUTO(dq_sync_free_local) struct dq_sync *s = dq_sync_new(r->node.local, names[i]);

		TRY(dq_sync_wait_leader(s, r->node.id, LEADER_MS, e));
		TRY(restore_load(&r->sources[i], s, &progress, e));
		TRY(restore_compare(node_dqlite_node(node), &r->sources[i], names[i], e));
		if (i == 0)
			TRY(restore_interrupt_histories(s, e));
	}
	return ERR_OK;
}

static int run(struct rebuild *r, const struct node_disk *d, const char *copy, struct err *e)
{
	uint64_t socket_number; /* not the id, which a copy of an embedded store shares */
	unsigned number = 0;

	do
		snprintf(r->kept, sizeof r->kept, "%s/corrupt.%u", d->data_parent, ++number);
	while (access(r->kept, F_OK) == 0);
	random_fill(&socket_number, sizeof socket_number);
	r->node = (struct node_dqlite_params){.id = d->identity.id,
	                                      .address = d->identity.address,
	                                      .dir = copy,
	                                      .local = node_dqlite_local_address(socket_number, r->local),
	                                      .latency_ms = LATENCY_MS,
	                                      .has_peers = node_disk_has_peers(d)};
	TRY(read_sources(r, e));
	if (!r->is_corrupt)
		return ERR_OK;
	buf_printf(r->report, "It keeps the original and the rejected rows in %s.\n", r->kept);
	if (r->is_applied)
		TRY(write_store(r, e));
	return ERR_OK;
}

int rebuild_copy(const struct node_disk *d, const char *copy, struct buf *report, struct err *e)
{
	AUTO(rebuild_done) struct rebuild r = {.is_applied = true, .report = report};
	int rc = run(&r, d, copy, e);

	if (rc == ERR_OK && r.is_corrupt)
		return ERR_OK;
	node_disk_drop_copy(copy);
	TRY(rc);
	return err_set(e, ERR_REFUSED, "this node's databases are intact and need no repair; nothing was changed");
}

static int replace_data(const struct rebuild *r, const struct node_disk *d, struct err *e)
{
	char aside[PATH_MAX];

	assert(r->is_corrupt);
	if (node_disk_has_peers(d))
		return err_set(e, ERR_REFUSED,
		               "a database is corrupt, and one node of a cluster cannot be repaired alone: see "
		               "corrupt-store.md for `mhad recover --repair`; nothing was changed");
	if (unlink(d->marks_path) != 0 && errno != ENOENT) /* it describes the old log */
		return err_sys(e, errno, "cannot remove %s", d->marks_path);
	assert(r->is_applied); /* so write_store has filled the copy */
	snprintf(aside, sizeof aside, "%s/raft", r->kept);
	return node_damage_exchange(d, r->node.dir, aside, e);
}

static int repair_on_copy(struct node_disk *d, bool is_applied, char ret_copy[PATH_MAX], struct buf *report, struct err *e)
{
	AUTO(rebuild_done) struct rebuild r = {.is_applied = is_applied && !node_disk_has_peers(d), .report = report};

	TRY(node_disk_copy_data(d, ret_copy, e));
	TRY(run(&r, d, ret_copy, e));
	if (r.is_corrupt && is_applied)
		TRY(replace_data(&r, d, e));
	return ERR_OK;
}

int rebuild_repair(struct node_disk *d, bool is_applied, struct buf *report, struct err *e)
{
	char copy[PATH_MAX];

	node_disk_follow_link(d);
	TRY(node_damage_repair(d, is_applied, report, e));
	if (report->len > 0 || !node_disk_has_data(d))
		return ERR_OK;

	int rc = repair_on_copy(d, is_applied, copy, report, e);
	node_disk_drop_copy(copy);
	return rc;
}

#include "store/shim/raft_scrub.h"

#include "core/base/str.h"
#include "store/dqlite/raft_pages.h"
#include "store/shim/raft_file.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <src/raft/log.h>
#include <src/raft/replication.h>
#include <src/raft/uv.h>
#include <src/raft/uv_encoding.h>
#include <src/server.h>

#define WINDOW_BYTES ((size_t)64 << 10) /* of an open segment at a time, unless a batch is larger */
#define POLL_US      10000

/* dqlite declares it in no header. */
int uvLoadEntriesBatch(const struct raft_buffer *content, struct raft_entry **entries, unsigned *n_entries, size_t *offset,
                       bool *last, char errmsg[RAFT_ERRMSG_BUF_SIZE]);

/* What the node believes to be on its disk. */
struct belief {
	struct uvMetadata metadata;
	raft_index index; /* stored and committed */
	raft_index snapshot_index;
	bool is_snapshotting;
	bool is_failing; /* a write is being retried */
};

struct listing {
	struct uvSnapshotInfo *snapshots;
	struct uvSegmentInfo *segments; /* the closed ones first */
	size_t snapshot_count, segment_count;
};

static const char *dir_of(const struct raft_scrub *f)
{
	return f->node->config.raft_dir;
}

static void belief_cb(struct dqlite_node *n, void *arg)
{
	const struct raft *r = &n->raft;
	const struct uv *uv = n->raft_io.impl;
	struct belief *b = arg;

	b->metadata = uv->metadata;
	b->index = r->commit_index < r->last_stored ? r->commit_index : r->last_stored;
	b->snapshot_index = logSnapshotIndex(r->log);
	b->is_snapshotting = r->snapshot.put.data != NULL;
	b->is_failing = n->raft_io.disk_errno != 0 || uv->retries[UV__OP_METADATA].errnum != 0;
}

static struct belief ask_node(const struct raft_scrub *f)
{
	struct belief b = {0};

	raft_pages_call(f->node, belief_cb, &b);
	return b;
}

/* --- reading --- */

static int list(const struct raft_scrub *f, struct listing *ret, struct err *e)
{
	char text[RAFT_ERRMSG_BUF_SIZE] = "";

	if (UvList(dir_of(f), &ret->snapshots, &ret->snapshot_count, &ret->segments, &ret->segment_count, text) == 0)
		return ERR_OK;
	*ret = (struct listing){0};
	return err_set(e, ERR_IO, "could not list %s: %s", dir_of(f), text);
}

static void listing_done(struct listing *l)
{
	raft_free(l->snapshots);
	raft_free(l->segments);
}

/* The next read comes from the disk, not from the page cache. */
static int open_uncached(const struct raft_scrub *f, const char *name)
{
	char path[PATH_MAX];
	int fd;

	snprintf(path, sizeof path, "%s/%s", dir_of(f), name);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd >= 0)
		(void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
	return fd;
}

/* Cached pages would slow down dqlite's direct writes. */
static void close_uncached(int fd)
{
	(void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
	close(fd);
}

static int read_error(const char *name, struct err *e)
{
	int code = errno;

	if (code == EIO || code == EBADMSG || code == EUCLEAN)
		return err_set(e, RAFT_FILE_DAMAGED, "%s: %s", name, strerror(code));
	return err_set(e, code == ENOENT ? ERR_NOTFOUND : ERR_IO, "%s: %s", name, strerror(code));
}

/* --- files that no longer change --- */

static int check_file(struct raft_scrub *f, const char *name, struct err *e)
{
	int fd, rc;

	if (f->is_canceled)
		return err_set(e, ERR_REFUSED, "the store is stopping");
	fd = open_uncached(f, name);
	if (fd < 0)
		return read_error(name, e);
	f->bytes += (uint64_t)lseek(fd, 0, SEEK_END);
	rc = raft_file_check(dir_of(f), name, e);
	close_uncached(fd);
	return rc;
}

static int check_snapshot(struct raft_scrub *f, struct uvSnapshotInfo *s, struct err *e)
{
	char name[UV__FILENAME_LEN];
	int rc = check_file(f, s->filename, e);

	uvSnapshotFilenameOf(s, name);
	return rc == ERR_OK ? check_file(f, name, e) : rc;
}

/* Raft deletes files meanwhile. check_sequence finds those that it still needs. */
static int check_closed(struct raft_scrub *f, struct err *e)
{
	struct listing l;
	int rc = list(f, &l, e);

	for (size_t i = 0; (rc == ERR_OK || rc == ERR_NOTFOUND) && i < l.snapshot_count; i++)
		rc = check_snapshot(f, &l.snapshots[i], e);
	for (size_t i = 0; (rc == ERR_OK || rc == ERR_NOTFOUND) && i < l.segment_count && !l.segments[i].is_open; i++)
		rc = check_file(f, l.segments[i].filename, e);
	listing_done(&l);
	return rc == ERR_NOTFOUND ? ERR_OK : rc;
}

/* --- files that do --- */

/* Adds the entries of the intact batches at the start of content to *index. Returns their size. */
static size_t count_batches(const struct raft_buffer *content, raft_index *index)
{
	char text[RAFT_ERRMSG_BUF_SIZE];
	struct raft_entry *entries;
	size_t offset = 0, intact = 0;
	unsigned count;
	bool is_last = false;

	while (!is_last && uvLoadEntriesBatch(content, &entries, &count, &offset, &is_last, text) == 0) {
		raft_free(entries);
		*index += count;
		intact = offset;
	}
	return intact;
}

/* Advances *index until it reaches goal or the intact batches end. What lies beyond goal may be half written. */
static int walk_open(struct raft_scrub *f, const char *name, raft_index goal, raft_index *index, struct err *e)
{
	size_t window = WINDOW_BYTES, offset = sizeof(uint64_t);
	uint64_t format = 0;
	void *data = NULL;
	int fd = open_uncached(f, name), rc = ERR_OK;

	if (fd < 0)
		return read_error(name, e);
	if (pread(fd, &format, sizeof format, 0) < 0)
		rc = read_error(name, e);
	while (le64toh(format) == UV__DISK_FORMAT && *index < goal) {
		ssize_t len;
		size_t intact;

		data = mem_resize(data, window);
		len = pread(fd, data, window, (off_t)offset);
		if (len < 0) {
			rc = read_error(name, e);
			break;
		}
		intact = count_batches(&(struct raft_buffer){.base = data, .len = (size_t)len}, index);
		offset += intact;
		if ((size_t)len < window)
			break;
		if (intact == 0)
			window *= 2;
	}
	f->bytes += offset;
	free(data);
	close_uncached(fd);
	return rc;
}

static int check_sequence(struct raft_scrub *f, const struct listing *l, const struct belief *b, struct err *e)
{
	const char *first_open = NULL;
	raft_index end = 0;
	int rc = ERR_OK;

	if (l->snapshot_count > 0)
		end = l->snapshots[l->snapshot_count - 1].index;
	if (end < b->snapshot_index && b->index != 0)
		return err_set(e, RAFT_FILE_DAMAGED, "the snapshot of log entry %" PRIu64 " is missing", b->snapshot_index);
	for (size_t i = 0; rc == ERR_OK && i < l->segment_count && end < b->index; i++) {
		const struct uvSegmentInfo *s = &l->segments[i];

		if (s->is_open) {
			first_open = first_open != NULL ? first_open : s->filename;
			rc = walk_open(f, s->filename, b->index, &end, e);
		} else if (s->first_index > end + 1) {
			break;
		} else if (s->end_index > end) {
			end = s->end_index;
		}
	}
	if (rc != ERR_OK || end >= b->index)
		return rc;
	if (first_open != NULL)
		return err_set(e, RAFT_FILE_DAMAGED, "log entries in or before %s are damaged or missing", first_open);
	return err_set(e, RAFT_FILE_DAMAGED, "log entry %" PRIu64 " is missing", end + 1);
}

/* These files have no checksum. Versions alternate between the two, and a start takes the higher one. */
static int check_metadata(const struct raft_scrub *f, unsigned number, const struct uvMetadata *m, struct err *e)
{
	const uint64_t expected[] = {htole64(UV__DISK_FORMAT), htole64(m->version), htole64(m->term), htole64(m->voted_for)};
	uint64_t found[5] = {0};
	bool is_current = m->version != 0 && m->version % 2 == number % 2;
	char name[32];
	ssize_t len;
	int fd, rc = ERR_OK;

	snprintf(name, sizeof name, "metadata%u", number);
	fd = open_uncached(f, name);
	if (fd < 0 && errno != ENOENT)
		return read_error(name, e);
	if (fd < 0)
		return is_current ? err_set(e, RAFT_FILE_DAMAGED, "%s is missing", name) : ERR_OK;
	len = read(fd, found, sizeof found);
	if (len < 0)
		rc = read_error(name, e);
	else if (len != sizeof expected || found[0] != expected[0] ||
	         (is_current ? memcmp(found, expected, sizeof expected) != 0 : le64toh(found[1]) >= m->version))
		rc = err_set(e, RAFT_FILE_DAMAGED, "%s differs from what was written", name);
	close(fd);
	return rc;
}

static bool has_changed(const struct raft_scrub *f, const struct listing *l, const struct belief *b)
{
	struct listing now;
	bool is_same = list(f, &now, NULL) == ERR_OK && now.segment_count == l->segment_count;
	struct belief later = ask_node(f);

	for (size_t i = 0; is_same && i < l->segment_count; i++)
		is_same = strcmp(now.segments[i].filename, l->segments[i].filename) == 0;
	listing_done(&now);
	return !is_same || b->is_snapshotting || later.is_snapshotting || later.snapshot_index != b->snapshot_index ||
	       b->is_failing || later.is_failing || later.metadata.version != b->metadata.version;
}

static int check_current(struct raft_scrub *f, struct err *e)
{
	struct belief b = ask_node(f);
	struct listing l;
	int rc = list(f, &l, e);

	if (rc == ERR_OK)
		rc = check_sequence(f, &l, &b, e);
	for (unsigned number = 1; rc == ERR_OK && number <= 2; number++)
		rc = check_metadata(f, number, &b.metadata, e);
	if (rc == RAFT_FILE_DAMAGED && has_changed(f, &l, &b))
		rc = err_set(e, ERR_REFUSED, "the files changed while they were read");
	listing_done(&l);
	return rc;
}

int raft_scrub_check(struct raft_scrub *f, struct err *e)
{
	int rc;

	f->bytes = 0;
	rc = check_closed(f, e);
	return rc == ERR_OK ? check_current(f, e) : rc;
}

/* --- rewriting --- */

/* Sets *arg to the snapshot's index if it has begun. */
static void rewrite_cb(struct dqlite_node *n, void *arg)
{
	struct raft *r = &n->raft;
	raft_index *ret_index = arg;

	for (int file = 0; file < 2; file++)
		if (r->io->set_vote(r->io, r->voted_for) != 0)
			return;
	UvPrepareDiscardPool(r->io->impl); /* they may have been deleted too */
	if (replicationTakeSnapshot(r) == 0)
		*ret_index = r->last_applied;
}

static int remove_file(const struct raft_scrub *f, const char *name, struct err *e)
{
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/%s", dir_of(f), name);
	if (unlink(path) != 0 && errno != ENOENT)
		return err_sys(e, errno, "could not remove %s", path);
	return ERR_OK;
}

/* Oldest first, so that a crash leaves no gap. A file that a crash brings back is not needed by the next start. */
static int remove_covered(const struct raft_scrub *f, const struct listing *l, const struct uvSnapshotInfo *kept, struct err *e)
{
	char name[UV__FILENAME_LEN];
	int rc = ERR_OK;

	for (size_t i = 0; rc == ERR_OK && i < l->snapshot_count && l->snapshots[i].index <= kept->index; i++) {
		if (&l->snapshots[i] == kept)
			continue;
		uvSnapshotFilenameOf(&l->snapshots[i], name);
		rc = remove_file(f, l->snapshots[i].filename, e);
		if (rc == ERR_OK)
			rc = remove_file(f, name, e);
	}
	for (size_t i = 0; rc == ERR_OK && i < l->segment_count; i++)
		if (!l->segments[i].is_open && l->segments[i].end_index <= kept->index)
			rc = remove_file(f, l->segments[i].filename, e);
	return rc;
}

int raft_scrub_rewrite(struct raft_scrub *f, struct err *e)
{
	const struct uvSnapshotInfo *kept = NULL;
	raft_index index = 0;
	struct listing l;
	int rc;

	raft_pages_call(f->node, rewrite_cb, &index);
	while (!f->is_canceled && ask_node(f).is_snapshotting)
		usleep(POLL_US);
	if (index == 0 || ask_node(f).snapshot_index < index)
		return err_set(e, ERR_IO, "could not write a snapshot");
	rc = list(f, &l, e);
	for (size_t i = 0; kept == NULL && i < l.snapshot_count; i++)
		if (l.snapshots[i].index == index && check_snapshot(f, &l.snapshots[i], e) == ERR_OK)
			kept = &l.snapshots[i];
	if (kept != NULL)
		rc = remove_covered(f, &l, kept, e);
	else if (rc == ERR_OK)
		rc = err_set(e, ERR_IO, "could not read the new snapshot back");
	listing_done(&l);
	return rc;
}

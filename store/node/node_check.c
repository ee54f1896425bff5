#include "store/node/node_check.h"

#include "core/base/log.h"
#include "core/base/save.h"
#include "core/base/try.h"
#include "store/shim/raft_file.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FAULT_CAP 160

struct file {
	struct raft_file r;    /* r.first of an open segment is 0 until its place is known */
	char fault[FAULT_CAP]; /* "": none was found */
	bool is_dropped;
};

struct node_check {
	const char *dir;
	bool has_peers;
	struct file *files;
	size_t count;
	uint64_t snapshot_index, snapshot_term; /* of the newest good snapshot; 0: there is none */
	uint64_t end_index;                     /* where the unbroken sequence ends */
	uint64_t known_index;                   /* how far it must reach */
	uint64_t new_term;                      /* not 0: the metadata files are replaced */
	char damage[2 * FAULT_CAP];             /* the first that was found */
};

__attribute__((format(printf, 2, 3))) static void report(struct node_check *c, const char *format, ...)
{
	va_list args;

	if (c->damage[0] != '\0')
		return;
	va_start(args, format);
	vsnprintf(c->damage, sizeof c->damage, format, args);
	va_end(args);
}

static void raise_to(uint64_t *value, uint64_t min)
{
	if (*value < min)
		*value = min;
}

/* Iterates from the last file, for f == NULL, to the first. */
static struct file *previous(const struct node_check *c, struct file *f)
{
	if (f == NULL)
		f = c->files + c->count;
	return f > c->files ? f - 1 : NULL;
}

static bool is_segment(const struct file *f)
{
	return f->r.kind == RAFT_FILE_CLOSED || f->r.kind == RAFT_FILE_OPEN;
}

static bool is_in_log(const struct file *f)
{
	return is_segment(f) && f->r.first != 0 && !f->is_dropped;
}

/* --- reading --- */

static int compare_files(const void *left, const void *right)
{
	const struct raft_file *a = left, *b = right;

	if (a->first != b->first)
		return a->first < b->first ? -1 : 1;
	if (a->last != b->last)
		return a->last < b->last ? -1 : 1;
	return strverscmp(a->name, b->name);
}

/* Puts the files of each kind in order, oldest first. */
static void sort_files(struct node_check *c)
{
	qsort(c->files, c->count, sizeof *c->files, compare_files);
}

static int list_files(struct node_check *c, struct err *e)
{
	struct dirent **entries;
	int count = scandir(c->dir, &entries, NULL, NULL);

	if (count < 0)
		return err_sys(e, errno, "cannot read %s", c->dir);
	c->files = mem_alloc(((size_t)count + 1) * sizeof *c->files);
	for (int i = 0; i < count; i++) {
		if (raft_file_parse(entries[i]->d_name, &c->files[c->count].r))
			c->count++;
		free(entries[i]);
	}
	free(entries);
	sort_files(c);
	return 0;
}

static int read_file(const struct node_check *c, struct file *f, struct err *e)
{
	struct err cause = ERR_INIT;
	int rc = raft_file_read(c->dir, &f->r, &cause);

	if (rc == RAFT_FILE_DAMAGED)
		STR_COPY(f->fault, cause.text);
	else if (f->r.read_errno == EACCES)
		return err_set(e, ERR_IO, "%s/%s is not accessible to user id %u: make that user its owner", c->dir, f->r.name,
		               (unsigned)geteuid());
	else if (rc != 0)
		return err_set(e, ERR_IO, "%s", cause.text);
	return 0;
}

static struct file *find_meta(const struct node_check *c, const struct file *snapshot)
{
	for (struct file *f = c->files; f < c->files + c->count; f++)
		if (f->r.kind == RAFT_FILE_SNAPSHOT_META && f->r.last == snapshot->r.last && f->r.term == snapshot->r.term &&
		    f->r.number == snapshot->r.number)
			return f;
	return NULL;
}

/* A snapshot gets its name when it is complete, and after its .meta file. So a bad one is never the result of a crash. */
static int choose_snapshot(struct node_check *c, struct err *e)
{
	for (struct file *f = previous(c, NULL); f != NULL; f = previous(c, f)) {
		struct file *meta;

		if (f->r.kind != RAFT_FILE_SNAPSHOT)
			continue;
		raise_to(&c->known_index, f->r.last);
		meta = find_meta(c, f);
		TRY(read_file(c, f, e));
		if (meta != NULL)
			TRY(read_file(c, meta, e));
		if (meta == NULL)
			snprintf(f->fault, sizeof f->fault, "%s.meta is missing", f->r.name);
		else if (meta->fault[0] != '\0')
			STR_COPY(f->fault, meta->fault);
		if (f->fault[0] == '\0') {
			c->snapshot_index = f->r.last;
			c->snapshot_term = f->r.term;
			return 0;
		}
		f->is_dropped = true; /* dqlite removes a .meta file that is left alone */
	}
	return 0;
}

static int read_others(struct node_check *c, struct err *e)
{
	for (struct file *f = c->files; f < c->files + c->count; f++) {
		if (f->r.kind == RAFT_FILE_SNAPSHOT || f->r.kind == RAFT_FILE_SNAPSHOT_META)
			continue;
		f->r.probe_index = c->snapshot_index;
		if (read_file(c, f, e) != 0)
			return ERR_IO;
		if (f->r.kind == RAFT_FILE_COMMITTED)
			raise_to(&c->known_index, f->r.last);
	}
	return 0;
}

/* --- open segments of version 0.1 ---
 *
 * They have no stamp. If that version failed to close one, it went on and closed later ones, so an open segment is not always
 * the end of the log. */

static void place(struct file *f, uint64_t first)
{
	f->r.first = first;
	f->r.last = first + f->r.count - 1;
}

static bool is_unplaced(const struct file *f)
{
	return f->r.kind == RAFT_FILE_OPEN && f->r.count > 0 && f->r.first == 0;
}

/* closed: the newest closed segment, or NULL. */
static bool is_after_closed(const struct node_check *c, const struct file *open, const struct file *closed)
{
	bool is_finished = open->r.good_bytes == open->r.bytes; /* closing begins by cutting off the unused space */
	bool is_newer = closed == NULL || open->r.modified_ns >= closed->r.modified_ns;
	bool has_later_data = false, has_hole = false;
	uint64_t number = open->r.number;

	for (struct file *f = c->files; f < c->files + c->count; f++) {
		if (f->r.kind != RAFT_FILE_OPEN || f->r.number <= open->r.number)
			continue;
		has_later_data |= f->r.count > 0;
		has_hole |= f->r.number != ++number;
	}
	/* A snapshot closes the current segment. If that failed, the snapshot does not tell where the segment begins. */
	if (closed == NULL && c->snapshot_index > 0)
		return !is_finished && !has_later_data;
	/* Spare segments have the next numbers. If none is missing, no later segment was closed. */
	if (number > open->r.number && !has_hole)
		return !is_finished || is_newer;
	return !is_finished && !has_later_data && is_newer;
}

/* The last index before `first` that the log has or does not need. */
static uint64_t find_previous_index(const struct node_check *c, uint64_t first)
{
	uint64_t index = 0;

	for (struct file *f = c->files; f < c->files + c->count; f++)
		if (is_in_log(f) && f->r.last < first)
			raise_to(&index, f->r.last);
	if (index == 0 && c->snapshot_index < first)
		return c->snapshot_index;
	return index;
}

/* Places the newest stale segments in front of `first`, if they fill the gap there exactly. */
static void fill_gap(struct node_check *c, uint64_t first, const struct file *closed)
{
	uint64_t before = find_previous_index(c, first), sum = 0;

	for (struct file *f = previous(c, NULL); f != NULL; f = previous(c, f))
		if (before + sum + 1 < first && is_unplaced(f) && !is_after_closed(c, f, closed))
			sum += f->r.count;
	if (before + sum + 1 != first)
		return;
	for (struct file *f = previous(c, NULL); f != NULL; f = previous(c, f)) {
		if (before + 1 < first && is_unplaced(f) && !is_after_closed(c, f, closed)) {
			first -= f->r.count;
			place(f, first);
		}
	}
}

static void place_unstamped(struct node_check *c, const struct file *closed)
{
	uint64_t end = closed != NULL ? closed->r.last : c->snapshot_index;
	const struct file *torn = NULL;

	for (struct file *f = previous(c, NULL); f != NULL; f = previous(c, f))
		if (f->r.kind == RAFT_FILE_CLOSED)
			fill_gap(c, f->r.first, closed);
	for (struct file *f = c->files; f < c->files + c->count; f++) {
		if (is_unplaced(f) && torn != NULL) {
			report(c, "%s is damaged after byte %" PRIu64 ", and later commits follow", torn->r.name,
			       torn->r.good_bytes);
			return;
		}
		if (f->r.is_torn)
			torn = f;
		if (!is_unplaced(f))
			continue;
		if (!is_after_closed(c, f, closed)) {
			report(c, "%s was left open after a disk error, and its place in the log is not certain", f->r.name);
			/* A repair goes by the modification times. */
			if (closed != NULL && f->r.modified_ns < closed->r.modified_ns)
				continue;
		} else if (end < c->snapshot_index && (f->r.good_bytes < f->r.bytes || end + f->r.count < c->snapshot_index)) {
			report(c, "the log file before %s is missing", f->r.name);
			return;
		}
		place(f, end + 1);
		end = f->r.last;
	}
}

/* A start of that version has closed a stale segment as the newest one. The gap that it belongs in is still there. */
static void find_misplaced(struct node_check *c)
{
	uint64_t end = 0, gap = 0;

	for (struct file *f = c->files; f < c->files + c->count; f++) {
		if (!is_in_log(f))
			continue;
		if (gap > 0 && f->r.stamp == 0 && f->r.count == gap && f->r.first > c->snapshot_index) {
			snprintf(f->fault, sizeof f->fault, "%s seems to repeat earlier log entries", f->r.name);
			f->r.count = 0;
		}
		if (end > 0 && f->r.first > end + 1)
			gap = f->r.first - end - 1;
		end = f->r.last;
	}
}

/* --- the sequence --- */

static void place_open_segments(struct node_check *c)
{
	const struct file *closed = NULL;

	for (struct file *f = c->files; f < c->files + c->count; f++)
		if (f->r.kind == RAFT_FILE_CLOSED)
			closed = f;
	for (struct file *f = c->files; f < c->files + c->count; f++)
		if (is_unplaced(f) && f->r.stamp != 0)
			place(f, raft_file_first_index(&f->r, c->known_index));
	place_unstamped(c, closed);
	for (struct file *f = c->files; f < c->files + c->count; f++) {
		if (f->r.kind == RAFT_FILE_OPEN && f->fault[0] != '\0')
			report(c, "%s", f->fault);
		if (is_segment(f) && f->r.first == 0)
			f->is_dropped = true;
	}
	sort_files(c);
}

/* Completes the two operations in which a follower replaces entries that were never committed. */
static void drop_replaced(struct node_check *c)
{
	bool is_other_log = false;
	uint64_t first = 0, last = 0;

	/* The installation of a snapshot writes it, and then removes the whole log. */
	for (struct file *f = c->files; f < c->files + c->count; f++)
		is_other_log |= f->r.probe_term != 0 && f->r.probe_term != c->snapshot_term;
	/* A truncation writes a shorter copy of a segment, and then removes the original. */
	for (struct file *f = c->files; f < c->files + c->count; f++) {
		if (!is_in_log(f))
			continue;
		if (f->r.kind == RAFT_FILE_OPEN) { /* a copy of a running store can have a segment under both names */
			f->is_dropped = f->r.first == first && f->r.last == last;
			continue;
		}
		f->is_dropped = is_other_log || f->r.first == first;
		first = f->r.first;
		last = f->r.last;
	}
}

static void report_gap(struct node_check *c, uint64_t last)
{
	for (struct file *f = c->files; f < c->files + c->count; f++)
		if (f->r.kind == RAFT_FILE_SNAPSHOT && f->is_dropped && f->r.last > c->end_index)
			report(c, "%s, and the log does not replace it", f->fault);
	for (struct file *f = c->files; f < c->files + c->count; f++)
		if (f->r.is_torn && f->r.last == c->end_index)
			report(c, "%s is damaged after byte %" PRIu64 ", within committed entries", f->r.name, f->r.good_bytes);
	report(c, "log entries %" PRIu64 " to %" PRIu64 " are missing", c->end_index + 1, last);
}

/* Extends the sequence by as much of f as possible. False: it ends here. */
static bool extend(struct node_check *c, struct file *f)
{
	f->is_dropped = true;
	if (f->r.first > c->end_index + 1) {
		report_gap(c, f->r.first - 1);
		return false;
	}
	if (f->r.first <= c->end_index && c->end_index > c->snapshot_index) {
		report(c, "%s overlaps the log file before it", f->r.name);
		return false;
	}
	if (f->fault[0] != '\0')
		report(c, "%s", f->fault);
	if (f->r.first == 1 && !f->r.starts_with_members) {
		report(c, "the beginning of the log is missing");
		return false;
	}
	if (f->r.first + f->r.count - 1 > c->end_index) {
		place(f, f->r.first);
		f->is_dropped = false;
		c->end_index = f->r.last;
	}
	return f->fault[0] == '\0';
}

static void follow_log(struct node_check *c)
{
	bool is_unbroken = true;

	c->end_index = c->snapshot_index;
	for (struct file *f = c->files; f < c->files + c->count; f++) {
		if (!is_in_log(f) || f->r.last <= c->snapshot_index)
			continue;
		raise_to(&c->known_index, f->r.last);
		if (is_unbroken)
			is_unbroken = extend(c, f);
		else
			f->is_dropped = true;
	}
	if (c->end_index < c->known_index)
		report_gap(c, c->known_index);
	if (c->end_index == 0 && c->count > 0 && !c->has_peers)
		report(c, "the log is missing");
}

/* No row depends on the log before the snapshot. It is kept as far back as it is unbroken. */
static void follow_log_back(struct node_check *c)
{
	uint64_t next = c->end_index + 1;

	for (struct file *f = previous(c, NULL); f != NULL; f = previous(c, f)) {
		if (!is_in_log(f))
			continue;
		if (f->r.last > c->snapshot_index || (f->r.last + 1 == next && f->fault[0] == '\0'))
			next = f->r.first;
		else
			f->is_dropped = true;
	}
}

/* A node without peers has promised its vote to no one, so any term above those in its log will do. A member that has lost
 * its term altogether is kept from voting by raft_voter.h. */
static void check_metadata(struct node_check *c)
{
	const struct file *newest = NULL;
	const char *fault = NULL;
	uint64_t term = 0;

	for (struct file *f = c->files; f < c->files + c->count; f++) {
		raise_to(&term, f->r.term);
		if (f->r.kind == RAFT_FILE_METADATA && f->fault[0] == '\0' &&
		    (newest == NULL || f->r.number > newest->r.number))
			newest = f;
	}
	for (struct file *f = c->files; f < c->files + c->count; f++) {
		if (f->r.kind != RAFT_FILE_METADATA || f == newest)
			continue;
		if (f->r.bytes == 0 && (newest == NULL || newest->r.number == 1))
			continue; /* its creation was interrupted */
		if (f->fault[0] != '\0')
			fault = f->fault;
		else if (newest != NULL && (f->r.number + 1 != newest->r.number || f->r.term > newest->r.term))
			fault = "metadata1 and metadata2 contradict each other";
	}
	if (fault != NULL && c->has_peers)
		report(c, "%s", fault);
	if (fault != NULL || (!c->has_peers && term > 0 && (newest == NULL || newest->r.term < term)))
		c->new_term = term + 1;
}

int node_check_new(const char *dir, bool has_peers, struct node_check **ret, struct err *e)
{
	struct node_check *c = mem_alloc(sizeof *c);
	int rc;

	c->dir = dir;
	c->has_peers = has_peers;
	rc = list_files(c, e);
	if (rc == 0)
		rc = choose_snapshot(c, e);
	if (rc == 0)
		rc = read_others(c, e);
	if (rc != 0) {
		node_check_free(c);
		return rc;
	}
	place_open_segments(c);
	drop_replaced(c);
	find_misplaced(c);
	follow_log(c);
	follow_log_back(c);
	check_metadata(c);
	*ret = c;
	return 0;
}

void node_check_free(struct node_check *c)
{
	if (c == NULL)
		return;
	free(c->files);
	free(c);
}

/* --- the result --- */

const char *node_check_damage(const struct node_check *c)
{
	return c->damage[0] != '\0' ? c->damage : NULL;
}

bool node_check_describe(const struct node_check *c, struct buf *text)
{
	buf_printf(text, "A repair keeps the data as of log entry %" PRIu64 ".\n", c->end_index);
	if (c->known_index > c->end_index)
		buf_printf(text,
		           "It drops all later entries, at least %" PRIu64 ". An entry contains one or more transactions.\n",
		           c->known_index - c->end_index);
	for (struct file *f = c->files; f < c->files + c->count; f++) {
		bool is_covered = f->r.first != 0 && f->r.last <= c->snapshot_index;

		if (f->is_dropped && (f->fault[0] != '\0' || (f->r.count > 0 && !is_covered)))
			buf_printf(text, "It drops %s.\n", f->r.name);
		else if (is_segment(f) && (f->fault[0] != '\0' || f->r.is_torn))
			buf_printf(text, "It drops the commits after byte %" PRIu64 " of %s.\n", f->r.good_bytes, f->r.name);
	}
	return c->end_index > 0;
}

static int close_segment(int dir_fd, const struct raft_file *r)
{
	char name[sizeof r->name];
	int fd = openat(dir_fd, r->name, O_WRONLY | O_CLOEXEC), failure = 0;

	if (fd < 0)
		return errno;
	snprintf(name, sizeof name, "%016" PRIu64 "-%016" PRIu64, r->first, r->last);
	if (ftruncate(fd, (off_t)r->good_bytes) != 0 || fsync(fd) != 0 || renameat(dir_fd, r->name, dir_fd, name) != 0)
		failure = errno;
	close(fd);
	return failure;
}

/* Returns 0 or an errno. After damage the directory is a copy, so no file needs to be kept. */
static int apply_file(const struct node_check *c, int dir_fd, const struct file *f)
{
	bool is_repair = node_check_damage(c) != NULL;
	char name[sizeof f->r.name + 8];

	if (f->r.is_torn && !is_repair)
		log_warn("store", "%s/%s has an incomplete write after byte %" PRIu64 " -> dropped", c->dir, f->r.name,
		         f->r.good_bytes);
	if (f->is_dropped && f->fault[0] != '\0' && !is_repair) {
		snprintf(name, sizeof name, "damaged-%s", f->r.name);
		log_warn("store", "%s, but the other files contain all data -> moved to %s/%s; check the disk", f->fault,
		         c->dir, name);
		return renameat(dir_fd, f->r.name, dir_fd, name) == 0 ? 0 : errno;
	}
	if (f->is_dropped || (f->r.kind == RAFT_FILE_COMMITTED && is_repair))
		return unlinkat(dir_fd, f->r.name, 0) == 0 ? 0 : errno;
	if (f->r.kind == RAFT_FILE_OPEN || (is_segment(f) && f->fault[0] != '\0'))
		return close_segment(dir_fd, &f->r);
	return 0;
}

static int replace_metadata(const char *dir, uint64_t term, struct err *e)
{
	char path[PATH_MAX];
	int rc = 0;

	log_warn("store", "the metadata files in %s are damaged or missing -> replaced; check the disk", dir);
	for (unsigned version = 1; version <= 2 && rc == 0; version++) {
		const uint64_t words[] = {htole64(1), htole64(version), htole64(term), 0}; /* format, version, term, vote */

		snprintf(path, sizeof path, "%s/metadata%u", dir, version);
		rc = save_file(path, words, sizeof words, 0600, e);
	}
	return rc;
}

/* In this order, a check after an interruption comes to the same result. */
static int apply_files(const struct node_check *c, int dir_fd)
{
	int failure = 0;

	for (struct file *f = c->files; f < c->files + c->count; f++)
		if (failure == 0 && !f->is_dropped)
			failure = apply_file(c, dir_fd, f);
	for (struct file *f = previous(c, NULL); f != NULL; f = previous(c, f))
		if (failure == 0 && f->is_dropped)
			failure = apply_file(c, dir_fd, f);
	if (failure == 0 && fsync(dir_fd) != 0)
		return errno;
	return failure;
}

int node_check_apply(const struct node_check *c, const char *dir, struct err *e)
{
	int dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC), failure;

	if (dir_fd < 0)
		return err_sys(e, errno, "cannot open %s", dir);
	failure = apply_files(c, dir_fd);
	close(dir_fd);
	if (failure != 0)
		return err_sys(e, failure, "cannot close the log files in %s", dir);
	if (c->new_term != 0)
		return replace_metadata(dir, c->new_term, e);
	return 0;
}

#include "drivers/mysql/backup/stored_logs.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/mysql/backup/commit_times.h"
#include "drivers/mysql/backup/settings.h"
#include "drivers/mysql/log/binlog_event.h"
#include "drivers/mysql/log/held_logs.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct pass {
	struct gtid_set *position;
	const struct gtid_set *end, *target;
	const struct gtid_range *missing; /* a part of the target; NULL: it is reached */
	uint64_t left;                    /* stop after so many transactions */
	size_t batch;                     /* that is being read */
	const struct stored_logs_reader *reader;
	stored_logs_fn *fn;
	void *arg;
};

/* The search for a time. */
struct search {
	struct pass scan, *replay;
	struct commit_times times;
	uint64_t replayed;
};

static bool is_done(struct pass *p)
{
	if (p->missing != NULL && gtid_has_range(p->position, p->missing) &&
	    gtid_is_within(p->target, p->position, &p->missing))
		p->missing = NULL;
	return p->missing == NULL || p->left == 0;
}

/* What the end lacks was written after its batch, and may have been lost in a failover. */
static int read_file(struct pass *p, const char *path, struct err *e)
{
	AUTO(binlog_close) struct binlog_file f = {};
	struct binlog_transaction t;
	bool is_first = true;

	TRY(binlog_open(path, &f, e));
	while (!is_done(p)) {
		int rc = binlog_peek(&f, &t, e);

		if (rc == ERR_NOTFOUND)
			break;
		TRY(rc);
		if (!gtid_has_range(p->end, &t.gtid))
			break;
		if (!gtid_has_range(p->position, &t.gtid)) {
			if (is_first && !gtid_is_within(&f.set, p->position, NULL))
				return err_set(e, ERR_PROTOCOL, "transactions are missing before a binary log (%s)",
				               basename(path));
			gtid_add(p->position, t.gtid.key, t.gtid.first, t.gtid.last);
			TRY(p->fn(p->arg, &f, &t, is_first, e));
			is_first = false;
			p->left--;
		}
		binlog_pass(&f, &t);
	}
	return ERR_OK;
}

static int read_directory(struct pass *p, const char *dir, struct err *e)
{
	AUTO(held_logs_listing_done) struct held_logs_listing files = {};
	char path[PATH_MAX];

	TRY(held_logs_scan(dir, &files, e));
	for (int i = 0; i < files.count; i++)
		if (files.entries[i]->d_name[0] != '.' && !is_done(p))
			TRY(read_file(p, backup_path(dir, files.entries[i]->d_name, path), e));
	return ERR_OK;
}

/* Files arrive in the order of their names. That is not the order of the log if they are a stopped server's, which records no
 * settings, or if their number gains a digit. */
static bool is_next(const struct pass *p, const char *dir, const char *path)
{
	char record[PATH_MAX];
	AUTO(binlog_close) struct binlog_file f = {};

	if (!file_exists(backup_path(dir, RECOVERY_SETTINGS_OF_BATCH, record)))
		return false;
	return binlog_open(path, &f, NULL) == ERR_OK && gtid_is_within(&f.set, p->position, NULL);
}

/* Leaves the files in dir that have to wait for others. */
static int read_arriving(struct backup_logs *logs, struct pass *p, const char *dir, struct err *e)
{
	char path[PATH_MAX];
	bool has_begun = false;

	int rc;

	while ((rc = logs->fetch(logs, p->batch, path, e)) == ERR_OK) {
		if (basename(path)[0] == '.')
			continue;
		if (!has_begun)
			TRY(p->reader->begin_batch(p->reader->arg, dir, e));
		has_begun = true;
		if (is_next(p, dir, path)) {
			TRY(read_file(p, path, e));
			TRY(file_remove(path, e));
		}
		if (is_done(p))
			return ERR_OK;
	}
	return rc == ERR_NOTFOUND ? ERR_OK : rc;
}

static int read_all(const struct backup_recovery *r, struct pass *p, struct err *e)
{
	char dir[PATH_MAX];

	p->missing = p->target->ranges;
	for (; p->batch < r->batch_count && !is_done(p); p->batch++) {
		TRY(read_arriving(r->logs, p, backup_batch_dir(r, p->batch, dir), e));
		TRY(read_directory(p, dir, e));
		TRY(file_remove_tree(dir, true, e));
	}
	if (!is_done(p))
		return err_set(e, ERR_PROTOCOL, "the stored binary logs end before the target");
	return ERR_OK;
}

static void add_stamp(struct commit_times *times, const struct binlog_file *f, const struct binlog_transaction *t)
{
	const unsigned char *first = f->data + t->begin, *last = f->data + t->last;
	size_t size = binlog_event_size(f->data, f->size, t->begin);
	bool has_body = t->end - t->last >= HEADER_SIZE + 8;
	struct commit_stamp stamp = {.ms = binlog_commit_ms(first, size), .is_exact = first[4] != EVENT_GTID_MARIADB};

	stamp.server = little(f->data + MAGIC_SIZE + 5, 4);
	stamp.begin_ms = (int64_t)little(first + size, 4) * 1000;
	if (has_body && last[4] == EVENT_XID)
		stamp.xid = little(last + HEADER_SIZE, 8);
	else if (has_body && last[4] != EVENT_XA_PREPARE)
		stamp.is_slow = (int32_t)little(last + HEADER_SIZE + 4, 4) > 1; /* a statement's duration */
	commit_times_add(times, &stamp);
}

/* Whichever crossing of the time is chosen, the commits before the first one are replayed. So logs are fetched twice only if
 * the clock was stepped. */
static int scan(void *search, const struct binlog_file *f, const struct binlog_transaction *t, bool is_first, struct err *e)
{
	struct search *s = search;

	add_stamp(&s->times, f, t);
	if (s->times.crossing.is_reached)
		return ERR_OK;
	s->replayed++;
	s->replay->batch = s->scan.batch;
	gtid_add(s->replay->position, t->gtid.key, t->gtid.first, t->gtid.last);
	return s->replay->fn(s->replay->arg, f, t, is_first, e);
}

/* Advances the replay, and sets replay->left. */
static int find_time(const struct backup_recovery *r, struct pass *replay, struct err *e)
{
	AUTO(gtid_done) struct gtid_set position = {};
	struct search s = {.replay = replay};
	uint64_t count = 0;

	s.scan = (struct pass){&position,  replay->end, replay->end, .left = UINT64_MAX, .reader = replay->reader,
	                       .fn = scan, .arg = &s};
	gtid_add_all(&position, replay->position);
	commit_times_init(&s.times, r->time_ms, r->base_ms, r->end_ms);
	s.times.crossing.doubt = r->doubt;
	TRY(read_all(r, &s.scan, e));
	TRY(commit_times_find(&s.times, &count, e));
	assert(count >= s.replayed);
	replay->left = count - s.replayed;
	r->logs->rewind(r->logs);
	return ERR_OK;
}

int stored_logs_read(const struct backup_recovery *r, struct gtid_set *position, const struct stored_logs_reader *reader,
                     struct err *e)
{
	AUTO(gtid_done) struct gtid_set end = {};
	AUTO(gtid_done) struct gtid_set target = {};
	struct pass p = {position, &end, &target, .left = UINT64_MAX, .reader = reader, .fn = reader->take, .arg = reader->arg};

	TRY(gtid_parse(&end, r->end, e));
	TRY(gtid_parse(&target, r->position != NULL ? r->position : r->end, e));
	if (r->time_ms != 0)
		TRY(find_time(r, &p, e));
	return read_all(r, &p, e);
}

#include "drivers/mysql/backup/stored_logs.h"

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
	struct binlog_transaction t;
	struct binlog_file f;
	bool is_first = true;
	int rc = binlog_open(path, &f, e);

	while (rc == ERR_OK && !is_done(p)) {
		rc = binlog_peek(&f, &t, e);
		if (rc == ERR_NOTFOUND || (rc == ERR_OK && !gtid_has_range(p->end, &t.gtid))) {
			rc = ERR_OK;
			break;
		}
		if (rc != ERR_OK)
			break;
		if (!gtid_has_range(p->position, &t.gtid)) {
			if (is_first && !gtid_is_within(&f.set, p->position, NULL)) {
				rc = err_set(e, ERR_PROTOCOL, "transactions are missing before a binary log (%s)",
				             basename(path));
				break;
			}
			gtid_add(p->position, t.gtid.key, t.gtid.first, t.gtid.last);
			rc = p->fn(p->arg, &f, &t, is_first, e);
			is_first = false;
			p->left--;
		}
		binlog_pass(&f, &t);
	}
	binlog_close(&f);
	return rc;
}

static int read_directory(struct pass *p, const char *dir, struct err *e)
{
	char path[PATH_MAX];
	struct dirent **names;
	int count = scandir(dir, &names, NULL, held_logs_compare), rc = ERR_OK;

	if (count < 0)
		return err_sys(e, errno, "read \"%s\"", dir);
	for (int i = 0; i < count; i++) {
		if (rc == ERR_OK && names[i]->d_name[0] != '.' && !is_done(p))
			rc = read_file(p, backup_path(dir, names[i]->d_name, path), e);
		free(names[i]);
	}
	free((void *)names);
	return rc;
}

/* Files arrive in the order of their names. That is not the order of the log if they are a stopped server's, which records no
 * settings, or if their number gains a digit. */
static bool is_next(const struct pass *p, const char *dir, const char *path)
{
	char record[PATH_MAX];
	struct binlog_file f;
	bool has_no_gap;

	if (!file_exists(backup_path(dir, RECOVERY_SETTINGS_OF_BATCH, record)))
		return false;
	has_no_gap = binlog_open(path, &f, NULL) == ERR_OK && gtid_is_within(&f.set, p->position, NULL);
	binlog_close(&f);
	return has_no_gap;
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
			rc = p->reader->begin_batch(p->reader->arg, dir, e);
		has_begun = true;
		if (rc == ERR_OK && is_next(p, dir, path)) {
			rc = read_file(p, path, e);
			if (rc == ERR_OK)
				rc = file_remove(path, e);
		}
		if (rc != ERR_OK || is_done(p))
			return rc;
	}
	return rc == ERR_NOTFOUND ? ERR_OK : rc;
}

static int read_batch(const struct backup_recovery *r, struct pass *p, struct err *e)
{
	char dir[PATH_MAX];
	int rc = read_arriving(r->logs, p, backup_batch_dir(r, p->batch, dir), e);

	if (rc == ERR_OK)
		rc = read_directory(p, dir, e);
	if (rc != ERR_OK)
		return rc;
	return file_remove_tree(dir, true, e);
}

static int read_all(const struct backup_recovery *r, struct pass *p, struct err *e)
{
	int rc = ERR_OK;

	p->missing = p->target->ranges;
	for (; rc == ERR_OK && p->batch < r->batch_count && !is_done(p); p->batch++)
		rc = read_batch(r, p, e);
	if (rc == ERR_OK && !is_done(p))
		return err_set(e, ERR_PROTOCOL, "the stored binary logs end before the target");
	return rc;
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
	struct gtid_set position = {0};
	struct search s = {.replay = replay};
	uint64_t count = 0;
	int rc;

	s.scan = (struct pass){&position,  replay->end, replay->end, .left = UINT64_MAX, .reader = replay->reader,
	                       .fn = scan, .arg = &s};
	gtid_add_all(&position, replay->position);
	commit_times_init(&s.times, r->time_ms, r->base_ms, r->end_ms);
	s.times.crossing.doubt = r->doubt;
	rc = read_all(r, &s.scan, e);
	gtid_done(&position);
	if (rc == ERR_OK)
		rc = commit_times_find(&s.times, &count, e);
	if (rc != ERR_OK)
		return rc;
	assert(count >= s.replayed);
	replay->left = count - s.replayed;
	r->logs->rewind(r->logs);
	return ERR_OK;
}

int stored_logs_read(const struct backup_recovery *r, struct gtid_set *position, const struct stored_logs_reader *reader,
                     struct err *e)
{
	struct gtid_set end = {0}, target = {0};
	struct pass p = {position, &end, &target, .left = UINT64_MAX, .reader = reader, .fn = reader->take, .arg = reader->arg};
	int rc = gtid_parse(&end, r->end, e);

	if (rc == ERR_OK)
		rc = gtid_parse(&target, r->position != NULL ? r->position : r->end, e);
	if (rc == ERR_OK && r->time_ms != 0)
		rc = find_time(r, &p, e);
	if (rc == ERR_OK)
		rc = read_all(r, &p, e);
	gtid_done(&end);
	gtid_done(&target);
	return rc;
}

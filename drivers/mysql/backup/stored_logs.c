#include "drivers/mysql/backup/stored_logs.h"

#include "drivers/host/file.h"
#include "drivers/mysql/backup/commit_times.h"
#include "drivers/mysql/log/binlog_event.h"
#include "drivers/mysql/log/held_logs.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct pass {
	struct gtid_set *position;
	const struct gtid_set *end, *target;
	const struct gtid_range *missing; /* a part of the target; NULL: it is reached */
	uint64_t left;                    /* stop after so many transactions */
	bool is_final;                    /* the files are not needed again */
	stored_logs_fn *fn;
	void *arg;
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

static int read_batch(struct pass *p, const char *dir, struct err *e)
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
	if (rc != ERR_OK || !p->is_final)
		return rc;
	return file_remove_tree(dir, true, e);
}

static int read_all(const struct backup_recovery *r, struct pass *p, struct err *e)
{
	char dir[PATH_MAX];
	int rc = ERR_OK;

	p->missing = p->target->ranges;
	for (size_t i = 0; rc == ERR_OK && i < r->batch_count; i++)
		rc = read_batch(p, backup_batch_dir(r, i, dir), e);
	if (rc == ERR_OK && !is_done(p))
		return err_set(e, ERR_PROTOCOL, "the stored binary logs end before the target");
	return rc;
}

static int add_stamp(void *times, const struct binlog_file *f, const struct binlog_transaction *t, bool is_first, struct err *e)
{
	const unsigned char *first = f->data + t->begin, *last = f->data + t->last;
	size_t size = binlog_event_size(f->data, f->size, t->begin);
	bool has_body = t->end - t->last >= HEADER_SIZE + 8;
	struct commit_stamp stamp = {.ms = binlog_commit_ms(first, size), .is_exact = first[4] != EVENT_GTID_MARIADB};

	(void)is_first;
	(void)e;
	stamp.server = little(f->data + MAGIC_SIZE + 5, 4);
	stamp.begin_ms = (int64_t)little(first + size, 4) * 1000;
	if (has_body && last[4] == EVENT_XID)
		stamp.xid = little(last + HEADER_SIZE, 8);
	else if (has_body && last[4] != EVENT_XA_PREPARE)
		stamp.is_slow = (int32_t)little(last + HEADER_SIZE + 4, 4) > 1; /* a statement's duration */
	commit_times_add(times, &stamp);
	return ERR_OK;
}

/* Sets replay->left. */
static int find_time(const struct backup_recovery *r, struct pass *replay, struct err *e)
{
	struct gtid_set position = {0};
	struct commit_times times;
	struct pass p = {&position, replay->end, replay->end, .left = UINT64_MAX, .fn = add_stamp, .arg = &times};
	int rc;

	gtid_add_all(&position, replay->position);
	commit_times_init(&times, r->time_ms, r->base_ms, r->end_ms);
	times.crossing.doubt = r->doubt;
	rc = read_all(r, &p, e);
	gtid_done(&position);
	if (rc != ERR_OK)
		return rc;
	return commit_times_find(&times, &replay->left, e);
}

int stored_logs_read(const struct backup_recovery *r, struct gtid_set *position, stored_logs_fn *fn, void *arg, struct err *e)
{
	struct gtid_set end = {0}, target = {0};
	struct pass p = {position, &end, &target, .left = UINT64_MAX, .is_final = true, .fn = fn, .arg = arg};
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

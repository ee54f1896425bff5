#include "drivers/pgbase/backup/backup_wal.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/backup/backup_spaces.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define ANCESTORS_MAX 8
#define CLOSING_MS    2000 /* a batch also has the commits that were made while it was being closed */

struct pg_fork pg_position_parse(const char *text)
{
	struct pg_fork p = {0};
	const char *at = strchr(text, ' ');
	char *rest;

	if (at != NULL) {
		p.timeline = (uint32_t)strtoul(at, &rest, 10);
		if (*rest == ':')
			p.position = pg_parse_lsn(rest + 1);
	} else if (text[strspn(text, "0123456789abcdefABCDEF/")] == '\0') {
		p.position = pg_parse_lsn(text);
	}
	return p;
}

bool pg_position_contains(const char *whole, const char *part)
{
	struct pg_fork p = pg_position_parse(part);

	if (p.position == 0 || (p.timeline != 0 && strncmp(whole, part, strcspn(part, " ") + 1) != 0))
		return false;
	for (const char *at = strchr(whole, ' '); at != NULL; at = strchr(at + 1, ' ')) {
		struct pg_fork end = pg_position_parse(at);

		if (p.timeline == 0 || p.timeline == end.timeline)
			return p.position <= end.position;
	}
	return false;
}

void pg_position_format(const struct pg_source *s, uint64_t lsn, struct buf *out)
{
	const struct pg_history *h = s->wal.is_opengauss ? &s->terms : &s->wal.history;
	int newest = pg_history_at(h, lsn - 1);

	buf_puts(out, s->system_id);
	for (int i = newest; i >= 0 && i >= newest - ANCESTORS_MAX; i--) {
		buf_printf(out, " %u:" PG_LSN, h->part[i].timeline, PG_LSN_PARTS(lsn));
		lsn = h->part[i].begin;
	}
}

int pg_backup_query_lsn(struct driver_ctx *ctx, const char *sql, int limit_ms, uint64_t *ret, struct err *e)
{
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_query(ctx, sql, limit_ms, &r, e));
	*ret = pg_parse_lsn(PQgetvalue(r, 0, 0));
	return ERR_OK;
}

/* The segment in which timelines fork is complete only in the newest of them. */
char *pg_backup_segment(const struct pg_wal *w, uint64_t position, char *buf)
{
	int index = pg_history_at(&w->history, position | (w->segment_bytes - 1));

	return pg_wal_path(w, w->history.part[index].timeline, position, buf);
}

void pg_backup_list_segments(const struct pg_source *s, const char *after, struct backup_files *files)
{
	uint64_t from = ((pg_position_parse(files->to.data).position - 1) | (s->wal.segment_bytes - 1)) + 1, wanted = from - 1;
	char path[PATH_MAX], name[32];

	if (after != NULL)
		wanted = MIN(wanted, pg_position_parse(after).position);
	pg_wal_dir(&s->wal, files->dir);
	for (; from > wanted && file_exists(pg_backup_segment(&s->wal, from - 1, path)); from -= s->wal.segment_bytes)
		buf_printf(&files->names, "%s\n", strrchr(path, '/') + 1);
	for (int i = pg_history_at(&s->wal.history, from); files->names.len > 0 && i < s->wal.history.count; i++) {
		snprintf(name, sizeof name, "%08X.history", s->wal.history.part[i].timeline);
		if (file_exists(backup_path(files->dir, name, path)))
			buf_printf(&files->names, "%s\n", name);
	}
	pg_position_format(s, from, &files->from);
}

int pg_backup_gather_segments(const struct pg_wal *w, const struct backup_recovery *r, struct err *e)
{
	char from[PATH_MAX], to[PG_WAL_PATH_SIZE];

	for (size_t i = 0; i < r->batch_count; i++) {
		TRY(backup_fetch_batch(r, i, from, e));
		TRY(file_each_entry(from, backup_move_entry, pg_wal_dir(w, to), e));
	}
	return ERR_OK;
}

struct pg_scan pg_backup_scan_from(const struct pg_wal *w, uint64_t start)
{
	return (struct pg_scan){.end = start, .timeline = w->history.part[pg_history_at(&w->history, start - 1)].timeline};
}

/* Damage after a target time does not matter, unless the stamp that has passed it is from a clock that was ahead. */
static bool has_passed_time(const struct backup_recovery *r, const struct pg_scan *scan)
{
	if (scan->commit_ms != r->time_ms && !scan->stamps->is_reached)
		return false;
	return r->time_ms != 0 && scan->commit_ms >= r->time_ms && scan->commit_ms <= r->end_ms + CLOSING_MS;
}

/* Some statements, such as DROP DATABASE, take effect before their commit. So a recovery to a time ends with the last commit
 * by then, and not just before the next one. */
int pg_backup_find_last(const struct pg_wal *w, const struct backup_recovery *r, uint64_t *ret, struct err *e)
{
	struct pg_scan base = pg_backup_scan_from(w, pg_position_parse(r->base_from).position);
	struct crossing stamps = {.time_ms = r->time_ms, .doubt = r->doubt};
	char locations[PATH_MAX];

	base.until = pg_position_parse(r->base_to).position;
	base.locations = backup_path(r->data_dir, PG_LOCATIONS, locations);
	TRY(file_make_dirs(locations, 0700, e));
	TRY(pg_wal_scan(w, DRIVER_COPY_MS, &base, e));
	struct pg_scan rest = base;
	rest.until = pg_position_parse(r->position != NULL ? r->position : r->end).position;
	rest.commit_ms = 0;
	rest.stamps = &stamps;
	crossing_add(&stamps, r->base_ms, 0);
	TRY(pg_wal_scan(w, DRIVER_COPY_MS, &rest, e));
	if (rest.is_complete && rest.end < rest.until && !has_passed_time(r, &rest)) {
		r->outcome->fault = BACKUP_BAD_REPLAY;
		r->outcome->commit_ms = rest.commit_ms;
		return err_set(e, ERR_IO, "the stored WAL is damaged or missing at " PG_LSN, PG_LSN_PARTS(rest.end));
	}
	uint64_t last = rest.last;
	if (r->time_ms != 0)
		TRY(crossing_find(&stamps, rest.last_commit, &last, e));
	*ret = MAX(base.last, last);
	if (r->time_ms == 0)
		r->outcome->commit_ms = rest.commit_ms;
	return ERR_OK;
}

int pg_backup_find_target(const struct pg_wal *w, const struct backup_recovery *r, struct pg_scan *ret, struct err *e)
{
	uint64_t last = 0;

	TRY(pg_backup_find_last(w, r, &last, e));
	*ret = pg_backup_scan_from(w, last);
	ret->stop_at = last;
	int rc = pg_wal_scan(w, DRIVER_COPY_MS, ret, e);
	if (r->time_ms != 0)
		r->outcome->commit_ms = ret->commit_ms;
	return rc;
}

void pg_backup_classify(const struct backup_recovery *r, const struct err *e)
{
	if (r->outcome->fault != BACKUP_NO_FAULT)
		return;
	r->outcome->commit_ms = 0; /* it is unknown how far the server got */
	if (strstr(e->text, "invalid page") != NULL || strstr(e->text, "incorrect checksum in control file") != NULL)
		r->outcome->fault = BACKUP_BAD_PAGES;
	else if (strstr(e->text, "recovery ended before") != NULL || strstr(e->text, "WAL ends before") != NULL)
		r->outcome->fault = BACKUP_BAD_REPLAY;
}

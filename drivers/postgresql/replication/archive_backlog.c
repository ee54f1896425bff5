/* The former primary may have archived an inherited segment in its last seconds. A command that never overwrites then rejects
 * it, and PostgreSQL would archive nothing else. So a rejected segment leaves the queue and is offered again later. It counts
 * as archived once it has been rejected REJECTIONS times, each time between two files that the archive accepted.
 *
 * archive_status/SEGMENT.inherited has one byte for each such rejection, and the time of the last one. */
#include "drivers/postgresql/replication/archive_backlog.h"

#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define INCOMPLETE     "archive-incomplete" /* marker: the upstream's backlog begins before this replica's WAL */
#define REJECTIONS     3
#define QUERY_LIMIT_MS 2000

#define SEGMENT_BYTES "pg_size_bytes(current_setting('wal_segment_size'))"
#define SLOT          "pg_replication_slots WHERE slot_name = '" PG_ARCHIVE_SLOT "'"
/* start: the segment's first position, as a number. */
#define WITH_STATUS                                                                                                            \
	"WITH status AS (SELECT left(name, 24) AS segment, substr(name, 26) AS state, size, modification, "                    \
	"('x' || substr(name, 9, 8) || '00000000')::bit(64)::int8 + ('x' || substr(name, 17, 8))::bit(32)::int8 "              \
	"* " SEGMENT_BYTES " AS start FROM pg_ls_archive_statusdir() WHERE name ~ '^[0-9A-F]{24}[.][a-z]+$' OFFSET 0) "

/* The times of files are whole seconds. */
static const char inherited_sql[] = WITH_STATUS
        "SELECT i.segment, i.size, last_archived_time >= i.modification + interval '1 s', "
        "i.modification < now() - interval '20 s', last_failed_wal = i.segment AND last_failed_time >= r.modification "
        "FROM pg_stat_archiver, status i LEFT JOIN status r ON r.segment = i.segment AND r.state = 'ready' "
        "WHERE i.state = 'inherited' ORDER BY 1 LIMIT 256";

enum column { C_SEGMENT, C_REJECTIONS, C_HAS_ACCEPTED, C_IS_OLD, C_IS_REJECTED };

/* The position is read first, and a segment is marked ready before the position passes its end. */
static const char advance_sql[] =
        "SELECT pg_drop_replication_slot(slot_name) FROM " SLOT " AND wal_status = 'lost';"
        "SELECT pg_create_physical_replication_slot('" PG_ARCHIVE_SLOT "', true) WHERE NOT EXISTS (SELECT FROM " SLOT
        ");" WITH_STATUS "SELECT pg_replication_slot_advance(slot_name, lsn) FROM (SELECT least(pg_current_wal_flush_lsn(), "
        "(SELECT (to_hex(min(start) >> 32) || '/' || to_hex(min(start) & 4294967295))::pg_lsn FROM status WHERE state <> "
        "'done')) "
        "AS lsn) oldest, " SLOT " AND restart_lsn < lsn";

static char *status_path(const struct driver_ctx *ctx, const char *segment, const char *state, char *buf)
{
	snprintf(buf, DRIVER_PATH_SIZE, "%.430s/pg_wal/archive_status/%.24s.%.16s", ctx->inst->data_dir, segment, state);
	return buf;
}

static int change_state(const struct driver_ctx *ctx, const char *segment, const char *from, const char *to, struct err *e)
{
	char old_path[DRIVER_PATH_SIZE], new_path[DRIVER_PATH_SIZE];

	if (rename(status_path(ctx, segment, from, old_path), status_path(ctx, segment, to, new_path)) != 0)
		return err_sys(e, errno, "cannot rename \"%s\"", old_path);
	return ERR_OK;
}

int pg_backlog_compare(struct driver_ctx *ctx, const char *position, struct err *e)
{
	char sql[512], path[DRIVER_PATH_SIZE];
	bool is_incomplete;

	snprintf(sql, sizeof sql,
	         "SELECT div(restart_lsn - '0/0', bytes) > div(%s - '0/0', bytes) FROM " SEGMENT_BYTES " bytes, " SLOT,
	         position);
	TRY(pg_query_true(ctx, sql, &is_incomplete, e));
	if (is_incomplete == file_exists(driver_path(ctx, INCOMPLETE, path)))
		return ERR_OK;
	if (is_incomplete)
		return file_write(path, "", 0, e);
	return file_remove(path, e);
}

/* Segments that are still ready date from its own time as the primary, and another primary may have archived them since.
 * A segment that a later timeline continues is unfinished. */
static int inherit(struct driver_ctx *ctx, struct err *e)
{
	static const char sql[] = WITH_STATUS
	        "SELECT segment, state FROM status WHERE current_setting('archive_mode') = 'on' AND (state = 'ready' OR "
	        "start + " SEGMENT_BYTES " > coalesce((SELECT restart_lsn FROM " SLOT "), "
	        "(SELECT redo_lsn FROM pg_control_checkpoint())) - '0/0' AND NOT EXISTS (SELECT FROM "
	        "pg_ls_waldir() WHERE substr(name, 9) = substr(segment, 9) AND name > segment COLLATE \"C\"))";
	char path[DRIVER_PATH_SIZE];
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_query(ctx, sql, QUERY_LIMIT_MS, &r, e));
	for (int i = 0; i < PQntuples(r); i++)
		TRY(change_state(ctx, PQgetvalue(r, i, 0), PQgetvalue(r, i, 1), "inherited", e));
	if (remove(driver_path(ctx, INCOMPLETE, path)) == 0)
		return err_set(e, ERR_NOTFOUND, "this node lacks WAL that the former primary had not archived");
	return ERR_OK;
}

void pg_backlog_inherit(struct driver_ctx *ctx)
{
	struct err why = ERR_INIT;
	struct pg_role role;

	if (pg_role_read(ctx, &role, NULL) == ERR_OK && role.timeline != 0)
		return; /* it was the primary itself */
	if (inherit(ctx, &why) != ERR_OK)
		driver_note(ctx, ERR_IO, "the WAL archive may have a gap, so take a new base backup: %.160s", why.text);
}

static bool is_true(const PGresult *r, int row, enum column column)
{
	return PQgetvalue(r, row, (int)column)[0] == 't';
}

static int keep_segment(struct driver_ctx *ctx, const PGresult *r, int row, bool *ret_has_changed, struct err *e)
{
	static const char marks[REJECTIONS] = {0};
	const char *segment = PQgetvalue(r, row, C_SEGMENT);
	size_t rejections = strtoul(PQgetvalue(r, row, C_REJECTIONS), NULL, 10);
	bool has_accepted = is_true(r, row, C_HAS_ACCEPTED);
	char marker[DRIVER_PATH_SIZE], ready[DRIVER_PATH_SIZE], done[DRIVER_PATH_SIZE], file[48];

	snprintf(file, sizeof file, "pg_wal/%.24s", segment);
	status_path(ctx, segment, "inherited", marker);
	bool is_ready = file_exists(status_path(ctx, segment, "ready", ready));
	if (file_exists(status_path(ctx, segment, "done", done)) || !pg_data_has(ctx, file))
		return file_remove(marker, e);
	if (is_true(r, row, C_IS_REJECTED)) {
		*ret_has_changed = true;
		rejections += has_accepted;
		TRY(file_remove(ready, e));
		return file_write(marker, marks, rejections < REJECTIONS ? rejections : REJECTIONS, e);
	}
	if (is_ready || (!has_accepted && (rejections > 0 || !is_true(r, row, C_IS_OLD))))
		return ERR_OK;
	if (rejections < REJECTIONS) {
		*ret_has_changed = true;
		return file_write(ready, "", 0, e);
	}
	log_info(ctx->obj, "the archive rejects %s and accepts other files -> the former primary has archived it", segment);
	return file_write(done, "", 0, e);
}

int pg_backlog_keep(struct driver_ctx *ctx, bool *ret_has_changed, struct err *e)
{
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_query(ctx, inherited_sql, QUERY_LIMIT_MS, &r, e));
	for (int i = 0; i < PQntuples(r); i++)
		TRY(keep_segment(ctx, r, i, ret_has_changed, e));
	return pg_query(ctx, advance_sql, QUERY_LIMIT_MS, NULL, e);
}

#include "drivers/opengauss/backup/backup.h"

#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/host/space.h"
#include "drivers/host/tree.h"
#include "drivers/opengauss/log/terms.h"
#include "drivers/opengauss/replication/slots.h"
#include "drivers/opengauss/server/conf_file.h"
#include "drivers/opengauss/server/server.h"
#include "drivers/opengauss/server/session.h"
#include "drivers/pgbase/backup/backup_end.h"
#include "drivers/pgbase/backup/backup_kept.h"
#include "drivers/pgbase/backup/backup_spaces.h"
#include "drivers/pgbase/backup/backup_wal.h"
#include "drivers/pgbase/check/links.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define OUR_SLOTS   " FROM pg_replication_slots WHERE slot_name IN ('" OG_BACKUP_SLOT "0', '" OG_BACKUP_SLOT "1')"
#define LABEL_BYTES 8192
#define LABEL_START "START WAL LOCATION: "
#define ARGS_MAX    128

/* The state of one node. */
static const char *const excluded[] = {"mha.disk",     "mha.history", ".mha-*", "term_file",
                                       "postmaster.*", "*.conf.bak",  "*.lock", NULL};

static int read_source(struct driver_ctx *ctx, struct pg_source *ret, struct err *e)
{
	struct pg_control control;

	TRY(pg_backup_query_lsn(ctx, "SELECT pg_current_xlog_location()", BACKUP_SQL_MS, &ret->written, e));
	TRY(og_terms_open(ctx, ctx->inst->data_dir, &ret->wal, &control, e));
	STR_COPY(ret->system_id, control.system_id);
	return og_terms_read(&ret->wal, ret->written, &ret->terms, e);
}

static int admit(struct driver_ctx *ctx, struct err *e)
{
	char program[DRIVER_PATH_SIZE];
	struct pg_source s;

	if (pg_find_program(ctx, og_flavour(ctx)->basebackup, program, e) != ERR_OK)
		return e->code = ERR_REFUSED;
	return read_source(ctx, &s, e);
}

/* For the replication connections of this process and its children. Unset PGOPTIONS before restic runs. */
static int pass_secret(struct driver_ctx *ctx, struct err *e)
{
	static const char sql[] =
	        "SELECT concat('-c repl_uuid=', setting) FROM pg_settings WHERE name = 'repl_uuid' AND length(setting) > 0";
	char options[OG_VALUE_SIZE];

	TRY(og_query_text(ctx, sql, options, sizeof options, e));
	if (setenv("PGOPTIONS", options, 1) != 0)
		return err_sys(e, errno, "environment");
	return ERR_OK;
}

static int drop_slots_except(struct driver_ctx *ctx, const char *name, struct err *e)
{
	char sql[256];

	snprintf(sql, sizeof sql, "SELECT pg_drop_replication_slot(slot_name::name)" OUR_SLOTS " AND slot_name <> '%s'", name);
	return og_query(ctx, sql, BACKUP_SQL_MS, NULL, e);
}

static int release_logs(struct driver_ctx *ctx, struct err *e)
{
	return drop_slots_except(ctx, "none", e);
}

/* A physical slot cannot be advanced. The replication protocol creates one at any position, so two take turns. */
static int replace_slot(struct driver_ctx *ctx, const char *old, uint64_t lsn, struct err *e)
{
	const char *name = strcmp(old, OG_BACKUP_SLOT "0") == 0 ? OG_BACKUP_SLOT "1" : OG_BACKUP_SLOT "0";
	char sql[128];
	AUTO(PQfinish_local) PGconn *conn = nullptr;

	TRY(drop_slots_except(ctx, old, e));
	TRY(pass_secret(ctx, e));
	int rc = og_connect_sender(ctx, &conn, e);
	unsetenv("PGOPTIONS");
	TRY(rc);
	snprintf(sql, sizeof sql, "CREATE_REPLICATION_SLOT %s PHYSICAL " PG_LSN, name, PG_LSN_PARTS(lsn));
	TRY(pg_run(conn, sql, BACKUP_SQL_MS, NULL, e));
	PQfinish(conn); /* the session holds the new slot */
	conn = nullptr;
	return drop_slots_except(ctx, name, e);
}

/* A replica keeps what its primary keeps, and needs no slot. The segment before `position` stays too, for its term. */
static int hold_logs(struct driver_ctx *ctx, const char *position, uint64_t *ret_bytes, struct err *e)
{
	static const char sql[] =
	        "SELECT slot_name, restart_lsn" OUR_SLOTS " ORDER BY pg_xlog_location_diff(restart_lsn, '0/0')";
	char slot[PG_SLOT_SIZE] = "none";
	uint64_t held = 0;
	struct pg_source s;
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (pg_data_has(ctx, OG_FENCED))
		return release_logs(ctx, e);
	TRY(read_source(ctx, &s, e));
	TRY(og_query(ctx, sql, BACKUP_SQL_MS, &r, e));
	if (PQntuples(r) > 0) {
		STR_COPY(slot, PQgetvalue(r, 0, 0));
		held = pg_parse_lsn(PQgetvalue(r, 0, 1));
	}
	uint64_t wanted = og_terms_oldest(&s.wal, s.written);
	if (position != NULL)
		wanted = MAX(wanted, MIN(pg_position_parse(position).position, s.written) - s.wal.segment_bytes);
	wanted -= wanted % s.wal.segment_bytes;
	*ret_bytes = s.written - MIN(s.written, MAX(held, wanted));
	if (held >= wanted)
		return ERR_OK;
	return replace_slot(ctx, slot, wanted, e);
}

static int close_log(struct driver_ctx *ctx, const char *last, char mark[BACKUP_MARK_SIZE], struct buf *ret_end, struct err *e)
{
	struct pg_source s;

	TRY(pg_backup_await_write(ctx, "SELECT pg_current_xlog_insert_location()", "SELECT pg_current_xlog_location()", e));
	TRY(read_source(ctx, &s, e));
	return pg_backup_close_log(&s, last, mark, ret_end, e);
}

static int list_logs(struct driver_ctx *ctx, const char *after, struct backup_files *files, struct err *e)
{
	struct pg_source s;

	TRY(read_source(ctx, &s, e));
	pg_backup_list_segments(&s, after, files);
	return ERR_OK;
}

/* The names of segments show no fork, so after a build the newest one may be left over. The checkpoint is a safer start. */
static int read_files(struct driver_ctx *ctx, struct pg_source *ret, struct err *e)
{
	struct pg_control control;

	*ret = (struct pg_source){.wal = {.data_dir = ctx->inst->data_dir, .is_opengauss = true}};
	if (og_terms_open(ctx, ctx->inst->data_dir, &ret->wal, &control, e) != ERR_OK)
		return pg_backup_read_files(ret, e);
	STR_COPY(ret->system_id, control.system_id);
	struct pg_scan scan = pg_backup_scan_from(&ret->wal, control.checkpoint);
	TRY(pg_wal_scan(&ret->wal, DRIVER_COPY_MS, &scan, e));
	ret->written = scan.end;
	return ERR_OK;
}

static int last_logs(struct driver_ctx *ctx, const char *after, struct backup_files *files, struct err *e)
{
	struct pg_source s;

	TRY(read_files(ctx, &s, e));
	TRY(og_terms_read(&s.wal, s.written, &s.terms, e));
	return pg_backup_last_logs(&s, after, files, e);
}

struct mappings {
	const char *dir;
	struct buf *options; /* each followed by a NUL */
};

static int add_mapping(const char *link, const char *oid, const void *arg, struct err *e)
{
	const struct mappings *m = arg;
	char location[PATH_MAX];

	if (!file_read_link(link, location))
		return err_sys(e, errno, "read \"%s\"", link);
	buf_printf(m->options, "--tablespace-mapping=%s=%s/mha.%s%c", location, m->dir, oid, '\0');
	return ERR_OK;
}

static int run_basebackup(struct driver_ctx *ctx, const char *locations, const char *spaces, const char *copy, struct err *e)
{
	char program[DRIVER_PATH_SIZE], port[8];
	const char *argv[ARGS_MAX] = {program,
	                              "-D",
	                              copy,
	                              "-h",
	                              ctx->socket_dir,
	                              "-p",
	                              port,
	                              "-w",
	                              "--checkpoint=fast",
	                              "--xlog-method=fetch",
	                              "--rw-timeout=3600"};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS};
	AUTO(buf_done) struct buf options = {};
	size_t n = 0;

	TRY(file_each_entry(locations, add_mapping, &(struct mappings){spaces, &options}, e));
	snprintf(port, sizeof port, "%u", ctx->inst->port); /* the program adds 1 itself */
	while (argv[n] != NULL)
		n++;
	for (size_t at = 0; at < options.len; at += strlen(options.data + at) + 1) {
		argv[n++] = options.data + at;
		if (n == ARGS_MAX)
			return err_set(e, ERR_REFUSED, "there are too many tablespaces with an absolute location");
	}
	TRY(pg_find_program(ctx, og_flavour(ctx)->basebackup, program, e));
	TRY(pass_secret(ctx, e));
	int rc = tool_run(&t, NULL, e);
	unsetenv("PGOPTIONS");
	return rc;
}

static int read_label(const char *copy, uint64_t *ret_start, struct err *e)
{
	char path[PATH_MAX];
	AUTO(buf_done) struct buf text = {};

	TRY(file_read_tail(backup_path(copy, "backup_label", path), LABEL_BYTES, &text, e));
	if (text.len == 0 || strncmp(text.data, LABEL_START, strlen(LABEL_START)) != 0)
		return err_set(e, ERR_PROTOCOL, "\"%s\" does not begin with a WAL location", path);
	*ret_start = pg_parse_lsn(text.data + strlen(LABEL_START));
	return ERR_OK;
}

/* If the walk fails because a file was removed, only the worker's watch of the disk applies. */
static int require_space(const struct driver_ctx *ctx, const char *work_dir, struct err *e)
{
	uint64_t all, wal, relative = 0;
	char dir[DRIVER_PATH_SIZE];

	if (tree_measure(&(struct tree){ctx->inst->data_dir, pg_linked_dirs}, NULL, &all, NULL) != ERR_OK)
		return ERR_OK;
	if (tree_measure(&(struct tree){pg_data_path(ctx, "pg_xlog", dir), NULL}, NULL, &wal, NULL) != ERR_OK)
		return ERR_OK;
	/* Relative tablespaces were also counted through their links. */
	(void)!tree_measure(&(struct tree){pg_data_path(ctx, "pg_location", dir), NULL}, NULL, &relative, NULL);
	return space_require(work_dir, all - MIN(all, wal + relative), e);
}

/* With incremental checkpoints, backup mode logs no page images, so a plain copy of the files could have torn pages.
 * For gs_basebackup, the server checks each page and reads it again if necessary. The program refuses to map a tablespace into
 * the copy, so those move there afterwards. */
static int begin_base(struct driver_ctx *ctx, const char *work_dir, struct backup_files *ret, struct err *e)
{
	char locations[PATH_MAX], spaces[PATH_MAX], path[PATH_MAX];
	struct pg_source s;
	uint64_t start = 0, end;

	TRY(pg_links_check(ctx, e));
	TRY(require_space(ctx, work_dir, e));
	backup_path(work_dir, PG_LOCATIONS, locations);
	TRY(file_make_dirs(backup_path(work_dir, "data", ret->dir), 0700, e));
	TRY(pg_backup_spaces_record(ctx, work_dir, e));
	TRY(file_make_dirs(backup_path(work_dir, "pg_location", spaces), 0700, e));
	TRY(run_basebackup(ctx, locations, spaces, ret->dir, e));
	TRY(file_make_dirs(backup_path(ret->dir, "pg_location", path), 0700, e));
	TRY(file_each_entry(spaces, backup_move_entry, path, e));
	TRY(read_source(ctx, &s, e));
	TRY(read_label(ret->dir, &start, e));
	TRY(file_move_into(locations, ret->dir, PG_LOCATIONS, e));
	TRY(pg_backup_written_end(&s, &end, e));
	pg_position_format(&s, start, &ret->from);
	pg_position_format(&s, end, &ret->to);
	ret->excluded = excluded;
	return file_remove_tree(backup_path(ret->dir, "pg_xlog", path), true, e);
}

static int check_programs(struct driver_ctx *ctx, unsigned, struct err *e)
{
	char program[DRIVER_PATH_SIZE];

	TRY(og_find_server(ctx, program, e));
	return pg_find_program(ctx, "pg_controldata", program, e);
}

const struct backup_steps og_backup_steps = {
        .contains = pg_position_contains,
        .admit = admit,
        .hold_logs = hold_logs,
        .release_logs = release_logs,
        .close_log = close_log,
        .list_logs = list_logs,
        .last_logs = last_logs,
        .begin_base = begin_base,
        .recover = og_recover,
        .check_programs = check_programs,
        .isolate_clone = og_isolate_clone,
        .list_places = pg_backup_list_places,
        .set_aside = pg_backup_set_aside,
        .read_kept = pg_kept_read,
        .linked_dirs = pg_linked_dirs,
        .table_files = PG_TABLE_FILES "?(_C+([0-9.])|_compress)", /* also column and compressed tables */
        .linked_files = "pg_location/*",
        .install = og_recover_install,
};

#include "drivers/mysql/backup/base_copy.h"

#include "core/base/tool.h"
#include "drivers/common/progress.h"
#include "drivers/host/file.h"
#include "drivers/mysql/backup/barriers.h"
#include "drivers/mysql/backup/batch.h"
#include "drivers/mysql/backup/settings.h"
#include "drivers/mysql/log/binlog.h"
#include "drivers/mysql/log/held_logs.h"
#include "drivers/mysql/replication/completeness.h"
#include "drivers/mysql/replication/events.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/verbs/verbs.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define NOTES         "notes" /* in the work directory: our own files for the copy */
#define CLONE_IS_BUSY "ERROR 3634 "
#define FILE_EXISTS   "ERROR 1086 "

/* The copy's notes begin with "FILE<tab>OFFSET". The GTID after that is unreliable, because server_id changes. */
static int read_copy_position(struct driver_ctx *ctx, const char *dir, struct buf *out, struct err *e)
{
	char path[MY_PATH_SIZE], name[NAME_MAX + 1];
	struct buf notes = {0}, paths = {0};
	struct binlog_state state = {0};
	size_t purged;
	int rc;

	buf_puts(&notes, "");
	if ((rc = file_read_tail(my_copy_info_path(dir, "binlog_info", path), 65536, &notes, e)) == ERR_OK)
		rc = held_logs_list(ctx, &paths, &purged, e);
	snprintf(name, sizeof name, "%.*s", (int)strcspn(notes.data, "\t"), notes.data);
	while (rc == ERR_OK && out->len == 0 && paths.len > 0) {
		const char *log = held_logs_pop(&paths);

		if (strcmp(basename(log), basename(name)) != 0)
			continue;
		rc = binlog_read_prefix(log, strtoull(notes.data + strlen(name), NULL, 10), &state, e);
		gtid_format(&state.set, out);
	}
	if (rc == ERR_OK && out->len == 0)
		rc = err_set(e, ERR_NOTFOUND, "the binary log \"%s\", at which the copy ends, is missing", name);
	buf_done(&notes);
	buf_done(&paths);
	gtid_done(&state.set);
	return rc;
}

/* The copy has the files of tables with DATA DIRECTORY. Their .isl files would lead to those of the running server. */
static int copy_mariadb(struct driver_ctx *ctx, struct backup_files *ret, struct err *e)
{
	static const char script[] = "\"$1\" --defaults-file=\"$2\" --backup --user=\"$3\" --socket=\"$4\" --target-dir=\"$5\" "
	                             "--databases-exclude=lost+found && rm -f \"$5\"/*/*.isl && "
	                             "cd \"$6\" && " TABLESPACES_LIST " >\"$5\"/" TABLESPACES_FILE;
	char program[MY_PATH_SIZE], conf[DRIVER_PATH_SIZE], socket[108];
	const char *argv[] = {"/bin/sh",        "-c",   script,   "mha-dbd",           program, conf,
	                      my_of(ctx)->user, socket, ret->dir, ctx->inst->data_dir, NULL};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS, .name = "mariadb-backup", .output_max = SIZE_MAX};
	int rc;

	driver_path(ctx, MY_CONF, conf);
	my_socket_path(ctx, socket);
	if ((rc = my_find_program(ctx, t.name, program, e)) != ERR_OK || (rc = tool_run(&t, NULL, e)) != ERR_OK ||
	    (rc = read_copy_position(ctx, ret->dir, &ret->from, e)) != ERR_OK)
		return rc;
	buf_puts(&ret->to, ret->from.data);
	rc = my_prepare_copy(ctx, ret->dir, e);
	if (rc != ERR_OK)
		return rc;
	rc = completeness_check_tablespaces(ret->dir, e);
	if (rc != ERR_OK) /* for the next attempt */
		(void)!my_query(ctx, TABLESPACES_CHECKPOINT, BACKUP_SQL_MS, NULL, NULL);
	return rc;
}

/* A server runs one CLONE at a time. The replica that is being served notices if its copy stalls. */
static int run_clone(const struct tool *client, struct err *e)
{
	int rc;

	while ((rc = tool_run(client, NULL, e)) != ERR_OK && strstr(e->text, CLONE_IS_BUSY) != NULL) {
		progress_assume(true);
		sleep(2);
		progress_assume(false);
	}
	if (rc != ERR_OK && strstr(e->text, FILE_EXISTS) != NULL) /* CLONE would copy such a file onto itself */
		return err_wrap(e, "MySQL cannot back up a tablespace outside the data directory: move its tables inside");
	return rc;
}

/* Through the client program, which stops the statement when the task is cancelled. */
static int copy_mysql(struct driver_ctx *ctx, struct backup_files *ret, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	char program[MY_PATH_SIZE], socket[108];
	const char *argv[] = {program, "--no-defaults", "-u", my_of(ctx)->user, "-S", my_socket_path(ctx, socket), NULL};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS, .name = "CLONE"};
	struct buf sql = {0};
	int rc;

	if ((rc = my_find_program(ctx, f->engine, program, e)) != ERR_OK ||
	    (rc = batch_query_position(ctx, f->committed, &ret->from, e)) != ERR_OK ||
	    (rc = completeness_check_donor(my_of(ctx)->conn, e)) != ERR_OK)
		return rc;
	buf_puts(&sql, "SET sql_mode=''; CLONE LOCAL DATA DIRECTORY=");
	my_add_literal(&sql, ret->dir);
	t.input = sql.data;
	rc = run_clone(&t, e);
	buf_done(&sql);
	if (rc != ERR_OK || (rc = batch_query_position(ctx, f->executed, &ret->to, e)) != ERR_OK)
		return rc;
	return completeness_check_donor(my_of(ctx)->conn, e);
}

/* The settings are read first, so that a change during the copy shows in the next batch of logs. */
int my_begin_base(struct driver_ctx *ctx, const char *work_dir, struct backup_files *ret, struct err *e)
{
	char notes[PATH_MAX];
	int rc = file_make_dirs(backup_path(work_dir, NOTES, notes), 0700, e);

	if (rc == ERR_OK)
		rc = recovery_settings_record(ctx, notes, ret->setup, e);
	if (rc == ERR_OK)
		rc = barriers_record_tables(ctx, e);
	if (rc != ERR_OK)
		return rc;
	backup_path(work_dir, "data", ret->dir);
	events_await_resume(ctx);
	if (my_of(ctx)->f->is_mariadb)
		rc = copy_mariadb(ctx, ret, e);
	else
		rc = copy_mysql(ctx, ret, e);
	if (rc != ERR_OK)
		return rc;
	return file_each_entry(notes, backup_move_entry, ret->dir, e);
}

#include "drivers/mysql/backup/base_copy.h"

#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/common/progress.h"
#include "drivers/host/file.h"
#include "drivers/host/space.h"
#include "drivers/mysql/backup/barriers.h"
#include "drivers/mysql/backup/base_stream.h"
#include "drivers/mysql/backup/batch.h"
#include "drivers/mysql/backup/confinement.h"
#include "drivers/mysql/backup/settings.h"
#include "drivers/mysql/log/binlog.h"
#include "drivers/mysql/log/held_logs.h"
#include "drivers/mysql/replication/applied.h"
#include "drivers/mysql/replication/completeness.h"
#include "drivers/mysql/replication/errant.h"
#include "drivers/mysql/replication/events.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/external_tables.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/group_files.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/verbs/verbs.h"

#include <fnmatch.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define NOTES         "notes" /* in the work directory: our own files for the copy */
#define NOT_COPIED    "@(*.[0-9][0-9][0-9][0-9][0-9]+([0-9])|*.log*|*.err|*.dblwr|*.ibt|ibtmp*|ib_logfile*|#ib_redo*)"
#define CLONE_IS_BUSY "ERROR 3634 "
#define FILE_EXISTS   "ERROR 1086 "

static uint64_t measure_files(const char *dir, const char *pattern)
{
	char path[PATH_MAX];
	AUTO(globfree) glob_t found = {};
	uint64_t bytes = 0;
	struct stat st;

	(void)glob(backup_path(dir, pattern, path), GLOB_BRACE | GLOB_NOSORT, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc; i++)
		if (fnmatch(NOT_COPIED, basename(found.gl_pathv[i]), FNM_EXTMATCH) != 0 && stat(found.gl_pathv[i], &st) == 0)
			bytes += (uint64_t)st.st_size;
	return bytes;
}

/* Without the redo log that is written meanwhile. The worker stops a copy that reaches the disk's reserve. */
static uint64_t measure_copy(const struct driver_ctx *ctx)
{
	char undo_dir[OPTION_VALUE_SIZE];
	uint64_t bytes = measure_files(ctx->inst->data_dir, "{*,*/*}") + external_tables_measure(ctx);

	if (options_get(ctx, "innodb_undo_directory", undo_dir) && undo_dir[0] == '/')
		bytes += measure_files(undo_dir, "{undo*,*.ibu}");
	return bytes;
}

/* The notes name a file and an offset. The GTID after that is unreliable, because server_id changes. */
static int read_copy_position(struct driver_ctx *ctx, const char *dir, struct buf *out, struct err *e)
{
	char path[MY_PATH_SIZE], name[256] = "", offset[24] = "";
	AUTO(buf_done) struct buf notes = {};
	AUTO(buf_done) struct buf paths = {};
	AUTO(binlog_state_done) struct binlog_state state = {};
	size_t purged;

	buf_puts(&notes, "");
	TRY(file_read_tail(my_copy_info_path(dir, "info", path), 1 << 20, &notes, e));
	const char *line = strstr(notes.data, "\nbinlog_pos = ");
	if (line == NULL || sscanf(line, "\nbinlog_pos = filename '%255[^']', position '%23[0-9]", name, offset) != 2)
		return err_set(e, ERR_PROTOCOL, "mariadb-backup did not report the position of its copy");
	TRY(held_logs_list(ctx, &paths, &purged, e));
	while (out->len == 0 && paths.len > 0) {
		const char *log = held_logs_pop(&paths);

		if (strcmp(basename(log), basename(name)) != 0)
			continue;
		TRY(binlog_read_prefix(log, strtoull(offset, NULL, 10), &state, e));
		gtid_format(&state.set, out);
	}
	if (out->len == 0)
		return err_set(e, ERR_NOTFOUND, "the binary log \"%s\", at which the copy ends, is missing", name);
	return ERR_OK;
}

static int list_tablespaces(const struct driver_ctx *ctx, const char *dir, struct err *e)
{
	static const char script[] = "cd \"$1\" && " TABLESPACES_LIST " >\"$2\"/" TABLESPACES_FILE;
	const char *argv[] = {"/bin/sh", "-c", script, "mha-dbd", ctx->inst->data_dir, dir, NULL};

	return tool_run(&(struct tool){.argv = argv, .limit_ms = DRIVER_COPY_MS, .name = "listing the tablespaces"}, NULL, e);
}

/* The copy has the files of tables with DATA DIRECTORY. Their .isl files would lead to those of the running server. */
static int prepare(struct driver_ctx *ctx, const char *dir, struct err *e)
{
	const char *argv[] = {"/bin/sh", "-c", "rm -f \"$1\"/*/*.isl", "mha-dbd", dir, NULL};

	TRY(tool_run(&(struct tool){.argv = argv, .limit_ms = DRIVER_COPY_MS}, NULL, e));
	TRY(my_prepare_copy(ctx, dir, e));
	return completeness_check_tablespaces(dir, e);
}

/* A replay on a copy that ends at an extra GTID (applied.h) would skip the primary's transaction of that number. */
static int check_copy_position(struct driver_ctx *ctx, const char *position, struct err *e)
{
	AUTO(gtid_done) struct gtid_set copied = {};
	AUTO(gtid_done) struct gtid_set applied = {};
	bool has_extra = false;

	TRY(gtid_parse(&copied, position, e));
	TRY(applied_read(ctx, &applied, e));
	TRY(applied_find_extra(ctx, &has_extra, e));
	if (has_extra || gtid_limit(&copied, &applied))
		return err_set(e, ERR_IO,
		               "this replica's binary log has a GTID that it has not applied, so its copy has no position");
	return errant_require_exact_log(ctx, e);
}

static int finish_copy(struct driver_ctx *ctx, struct backup_files *files, const char *list_dir, struct err *e)
{
	TRY(read_copy_position(ctx, files->dir, &files->from, e));
	TRY(check_copy_position(ctx, files->from.data, e));
	buf_puts(&files->to, files->from.data);
	return list_tablespaces(ctx, list_dir, e);
}

/* With a limit, because a busy server may never catch up. */
static void checkpoint(struct driver_ctx *ctx)
{
	(void)!my_query(ctx, "SET STATEMENT max_statement_time=15 FOR " TABLESPACES_CHECKPOINT, BACKUP_SQL_MS, NULL, NULL);
}

/* Without a checkpoint, a copy may lack a tablespace that was just imported. A stream would show that only in a restore. */
static int copy_mariadb(struct driver_ctx *ctx, bool is_stream, struct backup_files *ret, struct err *e)
{
	char program[MY_PATH_SIZE], conf[MY_PATH_SIZE], path[DRIVER_PATH_SIZE], socket[108];
	const char *argv[] = {program,
	                      conf,
	                      "--backup",
	                      "--user",
	                      my_of(ctx)->user,
	                      "--socket",
	                      my_socket_path(ctx, socket),
	                      "--target-dir",
	                      ret->dir,
	                      "--databases-exclude=lost+found",
	                      is_stream ? "--stream=mbstream" : NULL,
	                      "--extra-lsndir",
	                      ret->dir,
	                      "--tmpdir",
	                      ret->dir,
	                      NULL};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS, .name = "mariadb-backup", .output_max = SIZE_MAX};

	TRY(my_find_program(ctx, t.name, program, e));
	snprintf(conf, sizeof conf, "--defaults-file=%s", driver_path(ctx, MY_CONF, path));
	TRY(file_make_dirs(ret->dir, 0700, e));
	if (unlink(driver_path(ctx, BARRIERS_MARK, path)) == 0 || is_stream)
		checkpoint(ctx);
	if (is_stream)
		return base_stream_start(ctx, argv, ret, e);
	TRY(tool_run(&t, NULL, e));
	TRY(finish_copy(ctx, ret, ret->dir, e));
	int rc = prepare(ctx, ret->dir, e);
	if (rc != ERR_OK) /* for the next attempt */
		checkpoint(ctx);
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
		return err_wrap(e, "MySQL cannot back up a tablespace outside the data directory, or with an absolute path: "
		                   "move its tables into one without a path");
	return rc;
}

/* Through the client program, which stops the statement when the task is cancelled. */
static int copy_mysql(struct driver_ctx *ctx, struct backup_files *ret, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	char program[MY_PATH_SIZE], socket[108];
	const char *argv[] = {program, "--no-defaults", "-u", my_of(ctx)->user, "-S", my_socket_path(ctx, socket), NULL};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS, .name = "CLONE"};
	AUTO(buf_done) struct buf sql = {};

	TRY(my_find_program(ctx, f->engine, program, e));
	TRY(batch_query_position(ctx, f->committed, &ret->from, e));
	TRY(completeness_check_donor(my_of(ctx)->conn, e));
	buf_puts(&sql, "SET sql_mode=''; CLONE LOCAL DATA DIRECTORY=");
	my_add_literal(&sql, ret->dir);
	t.input = sql.data;
	TRY(run_clone(&t, e));
	TRY(batch_query_position(ctx, f->executed, &ret->to, e));
	return completeness_check_donor(my_of(ctx)->conn, e);
}

/* The settings are read first, so that a change during the copy shows in the next batch of logs. */
int my_begin_base(struct driver_ctx *ctx, const char *work_dir, struct backup_files *ret, struct err *e)
{
	uint64_t bytes = measure_copy(ctx);
	char notes[PATH_MAX];

	TRY(confinement_check_source(ctx, e));
	TRY(file_make_dirs(backup_path(work_dir, NOTES, notes), 0700, e));
	TRY(recovery_settings_record(ctx, notes, ret->setup, e));
	TRY(group_files_add_missing(ctx->inst->data_dir, notes, e));
	TRY(barriers_record_tables(ctx, e));
	backup_path(work_dir, "data", ret->dir);
	events_await_resume(ctx);
	if (my_of(ctx)->f->is_mariadb)
		TRY(copy_mariadb(ctx, space_spare_bytes(work_dir) < bytes + bytes / 4, ret, e));
	else if (space_require(work_dir, bytes, e) != ERR_OK)
		return err_wrap(e, "MySQL needs a temporary copy for a base backup, so free up space or change set_aside_dir");
	else
		TRY(copy_mysql(ctx, ret, e));
	if (ret->stream_fd != 0)
		return ERR_OK;
	return file_each_entry(notes, backup_move_entry, ret->dir, e);
}

static int copy_entry(const char *path, const char *name, const void *dir, struct err *e)
{
	char target[PATH_MAX];

	return file_copy(path, backup_path(dir, name, target), e);
}

int my_end_base(struct driver_ctx *ctx, const char *extra_dir, struct backup_files *files, struct err *e)
{
	char notes[PATH_MAX];

	TRY(base_stream_end(files, e));
	TRY(finish_copy(ctx, files, extra_dir, e));
	return file_each_entry(backup_path(files->dir, "../" NOTES, notes), copy_entry, extra_dir, e);
}

/* What has been read is released, so that the stream and its files need the space of one copy. */
int my_unpack_base(struct driver_ctx *ctx, const char *dir, struct err *e)
{
	static const char script[] =
	        "set -eo pipefail; size=$(stat -c %s \"$3\"); for ((mb = 0; mb << 20 < size; mb += 16)); do "
	        "dd if=\"$3\" bs=1M skip=$mb count=16 status=none; fallocate -p -o ${mb}M -l 16M \"$3\" 2>/dev/null || :; "
	        "done | \"$1\" -x -C \"$2\"; rm \"$3\"";
	char program[MY_PATH_SIZE], path[PATH_MAX];
	const char *argv[] = {"/bin/bash", "-c", script, "mha-dbd", program, dir, backup_path(dir, BASE_STREAM, path), NULL};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS, .name = "mbstream"};

	if (!file_exists(path))
		return ERR_OK;
	TRY(my_find_program(ctx, t.name, program, e));
	TRY(tool_run(&t, NULL, e));
	return prepare(ctx, dir, e);
}

#include "drivers/mysql/backup/backup.h"

#include "core/base/tool.h"
#include "drivers/host/file.h"
#include "drivers/mysql/log/binlog.h"
#include "drivers/mysql/log/held_logs.h"
#include "drivers/mysql/replication/completeness.h"
#include "drivers/mysql/replication/events.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/external_tables.h"
#include "drivers/mysql/server/layout.h"
#include "drivers/mysql/server/persisted.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/verbs/verbs.h"

#include <stdio.h>
#include <stdlib.h>

static bool is_within(const struct gtid_set *part, const char *whole)
{
	struct gtid_set set = {0};
	bool is = gtid_parse(&set, whole, NULL) == ERR_OK && gtid_is_within(part, &set, NULL);

	gtid_done(&set);
	return is;
}

static bool contains(const char *whole, const char *part)
{
	struct gtid_set set = {0};
	bool is = gtid_parse(&set, part, NULL) == ERR_OK && is_within(&set, whole);

	gtid_done(&set);
	return is;
}

static int query_position(struct driver_ctx *ctx, const char *sql, struct buf *out, struct err *e)
{
	struct gtid_set set = {0};
	struct buf text = {0};
	int rc;

	if ((rc = my_query_text(ctx, sql, BACKUP_SQL_MS, &text, e)) == ERR_OK &&
	    (rc = gtid_parse(&set, text.data, e)) == ERR_OK)
		gtid_format(&set, out);
	gtid_done(&set);
	buf_done(&text);
	return rc;
}

/* MySQL's base backup needs the client program. */
static int admit(struct driver_ctx *ctx, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	char program[MY_PATH_SIZE];

	if (!f->is_mariadb && my_find_program(ctx, f->engine, program, e) != ERR_OK)
		return e->code = ERR_REFUSED;
	return ERR_OK;
}

/* The binary log's files, to be read from the newest to the oldest. */
struct series {
	struct buf paths;
	struct buf unlogged; /* MySQL's headers omit the transactions that a clone began with */
};

/* gtid_purged also has the files that only our links keep. The header of the server's first file lists those. */
static int subtract_held(struct series *s, struct driver_ctx *ctx, const char *first, struct err *e)
{
	struct binlog_state header = {0};
	struct buf sql = {0}, logged = {0};
	char path[PATH_MAX];
	int rc;

	snprintf(path, sizeof path, "%.*s", (int)strcspn(first, "\n"), first);
	if ((rc = binlog_read_prefix(path, 0, &header, e)) == ERR_OK) {
		buf_puts(&logged, "");
		gtid_format(&header.set, &logged);
		buf_puts(&sql, "SELECT GTID_SUBTRACT(");
		my_add_literal(&sql, s->unlogged.data);
		buf_puts(&sql, ", ");
		my_add_literal(&sql, logged.data);
		buf_puts(&sql, ")");
		buf_clear(&s->unlogged);
		rc = my_query_text(ctx, sql.data, BACKUP_SQL_MS, &s->unlogged, e);
	}
	gtid_done(&header.set);
	buf_done(&sql);
	buf_done(&logged);
	return rc;
}

static int series_init(struct series *s, struct driver_ctx *ctx, struct err *e)
{
	bool is_mariadb = my_of(ctx)->f->is_mariadb;
	size_t purged;
	int rc;

	buf_puts(&s->unlogged, "");
	if ((!is_mariadb && (rc = query_position(ctx, "SELECT @@global.gtid_purged", &s->unlogged, e)) != ERR_OK) ||
	    (rc = held_logs_list(ctx, &s->paths, &purged, e)) != ERR_OK || is_mariadb || purged == 0)
		return rc;
	return subtract_held(s, ctx, s->paths.data + purged, e);
}

static void series_done(struct series *s)
{
	buf_done(&s->paths);
	buf_done(&s->unlogged);
}

/* Replaces out. offset: as for binlog_read_prefix. */
static int position_at(const struct series *s, const char *path, size_t offset, struct buf *out, struct err *e)
{
	struct binlog_state state = {0};
	int rc;

	if ((rc = gtid_parse(&state.set, s->unlogged.data, e)) == ERR_OK &&
	    (rc = binlog_read_prefix(path, offset, &state, e)) == ERR_OK) {
		buf_clear(out);
		gtid_format(&state.set, out);
	}
	gtid_done(&state.set);
	return rc;
}

static int close_log(struct driver_ctx *ctx, const char *last, char mark[BACKUP_MARK_SIZE], struct buf *ret_end, struct err *e)
{
	struct series s = {0};
	bool is_primary;
	int rc;

	mark[0] = '\0';
	if ((rc = query_position(ctx, my_of(ctx)->f->executed, ret_end, e)) != ERR_OK ||
	    (rc = my_is_primary(ctx, &is_primary, e)) != ERR_OK)
		return rc;
	if (!is_primary)
		return err_set(e, ERR_REFUSED, "this server is not the primary");
	if (last != NULL && contains(last, ret_end->data))
		return ERR_OK;
	if ((rc = my_query(ctx, "FLUSH LOCAL BINARY LOGS", BACKUP_SQL_MS, NULL, e)) == ERR_OK &&
	    (rc = series_init(&s, ctx, e)) == ERR_OK)
		rc = position_at(&s, held_logs_pop(&s.paths), 0, ret_end, e);
	series_done(&s);
	return rc;
}

/* A file counts only if it leads up to the header of the next one. The first file of a clone does not. */
static int walk_back(struct series *s, const char *after, struct backup_files *files, struct err *e)
{
	struct buf end = {0};
	int rc = ERR_OK;

	while (rc == ERR_OK && s->paths.len > 0) {
		const char *path = held_logs_pop(&s->paths), *name = strrchr(path, '/');

		if (!file_exists(path) || (rc = position_at(s, path, SIZE_MAX, &end, e)) != ERR_OK ||
		    !contains(end.data, files->from.data))
			break;
		snprintf(files->dir, sizeof files->dir, "%.*s", (int)(name - path), path);
		buf_printf(&files->names, "%s\n", name + 1);
		rc = position_at(s, path, 0, &files->from, e);
		if (after == NULL || contains(after, files->from.data))
			break;
	}
	buf_done(&end);
	return rc;
}

/* The logs are stored even if this fails. */
static void add_overdue_events(struct driver_ctx *ctx, struct backup_files *files)
{
	char path[PATH_MAX];
	struct buf list = {0};

	if (events_list_overdue(ctx, &list, NULL) == ERR_OK && list.len > 0 &&
	    file_update(backup_path(files->dir, EVENTS_OVERDUE, path), list.data, NULL, NULL) == ERR_OK)
		buf_puts(&files->names, EVENTS_OVERDUE "\n");
	buf_done(&list);
}

static int list_logs(struct driver_ctx *ctx, const char *after, struct backup_files *files, struct err *e)
{
	struct series s = {0};
	int rc = series_init(&s, ctx, e);

	while (rc == ERR_OK && s.paths.len > 0) {
		rc = position_at(&s, held_logs_pop(&s.paths), 0, &files->from, e);
		if (rc == ERR_OK && contains(files->to.data, files->from.data))
			break;
	}
	if (rc == ERR_OK)
		rc = walk_back(&s, after, files, e);
	if (rc == ERR_OK && files->names.len > 0)
		add_overdue_events(ctx, files);
	series_done(&s);
	return rc;
}

/* A replica's binary log lacks what it has received but not applied. */
static int read_end(const struct driver_ctx *ctx, struct buf *out, struct err *e)
{
	struct binlog_state log = {0};
	int rc = ERR_OK;

	if (!my_flavour_of(ctx->inst->engine)->is_mariadb)
		rc = my_read_base(ctx, &log.set, e);
	if (rc == ERR_OK)
		rc = binlog_read(ctx->inst->data_dir, &log, e);
	buf_puts(out, "");
	gtid_format(&log.set, out);
	if (rc == ERR_OK)
		rc = binlog_read_relay(ctx->inst->data_dir, &log, e);
	if (rc == ERR_OK && !is_within(&log.set, out->data))
		rc = err_set(e, ERR_REFUSED, "the server has not applied all transactions that it received");
	gtid_done(&log.set);
	return rc;
}

/* No server can tell what its clone began with, but that is part of `after`. */
static int last_logs(struct driver_ctx *ctx, const char *after, struct backup_files *files, struct err *e)
{
	struct series s = {0};
	size_t purged;
	int rc = held_logs_list(ctx, &s.paths, &purged, e);

	buf_puts(&s.unlogged, my_of(ctx)->f->is_mariadb || after == NULL ? "" : after);
	if (rc == ERR_OK)
		rc = read_end(ctx, &files->to, e);
	if (rc == ERR_OK) {
		buf_puts(&files->from, files->to.data);
		rc = walk_back(&s, after, files, e);
	}
	series_done(&s);
	return rc;
}

/* The copy's notes begin with "FILE<tab>OFFSET". The GTID after that is unreliable, because server_id changes. */
static int read_copy_position(struct driver_ctx *ctx, const char *dir, struct buf *out, struct err *e)
{
	char path[MY_PATH_SIZE], name[NAME_MAX + 1];
	struct buf notes = {0};
	struct series s = {0};
	int rc;

	buf_puts(&notes, "");
	if ((rc = file_read_tail(my_copy_info_path(dir, "binlog_info", path), 65536, &notes, e)) == ERR_OK)
		rc = series_init(&s, ctx, e);
	snprintf(name, sizeof name, "%.*s", (int)strcspn(notes.data, "\t"), notes.data);
	while (rc == ERR_OK && out->len == 0 && s.paths.len > 0) {
		const char *log = held_logs_pop(&s.paths);

		if (strcmp(basename(log), basename(name)) == 0)
			rc = position_at(&s, log, strtoull(notes.data + strlen(name), NULL, 10), out, e);
	}
	if (rc == ERR_OK && out->len == 0)
		rc = err_set(e, ERR_NOTFOUND, "the binary log \"%s\", at which the copy ends, is missing", name);
	buf_done(&notes);
	series_done(&s);
	return rc;
}

/* mariadb-backup takes a tablespace that was discarded and imported since the last checkpoint for dropped. */
static int check_tablespaces(struct driver_ctx *ctx, const char *copy, struct err *e)
{
	static const char script[] =
	        "cd \"$1\" && for f in */*.frm; do t=${f%.frm}.ibd; "
	        "if [ -e \"$2/$t\" ] && [ ! -e \"$t\" ]; then echo \"$t is missing\" >&2; exit 1; fi; done";
	const char *argv[] = {"/bin/sh", "-c", script, "mha-dbd", copy, ctx->inst->data_dir, NULL};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS, .name = "checking the copy"};
	int rc = tool_run(&t, NULL, e);

	if (rc != ERR_OK) /* for the next attempt; older servers lack the variable */
		(void)!my_query(ctx, "SET GLOBAL innodb_log_checkpoint_now=ON", BACKUP_SQL_MS, NULL, NULL);
	return rc;
}

/* The copy has the files of tables with DATA DIRECTORY. Their .isl files would lead to those of the running server. */
static int copy_mariadb(struct driver_ctx *ctx, struct backup_files *ret, struct err *e)
{
	static const char script[] = "\"$1\" --defaults-file=\"$2\" --backup --user=\"$3\" --socket=\"$4\" --target-dir=\"$5\" "
	                             "--databases-exclude=lost+found && rm -f \"$5\"/*/*.isl";
	char program[MY_PATH_SIZE], conf[DRIVER_PATH_SIZE], socket[108];
	const char *argv[] = {"/bin/sh", "-c", script, "mha-dbd", program, conf, my_of(ctx)->user, socket, ret->dir, NULL};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS, .name = "mariadb-backup", .output_max = SIZE_MAX};
	int rc;

	driver_path(ctx, MY_CONF, conf);
	my_socket_path(ctx, socket);
	if ((rc = my_find_program(ctx, t.name, program, e)) != ERR_OK || (rc = tool_run(&t, NULL, e)) != ERR_OK ||
	    (rc = read_copy_position(ctx, ret->dir, &ret->from, e)) != ERR_OK)
		return rc;
	buf_puts(&ret->to, ret->from.data);
	rc = my_prepare_copy(ctx, ret->dir, e);
	return rc == ERR_OK ? check_tablespaces(ctx, ret->dir, e) : rc;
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
	    (rc = query_position(ctx, f->committed, &ret->from, e)) != ERR_OK ||
	    (rc = completeness_check_donor(my_of(ctx)->conn, e)) != ERR_OK)
		return rc;
	buf_puts(&sql, "SET sql_mode=''; CLONE LOCAL DATA DIRECTORY=");
	my_add_literal(&sql, ret->dir);
	t.input = sql.data;
	rc = tool_run(&t, NULL, e);
	buf_done(&sql);
	if (rc != ERR_OK || (rc = query_position(ctx, f->executed, &ret->to, e)) != ERR_OK)
		return rc;
	return completeness_check_donor(my_of(ctx)->conn, e);
}

static int begin_base(struct driver_ctx *ctx, const char *work_dir, struct backup_files *ret, struct err *e)
{
	backup_path(work_dir, "data", ret->dir);
	events_await_resume(ctx);
	if (my_of(ctx)->f->is_mariadb)
		return copy_mariadb(ctx, ret, e);
	return copy_mysql(ctx, ret, e);
}

static int list_places(struct driver_ctx *ctx, const char *copy, struct buf *places, struct err *e)
{
	(void)copy; /* all its tables are inside */
	layout_list_places(ctx, places);
	return external_tables_list_places(ctx, places, e);
}

static int set_aside(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	int rc;

	if (order == NULL)
		return layout_check_space(ctx, e);
	if ((rc = external_tables_gather(ctx, e)) != ERR_OK)
		return rc;
	return layout_set_aside(ctx, order, e);
}

static int install(struct driver_ctx *ctx, const char *copy, struct err *e)
{
	struct my_id id;
	int rc;

	my_draw_id(ctx, &id);
	if ((rc = my_id_write(copy, id.system, e)) != ERR_OK || (rc = persisted_keep(ctx, copy, e)) != ERR_OK)
		return rc;
	return my_exchange(ctx, copy, &(struct my_role){0}, e);
}

const struct backup_steps my_backup_steps = {
        .contains = contains,
        .admit = admit,
        .hold_logs = held_logs_keep,
        .release_logs = held_logs_release,
        .close_log = close_log,
        .list_logs = list_logs,
        .last_logs = last_logs,
        .begin_base = begin_base,
        .recover = my_recover,
        .list_places = list_places,
        .set_aside = set_aside,
        .install = install,
};

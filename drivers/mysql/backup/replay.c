/* The stored files come from several servers and overlap, and an applier goes across a gap without an error. So the
 * transactions to replay are first selected into one file. */
#include "drivers/host/file.h"
#include "drivers/mysql/backup/backup.h"
#include "drivers/mysql/backup/event_log.h"
#include "drivers/mysql/log/held_logs.h"
#include "drivers/mysql/replication/events.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define CLOSING_MS  60000
#define OVERDUE_MAX (1 << 20)
#define RELAY_LOG   "relay.000001"

struct replay {
	MYSQL *conn;
	const struct my_flavour *f;
	const struct backup_recovery *r;
	struct binlog_selection selection;
};

static int run(const struct replay *p, const char *sql, struct err *e)
{
	return my_run(p->conn, sql, DRIVER_COPY_MS, NULL, e);
}

static int read_position(const struct replay *p, struct buf *ret, struct err *e)
{
	buf_puts(ret, "");
	return my_text(p->conn,
	               p->f->is_mariadb ? "SELECT @@global.gtid_slave_pos" : "SELECT REPLACE(@@global.gtid_executed, '\n', '')",
	               BACKUP_SQL_MS, ret, e);
}

/* A MySQL copy has the channels of its source. A MariaDB copy does not know its position, but base_from is exact for it. */
static int prepare(struct replay *p, struct err *e)
{
	struct buf position = {0}, sql = {0};
	int rc;

	if (!p->f->is_mariadb) {
		if ((rc = run(p, "RESET REPLICA ALL", e)) == ERR_OK && (rc = read_position(p, &position, e)) == ERR_OK)
			rc = gtid_parse(&p->selection.set, position.data, e);
	} else if ((rc = gtid_parse(&p->selection.set, p->r->base_from, e)) == ERR_OK) {
		gtid_list(&p->selection.set, false, &position);
		buf_printf(&sql, "SET GLOBAL gtid_slave_pos='%s'", position.len > 0 ? position.data : "");
		rc = run(p, sql.data, e);
	}
	buf_done(&position);
	buf_done(&sql);
	return rc;
}

static int select_batch(const char *dir, struct binlog_selection *selection, struct err *e)
{
	char path[PATH_MAX];
	struct dirent **names;
	int count = scandir(dir, &names, NULL, held_logs_compare), rc = ERR_OK;

	if (count < 0)
		return err_sys(e, errno, "read \"%s\"", dir);
	for (int i = 0; i < count; i++) {
		if (rc == ERR_OK && names[i]->d_name[0] != '.' && !selection->is_reached)
			rc = binlog_select(backup_path(dir, names[i]->d_name, path), selection, e);
		free(names[i]);
	}
	free((void *)names);
	if (rc != ERR_OK)
		return rc;
	return file_remove_tree(dir, true, e);
}

/* Only the last two batches can have commits after the target. Earlier ones may have times that a session has set, and a
 * time long after the last batch was closed must be such a one. */
static int select_all(const struct backup_recovery *r, struct binlog_selection *selection, struct err *e)
{
	char path[PATH_MAX];
	int rc = gtid_parse(&selection->until, r->position != NULL ? r->position : r->end, e);

	if (rc != ERR_OK)
		return rc;
	selection->plausible_ms = r->end_ms + CLOSING_MS;
	selection->out = fopen(backup_path(r->work_dir, RELAY_LOG, path), "we");
	if (selection->out == NULL)
		return err_sys(e, errno, "create \"%s\"", path);
	for (size_t i = 0; rc == ERR_OK && i < r->batch_count; i++) {
		if (i + 2 >= r->batch_count)
			selection->until_ms = r->time_ms;
		rc = select_batch(backup_batch_dir(r, i, path), selection, e);
	}
	if (fclose(selection->out) != 0 && rc == ERR_OK)
		return err_sys(e, errno, "write to \"%s\"", r->work_dir);
	if (rc == ERR_OK && !selection->is_reached)
		return err_set(e, ERR_IO, "the stored binary logs end before the target");
	return rc;
}

/* A base backup has no rows of MEMORY tables, and the logs may change them. That of MySQL is refused with such a table. */
static int allow_missing_rows(const struct replay *p, struct err *e)
{
	static const char sql[] =
	        "SELECT 1 FROM information_schema.tables WHERE table_type = 'BASE TABLE' AND engine = 'MEMORY' LIMIT 1";
	struct buf found = {0};
	int rc = p->f->is_mariadb ? my_text(p->conn, sql, DRIVER_COPY_MS, &found, e) : ERR_OK;

	if (found.len > 0)
		rc = run(p, "SET GLOBAL slave_exec_mode=IDEMPOTENT", e);
	buf_done(&found);
	return rc;
}

/* The server opens its relay log once it has a source. The receiver is never started. */
static int start_applier(const struct replay *p, struct err *e)
{
	char path[PATH_MAX], index[PATH_MAX];
	struct buf line = {0}, sql = {0};
	int rc;

	buf_printf(&line, "%s\n", backup_path(p->r->work_dir, RELAY_LOG, path));
	buf_printf(&sql, "CHANGE %s_HOST='none.invalid', RELAY_LOG_POS=4, RELAY_LOG_FILE='" RELAY_LOG "'",
	           p->f->is_mariadb ? "MASTER TO MASTER_USE_GTID=no, MASTER" : "REPLICATION SOURCE TO SOURCE");
	if ((rc = file_write(backup_path(p->r->work_dir, "relay.index", index), line.data, line.len, e)) == ERR_OK &&
	    (rc = run(p, sql.data, e)) == ERR_OK && (rc = allow_missing_rows(p, e)) == ERR_OK)
		rc = run(p, p->f->start_sql, e);
	buf_done(&line);
	buf_done(&sql);
	return rc;
}

static int check_applier(const struct replay *p, struct err *e)
{
	struct buf cause = {0}, position = {0};
	char text[MY_APPLIER_ERROR_SIZE];
	MYSQL_RES *status = NULL;
	MYSQL_ROW row = NULL;
	int rc = my_run(p->conn, p->f->receiver, DRIVER_COPY_MS, &status, e);

	if (rc == ERR_OK && (row = mysql_fetch_row(status)) == NULL)
		rc = err_set(e, ERR_IO, "the scratch server has no applier");
	if (rc == ERR_OK && strcmp(my_field(status, row, p->f->sql_running), "Yes") != 0 &&
	    (rc = read_position(p, &position, e)) == ERR_OK &&
	    (p->f->applier_error == NULL || (rc = my_text(p->conn, p->f->applier_error, BACKUP_SQL_MS, &cause, e)) == ERR_OK))
		rc = err_set(e, ERR_IO, "the replay failed (%s) after the position %s",
		             my_applier_error(status, row, cause.len > 0 ? cause.data + strspn(cause.data, " ") : NULL, text),
		             position.data);
	mysql_free_result(status);
	buf_done(&cause);
	buf_done(&position);
	return rc;
}

static int apply(const struct replay *p, struct err *e)
{
	struct buf sql = {0}, result = {0};
	int rc = start_applier(p, e);

	buf_printf(&sql, p->f->wait, p->selection.last, 1);
	while (rc == ERR_OK && (rc = my_text(p->conn, sql.data, DRIVER_COPY_MS, &result, e)) == ERR_OK &&
	       (result.len == 0 || result.data[0] != '0')) {
		buf_clear(&result);
		rc = check_applier(p, e);
	}
	buf_done(&sql);
	buf_done(&result);
	return rc == ERR_OK ? run(p, p->f->stop, e) : rc;
}

static int check_position(const struct replay *p, struct err *e)
{
	struct gtid_set applied = {0};
	struct buf text = {0};
	int rc;

	if ((rc = read_position(p, &text, e)) == ERR_OK && (rc = gtid_parse(&applied, text.data, e)) == ERR_OK &&
	    !gtid_is_applied(&p->selection.set, &applied))
		rc = err_set(e, ERR_IO, "some transactions were not replayed: the position is %s", text.data);
	gtid_done(&applied);
	buf_done(&text);
	return rc;
}

/* The last batch was closed after the target, so the events in its list had not run at the target either. */
static int read_overdue_events(const struct backup_recovery *r, struct buf *ret, struct err *e)
{
	char dir[PATH_MAX], path[PATH_MAX];

	buf_puts(ret, "");
	if (r->batch_count == 0 ||
	    !file_exists(backup_path(backup_batch_dir(r, r->batch_count - 1, dir), EVENTS_OVERDUE, path)))
		return ERR_OK;
	return file_read_tail(path, OVERDUE_MAX, ret, e);
}

int replay_logs(MYSQL *conn, const struct my_flavour *f, const struct backup_recovery *r, struct err *e)
{
	struct event_log events = {conn, f->is_mariadb, json_object()};
	struct replay p = {conn, f, r, {.on_statement = event_log_follow, .arg = &events}};
	struct buf overdue = {0};
	int rc = read_overdue_events(r, &overdue, e);

	if (rc == ERR_OK && (rc = prepare(&p, e)) == ERR_OK && (rc = event_log_begin(&events, e)) == ERR_OK &&
	    (rc = select_all(r, &p.selection, e)) == ERR_OK && p.selection.last[0] != '\0' && (rc = apply(&p, e)) == ERR_OK &&
	    (rc = check_position(&p, e)) == ERR_OK && (rc = event_log_save(&events, r->data_dir, e)) == ERR_OK)
		rc = events_disable_finished(conn, MIN(p.selection.last_ms, r->end_ms), overdue.data, e);
	buf_done(&overdue);
	gtid_done(&p.selection.set);
	gtid_done(&p.selection.until);
	json_decref(events.statuses);
	return rc;
}

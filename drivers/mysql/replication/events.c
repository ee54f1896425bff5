#include "drivers/mysql/replication/events.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/mysql/replication/event_track.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/server.h"

#include <assert.h>
#include <mysqld_error.h>
#include <stdio.h>
#include <unistd.h>

#define CLONE_MARK "mha.cloned" /* in the data directory */
#define RECORD_MAX (16 << 20)
#define RESUME_MS  15000
#define LINE_SIZE  1024

/* A one-time event with its schedule, and the condition that it stays after its run and was due by the appended time. */
#define RUN_KEY "CONCAT('<', " EVENTS_KEY ", '@', execute_at, '>')"
#define DUE_BY  "on_completion = 'PRESERVE' AND UNIX_TIMESTAMP(CONVERT_TZ(execute_at, time_zone, @@time_zone)) <= "

#define OUTDATED "\noutdated" /* a line of EVENTS_RECORD */

enum column {
	COLUMN_KEY,
	COLUMN_ALTERED,
	COLUMN_CHARSET,
	COLUMN_COLLATION,
	COLUMN_NAME,
	COLUMN_STATUS,
	COLUMN_RUN_KEY,
	COLUMN_DATABASE_KEY,
	COLUMN_EVENT_KEY,
	COLUMN_IS_DUE
};

static const char list_sql[] =
        "SELECT " EVENTS_KEY ", ROUND(UNIX_TIMESTAMP(last_altered)), character_set_client, collation_connection, "
        "CONCAT(event_schema, '.', event_name), status, " RUN_KEY ", " EVENT_LOG_KEYS ", (" DUE_BY "UNIX_TIMESTAMP()) IS TRUE "
        "FROM information_schema.events WHERE status ";

/* Without DEFINER the event would become ours. A role has no host. */
static const char alter_sql[] =
        "SELECT CONCAT('ALTER DEFINER=', QUOTE(LEFT(definer, CHAR_LENGTH(definer) - CHAR_LENGTH(SUBSTRING_INDEX(definer, '@', "
        "-1)) - 1)), IF(definer LIKE '%@', '', CONCAT('@', QUOTE(SUBSTRING_INDEX(definer, '@', -1)))), ' EVENT `', "
        "REPLACE(event_schema, '`', '``'), '`.`', REPLACE(event_name, '`', '``'), '` ') FROM information_schema.events "
        "WHERE " EVENTS_KEY " = ";

/* A session of its own, whose changes stay on this server. */
static int open_list(struct driver_ctx *ctx, const char *condition, MYSQL **ret_conn, MYSQL_RES **ret, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};

	TRY(my_open_own(ctx, MY_QUERY_MS, ret_conn, e));
	buf_printf(&sql, "%s%s", list_sql, condition);
	TRY(my_run(*ret_conn, "SET SESSION sql_log_bin=0, SESSION lock_wait_timeout=1", MY_QUERY_MS, NULL, e));
	return my_run(*ret_conn, sql.data, MY_STATEMENT_MS, ret, e);
}

/* ALTER EVENT stores the session's character set with the event, so the session takes the event's. */
static int alter(MYSQL *conn, MYSQL_ROW event, const char *status, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};
	AUTO(buf_done) struct buf statement = {};

	buf_printf(&sql, "SET NAMES '%s' COLLATE '%s'", event[COLUMN_CHARSET], event[COLUMN_COLLATION]);
	TRY(my_run(conn, sql.data, MY_QUERY_MS, NULL, e));
	buf_clear(&sql);
	buf_printf(&sql, "%s'%s'", alter_sql, event[COLUMN_KEY]);
	TRY(my_text(conn, sql.data, MY_QUERY_MS, &statement, e));
	if (statement.len == 0)
		return ERR_OK;
	buf_puts(&statement, status);
	return my_run(conn, statement.data, MY_QUERY_MS, NULL, e);
}

/* The time of the last change is kept. MySQL 8.2 renamed the status. */
static int disable(MYSQL *conn, MYSQL_ROW event, struct err *e)
{
	char sql[64];

	snprintf(sql, sizeof sql, "SET timestamp=%.20s", event[COLUMN_ALTERED]);
	int rc = my_run(conn, sql, MY_QUERY_MS, NULL, e);
	if (rc != ERR_SQL)
		TRY(rc);
	rc = alter(conn, event, "DISABLE ON SLAVE", e);
	return rc == ERR_SQL ? alter(conn, event, "DISABLE ON REPLICA", e) : rc;
}

/* The record is written first: the next start would not find the events that have been disabled. */
static int suspend_all(struct driver_ctx *ctx, MYSQL *conn, MYSQL_RES *events, struct err *e)
{
	char path[MY_PATH_SIZE];
	AUTO(buf_done) struct buf record = {};
	MYSQL_ROW row;
	int rc = file_read_tail(my_data_path(ctx, EVENTS_RECORD, path), RECORD_MAX, &record, e);

	if (rc != ERR_NOTFOUND)
		TRY(rc);
	while ((row = mysql_fetch_row(events)) != NULL)
		buf_printf(&record, "\n%s@%s ENABLED", row[COLUMN_KEY], row[COLUMN_ALTERED]);
	assert(record.len > 0);
	TRY(file_update(path, record.data, NULL, e));
	TRY(my_query(ctx, my_of(ctx)->f->let_admin, MY_QUERY_MS, NULL, e));
	mysql_data_seek(events, 0);
	while ((row = mysql_fetch_row(events)) != NULL) {
		rc = disable(conn, row, e);
		if (rc != ERR_OK) {
			err_wrap(e, "cannot disable event %s", row[COLUMN_NAME]);
			return rc;
		}
	}
	return ERR_OK;
}

int events_mark_clone(struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];

	if (!my_has_database(ctx))
		return ERR_OK;
	return file_write(my_data_path(ctx, CLONE_MARK, path), "", 0, e);
}

static int disable_all(struct driver_ctx *ctx, MYSQL *conn, MYSQL_RES *events, struct err *e)
{
	MYSQL_ROW row;

	TRY(my_query(ctx, my_of(ctx)->f->let_admin, MY_QUERY_MS, NULL, e));
	while ((row = mysql_fetch_row(events)) != NULL) {
		TRY(alter(conn, row, "DISABLE", e));
		driver_note(ctx, ERR_REFUSED, "disabled event %.60s on this clone: run ALTER EVENT ... ENABLE if it should run",
		            row[COLUMN_NAME]);
	}
	return ERR_OK;
}

static bool has_record(const struct driver_ctx *ctx)
{
	char path[MY_PATH_SIZE];

	return file_exists(my_data_path(ctx, EVENTS_RECORD, path)) || file_exists(my_data_path(ctx, EVENT_TRACK_FILE, path));
}

static int remove_record(const struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];

	TRY(file_remove(my_data_path(ctx, EVENTS_RECORD, path), e));
	return file_remove(my_data_path(ctx, EVENT_TRACK_FILE, path), e);
}

/* Without the record, a promotion does not enable the events that are still in the relay log either. */
static int isolate_clone(struct driver_ctx *ctx, struct err *e)
{
	AUTO(mysql_close_local) MYSQL *conn = NULL;
	AUTO(mysql_free_result_local) MYSQL_RES *events = NULL;

	TRY(remove_record(ctx, e));
	TRY(open_list(ctx, "<> 'DISABLED'", &conn, &events, e));
	int rc = disable_all(ctx, conn, events, e);
	if (my_query(ctx, my_of(ctx)->f->shut_admin, MY_STATEMENT_MS, NULL, e) != ERR_OK)
		return ERR_IO;
	return rc;
}

int events_suspend(struct driver_ctx *ctx, struct err *e)
{
	AUTO(mysql_close_local) MYSQL *conn = NULL;
	AUTO(mysql_free_result_local) MYSQL_RES *events = NULL;
	AUTO(event_track_done) struct event_track track = {};
	char path[MY_PATH_SIZE];

	if (file_exists(my_data_path(ctx, CLONE_MARK, path))) {
		int rc = isolate_clone(ctx, e);

		if (rc == ERR_OK)
			return file_remove(path, e);
		(void)!my_query(ctx, "SET GLOBAL event_scheduler=OFF", MY_STATEMENT_MS, NULL, NULL); /* the start may go on */
		return rc;
	}
	TRY(event_track_init(ctx, &track, e));
	TRY(event_track_save(ctx, &track, e));
	TRY(open_list(ctx, "= 'ENABLED'", &conn, &events, e));
	if (mysql_num_rows(events) == 0)
		return ERR_OK;
	int rc = suspend_all(ctx, conn, events, e);
	int shut = my_query(ctx, my_of(ctx)->f->shut_admin, MY_STATEMENT_MS, NULL, rc == ERR_OK ? e : NULL);
	return rc == ERR_OK ? shut : rc;
}

static bool is_outdated(const struct buf *record)
{
	return record->len > 0 && strstr(record->data, OUTDATED) != NULL;
}

/* The upstream hides its events from this account. The record is kept, but no longer says whether an event has run. */
static void mark_outdated(const struct driver_ctx *ctx, struct buf *record)
{
	char path[MY_PATH_SIZE];

	if (file_read_tail(my_data_path(ctx, EVENTS_RECORD, path), RECORD_MAX, record, NULL) != ERR_OK)
		buf_clear(record);
	else if (record->len > 0 && !is_outdated(record))
		buf_puts(record, OUTDATED);
}

/* The log does not show everything: the scheduler disables an event after its last run. */
static void ask_upstream(struct driver_ctx *ctx, const struct my_role *role, struct event_track *track, struct buf *record)
{
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL *upstream;
	MYSQL_ROW row;

	if (peer_acquire(ctx, role->host, role->port, MY_PEER_LIMIT_MS, &upstream, NULL) != ERR_OK)
		return;
	peer_release(ctx, upstream, my_run(upstream, event_log_query(my_of(ctx)->f), MY_QUERY_MS, &r, NULL));
	while (r != NULL && (row = mysql_fetch_row(r)) != NULL)
		buf_printf(record, "\n%s %s", row[3], row[2]);
	if (r != NULL && record->len == 0)
		mark_outdated(ctx, record);
	if (r != NULL && !track->has_gap)
		event_log_take(&track->log, r);
}

/* An upstream that shows no events may only be hiding them from this account. */
int events_record(struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE], user[MY_USER_SIZE] = "";
	AUTO(event_track_done) struct event_track track = {};
	AUTO(buf_done) struct buf record = {};
	struct my_role role;

	TRY(event_track_init(ctx, &track, e));
	if (track.has_events) {
		TRY(my_role_read(ctx, &role, e));
		TRY(my_receiving_user(ctx, &role, user, e));
		if (user[0] != '\0')
			ask_upstream(ctx, &role, &track, &record);
	}
	TRY(event_track_save(ctx, &track, e));
	my_data_path(ctx, EVENTS_RECORD, path);
	if (track.has_events && (record.len > 0 || !file_exists(path)))
		TRY(file_update(path, record.len > 0 ? record.data : "", NULL, e));
	return ERR_OK;
}

static bool is_recorded(const struct buf *record, const char *key, const char *at, const char *time, const char *status)
{
	char line[LINE_SIZE];

	snprintf(line, sizeof line, "\n%s%s%s %s", key, at, time, status);
	return record->data != NULL && strstr(record->data, line) != NULL;
}

/* Only the record says whether a one-time event that is due has run. */
static const char *find_status(MYSQL_ROW event, const struct event_track *track, const struct buf *record)
{
	const char *tracked = event_log_status(&track->log, event[COLUMN_DATABASE_KEY], event[COLUMN_EVENT_KEY]);
	bool may_have_run = event[COLUMN_IS_DUE][0] == '1' && strcmp(tracked, "ENABLED") == 0;
	const char *key = event[COLUMN_KEY];

	if (strcmp(event[COLUMN_STATUS], "ENABLED") == 0)
		return "ENABLED";
	if (tracked[0] != '\0' && !may_have_run)
		return tracked;
	if (event[COLUMN_IS_DUE][0] == '1' && is_outdated(record))
		return "";
	if (is_recorded(record, key, "@", event[COLUMN_ALTERED], "ENABLED") || is_recorded(record, key, "", "", "ENABLED"))
		return "ENABLED";
	return is_recorded(record, key, "", "", "DISABLED") ? "DISABLED" : "";
}

static int resume_one(struct driver_ctx *ctx, MYSQL *conn, MYSQL_ROW event, const char *status, struct err *e)
{
	int rc = ERR_OK;

	if (strcmp(status, "ENABLED") == 0)
		rc = alter(conn, event, "ENABLE", e);
	else if (strcmp(status, "DISABLED") == 0)
		rc = alter(conn, event, "DISABLE", e);
	else if (status[0] == '\0')
		rc = err_set(e, ERR_SQL,
		             "its status on the previous primary is unknown: run ALTER EVENT ... ENABLE if it should run");
	if (mysql_errno(conn) == ER_LOCK_WAIT_TIMEOUT || mysql_errno(conn) == ER_LOCK_DEADLOCK ||
	    mysql_errno(conn) == ER_OPTION_PREVENTS_STATEMENT)
		return rc; /* the next round tries again */
	if (rc == ERR_SQL)
		driver_note(ctx, rc, "event %.60s stays disabled: %s", event[COLUMN_NAME], e->text);
	return rc == ERR_SQL ? ERR_OK : rc;
}

/* Not while read_only is set: MySQL would refuse it. */
int events_resume(struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];
	AUTO(buf_done) struct buf record = {};
	AUTO(mysql_free_result_local) MYSQL_RES *events = NULL;
	long long is_read_only = 0;
	AUTO(event_track_done) struct event_track track = {};
	AUTO(mysql_close_local) MYSQL *conn = NULL;
	MYSQL_ROW row;

	if (!has_record(ctx))
		return ERR_OK;
	TRY(my_query_number(ctx, my_of(ctx)->f->is_fenced, &is_read_only, e));
	if (is_read_only != 0)
		return ERR_OK;
	TRY(event_track_init(ctx, &track, e));
	if (file_exists(my_data_path(ctx, EVENTS_RECORD, path)))
		TRY(file_read_tail(path, RECORD_MAX, &record, e));
	/* A dump of the mysql database reaches a MariaDB replica as rows of mysql.event, which its scheduler misses. */
	if (track.has_events)
		TRY(open_list(ctx, my_of(ctx)->f->is_mariadb ? "<> 'DISABLED'" : "LIKE '%SIDE_DISABLED'", &conn, &events, e));
	while ((row = my_next_row(events)) != NULL)
		TRY(resume_one(ctx, conn, row, find_status(row, &track, &record), e));
	return remove_record(ctx, e);
}

void events_await_resume(const struct driver_ctx *ctx)
{
	for (int ms = 0; ms < RESUME_MS && has_record(ctx); ms += MY_POLL_MS)
		usleep(MY_POLL_MS * 1000);
}

int events_list_overdue(struct driver_ctx *ctx, struct buf *ret, struct err *e)
{
	static const char sql[] = "SELECT GROUP_CONCAT(" RUN_KEY ") FROM information_schema.events "
	                          "WHERE status = 'ENABLED' AND " DUE_BY "UNIX_TIMESTAMP()";

	return my_query_text(ctx, sql, MY_QUERY_MS, ret, e);
}

int events_disable_finished(MYSQL *conn, int64_t at_ms, const char *overdue, struct err *e)
{
	AUTO(mysql_free_result_local) MYSQL_RES *events = NULL;
	AUTO(buf_done) struct buf sql = {};
	MYSQL_ROW row;

	buf_printf(&sql, "%s<> 'DISABLED' AND " DUE_BY "%lld", list_sql, (long long)(at_ms / 1000));
	TRY(my_run(conn, sql.data, MY_STATEMENT_MS, &events, e));
	while ((row = mysql_fetch_row(events)) != NULL) {
		if (strstr(overdue, row[COLUMN_RUN_KEY]) != NULL)
			TRY(disable(conn, row, e)); /* until the promotion: MySQL would run it before it may write */
		else
			TRY(alter(conn, row, "DISABLE", e));
	}
	return my_run(conn, "SET NAMES utf8mb4", MY_STATEMENT_MS, NULL, e);
}

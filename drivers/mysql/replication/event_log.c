#include "drivers/mysql/replication/event_log.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "drivers/common/backup.h"
#include "drivers/host/file.h"
#include "drivers/mysql/replication/events.h"
#include "drivers/mysql/server/connect.h"

#include <string.h>

#define LIST_FROM "SELECT " EVENT_LOG_KEYS ", status, " EVENTS_KEY " FROM "

static const char list_sql[] = LIST_FROM "information_schema.events";

struct parser {
	struct event_log *log;
	struct statement sql;
	struct buf database_key, event_key; /* of the last name */
};

/* Has the server convert a name to the key that the query makes of @name. */
static int make_key(MYSQL *conn, const char *name, size_t len, unsigned collation, const char *query, struct buf *ret,
                    struct err *e)
{
	size_t quoted = len > 1 && (name[0] == '`' || name[0] == '"') ? 1 : 0;
	AUTO(buf_done) struct buf sql = {};

	buf_clear(ret);
	buf_puts(ret, "");
	buf_printf(&sql, "SET collation_connection = %u", collation);
	TRY(my_run(conn, sql.data, BACKUP_SQL_MS, NULL, e));
	buf_clear(&sql);
	buf_puts(&sql, "SET @name = CONVERT(CAST(x'");
	for (size_t i = quoted; i < len - quoted; i += name[i] == name[0] ? 1 + quoted : 1)
		buf_printf(&sql, "%02x", (unsigned char)name[i]);
	buf_puts(&sql, "' AS CHAR) USING utf8mb4), collation_connection = 'utf8mb4_general_ci'");
	TRY(my_run(conn, sql.data, BACKUP_SQL_MS, NULL, e));
	return my_text(conn, query, BACKUP_SQL_MS, ret, e);
}

static int take_key(struct parser *s, const char *query, struct buf *ret, struct err *e)
{
	int rc = make_key(s->log->conn, s->sql.token, (size_t)(s->sql.at - s->sql.token), s->sql.collation, query, ret, e);

	s->log->has_followed = true;
	statement_next(&s->sql);
	return rc;
}

static int take_name(struct parser *s, struct err *e)
{
	static const char database_sql[] = "SELECT " DATABASE_KEY("@name");
	struct statement ahead = s->sql;

	if (statement_next(&ahead) && statement_is(&ahead, "."))
		TRY(take_key(s, database_sql, &s->database_key, e));
	else
		TRY(make_key(s->log->conn, s->sql.database, strlen(s->sql.database), STATEMENT_UTF8, database_sql,
		             &s->database_key, e));
	statement_take(&s->sql, ".");
	return take_key(s, "SELECT " EVENT_KEY("@name"), &s->event_key, e);
}

static bool take_condition(struct parser *s)
{
	if (!statement_take(&s->sql, "IF"))
		return false;
	statement_take(&s->sql, "NOT");
	return statement_take(&s->sql, "EXISTS");
}

static json_t *events_of(const struct event_log *log, const char *database_key)
{
	json_object_update_missing_new(log->statuses, json_pack("{s:{}}", database_key));
	return json_object_get(log->statuses, database_key);
}

static int follow_event(struct parser *s, bool is_create, bool is_drop, struct err *e)
{
	bool is_conditional = take_condition(s);
	char status[32];

	TRY(take_name(s, e));
	json_t *events = events_of(s->log, s->database_key.data);
	if (is_create && is_conditional && json_object_get(events, s->event_key.data) != NULL)
		return ERR_OK;
	STR_COPY(status, is_create ? "ENABLED" : object_text(events, s->event_key.data));
	json_object_del(events, s->event_key.data);
	while (s->sql.token < s->sql.end && !statement_is(&s->sql, "DO")) {
		if (statement_take(&s->sql, "RENAME") && statement_take(&s->sql, "TO"))
			TRY(take_name(s, e));
		else if (statement_take(&s->sql, "ENABLE"))
			STR_COPY(status, "ENABLED");
		else if (statement_take(&s->sql, "DISABLE"))
			STR_COPY(status, statement_is(&s->sql, "ON") ? "SLAVESIDE_DISABLED" : "DISABLED");
		else
			statement_next(&s->sql);
	}
	if (!is_drop)
		json_object_set_new(events_of(s->log, s->database_key.data), s->event_key.data, json_string(status));
	return ERR_OK;
}

static void skip_definer(struct parser *s)
{
	if (!statement_take(&s->sql, "DEFINER") || !statement_take(&s->sql, "="))
		return;
	while (statement_next(&s->sql) && !statement_is(&s->sql, "EVENT") && !statement_is(&s->sql, "VIEW") &&
	       !statement_is(&s->sql, "TRIGGER") && !statement_is(&s->sql, "PROCEDURE") && !statement_is(&s->sql, "FUNCTION") &&
	       !statement_is(&s->sql, "PACKAGE"))
		;
}

/* MariaDB's SET STATEMENT may come before the verb. */
static int follow(struct parser *s, struct err *e)
{
	bool is_create, is_drop, is_replace;
	int rc;

	while (!statement_is(&s->sql, "ALTER") && !statement_is(&s->sql, "CREATE") && !statement_is(&s->sql, "DROP"))
		if (!statement_next(&s->sql))
			return ERR_OK;
	is_create = statement_is(&s->sql, "CREATE");
	is_drop = statement_is(&s->sql, "DROP");
	is_replace = statement_next(&s->sql) && statement_take(&s->sql, "OR") && statement_take(&s->sql, "REPLACE");
	skip_definer(s);
	if (statement_take(&s->sql, "EVENT"))
		return follow_event(s, is_create, is_drop, e);
	if ((!is_drop && !is_replace) || (!statement_take(&s->sql, "DATABASE") && !statement_take(&s->sql, "SCHEMA")))
		return ERR_OK;
	take_condition(s);
	rc = take_key(s, "SELECT " DATABASE_KEY("@name"), &s->database_key, e);
	json_object_del(s->log->statuses, s->database_key.data);
	return rc;
}

int event_log_follow(struct event_log *log, const struct statement *statement, struct err *e)
{
	struct parser s = {.log = log, .sql = *statement};
	int rc = follow(&s, e);

	buf_done(&s.database_key);
	buf_done(&s.event_key);
	return rc;
}

/* MariaDB's replication accounts may read only these columns. */
const char *event_log_query(const struct my_flavour *f)
{
	return f->is_mariadb ? LIST_FROM "(SELECT db event_schema, name event_name, status FROM mysql.event) e" : list_sql;
}

void event_log_take(struct event_log *log, MYSQL_RES *events)
{
	MYSQL_ROW row;

	mysql_data_seek(events, 0);
	while ((row = mysql_fetch_row(events)) != NULL) {
		json_t *known = events_of(log, row[0]);

		if (strstr(row[2], "SIDE_DISABLED") == NULL)
			json_object_set_new(known, row[1], json_string(row[2]));
	}
}

const char *event_log_status(const struct event_log *log, const char *database_key, const char *event_key)
{
	return object_text(json_object_get(log->statuses, database_key), event_key);
}

void event_log_add_existing(struct event_log *log, MYSQL_RES *events)
{
	MYSQL_ROW row;

	mysql_data_seek(events, 0);
	while ((row = mysql_fetch_row(events)) != NULL)
		json_object_update_missing_new(events_of(log, row[0]), json_pack("{s:s}", row[1], ""));
}

int event_log_begin(struct event_log *log, struct err *e)
{
	AUTO(mysql_free_result_local) MYSQL_RES *events = NULL;

	TRY(my_run(log->conn, list_sql, BACKUP_SQL_MS, &events, e));
	event_log_take(log, events);
	event_log_add_existing(log, events);
	return ERR_OK;
}

int event_log_save(const struct event_log *log, const char *data_dir, struct err *e)
{
	char path[PATH_MAX];
	AUTO(buf_done) struct buf record = {};
	AUTO(mysql_free_result_local) MYSQL_RES *events = NULL;
	MYSQL_ROW row;

	TRY(my_run(log->conn, list_sql, BACKUP_SQL_MS, &events, e));
	while ((row = mysql_fetch_row(events)) != NULL)
		buf_printf(&record, "\n%s %s", row[3], event_log_status(log, row[0], row[1]));
	if (record.len == 0)
		return ERR_OK;
	return file_update(backup_path(data_dir, EVENTS_RECORD, path), record.data, NULL, e);
}

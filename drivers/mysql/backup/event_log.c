#include "drivers/mysql/backup/event_log.h"

#include "core/base/object.h"
#include "drivers/common/backup.h"
#include "drivers/host/file.h"
#include "drivers/mysql/replication/events.h"
#include "drivers/mysql/server/connect.h"

#include <ctype.h>
#include <string.h>

#define NO_ESCAPES_BIT 20 /* of sql_mode */
#define UTF8           33 /* a collation's id */

#define DATABASE_KEY(name) "HEX(IF(@@lower_case_table_names, LOWER(" name "), " name "))"
#define EVENT_KEY(name)    "HEX(WEIGHT_STRING(CONVERT(" name " USING utf8mb4) COLLATE utf8mb4_general_ci))"

enum variable { VAR_SQL_MODE = 1, VAR_CHARSET = 4, VAR_TIME_ZONE = 5, VAR_CATALOG = 6 };

static const char list_sql[] =
        "SELECT " DATABASE_KEY("event_schema") ", " EVENT_KEY("event_name") ", status, " EVENTS_KEY
                                                                            " FROM information_schema.events";

struct statement {
	struct event_log *log;
	const char *token, *at, *end; /* the current token ends at `at` */
	const char *database;
	unsigned collation;
	bool has_escapes;
	struct buf database_key, event_key; /* of the last name */
};

/* Only the status variables that the servers write before the character set are known. */
static void read_variables(struct statement *s, const unsigned char *v, size_t size)
{
	static const unsigned char sizes[] = {4, 8, 0, 4, 6, 1, 1};

	for (size_t at = 0; at + 3 < size && v[at] < sizeof sizes;) {
		unsigned code = v[at++];

		if (code == VAR_SQL_MODE)
			s->has_escapes = (v[at + NO_ESCAPES_BIT / 8] >> NO_ESCAPES_BIT % 8 & 1) == 0;
		if (code == VAR_CHARSET)
			s->collation = v[at] + ((unsigned)v[at + 1] << 8);
		at += (size_t)sizes[code] + (code == VAR_TIME_ZONE || code == VAR_CATALOG ? v[at] : 0);
	}
}

static bool skip(struct statement *s, const char *text)
{
	size_t len = strlen(text);

	if ((size_t)(s->end - s->at) < len || memcmp(s->at, text, len) != 0)
		return false;
	s->at += len;
	return true;
}

static void skip_past(struct statement *s, const char *text)
{
	while (s->at < s->end && !skip(s, text))
		s->at++;
}

/* The server logs a version comment that it did not execute as a plain one. */
static void skip_blanks(struct statement *s)
{
	while (s->at < s->end) {
		if (skip(s, "/*!") || (s->log->is_mariadb && skip(s, "/*M!"))) {
			while (s->at < s->end && isdigit((unsigned char)*s->at))
				s->at++;
		} else if (skip(s, "/*")) {
			skip_past(s, "*/");
		} else if (skip(s, "#") || (s->end - s->at > 2 && (unsigned char)s->at[2] <= ' ' && skip(s, "--"))) {
			skip_past(s, "\n");
		} else if (isspace((unsigned char)*s->at)) {
			s->at++;
		} else if (!skip(s, "*/")) {
			return;
		}
	}
}

static bool is_in_word(char c)
{
	return isalnum((unsigned char)c) || c == '_' || c == '$' || c == '@' || (unsigned char)c >= 0x80;
}

static bool next_token(struct statement *s)
{
	char first;

	skip_blanks(s);
	s->token = s->at;
	if (s->at == s->end)
		return false;
	first = *s->at++;
	if (first == '\'' || first == '"' || first == '`') {
		while (s->at < s->end && (*s->at++ != first || skip(s, (char[]){first, '\0'})))
			if (s->at[-1] == '\\' && first != '`' && s->has_escapes && s->at < s->end)
				s->at++;
	}
	while (is_in_word(first) && s->at < s->end && is_in_word(*s->at))
		s->at++;
	return true;
}

static bool is(const struct statement *s, const char *word)
{
	return (size_t)(s->at - s->token) == strlen(word) && strncasecmp(s->token, word, strlen(word)) == 0;
}

static bool take(struct statement *s, const char *word)
{
	if (!is(s, word))
		return false;
	next_token(s);
	return true;
}

/* Has the server convert a name to the key that the query makes of @name. */
static int make_key(MYSQL *conn, const char *name, size_t len, unsigned collation, const char *query, struct buf *ret,
                    struct err *e)
{
	size_t quoted = len > 1 && (name[0] == '`' || name[0] == '"') ? 1 : 0;
	struct buf sql = {0};
	int rc;

	buf_printf(&sql, "SET collation_connection = %u", collation);
	rc = my_run(conn, sql.data, BACKUP_SQL_MS, NULL, e);
	buf_clear(&sql);
	buf_puts(&sql, "SET @name = CONVERT(CAST(x'");
	for (size_t i = quoted; i < len - quoted; i += name[i] == name[0] ? 1 + quoted : 1)
		buf_printf(&sql, "%02x", (unsigned char)name[i]);
	buf_puts(&sql, "' AS CHAR) USING utf8mb4), collation_connection = 'utf8mb4_general_ci'");
	buf_clear(ret);
	buf_puts(ret, "");
	if (rc == ERR_OK && (rc = my_run(conn, sql.data, BACKUP_SQL_MS, NULL, e)) == ERR_OK)
		rc = my_text(conn, query, BACKUP_SQL_MS, ret, e);
	buf_done(&sql);
	return rc;
}

static int take_key(struct statement *s, const char *query, struct buf *ret, struct err *e)
{
	int rc = make_key(s->log->conn, s->token, (size_t)(s->at - s->token), s->collation, query, ret, e);

	next_token(s);
	return rc;
}

static int take_name(struct statement *s, struct err *e)
{
	static const char database_sql[] = "SELECT " DATABASE_KEY("@name");
	struct statement ahead = *s;
	int rc;

	if (next_token(&ahead) && is(&ahead, "."))
		rc = take_key(s, database_sql, &s->database_key, e);
	else
		rc = make_key(s->log->conn, s->database, strlen(s->database), UTF8, database_sql, &s->database_key, e);
	take(s, ".");
	return rc == ERR_OK ? take_key(s, "SELECT " EVENT_KEY("@name"), &s->event_key, e) : rc;
}

static bool take_condition(struct statement *s)
{
	if (!take(s, "IF"))
		return false;
	take(s, "NOT");
	return take(s, "EXISTS");
}

static json_t *events_of(const struct event_log *log, const char *database_key)
{
	json_object_update_missing_new(log->statuses, json_pack("{s:{}}", database_key));
	return json_object_get(log->statuses, database_key);
}

static int follow_event(struct statement *s, bool is_create, bool is_drop, struct err *e)
{
	bool is_conditional = take_condition(s);
	int rc = take_name(s, e);
	char status[32];
	json_t *events;

	if (rc != ERR_OK)
		return rc;
	events = events_of(s->log, s->database_key.data);
	if (is_create && is_conditional && json_object_get(events, s->event_key.data) != NULL)
		return ERR_OK;
	str_copy(status, sizeof status, is_create ? "ENABLED" : object_text(events, s->event_key.data));
	json_object_del(events, s->event_key.data);
	while (rc == ERR_OK && s->token < s->end && !is(s, "DO")) {
		if (take(s, "RENAME") && take(s, "TO"))
			rc = take_name(s, e);
		else if (take(s, "ENABLE"))
			str_copy(status, sizeof status, "ENABLED");
		else if (take(s, "DISABLE"))
			str_copy(status, sizeof status, is(s, "ON") ? "" : "DISABLED");
		else
			next_token(s);
	}
	if (!is_drop)
		json_object_set_new(events_of(s->log, s->database_key.data), s->event_key.data, json_string(status));
	return rc;
}

static void skip_definer(struct statement *s)
{
	if (!take(s, "DEFINER") || !take(s, "="))
		return;
	while (next_token(s) && !is(s, "EVENT") && !is(s, "VIEW") && !is(s, "TRIGGER") && !is(s, "PROCEDURE") &&
	       !is(s, "FUNCTION") && !is(s, "PACKAGE"))
		;
}

/* MariaDB's SET STATEMENT may come before the verb. */
static int follow(struct statement *s, struct err *e)
{
	bool is_create, is_drop, is_replace;
	int rc;

	while (!is(s, "ALTER") && !is(s, "CREATE") && !is(s, "DROP"))
		if (!next_token(s))
			return ERR_OK;
	is_create = is(s, "CREATE");
	is_drop = is(s, "DROP");
	is_replace = next_token(s) && take(s, "OR") && take(s, "REPLACE");
	skip_definer(s);
	if (take(s, "EVENT"))
		return follow_event(s, is_create, is_drop, e);
	if ((!is_drop && !is_replace) || (!take(s, "DATABASE") && !take(s, "SCHEMA")))
		return ERR_OK;
	take_condition(s);
	rc = take_key(s, "SELECT " DATABASE_KEY("@name"), &s->database_key, e);
	json_object_del(s->log->statuses, s->database_key.data);
	return rc;
}

int event_log_follow(struct event_log *log, const struct binlog_statement *statement, const struct buf *text, struct err *e)
{
	struct statement s = {.log = log, .database = statement->database, .collation = UTF8};
	int rc;

	read_variables(&s, statement->variables, statement->variables_len);
	s.token = s.at = text->data;
	s.end = text->data + text->len;
	rc = follow(&s, e);
	buf_done(&s.database_key);
	buf_done(&s.event_key);
	return rc;
}

int event_log_begin(struct event_log *log, struct err *e)
{
	MYSQL_RES *events = NULL;
	MYSQL_ROW row;
	int rc = my_run(log->conn, list_sql, BACKUP_SQL_MS, &events, e);

	while (rc == ERR_OK && (row = mysql_fetch_row(events)) != NULL)
		json_object_set_new(events_of(log, row[0]), row[1], json_string(row[2]));
	mysql_free_result(events);
	return rc;
}

int event_log_save(const struct event_log *log, const char *data_dir, struct err *e)
{
	char path[PATH_MAX];
	struct buf record = {0};
	MYSQL_RES *events = NULL;
	MYSQL_ROW row;
	int rc = my_run(log->conn, list_sql, BACKUP_SQL_MS, &events, e);

	while (rc == ERR_OK && (row = mysql_fetch_row(events)) != NULL)
		buf_printf(&record, "\n%s %s", row[3], object_text(events_of(log, row[0]), row[1]));
	if (record.len > 0)
		rc = file_update(backup_path(data_dir, EVENTS_RECORD, path), record.data, NULL, e);
	mysql_free_result(events);
	buf_done(&record);
	return rc;
}

#include "drivers/mysql/backup/emptied.h"

#include "core/base/try.h"
#include "drivers/mysql/log/binlog_event.h"
#include "drivers/mysql/server/connect.h"

#include <ctype.h>

enum { DATABASE, TABLE };

static const char *name_of(const struct emptied *m, size_t index, size_t part)
{
	return json_string_value(json_array_get(json_array_get(m->tables, index), part));
}

static bool has_table(const struct emptied *m, const char *database, const char *table)
{
	for (size_t i = 0; i < json_array_size(m->tables); i++)
		if (strcmp(name_of(m, i, DATABASE), database) == 0 && strcmp(name_of(m, i, TABLE), table) == 0)
			return true;
	return false;
}

bool emptied_has_map(const struct emptied *m, const unsigned char *event, size_t size)
{
	const char *database, *table;

	return !m->is_stale && binlog_parse_table_map(event, size, &database, &table) && has_table(m, database, table);
}

static int refuse(const struct emptied *m, size_t index, struct err *e)
{
	return err_set(e, ERR_REFUSED, "a logged statement needs the rows of the MEMORY table %s.%s, which no base backup has",
	               name_of(m, index, DATABASE), name_of(m, index, TABLE));
}

int emptied_update(struct emptied *m, struct err *e)
{
	static const char sql[] = "SELECT table_schema, table_name FROM information_schema.tables WHERE table_schema NOT IN "
	                          "('information_schema', 'performance_schema', 'sys') AND engine = 'MEMORY'";
	json_auto_t *tables = json_array();
	struct emptied now = {.conn = m->conn, .tables = tables};
	AUTO(mysql_free_result_local) MYSQL_RES *found = NULL;
	MYSQL_ROW row;

	TRY(my_run(m->conn, sql, DRIVER_COPY_MS, &found, e));
	while ((row = mysql_fetch_row(found)) != NULL)
		if (m->tables == NULL || m->may_rename || has_table(m, row[DATABASE], row[TABLE]))
			json_array_append_new(now.tables, json_pack("[ss]", row[DATABASE], row[TABLE]));
	for (size_t i = 0; m->may_convert && i < json_array_size(m->tables); i++)
		if (!has_table(&now, name_of(m, i, DATABASE), name_of(m, i, TABLE)))
			return refuse(m, i, e);
	json_decref(m->tables);
	*m = now;
	json_incref(tables);
	return ERR_OK;
}

static bool is_letter(char c)
{
	return isalpha((unsigned char)c) || c == '_';
}

/* What follows the word. NULL: the text lacks it, or is NULL. A version comment can put a digit before it. */
static const char *after_word(const char *text, const char *word)
{
	for (const char *at = text; at != NULL && (at = strcasestr(at, word)) != NULL; at++) {
		const char *end = at + strlen(word);

		if ((at == text || !is_letter(at[-1])) && !is_letter(*end) && !isdigit((unsigned char)*end))
			return end;
	}
	return NULL;
}

/* Another name may be spelled in several ways. */
static bool is_plain(const char *name)
{
	while (*name > 0 && isascii(*name) && *name != '`' && *name != '"')
		name++;
	return *name == '\0';
}

/* Statements are not parsed. A false match costs a question to the server, or fails the replay; it never skips a row. */
int emptied_follow(struct emptied *m, const char *database, const char *text, bool is_ddl, struct err *e)
{
	for (size_t i = json_array_size(m->tables); i-- > 0;) {
		const char *schema = name_of(m, i, DATABASE), *table = name_of(m, i, TABLE);
		bool is_named = after_word(text, table) != NULL &&
		                (strcasecmp(database, schema) == 0 || after_word(text, schema) != NULL);
		const char *query = is_ddl ? after_word(text, "TABLE") : text;

		if (!is_named && is_plain(schema) && is_plain(table))
			continue;
		if (is_ddl && after_word(text, "DEFINER") != NULL) /* a stored program or view */
			query = NULL;
		if (after_word(after_word(query, "SELECT"), table) != NULL || (is_named && after_word(query, "JOIN") != NULL))
			return refuse(m, i, e);
		if (is_named && strncasecmp(text, "TRUNCATE", strlen("TRUNCATE")) == 0) {
			json_array_remove(m->tables, i); /* from here on the log has all its rows */
		} else if (is_ddl || after_word(text, "CREATE") != NULL) {
			m->is_stale = true;
			m->may_rename = after_word(text, "RENAME") != NULL;
			m->may_convert = after_word(after_word(text, "ALTER"), "ENGINE") != NULL;
		}
	}
	return ERR_OK;
}

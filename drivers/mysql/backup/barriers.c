#include "drivers/mysql/backup/barriers.h"

#include "core/base/try.h"
#include "drivers/mysql/replication/statement.h"
#include "drivers/mysql/replication/unrepeatable.h"
#include "drivers/mysql/log/binlog_event.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/server.h"

#define TABLES_FILE "backup-tables.json" /* in state_dir: {"memory": TABLES, "remote": TABLES}, as in struct emptied */

int barriers_record_tables(struct driver_ctx *ctx, struct err *e)
{
	static const char sql[] =
	        "SELECT IF(engine = 'MEMORY', 'memory', 'remote'), table_schema, table_name FROM information_schema.tables "
	        "WHERE table_schema NOT IN ('information_schema', 'performance_schema', 'sys') "
	        "AND engine IN ('MEMORY', 'FEDERATED', 'SPIDER', 'CONNECT', 'S3')";
	json_auto_t *tables = json_pack("{s[] s[]}", "memory", "remote");
	char path[DRIVER_PATH_SIZE];
	AUTO(mysql_free_result_local) MYSQL_RES *found = NULL;
	MYSQL_ROW row;

	TRY(my_query(ctx, sql, DRIVER_COPY_MS, &found, e));
	while ((row = mysql_fetch_row(found)) != NULL)
		json_array_append_new(json_object_get(tables, row[0]), json_pack("[ss]", row[1], row[2]));
	return my_write_json(driver_path(ctx, TABLES_FILE, path), tables, e);
}

void barriers_init(struct barriers *b, const struct driver_ctx *ctx, MYSQL *conn)
{
	char path[DRIVER_PATH_SIZE];
	json_auto_t *tables = json_load_file(driver_path(ctx, TABLES_FILE, path), 0, NULL);

	*b = (struct barriers){.conn = conn};
	b->memory.tables = json_incref(json_object_get(tables, "memory"));
	b->remote.tables = json_incref(json_object_get(tables, "remote"));
}

void barriers_done(struct barriers *b)
{
	json_decref(b->memory.tables);
	json_decref(b->remote.tables);
}

/* The name of an engine may be quoted. */
static bool is_engine(struct statement s, const char *name)
{
	if (s.at - s.token > 2 && strchr("'\"`", s.token[0]) != NULL) {
		s.token++;
		s.at--;
	}
	return statement_is(&s, name);
}

/* The scratch server has no imported files, no rows of MEMORY tables, and no engines that reach other servers. */
static bool is_barrier_ddl(struct statement *s, bool alters_memory_table)
{
	while (!statement_is(s, "TABLE"))
		if (statement_is(s, "DEFINER") || !statement_next(s)) /* a stored program only contains statements */
			return false;
	while (s->token < s->end) {
		if (statement_take(s, "IMPORT")) {
			if (statement_is(s, "TABLESPACE") || statement_is(s, "PARTITION"))
				return true;
		} else if (statement_take(s, "ENGINE")) {
			statement_take(s, "=");
			if (is_engine(*s, "FEDERATED") || is_engine(*s, "SPIDER") || is_engine(*s, "CONNECT") ||
			    is_engine(*s, "S3"))
				return true;
			if (alters_memory_table && !is_engine(*s, "MEMORY") && !is_engine(*s, "HEAP"))
				return true;
		} else {
			statement_next(s);
		}
	}
	return false;
}

bool barriers_has_outside_path(struct statement s)
{
	statement_next(&s);
	if (!statement_take(&s, "CREATE") || !statement_take(&s, "TABLESPACE"))
		return false;
	while (statement_next(&s))
		if (statement_take(&s, "DATAFILE"))
			return s.at - s.token > 2 &&
			       (s.token[1] == '/' || memmem(s.token, (size_t)(s.at - s.token), "..", strlen("..")) != NULL);
	return false;
}

static bool is_barrier_statement(struct barriers *b, const struct binlog_file *f, const struct binlog_transaction *t, size_t at)
{
	struct err ignored = ERR_INIT;
	struct unrepeatable u = {};
	AUTO(statement_done) struct statement s = {};
	bool is_ddl = at == t->last, is_barrier = false;

	b->memory.may_convert = false;
	if (statement_read(b->conn, f, at, &s, &ignored) == ERR_OK) {
		unrepeatable_parse(s, &u);
		is_barrier = emptied_follow(&b->memory, s.database, s.text.data, is_ddl, &ignored) != ERR_OK ||
		             (is_ddl && (barriers_has_outside_path(s) || is_barrier_ddl(&s, b->memory.may_convert)));
	}
	if (unrepeatable_decide_after(b->conn, f, at, &u, &ignored) != ERR_OK)
		b->conn = nullptr; /* its answer may still come */
	return is_barrier || u.when != UNREPEATABLE_NEVER;
}

bool barriers_match(struct barriers *b, const struct binlog_file *f, const struct binlog_transaction *t)
{
	for (size_t at = t->begin, size; at < t->end; at += size) {
		const unsigned char *event = f->data + at;
		bool is_statement = event[4] == EVENT_QUERY || (event[4] == EVENT_QUERY_COMPRESSED_MARIADB && b->conn != NULL);

		size = binlog_event_size(f->data, f->size, at);
		if (emptied_has_map(&b->remote, event, size) || (is_statement && is_barrier_statement(b, f, t, at)))
			return true;
	}
	return t->follows_incident;
}

/* All rows come from one SELECT, which sees one snapshot: a transaction would hold the store's only writer slot. */
#include "shell/dump/store_fetch.h"

#include "core/base/try.h"
#include "shell/client/progress.h"
#include "shell/client/sql_connection.h"
#include "shell/dump/store_script.h"
#include "store/frontend/text/grant.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FORMAT_TAGGED 2   /* the store's own: text after a letter for the value's storage class */
#define UNION_TERMS   400 /* SQLite allows 500 in one compound */
#define PROGRESS_ROWS 10000

/* The last row holds the PRAGMAs and the version of the schema. */
static const char schema_query[] =
        "SELECT type = 'table', name, sql FROM (SELECT rowid AS n, type, name, sql FROM sqlite_schema WHERE sql NOTNULL AND "
        "name NOT LIKE 'sqlite\\_%' ESCAPE '\\' AND NOT (type = 'table' AND name GLOB 'mha_*') "
        "UNION ALL SELECT 1 << 62, '', schema_version, 'PRAGMA "
        "user_version = ' || user_version || '; PRAGMA application_id = ' || application_id FROM pragma_schema_version, "
        "pragma_user_version, pragma_application_id) ORDER BY n";

struct fetch {
	struct shell *sh;
	sqlite3 *to;
	PGconn *conn;
	PGresult *schema;
	struct buf query;
	int width;              /* columns of the widest table */
	sqlite3_stmt **inserts; /* by the number in a row's first column, from 1 */
	int table_count;
	int64_t rows;
	struct progress progress;
};

/* --- the schema --- */

static int create_objects(struct fetch *f, bool are_tables, struct err *e)
{
	for (int i = 0; i < PQntuples(f->schema); i++) {
		const char *name = PQgetvalue(f->schema, i, 1) + 1;

		if ((strcmp(PQgetvalue(f->schema, i, 0), "i1") == 0) != are_tables)
			continue;
		/* A virtual table has created the tables behind it. */
		if (are_tables &&
		    sqlite3_table_column_metadata(f->to, "main", name, NULL, NULL, NULL, NULL, NULL, NULL) == SQLITE_OK)
			continue;

		AUTO(buf_done) struct buf sql = {};
		grant_strip(&sql, PQgetvalue(f->schema, i, 2) + 1);
		if (script_exec(f->to, sql.data, e) != ERR_OK)
			return err_wrap(e, "%s", name);
	}
	return ERR_OK;
}

/* --- the query --- */

static int prepare_insert(void *arg, const struct script_table *t, struct err *e)
{
	struct fetch *f = arg;
	sqlite3_str *text = sqlite3_str_new(f->to);
	char *sql = sqlite3_mprintf("DELETE FROM \"%w\"", t->name);
	int rc = script_exec(f->to, sql, e);

	sqlite3_free(sql);
	f->width = t->column_count > f->width ? t->column_count : f->width;
	sqlite3_str_appendf(text, "INSERT OR REPLACE INTO \"%w\" (%s) VALUES (?", t->name, t->list.data);
	for (int i = 1; i < t->column_count; i++)
		sqlite3_str_appendall(text, ",?");
	sqlite3_str_appendall(text, ")");
	sql = sqlite3_str_finish(text);
	f->inserts = mem_resize(f->inserts, ((size_t)f->table_count + 1) * sizeof(sqlite3_stmt *));
	if (sqlite3_prepare_v2(f->to, sql, -1, &f->inserts[f->table_count++], NULL) != SQLITE_OK && rc == ERR_OK)
		rc = err_set(e, ERR_SQL, "%s", sqlite3_errmsg(f->to));
	sqlite3_free(sql);
	return rc;
}

static void pad(struct fetch *f, int count)
{
	while (count++ < f->width)
		buf_puts(&f->query, ",NULL");
}

/* The store cuts a text at a NUL, so texts travel as blobs. A first byte tells them from the real ones. */
static int add_select(void *arg, const struct script_table *t, struct err *)
{
	struct fetch *f = arg;
	char *from = sqlite3_mprintf(" FROM \"%w\"", t->name);

	f->table_count++;
	buf_printf(&f->query, "%s SELECT %d", f->table_count % UNION_TERMS == 0 ? ") UNION ALL SELECT * FROM (" : " UNION ALL",
	           f->table_count);
	for (const char *c = t->columns.data; c < t->columns.data + t->columns.len; c += strlen(c) + 1)
		buf_printf(&f->query, ",iif(typeof(%s)IN('text','blob'),CAST(substr(typeof(%s),1,1)||%s AS BLOB),%s)", c, c, c,
		           c);
	pad(f, t->column_count);
	buf_puts(&f->query, from);
	sqlite3_free(from);
	return ERR_OK;
}

static int build_query(struct fetch *f, struct err *e)
{
	int rc = script_each_table(f->to, prepare_insert, f, e), count = f->table_count;

	buf_puts(&f->query, "SELECT * FROM (SELECT 0,+schema_version");
	for (int i = 1; i < f->width; i++) /* SQLite would tell equal names apart by random numbers */
		buf_printf(&f->query, ",NULL AS c%d", i);
	buf_puts(&f->query, " FROM pragma_schema_version");
	f->table_count = 0;
	if (rc == ERR_OK)
		rc = script_each_table(f->to, add_select, f, e);
	f->table_count = count;
	buf_puts(&f->query, ")");
	return rc;
}

/* --- rows --- */

static void bind_tagged(sqlite3_stmt *insert, int at, const char *tagged)
{
	size_t len = 0;
	unsigned char *bytes = tagged[0] == 'b' ? PQunescapeBytea((const unsigned char *)tagged + 1, &len) : NULL;

	if (tagged[0] == 'i')
		sqlite3_bind_int64(insert, at, strtoll(tagged + 1, NULL, 10));
	else if (tagged[0] == 'r')
		sqlite3_bind_double(insert, at, strtod(tagged + 1, NULL));
	else if (tagged[0] == '\0')
		sqlite3_bind_null(insert, at);
	else if (len == 0)
		abort(); /* out of memory: the query returns no text and no empty blob */
	else if (bytes[0] == 't')
		sqlite3_bind_text(insert, at, (char *)bytes + 1, (int)len - 1, SQLITE_TRANSIENT);
	else
		sqlite3_bind_blob(insert, at, bytes + 1, (int)len - 1, SQLITE_TRANSIENT);
	PQfreemem(bytes);
}

static int take_row(struct fetch *f, const PGresult *row, struct err *e)
{
	long table = strtol(PQgetvalue(row, 0, 0) + 1, NULL, 10);
	sqlite3_stmt *insert;
	char state[32];

	if (table < 1 || table > f->table_count)
		return strcmp(PQgetvalue(row, 0, 1), PQgetvalue(f->schema, PQntuples(f->schema) - 1, 1)) == 0
		               ? ERR_OK
		               : err_set(e, ERR_REFUSED, "the schema changed during the export: run it again");
	insert = f->inserts[table - 1];
	for (int i = 1; i <= sqlite3_bind_parameter_count(insert); i++)
		bind_tagged(insert, i, PQgetvalue(row, 0, i));
	(void)sqlite3_step(insert);
	if (sqlite3_reset(insert) != SQLITE_OK)
		return err_set(e, ERR_SQL, "%s", sqlite3_errmsg(f->to));
	if (++f->rows % PROGRESS_ROWS == 0 && progress_is_wanted(f->sh)) {
		snprintf(state, sizeof state, "%" PRId64 " rows", f->rows);
		progress_say(&f->progress, state);
	}
	return ERR_OK;
}

static int take_rows(struct fetch *f, struct err *e)
{
	PGresult *result;
	int rc = ERR_OK;

	(void)PQsendQueryParams(f->conn, f->query.data, 0, NULL, NULL, NULL, NULL, FORMAT_TAGGED); /* the result tells */
	(void)PQsetSingleRowMode(f->conn);
	while (rc == ERR_OK) {
		result = PQgetResult(f->conn);
		if (PQresultStatus(result) != PGRES_SINGLE_TUPLE)
			return sql_connection_check(f->sh, result, f->query.data, e);
		rc = take_row(f, result, e);
		PQclear(result);
	}
	return rc;
}

static int fetch_all(struct fetch *f, struct err *e)
{
	PGresult *schema = PQexecParams(f->conn, schema_query, 0, NULL, NULL, NULL, NULL, FORMAT_TAGGED);
	int rc;

	if (PQresultStatus(schema) != PGRES_TUPLES_OK)
		return sql_connection_check(f->sh, schema, schema_query, e);
	f->schema = schema;
	rc = script_exec(f->to,
	                 "PRAGMA foreign_keys = OFF; PRAGMA ignore_check_constraints = ON; PRAGMA verbatim_rows = ON; BEGIN",
	                 e);
	if (rc == ERR_OK)
		rc = create_objects(f, true, e);
	if (rc == ERR_OK)
		rc = build_query(f, e);
	if (rc == ERR_OK)
		rc = take_rows(f, e);
	if (rc == ERR_OK)
		rc = create_objects(f, false, e);
	return rc == ERR_OK ? script_exec(f->to, "COMMIT", e) : rc;
}

int fetch_database(struct shell *sh, const struct options *o, sqlite3 *to, struct err *e)
{
	struct fetch f = {.sh = sh, .to = to, .width = 1, .progress = {.what = "export"}};
	int rc = sql_connection_open_sqlite(sh, o, &f.conn, e);

	if (rc == ERR_OK)
		rc = fetch_all(&f, e);
	progress_clear(&f.progress);
	for (int i = 0; i < f.table_count; i++)
		sqlite3_finalize(f.inserts[i]);
	free((void *)f.inserts);
	buf_done(&f.query);
	PQclear(f.schema);
	PQfinish(f.conn);
	return rc;
}

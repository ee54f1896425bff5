/* mha-shell store normalize: values that are not in the canonical form of their column's type (docs/sql-types.md). */
#include "shell/commands/commands.h"

#include "shell/client/column_readers.h"
#include "shell/client/sql_connection.h"

#include <stdlib.h>
#include <string.h>

/* Each column with a declared type, and the SQL of its name, of its table and of its canonical value. A date that does
 * not begin with its year, such as 01/02/2024 or "today", has no certain meaning and stays. */
static const char list_columns[] =
        "SELECT t, c, printf('\"%w\"', t), printf('\"%w\"', c),"
        " printf('iif(%d AND ltrim(\"%w\") NOT GLOB %Q, \"%w\", mha_normalize(\"%w\", %Q))', type LIKE 'date%' OR type LIKE "
        "'time%',"
        " c, iif(type LIKE 'date%' OR type LIKE 'timestamp%', '[0-9][0-9][0-9][0-9]*', '[0-9]*'), c, c, type)"
        " FROM (SELECT m.name AS t, i.name AS c, i.type AS type FROM sqlite_master m, pragma_table_info(m.name) i"
        " WHERE m.type = 'table' AND m.name NOT GLOB 'sqlite_*' AND m.name NOT GLOB 'mha_*' AND m.name NOT GLOB 'secret_*'"
        " AND i.type <> '' ORDER BY m.name, i.cid)";

struct normalization {
	struct shell *sh;
	PGconn *conn;
	bool applies;
	struct table table;
	json_t *columns;
	json_t *readers; /* the rows of READERS_SQL */
};

/* *ret is returned on success: PQclear. */
static int query(struct normalization *n, const char *sql, PGresult **ret, struct err *e)
{
	*ret = PQexec(n->conn, sql);
	return PQresultStatus(*ret) == PGRES_TUPLES_OK ? ERR_OK : sql_connection_check(n->sh, *ret, sql, e);
}

static int run(struct normalization *n, const char *sql, struct err *e)
{
	return sql_connection_check(n->sh, PQexec(n->conn, sql), sql, e);
}

static void report(struct normalization *n, const char *table, const char *column, const PGresult *found)
{
	const char *count = PQgetvalue(found, 0, 0), *example = PQgetvalue(found, 0, 1);

	table_cell(&n->table, table);
	table_cell(&n->table, column);
	table_cell(&n->table, count);
	table_cell(&n->table, example);
	json_array_append_new(n->columns, json_pack("{s:s,s:s,s:I,s:s}", "table", table, "column", column, "rows",
	                                            (json_int_t)strtoll(count, NULL, 10), "example", example));
}

static int list_readers(struct normalization *n, struct err *e)
{
	PGresult *rows;

	if (query(n, READERS_SQL, &rows, e) != ERR_OK)
		return ERR_SQL;
	for (int i = 0; i < PQntuples(rows); i++)
		readers_add(n->readers, PQgetvalue(rows, i, 0), PQgetvalue(rows, i, 1), PQgetvalue(rows, i, 2),
		            PQgetvalue(rows, i, 3));
	PQclear(rows);
	return ERR_OK;
}

static int check_readers(const struct normalization *n, const char *table, const char *column, struct err *e)
{
	const char *reader = readers_find(n->readers, table, column);

	if (reader == nullptr)
		return ERR_OK;
	return err_set(e, ERR_SQL,
	               "%s depends on the present values: drop it, normalize, and create it again for the canonical forms",
	               reader);
}

static int normalize_column(struct normalization *n, const PGresult *columns, int i, struct err *e)
{
	const char *table = PQgetvalue(columns, i, 2), *column = PQgetvalue(columns, i, 3),
	           *canonical = PQgetvalue(columns, i, 4);
	struct buf sql = {0};
	PGresult *found;
	bool has_rows;
	int rc;

	buf_printf(&sql, "SELECT count(*), substr(min(%s), 1, 60) FROM %s WHERE %s IS NOT +%s COLLATE BINARY", column, table,
	           canonical, column);
	rc = query(n, sql.data, &found, e);
	has_rows = rc == ERR_OK && strcmp(PQgetvalue(found, 0, 0), "0") != 0;
	if (has_rows)
		report(n, PQgetvalue(columns, i, 0), PQgetvalue(columns, i, 1), found);
	if (rc == ERR_OK)
		PQclear(found);
	buf_clear(&sql);
	buf_printf(&sql, "UPDATE OR ABORT %s SET %s = %s WHERE %s IS NOT +%s COLLATE BINARY", table, column, canonical,
	           canonical, column);
	if (has_rows && n->applies)
		rc = check_readers(n, PQgetvalue(columns, i, 0), PQgetvalue(columns, i, 1), e);
	if (has_rows && n->applies && rc == ERR_OK)
		rc = run(n, sql.data, e);
	buf_done(&sql);
	return rc == ERR_OK ? rc : err_wrap(e, "column %s of table %s", column, table);
}

/* A key and the columns that refer to it change one after the other, so foreign keys are checked at the end. */
static int normalize_all(struct normalization *n, struct err *e)
{
	PGresult *columns;
	int rc = n->applies ? run(n, "BEGIN IMMEDIATE; PRAGMA defer_foreign_keys = ON", e) : ERR_OK, i;

	if (rc == ERR_OK && n->applies)
		rc = list_readers(n, e);
	if (rc != ERR_OK || (rc = query(n, list_columns, &columns, e)) != ERR_OK)
		return rc;
	for (i = 0; rc == ERR_OK && i < PQntuples(columns); i++)
		rc = normalize_column(n, columns, i, e);
	PQclear(columns);
	if (!n->applies)
		return rc;
	return rc == ERR_OK ? run(n, SQL_MARK_NORMALIZED "; COMMIT", e) : err_wrap(e, "nothing was changed");
}

static void print(const struct normalization *n)
{
	const struct out *out = &n->sh->out;
	json_t *all = json_pack("{s:i,s:b,s:O}", "version", 1, "applied", n->applies, "columns", n->columns);

	if (out->format == OUT_JSON) {
		out_json(out, all);
	} else if (out->format == OUT_CSV) {
		table_print_csv(&n->table, out, true);
	} else if (table_rows(&n->table) == 0) {
		fputs("no values need to be normalized\n", out->stream);
	} else {
		table_print(&n->table, out, TABLE_PLAIN, 0);
		fputs(n->applies ? "normalized these rows\n" : "to rewrite these rows, run: mha-shell store normalize apply\n",
		      out->stream);
	}
	json_decref(all);
}

/* Lists them; with the argument "apply", rewrites them in one transaction. */
int store_normalize(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	struct normalization n = {.sh = sh, .applies = args[0] != NULL};
	int rc;

	if (n.applies && strcmp(args[0], "apply") != 0)
		return err_set(e, ERR_INVAL, "unexpected argument \"%s\": use \"apply\", or no argument to list the values",
		               args[0]);
	table_init(&n.table);
	n.table.csv = CSV_NO_FORMULA;
	table_column(&n.table, "table", false, 0);
	table_column(&n.table, "column", false, 0);
	table_column(&n.table, "rows", true, 0);
	table_column(&n.table, "example", false, 0);
	n.columns = json_array();
	n.readers = json_array();
	rc = sql_connection_open_sqlite(sh, o, &n.conn, e);
	if (rc == ERR_OK) {
		PQclear(PQexec(n.conn, "SET mha.protect_tables = off")); /* a node that refuses this protects none */
		rc = normalize_all(&n, e);
	}
	if (rc == ERR_OK)
		print(&n);
	PQfinish(n.conn);
	table_done(&n.table);
	json_decref(n.columns);
	json_decref(n.readers);
	return rc;
}

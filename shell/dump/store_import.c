#include "shell/dump/store_import.h"

#include "core/sql/token.h"
#include "shell/client/column_readers.h"
#include "shell/client/progress.h"
#include "shell/client/sql_connection.h"
#include "shell/dump/store_script.h"
#include "shell/dump/store_source.h"
#include "shell/dump/store_widen.h"

#include <endian.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistr.h>

#define BATCH_VALUES 2048 /* a row has no more */
#define BATCH_BYTES  ((size_t)1 << 20)
#define KEEP_VALUES  "to keep all values as they are, set PGOPTIONS='-c mha.dialect=sqlite'"

enum { OID_BYTEA = 17, OID_INT8 = 20, OID_TEXT = 25, OID_FLOAT8 = 701 };

struct import {
	struct shell *sh;
	sqlite3 *source;
	PGconn *conn;
	struct progress progress;
	int64_t tables, rows, rows_total;
	bool normalizes;     /* the store speaks the postgresql dialect */
	struct buf selected; /* ", a, b": what the current table stores of each column of VALUES */
	json_t *readers;     /* the input's rows of READERS_SQL */

	/* The next INSERT. Parameters are binary, so that every value arrives exactly. */
	struct buf sql, bytes;
	int value_count, param_count;
	Oid types[BATCH_VALUES];
	int lengths[BATCH_VALUES], formats[BATCH_VALUES];
	const char *params[BATCH_VALUES];
};

static int run_statement(void *arg, const char *sql, struct err *e)
{
	struct import *im = arg;

	return sql_connection_check(im->sh, PQexec(im->conn, sql), sql, e);
}

/* Bytes that are not UTF-8 become '?' in a comment, where they mean nothing. */
static int repair_encoding(struct buf *sql, struct err *e)
{
	const char *end = sql->data + sql->len;

	for (struct token t = token_next(sql->data, end); t.kind != TOKEN_END; t = token_next(t.at + t.len, end)) {
		const uint8_t *bad;

		while ((bad = u8_check((const uint8_t *)t.at, t.len)) != nullptr) {
			if (t.kind != TOKEN_SPACE)
				return err_set(e, ERR_SQL, "the definition is not UTF-8: convert it; " KEEP_VALUES);
			sql->data[(const char *)bad - sql->data] = '?';
		}
	}
	return ERR_OK;
}

static int run_adapted(void *arg, const char *sql, struct err *e)
{
	struct buf adapted = {};
	int rc;

	widen_statement(&adapted, sql);
	rc = repair_encoding(&adapted, e);
	if (rc == ERR_OK)
		rc = run_statement(arg, adapted.data, e);
	buf_done(&adapted);
	return rc;
}

/* The first value that a query returns is `expected`. */
static bool answers(struct import *im, const char *sql, const char *expected)
{
	PGresult *result = PQexec(im->conn, sql);
	bool is_same = PQntuples(result) > 0 && strcmp(PQgetvalue(result, 0, 0), expected) == 0;

	PQclear(result);
	return is_same;
}

/* --- rows --- */

static const char *text_of(sqlite3_stmt *row, int column)
{
	return (const char *)sqlite3_column_text(row, column);
}

static int add_reader(void *arg, sqlite3_stmt *row, struct err *)
{
	if (strcmp(text_of(row, 0), "action") != 0) /* an import updates no row */
		readers_add(arg, text_of(row, 0), text_of(row, 1), text_of(row, 2), text_of(row, 3));
	return ERR_OK;
}

static int refuse_change(void *, sqlite3_stmt *row, struct err *e)
{
	return err_set(e, ERR_SQL,
	               "column \"%s\": %.40s would become %.40s, and %s depends on it: write the new form in both, or remove "
	               "the "
	               "latter from the input; " KEEP_VALUES,
	               text_of(row, 0), text_of(row, 2), text_of(row, 3), text_of(row, 1));
}

/* The row is one of select_columns(). No value may change under a definition that reads it. */
static int select_column(void *arg, sqlite3_stmt *row, struct err *e)
{
	static const char first_change[] =
	        "SELECT %Q, %Q, quote(\"%w\"), quote(mha_fit(\"%w\", %s)) FROM \"%w\" WHERE \"%w\" IS NOT mha_fit(\"%w\", %s) "
	        "COLLATE BINARY LIMIT 1";
	struct import *im = arg;
	const char *table = text_of(row, 0), *column = text_of(row, 1), *type = text_of(row, 2), *reader;
	char *target;
	int rc = ERR_OK;

	if (sqlite3_column_int(row, 4) == 0 && widen_type(type) != nullptr)
		type = widen_type(type);
	target = sqlite3_mprintf("%Q, %Q, %Q", type, column, text_of(row, 3));
	buf_printf(&im->selected, ", mha_fit(column%d, %s)", sqlite3_column_int(row, 5), target);
	reader = readers_find(im->readers, table, column);
	if (reader != nullptr)
		rc = script_query(im->source,
		                  sqlite3_mprintf(first_change, column, reader, column, column, target, table, column, column,
		                                  target),
		                  refuse_change, nullptr, e);
	sqlite3_free(target);
	return rc;
}

/* The store converts each value to its column's type as it inserts it, so no foreign key acts on the change. A rowid is always
 * an integer, and a table behind a virtual one has no types. */
static int select_columns(struct import *im, const struct script_table *t, struct err *e)
{
	static const char sql[] =
	        "SELECT s.name, c.name, c.type, coalesce((SELECT v.sql FROM sqlite_schema v WHERE c.type GLOB 'enum_*'"
	        " AND v.name = '_mha_enum_' || CAST(substr(c.type, 6) AS int)), ''), instr(s.sql, "
	        "'\"dialect\":\"postgresql\"'), %d"
	        " FROM sqlite_schema s, pragma_table_info(s.name) c WHERE s.type = 'table' AND s.name = %Q"
	        " AND printf('\"%%w\"', c.name) = %Q AND c.type <> ''"
	        " AND (NOT c.pk OR EXISTS (SELECT 1 FROM pragma_index_list(s.name) WHERE origin = 'pk'))";
	const char *column = t->columns.data;

	for (int n = 1; n <= t->column_count; n++, column += strlen(column) + 1) {
		size_t before = im->selected.len;

		if (!t->is_prefilled &&
		    script_query(im->source, sqlite3_mprintf(sql, n, t->name, column), select_column, im, e) != ERR_OK)
			return ERR_SQL;
		if (im->selected.len == before)
			buf_printf(&im->selected, ", column%d", n);
	}
	return ERR_OK;
}

static int begin_insert(struct import *im, const struct script_table *t, struct err *e)
{
	char *head;

	if (im->normalizes && im->selected.len == 0 && select_columns(im, t, e) != ERR_OK)
		return ERR_SQL;
	head = sqlite3_mprintf("INSERT INTO \"%w\" (%s) ", t->name, t->list.data);
	buf_puts(&im->sql, head);
	sqlite3_free(head);
	if (im->normalizes)
		buf_printf(&im->sql, "SELECT%s FROM (", im->selected.data + 1);
	buf_puts(&im->sql, "VALUES ");
	return ERR_OK;
}

static int check_encoding(sqlite3_stmt *row, int column, struct err *e)
{
	const unsigned char *text = sqlite3_column_text(row, column);

	if (u8_check(text, (size_t)sqlite3_column_bytes(row, column)) == NULL)
		return ERR_OK;
	return err_set(e, ERR_SQL,
	               "column \"%s\" contains text that is not UTF-8: convert it, or store it as a blob; " KEEP_VALUES,
	               sqlite3_column_name(row, column));
}

static int flush(struct import *im, struct err *e)
{
	const char *at = im->bytes.data;
	const char *sqlstate;
	PGresult *result;
	char state[64];
	bool is_about_values;
	int rc;

	if (im->value_count == 0)
		return ERR_OK;
	if (im->normalizes)
		buf_puts(&im->sql, ")");
	for (int i = 0; i < im->param_count; at += im->lengths[i++])
		im->params[i] = at;
	result = PQexecParams(im->conn, im->sql.data, im->param_count, im->types, im->params, im->lengths, im->formats, 0);
	sqlstate = PQresultErrorField(result, PG_DIAG_SQLSTATE);
	is_about_values = sqlstate != nullptr && (strncmp(sqlstate, "22", 2) == 0 || strncmp(sqlstate, "23", 2) == 0);
	rc = sql_connection_check(im->sh, result, im->sql.data, e);
	if (is_about_values && im->normalizes)
		shell_say("each value must fit its column's type, and meet the constraints in that type's canonical form, such "
		          "as 1 "
		          "for 't' or a padded char(n): correct the value or the definition in the input; " KEEP_VALUES);
	buf_clear(&im->sql);
	buf_clear(&im->bytes);
	im->value_count = im->param_count = 0;
	snprintf(state, sizeof state, "%" PRId64 " of %" PRId64 " rows", im->rows, im->rows_total);
	if (progress_is_wanted(im->sh))
		progress_say(&im->progress, state);
	return rc;
}

static void add_param(struct import *im, Oid type, const void *data, int len)
{
	im->types[im->param_count] = type;
	im->lengths[im->param_count] = len;
	im->formats[im->param_count] = 1;
	buf_add(&im->bytes, data, (size_t)len);
	buf_printf(&im->sql, "$%d", ++im->param_count);
}

static void add_number(struct import *im, sqlite3_stmt *row, int column)
{
	bool is_real = sqlite3_column_type(row, column) == SQLITE_FLOAT;
	uint64_t bits = (uint64_t)sqlite3_column_int64(row, column);
	double real = sqlite3_column_double(row, column);

	if (is_real)
		memcpy(&bits, &real, sizeof bits);
	bits = htobe64(bits);
	add_param(im, is_real ? OID_FLOAT8 : OID_INT8, &bits, sizeof bits);
}

static void add_bytes(struct import *im, sqlite3_stmt *row, int column)
{
	bool is_text = sqlite3_column_type(row, column) == SQLITE_TEXT;
	const void *data = is_text ? (const void *)sqlite3_column_text(row, column) : sqlite3_column_blob(row, column);
	int len = sqlite3_column_bytes(row, column);

	if (len == 0) {
		buf_puts(&im->sql, is_text ? "''" : "x''");
	} else if (is_text && (strlen(data) != (size_t)len || u8_check(data, (size_t)len) != nullptr)) {
		/* A text parameter cannot hold these bytes. */
		add_param(im, OID_BYTEA, data, len);
		buf_puts(&im->sql, " || ''");
	} else {
		add_param(im, is_text ? OID_TEXT : OID_BYTEA, data, len);
	}
}

static int add_row(void *arg, const struct script_table *t, sqlite3_stmt *row, struct err *e)
{
	struct import *im = arg;
	bool is_full = im->value_count + t->column_count > BATCH_VALUES || im->bytes.len >= BATCH_BYTES;
	int rc = is_full ? flush(im, e) : ERR_OK;

	if (rc == ERR_OK && im->value_count == 0)
		rc = begin_insert(im, t, e);
	if (rc != ERR_OK)
		return rc;
	for (int i = 0; i < t->column_count; i++) {
		int type = sqlite3_column_type(row, i);

		if (im->normalizes && type == SQLITE_TEXT && check_encoding(row, i, e) != ERR_OK)
			return ERR_SQL;
		buf_puts(&im->sql, i > 0 ? "," : im->value_count > 0 ? ",(" : "(");
		if (type == SQLITE_NULL)
			buf_puts(&im->sql, "NULL");
		else if (type == SQLITE_INTEGER || type == SQLITE_FLOAT)
			add_number(im, row, i);
		else
			add_bytes(im, row, i);
	}
	buf_puts(&im->sql, ")");
	im->value_count += t->column_count;
	im->rows += t->is_prefilled ? 0 : 1;
	return ERR_OK;
}

static int end_table(void *arg, const struct script_table *t, struct err *e)
{
	struct import *im = arg;
	int rc = flush(im, e);

	buf_clear(&im->selected);
	if (rc == ERR_OK && !t->is_prefilled && im->sh->out.format == OUT_TABLE && !progress_is_wanted(im->sh))
		shell_say("sent table %s (%" PRId64 " of %" PRId64 " rows)", t->name, im->rows, im->rows_total);
	return rc;
}

/* --- the transaction --- */

static int add_count(void *arg, sqlite3_stmt *row, struct err *)
{
	struct import *im = arg;

	im->tables++;
	im->rows_total += sqlite3_column_int64(row, 0);
	return ERR_OK;
}

static int count_table(void *arg, const struct script_table *t, struct err *e)
{
	struct import *im = arg;

	if (sqlite3_strnicmp(t->name, "mha_", 4) == 0)
		shell_say("skipping table %s: names that begin with mha_ are reserved for the store", t->name);
	else if (!t->is_prefilled)
		return script_query(im->source, sqlite3_mprintf("SELECT count(*) FROM \"%w\"", t->name), add_count, im, e);
	return ERR_OK;
}

static bool has_sqlite_tables(struct import *im)
{
	return !answers(im,
	                "SELECT count(*) FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*' AND name NOT "
	                "GLOB "
	                "'mha_*' AND name <> 'client_commit' AND NOT instr(sql, '\"dialect\":\"postgresql\"')",
	                "0");
}

/* Programs in the sqlite dialect must write the forms that their tables now have, unless the store has older rows. */
static int send_and_mark(struct import *im, struct err *e)
{
	const struct script_sink sink = {im->normalizes ? run_adapted : run_statement, add_row, end_table, im,
	                                 .skips_reserved = true};
	bool is_all_canonical = im->normalizes && !has_sqlite_tables(im);
	int rc = script_write(im->source, &sink, e);

	if (rc == ERR_OK && is_all_canonical && has_sqlite_tables(im))
		rc = run_statement(im, SQL_MARK_NORMALIZED, e);
	return rc;
}

static int send_all(struct import *im, struct err *e)
{
	int rc = script_each_table(im->source, count_table, im, e);

	if (rc == ERR_OK)
		rc = run_statement(im, "RESET mha.dialect", e);
	im->normalizes = !answers(im, "SHOW mha.dialect", "sqlite");
	if (rc == ERR_OK && im->normalizes)
		rc = script_query(im->source, sqlite3_mprintf("%s", READERS_SQL), add_reader, im->readers, e);
	PQclear(PQexec(im->conn, "SET mha.protect_tables = off")); /* a node that refuses this protects none */
	if (rc == ERR_OK)
		rc = run_statement(im, "SET mha.dialect = 'sqlite'; SET mha.verbatim = on", e);
	if (rc == ERR_OK)
		rc = run_statement(im, "BEGIN; PRAGMA defer_foreign_keys = ON", e);
	if (rc == ERR_OK)
		rc = send_and_mark(im, e);
	if (rc != ERR_OK)
		return err_wrap(e, "nothing was imported");
	return run_statement(im, "COMMIT", e);
}

static void print_summary(const struct import *im)
{
	const struct out *out = &im->sh->out;
	json_t *summary =
	        json_pack("{s:i,s:I,s:I}", "version", 1, "tables", (json_int_t)im->tables, "rows", (json_int_t)im->rows);

	if (out->format == OUT_JSON)
		out_json(out, summary);
	else if (out->format == OUT_CSV)
		fprintf(out->stream, "tables,rows\n%" PRId64 ",%" PRId64 "\n", im->tables, im->rows);
	else
		fprintf(out->stream, "imported %" PRId64 " tables with %" PRId64 " rows\n", im->tables, im->rows);
	json_decref(summary);
}

/* Closing the connection rolls back whatever was not committed. */
static int import(struct shell *sh, const struct options *o, sqlite3 *source, struct err *e)
{
	struct import *im = mem_alloc(sizeof *im);
	int rc = sql_connection_open_sqlite(sh, o, &im->conn, e);

	im->sh = sh;
	im->source = source;
	im->readers = json_array();
	im->progress.what = "import";
	if (rc == ERR_OK)
		rc = send_all(im, e);
	progress_clear(&im->progress);
	if (rc == ERR_OK)
		print_summary(im);
	PQfinish(im->conn);
	buf_done(&im->sql);
	buf_done(&im->bytes);
	buf_done(&im->selected);
	json_decref(im->readers);
	free(im);
	return rc;
}

int store_import(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	sqlite3 *source = NULL;
	int rc = source_open(args[0], &source, e);

	if (rc == ERR_OK)
		rc = import(sh, o, source, e);
	sqlite3_close(source);
	return rc == ERR_OK ? rc : err_wrap(e, "%s", strcmp(args[0], "-") == 0 ? "standard input" : args[0]);
}

int store_import_dump(struct shell *sh, const struct options *o, const char *text, struct err *e)
{
	sqlite3 *source = NULL;
	int rc = source_open_dump(text, &source, e);

	if (rc == ERR_OK)
		rc = import(sh, o, source, e);
	sqlite3_close(source);
	return rc;
}

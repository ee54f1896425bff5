#include "store/frontend/ddl/script.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "core/sql/token.h"
#include "core/sql/revocation.h"
#include "store/frontend/function/call.h"
#include "store/frontend/pg/sqlstate.h"
#include "store/frontend/text/ddl.h"
#include "store/frontend/text/grant.h"
#include "store/frontend/text/table_def.h"
#include "store/shim/memory_limit.h"
#include "store/shim/size_limit.h"
#include "store/shim/vfs_name.h"

#include <jansson.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

/* Every function here reports its own failure to ctx and returns false. */

static bool fail(sqlite3_context *ctx, const char *sqlstate, const char *text, const char *hint)
{
	struct sqlerr e = SQLERR_INIT;

	sqlerr_set(&e, sqlstate, "%s", text);
	sqlerr_hint(&e, "%s", hint);
	call_export(ctx, ERR_SQL, NULL, &e);
	return false;
}

static bool fail_nested(sqlite3_context *ctx, sqlite3_stmt *stmt)
{
	sqlite3 *db = sqlite3_context_db_handle(ctx);

	sqlite3_result_error(ctx, sqlite3_errmsg(db), -1);
	sqlite3_result_error_code(ctx, sqlite3_extended_errcode(db));
	sqlite3_finalize(stmt);
	return false;
}

/* The first value of a statement's first row. */
struct answer {
	bool has_row;
	int64_t value;
};

/* Run exactly one statement, up to its first row. */
static bool query(sqlite3_context *ctx, const char *sql, struct answer *ret)
{
	sqlite3_stmt *stmt = NULL;
	const char *tail;
	int rc;

	if (sql == NULL)
		return fail(ctx, "53200", "out of memory", "");
	if (sqlite3_prepare_v2(sqlite3_context_db_handle(ctx), sql, -1, &stmt, &tail) != SQLITE_OK)
		return fail_nested(ctx, NULL);
	if (stmt == NULL || token_next_solid(tail, tail + strlen(tail)).kind != TOKEN_END) {
		sqlite3_finalize(stmt);
		return fail(ctx, "42601", "syntax error: a step of the schema change is not one statement", "");
	}
	rc = sqlite3_step(stmt);
	if (rc != SQLITE_ROW && rc != SQLITE_DONE)
		return fail_nested(ctx, stmt);
	*ret = (struct answer){rc == SQLITE_ROW, rc == SQLITE_ROW ? sqlite3_column_int64(stmt, 0) : 0};
	sqlite3_finalize(stmt);
	return true;
}

/* sql is taken: it comes from sqlite3_mprintf. */
static bool query_taken(sqlite3_context *ctx, char *sql, struct answer *ret)
{
	bool ok = query(ctx, sql, ret);

	sqlite3_free(sql);
	return ok;
}

static bool is_in_transaction(sqlite3_context *ctx)
{
	return !sqlite3_get_autocommit(sqlite3_context_db_handle(ctx)) ||
	       fail(ctx, "25P01", "the transaction was rolled back", "Retry the transaction.");
}

/* --- scripts --- */

static bool has_hash(sqlite3_context *ctx, int64_t expected)
{
	sqlite3_stmt *stmt = NULL;
	uint32_t hash = 0;
	int rc = sqlite3_prepare_v2(sqlite3_context_db_handle(ctx), "SELECT name, sql FROM sqlite_master", -1, &stmt, NULL);

	while (stmt != NULL && (rc = sqlite3_step(stmt)) == SQLITE_ROW)
		hash += ddl_hash((const char *)sqlite3_column_text(stmt, 0), (const char *)sqlite3_column_text(stmt, 1));
	if (rc != SQLITE_DONE)
		return fail_nested(ctx, stmt);
	sqlite3_finalize(stmt);
	return hash == expected || fail(ctx, "40001", "the schema changed after this statement was planned: run it again", "");
}

/* Unlike the PRAGMAs, these settings can change inside a transaction. */
static void set_bare(sqlite3 *db, bool is_bare)
{
	sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, !is_bare, NULL);
	sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_TRIGGER, !is_bare, NULL);
	sqlite3_db_config(db, SQLITE_DBCONFIG_LEGACY_ALTER_TABLE, (int)is_bare, NULL);
}

/* With reload(), the procedure that SQLite documents under ALTER TABLE. */
static bool store_definition(sqlite3_context *ctx, const char *name, const char *sql)
{
	sqlite3 *db = sqlite3_context_db_handle(ctx);
	struct answer none;

	sqlite3_db_config(db, SQLITE_DBCONFIG_WRITABLE_SCHEMA, 1, NULL);
	bool is_updated = query_taken(ctx,
	                              sqlite3_mprintf("UPDATE sqlite_master SET sql = %Q WHERE name = %Q AND type <> 'trigger'",
	                                              sql, name),
	                              &none);
	sqlite3_db_config(db, SQLITE_DBCONFIG_WRITABLE_SCHEMA, 0, NULL);
	return is_updated;
}

/* The last query makes SQLite parse the result. The version is set after the reset, which would make SQLite forget that a
 * rollback must discard the parsed schema. */
static bool reload(sqlite3_context *ctx)
{
	struct answer version, none;

	if (!query(ctx, "PRAGMA schema_version", &version))
		return false;
	if (!query(ctx, "PRAGMA writable_schema = RESET", &none))
		return false;
	if (!query_taken(ctx, sqlite3_mprintf("PRAGMA schema_version = %lld", (long long)version.value + 1), &none))
		return false;
	return query(ctx, "SELECT 1 FROM sqlite_master", &none);
}

static bool edit(sqlite3_context *ctx, const char *name, const char *sql)
{
	return store_definition(ctx, name, sql) && reload(ctx);
}

static bool run_step(sqlite3_context *ctx, const json_t *step)
{
	sqlite3 *db = sqlite3_context_db_handle(ctx);
	const char *word[5];
	struct answer found = {0};
	int pending = 0, highest;
	size_t i;
	bool ok;

	for (i = 0; i < 5; i++)
		word[i] = json_is_string(json_array_get(step, i)) ? json_string_value(json_array_get(step, i)) : "";
	if (strcmp(word[0], "edit") == 0)
		return edit(ctx, word[1], word[2]);
	if (strcmp(word[0], "check") == 0)
		return query(ctx, word[1], &found) && (!found.has_row || fail(ctx, word[2], word[3], word[4]));
	if (strcmp(word[0], "native") == 0)
		return query(ctx, word[1], &found);
	if (strcmp(word[0], "deferred") == 0) {
		sqlite3_db_status(db, SQLITE_DBSTATUS_DEFERRED_FKS, &pending, &highest, 0);
		return pending == 0 || fail(ctx, "23503", "a deferred FOREIGN KEY constraint is violated", "");
	}
	if (strcmp(word[0], "run") != 0)
		return fail(ctx, "0A000", "the leader does not support this schema change", "Upgrade all nodes.");
	set_bare(db, true);
	ok = query(ctx, word[1], &found);
	set_bare(db, false);
	return ok;
}

/* An absent query finds nothing. */
static bool find_row(sqlite3_context *ctx, const json_t *shortcut, const char *key, bool *ret)
{
	struct answer found = {0};
	bool ok = def_is(shortcut, key, "") || query(ctx, def_text(shortcut, key), &found);

	*ret = found.has_row;
	return ok;
}

static bool probe(sqlite3_context *ctx, const json_t *shortcut, bool *ret_is_found)
{
	const char *name = def_text(shortcut, "name");

	*ret_is_found = false;
	return def_is(shortcut, "probe", "") ||
	       (edit(ctx, name, def_text(shortcut, "probe_table")) && find_row(ctx, shortcut, "probe", ret_is_found) &&
	        edit(ctx, name, def_text(shortcut, "table")));
}

/* The copy joins the pages that the transaction has changed so far, which are in the cache. */
static bool is_too_large(sqlite3_context *ctx, const char *table, bool *ret)
{
	static const char sql[] = "SELECT sum(d.pageno * page_size) FROM pragma_page_size, sqlite_master m, dbstat('main', 1) d"
	                          " WHERE m.tbl_name = %Q COLLATE NOCASE AND m.rootpage > 0 AND d.name = m.name";
	struct answer size = {0};
	int cached_bytes = 0, highest;
	bool ok = query_taken(ctx, sqlite3_mprintf(sql, table), &size);

	sqlite3_db_status(sqlite3_context_db_handle(ctx), SQLITE_DBSTATUS_CACHE_USED, &cached_bytes, &highest, 0);
	*ret = size.value + size.value / 8 + cached_bytes > (int64_t)SIZE_LIMIT_TRANSACTION_MB << 20 ||
	       (size.value > 1 << 20 && !memory_limit_has((MEMORY_COMMIT_COPIES + 1) * size.value));
	return ok;
}

/* *ret_steps NULL: the table has to be rebuilt. */
static bool choose_steps(sqlite3_context *ctx, const json_t *shortcut, const json_t **ret_steps)
{
	bool is_changed, lacks_column, is_large;

	*ret_steps = NULL;
	if (!find_row(ctx, shortcut, "changed", &is_changed))
		return false;
	if (is_changed)
		return true;
	if (!probe(ctx, shortcut, &lacks_column))
		return false;
	if (!lacks_column)
		*ret_steps = json_object_get(shortcut, "steps");
	if (*ret_steps != NULL || json_object_get(shortcut, "large_steps") == NULL)
		return true;
	if (!is_too_large(ctx, def_text(shortcut, "name"), &is_large))
		return false;
	if (is_large)
		*ret_steps = json_object_get(shortcut, "large_steps");
	return true;
}

static bool run_steps(sqlite3_context *ctx, const json_t *steps)
{
	for (size_t i = 0; i < json_array_size(steps); i++) {
		const json_t *step = json_array_get(steps, i), *shortcut = json_array_get(step, 2), *instead = NULL;

		if (json_is_object(shortcut) ? !choose_steps(ctx, shortcut, &instead) : !run_step(ctx, step))
			return false;
		if (instead != NULL && !run_steps(ctx, instead))
			return false;
		if (instead != NULL)
			i += (size_t)json_integer_value(json_object_get(shortcut, "skip"));
	}
	return true;
}

static void script_function(sqlite3_context *ctx, int, sqlite3_value **args)
{
	json_auto_t *steps = json_loads((const char *)sqlite3_value_text(args[1]), 0, NULL);

	if (!json_is_array(steps))
		(void)fail(ctx, "XX000", "the schema change is malformed", "");
	else if (is_in_transaction(ctx) && has_hash(ctx, sqlite3_value_int64(args[0])))
		(void)run_steps(ctx, steps);
}

json_t *script_statements(const char *sql)
{
	struct words w = words_start(sql, 0);
	json_auto_t *text = NULL, *steps = NULL;
	json_t *statements = json_array();

	if (!words_eat(&w, "SELECT")) {
		json_array_append_new(statements, json_string_nocheck(sql));
		return statements;
	}
	while (w.t.kind != TOKEN_END && w.t.kind != TOKEN_STRING)
		words_next(&w);
	text = def_name(&w.t, false);
	steps = json_loads(json_string_value(text), 0, NULL);
	for (size_t i = 0; i < json_array_size(steps); i++) {
		const json_t *step = json_array_get(steps, i);

		for (size_t k = 1; json_is_string(json_array_get(step, k)); k++)
			json_array_append(statements, json_array_get(step, k));
	}
	return statements;
}

static void delete_function(sqlite3_context *ctx, int, sqlite3_value **args)
{
	struct answer none;

	if (is_in_transaction(ctx) &&
	    query_taken(ctx,
	                sqlite3_mprintf("DELETE FROM \"%w\" WHERE _rowid_ IN (SELECT value FROM json_each(%Q))",
	                                sqlite3_value_text(args[0]), sqlite3_value_text(args[1])),
	                &none))
		sqlite3_result_int(ctx, 1);
}

/* --- privileges --- */

/* Adds the table's new definition to `changed`, unless it stays as it is. */
static void change_grants(const json_t *change, const char *name, const char *sql, json_t *changed)
{
	const json_t *ids = json_object_get(change, "ids");
	unsigned privileges = (unsigned)object_number(change, "privileges");
	bool is_grant = json_is_true(json_object_get(change, "is_grant"));
	json_auto_t *grants = grant_read(sql);
	AUTO(buf_done) struct buf text = {};

	if (grants == NULL)
		grants = json_object();
	for (size_t i = 0; i < json_array_size(ids); i++) {
		int64_t id = json_integer_value(json_array_get(ids, i));
		unsigned held = grant_of(grants, id);

		grant_set(grants, id, is_grant ? held | privileges : held & ~privileges);
	}
	grant_write(&text, sql, grants);
	if (strcmp(text.data, sql) != 0)
		def_set(changed, name, text.data);
}

static bool list_changed_grants(sqlite3_context *ctx, const char *argument, json_t *changed)
{
	static const char sql[] = "SELECT name, sql FROM sqlite_master WHERE type IN ('table', 'view')"
	                          " AND name IN (SELECT value FROM json_each(?, '$.tables'))";
	json_auto_t *change = json_loads(argument, 0, NULL);
	sqlite3_stmt *stmt = NULL;
	int rc;

	if (sqlite3_prepare_v2(sqlite3_context_db_handle(ctx), sql, -1, &stmt, NULL) != SQLITE_OK)
		return fail_nested(ctx, NULL);
	sqlite3_bind_text(stmt, 1, argument, -1, SQLITE_STATIC);
	while ((rc = sqlite3_step(stmt)) == SQLITE_ROW) {
		const char *name = (const char *)sqlite3_column_text(stmt, 0),
		           *text = (const char *)sqlite3_column_text(stmt, 1);

		if (name == NULL || text == NULL) /* out of memory */
			break;
		change_grants(change, name, text, changed);
	}
	if (rc != SQLITE_DONE)
		return fail_nested(ctx, stmt);
	sqlite3_finalize(stmt);
	return true;
}

/* A REVOKE counts even if it changes nothing: it may be meant for a table that a restore has removed. */
static bool mark_revocation(sqlite3_context *ctx, const char *argument)
{
	json_auto_t *change = json_loads(argument, 0, NULL);
	bool is_grant = json_is_true(json_object_get(change, "is_grant"));
	struct answer table, none;
	long long mark;

	if (!query(ctx, "SELECT 1 FROM sqlite_master WHERE name = '" REVOCATION_TABLE "' AND type = 'table'", &table))
		return false;
	if (is_grant && table.has_row)
		return true;
	if (!is_grant && !table.has_row) /* nothing has ever been granted, and the way back stays open */
		return true;
	if (is_grant &&
	    !query(ctx, "CREATE TABLE " REVOCATION_TABLE " (id INTEGER PRIMARY KEY, mark INTEGER NOT NULL) STRICT", &none))
		return false;
	sqlite3_randomness(sizeof(mark), &mark);
	return query_taken(ctx, sqlite3_mprintf("REPLACE INTO " REVOCATION_TABLE " VALUES (1, %lld)", mark | 1), &none);
}

static void grant_function(sqlite3_context *ctx, int, sqlite3_value **args)
{
	json_auto_t *changed = json_object();
	const char *argument = (const char *)sqlite3_value_text(args[0]), *name;
	json_t *sql;

	if (!is_in_transaction(ctx) || !mark_revocation(ctx, argument) || !list_changed_grants(ctx, argument, changed))
		return;
	json_object_foreach(changed, name, sql) {
		if (!store_definition(ctx, name, json_string_value(sql)))
			return;
	}
	if (json_object_size(changed) > 0)
		(void)reload(ctx);
}

/* --- sequences: the counters of AUTOINCREMENT --- */

static bool read_highest_key(sqlite3_context *ctx, const unsigned char *table, struct answer *ret)
{
	int is_counted = 0;

	if (table != NULL && strncmp((const char *)table, SEQUENCE_VIEW, strlen(SEQUENCE_VIEW)) == 0)
		return fail(ctx, "0A000", "a sequence that no column uses is not supported",
		            "Make it the default of a column: DEFAULT nextval('name').");
	sqlite3_table_column_metadata(sqlite3_context_db_handle(ctx), "main", (const char *)table, "_rowid_", NULL, NULL, NULL,
	                              NULL, &is_counted);
	if (!is_counted)
		return fail(ctx, "0A000", "the key of this table has no stored sequence",
		            "Declare it SERIAL, as an identity or with AUTOINCREMENT.");
	return is_in_transaction(ctx) && query_taken(ctx, sqlite3_mprintf("SELECT max(_rowid_) FROM \"%w\"", table), ret);
}

static bool is_within_maximum(sqlite3_context *ctx, const unsigned char *table, int64_t value, const char *sqlstate)
{
	static const char sql[] = "SELECT sql FROM sqlite_master WHERE type = 'table' AND name = ? COLLATE NOCASE";
	sqlite3_stmt *stmt = NULL;
	json_int_t max;
	json_t *def;

	if (sqlite3_prepare_v2(sqlite3_context_db_handle(ctx), sql, -1, &stmt, NULL) != SQLITE_OK)
		return fail_nested(ctx, NULL);
	sqlite3_bind_text(stmt, 1, (const char *)table, -1, SQLITE_STATIC);
	if (sqlite3_step(stmt) != SQLITE_ROW)
		return fail_nested(ctx, stmt);
	def = table_def_read((const char *)sqlite3_column_text(stmt, 0), (size_t)sqlite3_column_bytes(stmt, 0));
	max = table_def_maximum(def, table_def_rowid_column(def));
	json_decref(def);
	sqlite3_finalize(stmt);
	return value <= max || fail(ctx, sqlstate, "the value exceeds the sequence's MAXVALUE", "");
}

/* The session reads the result from the statement's effect (effect.h). */
static void store_counter(sqlite3_context *ctx, const unsigned char *table, int64_t counter, int64_t result)
{
	struct answer none;

	if (!query_taken(ctx, sqlite3_mprintf("DELETE FROM sqlite_sequence WHERE name = %Q", table), &none))
		return;
	if (!query_taken(ctx, sqlite3_mprintf("INSERT INTO sqlite_sequence VALUES (%Q, %lld)", table, (long long)counter),
	                 &none))
		return;
	sqlite3_set_last_insert_rowid(sqlite3_context_db_handle(ctx), result);
	sqlite3_result_int64(ctx, result);
}

static void nextval_function(sqlite3_context *ctx, int, sqlite3_value **args)
{
	const unsigned char *table = sqlite3_value_text(args[0]);
	struct answer highest = {0}, counter = {0};
	int64_t last;

	if (!read_highest_key(ctx, table, &highest))
		return;
	if (!query_taken(ctx, sqlite3_mprintf("SELECT seq FROM sqlite_sequence WHERE name = %Q", table), &counter))
		return;
	last = highest.value > counter.value ? highest.value : counter.value;
	if (last == INT64_MAX)
		(void)fail(ctx, "2200H", "nextval: the sequence has reached its maximum value", "");
	else if (is_within_maximum(ctx, table, last + 1, "2200H"))
		store_counter(ctx, table, last + 1, last + 1);
}

/* pg_dump sets the sequence before it adds the key, also where rows with explicit keys have overtaken it. The load goes on, and
 * the sequence continues behind them. */
static void set_behind(sqlite3_context *ctx, const unsigned char *table, int64_t highest)
{
	struct answer keyless;

	if (!query_taken(ctx,
	                 sqlite3_mprintf("SELECT 1 FROM sqlite_master WHERE name = %Q AND instr(sql, %Q) AND NOT instr(sql, "
	                                 "%Q)",
	                                 table, TABLE_DEF_COUNTER, TABLE_DEF_UNIQUE_KEY),
	                 &keyless))
		return;
	if (keyless.has_row)
		store_counter(ctx, table, highest, highest);
	else
		(void)fail(ctx, "0A000", "a sequence cannot be set below the highest key of its table", "");
}

static void setval_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const unsigned char *table = sqlite3_value_text(args[0]);
	int64_t value = sqlite3_value_int64(args[1]), unused = n > 2 && sqlite3_value_int(args[2]) == 0;
	struct answer highest = {0};

	if (sqlite3_value_type(args[1]) == SQLITE_NULL || sqlite3_value_type(args[n - 1]) == SQLITE_NULL)
		return;
	if (n > 2 && sqlite3_value_numeric_type(args[2]) != SQLITE_INTEGER)
		(void)fail(ctx, "22P02", "setval: the third argument must be true or false", "");
	else if (sqlite3_value_numeric_type(args[1]) != SQLITE_INTEGER || value < 1)
		(void)fail(ctx, "22003", "setval: the value must be a positive integer", "");
	else if (!read_highest_key(ctx, table, &highest) || !is_within_maximum(ctx, table, value, "22003"))
		return;
	else if (value - unused < highest.value)
		set_behind(ctx, table, highest.value);
	else
		store_counter(ctx, table, value - unused, value);
}

void script_add_functions(sqlite3 *db)
{
	const int flags = SQLITE_UTF8 | SQLITE_DIRECTONLY;

	sqlite3_create_function(db, "mha_script", 2, flags, NULL, script_function, NULL, NULL);
	sqlite3_create_function(db, "mha_delete", 2, flags, NULL, delete_function, NULL, NULL);
	sqlite3_create_function(db, "mha_grant", 1, flags, NULL, grant_function, NULL, NULL);
	sqlite3_create_function(db, "mha_nextval", 1, flags, NULL, nextval_function, NULL, NULL);
	sqlite3_create_function(db, "mha_setval", 2, flags, NULL, setval_function, NULL, NULL);
	sqlite3_create_function(db, "mha_setval", 3, flags, NULL, setval_function, NULL, NULL);
}

static int extension_init(sqlite3 *db, const char **, const struct sqlite3_api_routines *)
{
	sqlite3_vfs *vfs = NULL;

	(void)sqlite3_file_control(db, NULL, SQLITE_FCNTL_VFS_POINTER, &vfs);
	if (vfs != NULL && vfs_name_is_ours(vfs))
		script_add_functions(db);
	return SQLITE_OK;
}

void script_install(void)
{
	if (sqlite3_auto_extension((void (*)(void))extension_init) != SQLITE_OK)
		abort(); /* out of memory */
}

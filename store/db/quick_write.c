#include "store/db/quick_write.h"

#include "store/dq/names.h"
#include "store/dq/sqlite_value.h"
#include "store/shim/dqlite_hooks.h"
#include "store/shim/interrupt.h"

#include <assert.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

enum explain_column { EXPLAIN_OPCODE = 1, EXPLAIN_P4 = 5 };

static bool is_row_change(const char *sql)
{
	return strncasecmp(sql, "INSERT", 6) == 0 || strncasecmp(sql, "UPDATE", 6) == 0 || strncasecmp(sql, "DELETE", 6) == 0;
}

/* Loops, triggers and cascades, virtual tables, and operations on a whole table. */
static bool is_unbounded(sqlite3_stmt *explain)
{
	static const char *const opcodes[] = {"Next",    "Prev",    "Rewind",  "SorterNext", "RowSetRead", "InitCoroutine",
	                                      "Program", "VFilter", "VUpdate", "Clear",      "Count"};
	const char *opcode = (const char *)sqlite3_column_text(explain, EXPLAIN_OPCODE);

	for (size_t i = 0; i < countof(opcodes); i++)
		if (opcode == NULL || strcmp(opcode, opcodes[i]) == 0)
			return true;
	return false;
}

/* The program's prologue, which is listed last. Its only loop finds the counter of an AUTOINCREMENT table. */
static bool begins_prologue(sqlite3_stmt *explain)
{
	return sqlite3_stricmp((const char *)sqlite3_column_text(explain, EXPLAIN_OPCODE), "Transaction") == 0;
}

static bool is_bounded(sqlite3 *db, const char *sql)
{
	char text[QUICK_TEXT_MAX + 8];
	sqlite3_stmt *explain;
	bool has_no_loop;
	int rc;

	snprintf(text, sizeof(text), "EXPLAIN %s", sql);
	if (sqlite3_prepare_v2(db, text, -1, &explain, NULL) != SQLITE_OK)
		return false;
	do
		rc = sqlite3_step(explain);
	while (rc == SQLITE_ROW && !is_unbounded(explain) && !begins_prologue(explain));
	has_no_loop = rc == SQLITE_ROW && begins_prologue(explain);
	sqlite3_finalize(explain);
	return has_no_loop;
}

/* A new trigger or a dropped index changes the program, so the version is part of the cached text. */
static sqlite3_stmt *prepare_bounded(sqlite3 *db, uint64_t schema_version, const char *sql)
{
	char text[QUICK_TEXT_MAX + 32];
	struct budget budget = {.cpu_ms = QUICK_BUDGET_MS};
	sqlite3_stmt *prepared;

	snprintf(text, sizeof(text), "%s\n--%" PRIu64, sql, schema_version);
	prepared = quick_find(db, text);
	if (prepared != NULL)
		return prepared;
	budget_begin(&budget);
	if (is_bounded(db, sql))
		prepared = quick_prepare(db, text);
	(void)budget_end(&budget);
	return prepared;
}

/* The hooks apply the size limits, as they do for dqlite. */
static void note_error(sqlite3 *db, struct quick_written *ret)
{
	if (ret->code != 0)
		return;
	ret->code = hook_sqlite3_extended_errcode(db);
	if (ret->code == SQLITE_OK)
		ret->code = SQLITE_ERROR;
	STR_COPY(ret->message, hook_sqlite3_errmsg(db));
}

static sqlite3_stmt *prepare(sqlite3 *db, const char *sql, struct quick_written *ret)
{
	sqlite3_stmt *prepared = quick_find(db, sql);

	if (prepared == NULL)
		prepared = quick_prepare(db, sql);
	if (prepared == NULL)
		note_error(db, ret);
	return prepared;
}

bool quick_execute(sqlite3 *db, const char *sql, const struct dq_value *params, size_t param_count, struct quick_written *ret)
{
	sqlite3_stmt *prepared = prepare(db, sql, ret);
	bool is_done;

	if (prepared == NULL)
		return false;
	sqlite_value_bind(prepared, params, param_count);
	is_done = hook_sqlite3_step(prepared) == SQLITE_DONE;
	if (!is_done)
		note_error(db, ret);
	sqlite3_reset(prepared);
	sqlite3_clear_bindings(prepared); /* borrowed values */
	return is_done;
}

static bool execute(sqlite3 *db, const char *sql, struct quick_written *ret)
{
	return quick_execute(db, sql, NULL, 0, ret);
}

/* dqlite then runs the statement. */
static bool check_history(int rc, struct quick_written *ret)
{
	if (rc != SQLITE_OK && ret->code == SQLITE_OK) {
		ret->code = rc;
		STR_COPY(ret->message, sqlite3_errstr(rc));
	}
	return rc == SQLITE_OK;
}

static void step(sqlite3_stmt *prepared, const struct writer_stmt *stmt, uint64_t id, struct kept_rows *rows,
                 struct quick_written *ret)
{
	sqlite3 *db = sqlite3_db_handle(prepared);
	bool has_author = stmt->author[0] != '\0';
	int rc;

	if (has_author) {
		struct history_author author = {};

		STR_COPY(author.user, stmt->author);
		if (!check_history(history_begin_statement(db, &author), ret))
			return;
	}
	sqlite_value_bind(prepared, stmt->params, stmt->param_count);
	effect_note_start(db, id);
	rc = hook_sqlite3_step(prepared);
	if (stmt->returns_rows) {
		kept_rows_begin(rows, prepared);
		for (; rc == SQLITE_ROW && kept_rows_size(rows) < QUICK_BYTES_MAX; rc = hook_sqlite3_step(prepared))
			kept_rows_add(rows, prepared);
	}
	if (rc != SQLITE_DONE)
		note_error(db, ret);
	if (has_author)
		(void)check_history(history_end_statement(db, rc == SQLITE_DONE), ret);
	effect_note_end(db, id);
	ret->changes = (uint64_t)sqlite3_changes64(db);
	sqlite3_reset(prepared);
	sqlite3_clear_bindings(prepared); /* borrowed values */
}

static int check_schema(sqlite3 *db, const struct writer_stmt *stmt)
{
	sqlite3_stmt *pin;
	int rc = schema_check(db, stmt->schema, &pin);

	sqlite3_reset(pin);
	return rc;
}

void quick_write_any(sqlite3 *db, const struct writer_stmt *stmt, uint64_t id, struct kept_rows *rows,
                     struct quick_written *ret)
{
	sqlite3_stmt *prepared;
	int steps = 0;

	assert(!sqlite3_get_autocommit(db)); /* a commit here would bypass Raft */
	ret->code = check_schema(db, stmt);
	if (stmt->author[0] != '\0')
		history_prepare(db);
	prepared = ret->code == SQLITE_OK ? prepare(db, stmt->sql, ret) : NULL;
	if (prepared == NULL)
		return;
	quick_limit_steps(db, &steps);
	step(prepared, stmt, id, rows, ret);
	quick_limit_steps(db, NULL);
}

bool quick_write(struct quick_history *h, sqlite3 *db, uint64_t schema_version, const struct writer_stmt *stmt,
                 struct quick_written *ret)
{
	struct quick_limits limits;
	struct effect_watch watch = {0};
	sqlite3_stmt *prepared;
	uint64_t id;

	assert(!sqlite3_get_autocommit(db)); /* a commit here would bypass Raft */
	if (stmt->returns_rows || stmt->is_alone || stmt->is_ddl || stmt->is_unmergeable || !is_row_change(stmt->sql) ||
	    !quick_may_try(h, stmt->sql, stmt->params, stmt->param_count))
		return false;
	if (check_schema(db, stmt) != SQLITE_OK)
		return false;
	ret->code = 0;
	ret->message[0] = '\0';
	if (!execute(db, "SAVEPOINT mha_quick", ret)) /* first: it can displace a statement from the cache */
		return true;
	prepared = prepare_bounded(db, schema_version, stmt->sql);
	if (prepared == NULL) {
		quick_note_slow(h, stmt->sql);
		return !execute(db, "RELEASE mha_quick", ret);
	}
	quick_limit(db, &limits);
	id = interrupt_next_id();
	effect_watch(&watch, id, names_first(stmt->tables), stmt->last_id);
	step(prepared, stmt, id, NULL, ret);
	ret->effect = effect_take(&watch);
	if (!quick_unlimit(h, db, &limits) || (ret->code != 0 && (ret->code & 0xff) != SQLITE_CONSTRAINT))
		quick_note_slow(h, stmt->sql);
	if (ret->code != 0) {
		if (!execute(db, "ROLLBACK TO mha_quick", ret))
			return true;
		return !execute(db, "RELEASE mha_quick", ret);
	}
	(void)execute(db, "RELEASE mha_quick", ret);
	return true;
}

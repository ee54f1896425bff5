#include "store/frontend/shadow/shadow.h"

#include "core/base/str.h"
#include "store/dq/names.h"
#include "store/dq/sqlite_value.h"
#include "store/frontend/function/function.h"
#include "store/frontend/pg/messages.h"
#include "store/frontend/pg/overrun.h"
#include "store/frontend/pg/types.h"
#include "store/frontend/shadow/catalog.h"
#include "store/frontend/shadow/relation.h"
#include "store/frontend/shadow/shadow_internal.h"
#include "store/frontend/text/token_step.h"
#include "store/frontend/text/words.h"
#include "store/shim/budget.h"
#include "store/shim/column.h"
#include "store/shim/connection.h"
#include "store/shim/memory_limit.h"

#include <jansson.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* store/sqlite/patches */
void sqlite3_access_hook(sqlite3 *db, void (*cb)(void *arg, int action, const char *table, const char *database));

/* --- preparing --- */

void shadow_attach_catalog(struct shadow *sh)
{
	sh->is_trusted = true;
	catalog_attach(sh->catalog);
	sh->is_trusted = false;
}

/* For the statement that was compiled last. */
static void update_catalog(struct shadow *sh, const char *sql, size_t len)
{
	sh->is_trusted = true;
	if (sh->reads_catalog || sh->needs_catalog)
		catalog_update(sh->catalog, sql, len);
	sh->is_trusted = false;
}

static int prepare_error(struct shadow *sh, const char *sql, struct sqlerr *e)
{
	int offset;

	if (sh->is_refused) {
		sqlerr_set(e, sh->refusal.sqlstate, "%s", sh->refusal.text);
		sqlerr_hint(e, "%s", sh->refusal.hint);
		return ERR_SQL;
	}
	sqlerr_from_code(e, sqlite3_extended_errcode(sh->db), sqlite3_errmsg(sh->db));
	offset = sqlite3_error_offset(sh->db);
	if (offset >= 0)
		e->position = token_position(sql, (size_t)offset);
	return ERR_SQL;
}

/* PostgreSQL names the column of a cast by what is cast: CAST(t.a AS TEXT) is "a". */
static char *told_name(const char *name)
{
	const char *end = name + strlen(name);
	struct token t = token_next(name, end), open = token_next(t.at + t.len, end), next;
	char inner[128];

	if (!token_is_word(&t, "CAST") || !token_is_symbol(&open, '('))
		return mem_strdup(name);
	t = token_next_solid(open.at + 1, end);
	next = token_next(t.at + t.len, end);
	if (token_is_symbol(&next, '.'))
		t = token_next(next.at + 1, end);
	next = token_next_solid(t.at + t.len, end);
	if (t.kind != TOKEN_WORD || !(token_is_word(&next, "AS") || token_is_symbol(&next, '(')) ||
	    !token_value(&t, inner, sizeof(inner)))
		return mem_strdup(name);
	return mem_strdup(inner);
}

static void describe_columns(sqlite3_stmt *stmt, struct shadow_info *ret)
{
	size_t i;

	ret->column_count = (size_t)sqlite3_column_count(stmt);
	ret->columns = mem_alloc(ret->column_count * sizeof(*ret->columns));
	for (i = 0; i < ret->column_count; i++) {
		const char *decltype = sqlite3_column_decltype(stmt, (int)i);

		ret->columns[i].name = told_name(sqlite3_column_name(stmt, (int)i));
		column_short_name(sqlite3_column_name(stmt, (int)i), ret->columns[i].short_name);
		ret->columns[i].oid = catalog_type(decltype);
		ret->columns[i].is_expression = decltype == NULL;
		ret->columns[i].is_canonical = decltype != NULL && sqltype_canonical_oid(decltype) != 0;
	}
}

/* No authorizer is asked about VACUUM. VACUUM INTO would write a file on one node. */
static int check_words(const char *sql, size_t len, struct sqlerr *e)
{
	struct token t = token_next_solid(sql, sql + len), next = token_next_solid(t.at + t.len, sql + len);

	if (!token_is_word(&t, "VACUUM") || next.kind == TOKEN_END || token_is_symbol(&next, ';'))
		return ERR_OK;
	sqlerr_set(e, "0A000", "VACUUM takes no arguments on a replicated store");
	sqlerr_hint(e, "To copy the database to a file, use mha-shell store export.");
	return ERR_SQL;
}

static int compile(struct shadow *sh, const char *sql, size_t len, sqlite3_stmt **ret, size_t *ret_size, struct sqlerr *e)
{
	struct words w = words_in(sql, len);
	const char *tail = NULL;
	int rc;

	needs_done(&sh->needs);
	sh->needs.is_complete = needs_are_reported(sql, len);
	sh->is_ddl = sh->is_alone = sh->reads_tables = sh->reads_catalog = sh->uses_local = sh->is_secret = sh->is_refused =
	        false;
	sh->needs_catalog = sh->has_effects = sh->fires_triggers = sh->revisits_table = false;
	sh->uses = 0;
	buf_clear(&sh->tables);
	if (len > MSG_MAX_BYTES)
		return sqlerr_set(e, "54000", "the statement is too long: split it into several");
	if (check_words(sql, len, e) != ERR_OK)
		return ERR_SQL;
	if (overrun_check(e) != ERR_OK)
		return ERR_SQL;
	if (catalog_is_wanted(sql, len))
		shadow_attach_catalog(sh);
	if (words_eat(&w, "ANALYZE") && w.t.kind == TOKEN_END) { /* here it would include the attached catalog */
		*ret_size = len;
		return sqlite3_prepare_v2(sh->db, "ANALYZE main", -1, ret, NULL) == SQLITE_OK ? ERR_OK
		                                                                              : prepare_error(sh, sql, e);
	}
	sqlite3_access_hook(sh->db, shadow_access_cb); /* only now: objects.c sets authorizers with other arguments */
	rc = sqlite3_prepare_v2(sh->db, sql, (int)len, ret, &tail);
	sqlite3_access_hook(sh->db, NULL);
	if (rc != SQLITE_OK)
		return prepare_error(sh, sql, e);
	*ret_size = (size_t)(tail - sql);
	return ERR_OK;
}

/* A statement runs either here or in the store. EXPLAIN needs no rows. */
static int decide_place(const struct shadow *sh, sqlite3_stmt *stmt, struct shadow_info *ret, struct sqlerr *e)
{
	bool is_here = sh->uses_local || sh->reads_catalog;

	ret->is_local = is_here || sqlite3_stmt_isexplain(stmt) != 0;
	ret->uses = sqlite3_stmt_isexplain(stmt) == 0 ? sh->uses : 0;
	ret->uses |= sh->facts.has_last_id_default && !ret->is_readonly && !ret->is_ddl ? USES_LAST_ID : 0;
	ret->has_effects = sh->has_effects;
	ret->fires_triggers = sh->fires_triggers;
	ret->revisits_table = sh->revisits_table;
	if ((ret->uses & USES_NEXTVAL) != 0 && (is_here || !ret->is_readonly)) {
		sqlerr_set(e, "0A000",
		           "nextval() and setval() are supported only in a SELECT that does not read the system catalog");
		sqlerr_hint(e, "To generate a key in an INSERT, write DEFAULT or leave the column out.");
		return ERR_SQL;
	}
	if (!is_here || (!sh->reads_tables && ret->is_readonly))
		return ERR_OK;
	sqlerr_set(e, "0A000", "%s%s cannot be used in the same statement as user tables",
	           sh->uses_local ? sh->function : "the system catalog", sh->uses_local ? "()" : "");
	sqlerr_hint(e, "Query it in a separate statement.");
	return ERR_SQL;
}

/* SQLite can take RETURNING for the INSTEAD OF trigger that a write to a view needs, and then drop the write. */
static int check_view(struct shadow *sh, const char *sql, const struct shadow_info *info, struct sqlerr *e)
{
	const char *target = names_first(info->tables);
	struct words w = words_in(sql, info->size);
	sqlite3_stmt *plain;

	if (target == NULL ||
	    sqlite3_table_column_metadata(sh->db, NULL, target, NULL, NULL, NULL, NULL, NULL, NULL) == SQLITE_OK)
		return ERR_OK;
	if (!words_seek(&w, "RETURNING"))
		return ERR_OK;
	if (sqlite3_prepare_v2(sh->db, sql, (int)(w.t.at - sql), &plain, NULL) != SQLITE_OK)
		return prepare_error(sh, sql, e);
	sqlite3_finalize(plain);
	return ERR_OK;
}

static char *take_tables(struct shadow *sh)
{
	char *tables = sh->tables.len > 0 ? sh->tables.data : NULL;

	if (tables != NULL)
		sh->tables = (struct buf){0};
	return tables;
}

/* PostgreSQL names the column of a function by the function alone. */
static void name_functions(struct shadow_info *info)
{
	size_t i, len;

	for (i = 0; i < info->column_count; i++) {
		char *name = info->columns[i].name, *open = strchr(name, '(');

		len = strlen(name);
		if (open != NULL && open > name && name[len - 1] == ')' &&
		    strcspn(name, " \t\r\n+-*/|<>=\"'") >= (size_t)(open - name))
			*open = '\0';
	}
}

int shadow_prepare(struct shadow *sh, const char *sql, size_t len, struct shadow_info *ret, struct sqlerr *e)
{
	struct shadow_info info = {0};
	sqlite3_stmt *stmt = NULL;
	int rc;

	rc = compile(sh, sql, len, &stmt, &info.size, e);
	if (rc != ERR_OK)
		return rc;
	info.epoch = sh->epoch;
	info.is_empty = info.is_local = info.is_readonly = stmt == NULL;
	if (stmt != NULL) {
		info.is_readonly = sqlite3_stmt_readonly(stmt) != 0 || sqlite3_stmt_isexplain(stmt) != 0;
		info.is_ddl = sh->is_ddl;
		info.is_secret = sh->is_secret;
		info.is_alone = sh->is_alone || sh->is_ddl;
		info.tables = take_tables(sh);
		info.needs = sh->needs;
		sh->needs = (struct needs){};
		if (sh->facts.is_incomplete && !info.is_readonly) /* the leader may run a trigger that is missing here */
			info.needs.is_complete = false;
		info.param_count = (unsigned)sqlite3_bind_parameter_count(stmt);
		rc = decide_place(sh, stmt, &info, e);
		if (rc == ERR_OK && !info.is_local && sqlite3_column_count(stmt) > COLUMN_MAX_COUNT)
			rc = sqlerr_set(e, "54011", "the result has too many columns: %d (maximum %d): use several queries",
			                sqlite3_column_count(stmt), COLUMN_MAX_COUNT);
		if (rc == ERR_OK && sqlite3_column_count(stmt) > 0)
			rc = check_view(sh, sql, &info, e);
		if (rc == ERR_OK)
			describe_columns(stmt, &info);
		if (rc == ERR_OK && (info.is_local || (info.uses & (USES_SEQUENCE | USES_NEXTVAL)) != 0))
			name_functions(&info);
		sqlite3_finalize(stmt);
	}
	if (rc == ERR_OK) { /* for the run; now the work can still move to another thread */
		update_catalog(sh, sql, len);
		rc = overrun_check(e);
	}
	if (rc == ERR_OK)
		*ret = info;
	else
		shadow_info_done(&info);
	return rc;
}

int shadow_column(struct shadow *sh, const char *table, const char *column, uint32_t *ret_oid)
{
	const char *decltype = NULL;

	if (sqlite3_table_column_metadata(sh->db, NULL, table, column, &decltype, NULL, NULL, NULL, NULL) == SQLITE_OK) {
		*ret_oid = type_oid_of_decltype(decltype);
		return 1;
	}
	return sqlite3_table_column_metadata(sh->db, NULL, table, NULL, NULL, NULL, NULL, NULL, NULL) == SQLITE_OK ? 0 : -1;
}

void shadow_info_done(struct shadow_info *info)
{
	size_t i;

	for (i = 0; i < info->column_count; i++)
		free(info->columns[i].name);
	free(info->columns);
	free(info->tables);
	free(info->plain_sql);
	free(info->advice);
	needs_done(&info->needs);
	json_decref(info->grant);
	memset(info, 0, sizeof(*info));
}

/* --- running what is local --- */

static bool is_abandoned_cb(void *arg)
{
	const struct shadow_call *call = arg;

	return call->is_abandoned != NULL && atomic_load(call->is_abandoned);
}

static void set_session(struct shadow *sh, const struct shadow_call *call)
{
	sh->is_trusted = true;
	catalog_set_session(sh->catalog, call->session, call->sql, call->len);
	sh->is_trusted = false;
}

static int end_budget(struct budget *budget, const struct shadow_call *call, int rc, struct sqlerr *e)
{
	enum budget_state state = budget_end(budget);

	if (state == BUDGET_LEFT)
		return rc;
	if (state == BUDGET_OUT_OF_MEMORY)
		return sqlerr_set(e, "54000", "%s", memory_limit_text);
	if (call->session != NULL)
		call->session->is_over_budget = true;
	return sqlerr_set(e, "57014", "canceling a query of the catalog or the session after %d ms of CPU time",
	                  budget->cpu_ms);
}

static int step_all(struct shadow *sh, sqlite3_stmt *stmt, shadow_row_cb row_cb, void *arg, struct sqlerr *e)
{
	int count = sqlite3_column_count(stmt), step = SQLITE_DONE, rc = ERR_OK;
	struct dq_value *values = mem_alloc((size_t)count * sizeof(*values));

	while (rc == ERR_OK && (step = sqlite3_step(stmt)) == SQLITE_ROW) {
		sqlite_value_read(stmt, values, count);
		rc = row_cb(arg, values, (size_t)count, e);
	}
	if (rc == ERR_OK && step != SQLITE_DONE)
		rc = sqlerr_from_code(e, sqlite3_extended_errcode(sh->db), sqlite3_errmsg(sh->db));
	free(values);
	return rc;
}

int shadow_run(struct shadow *sh, const struct shadow_call *call, shadow_row_cb row_cb, void *arg, struct sqlerr *e)
{
	struct budget budget = {.cpu_ms = call->budget_ms > 0 ? call->budget_ms : BUDGET_LOOP_MS,
	                        .should_stop = is_abandoned_cb,
	                        .arg = (void *)call,
	                        .is_read = call->is_abandoned != NULL};
	sqlite3_stmt *stmt = NULL;
	size_t size;
	int rc;

	budget_begin(&budget);
	rc = compile(sh, call->sql, call->len, &stmt, &size, e);
	if (rc == ERR_OK) /* preparing the statement has done it, unless the schema has changed since */
		update_catalog(sh, call->sql, call->len);
	rc = end_budget(&budget, call, rc, e);
	if (rc != ERR_OK || stmt == NULL) {
		sqlite3_finalize(stmt);
		return rc;
	}
	set_session(sh, call);
	sqlite_value_bind(stmt, call->params, call->param_count);
	budget_begin(&budget);
	rc = step_all(sh, stmt, row_cb, arg, e);
	rc = end_budget(&budget, call, rc, e);
	if (call->session != NULL && call->session->error.sqlstate[0] != '\0')
		*e = call->session->error;
	sqlite3_finalize(stmt);
	catalog_set_session(sh->catalog, NULL, "", 0);
	return rc;
}

void shadow_set_roles(struct shadow *sh, const struct shadow_role *roles, size_t count)
{
	json_t *list = json_pack("[[s, b]]", "mha", 1);
	size_t i;

	for (i = 0; i < count; i++)
		if (strcmp(roles[i].name, "mha") != 0)
			json_array_append_new(list, json_pack("[s, b, I]", roles[i].name, roles[i].is_admin,
			                                      (json_int_t)roles[i].id));
	sh->is_trusted = true;
	if (sh->catalog != NULL)
		catalog_fill_roles(sh->catalog, list);
	sh->is_trusted = false;
	json_decref(sh->roles);
	sh->roles = list;
}

/* --- life --- */

static sqlite3 *open_memory(void)
{
	sqlite3 *db = NULL;

	if (connection_open(":memory:", &db,
	                    SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_MEMORY,
	                    NULL) != SQLITE_OK)
		abort(); /* out of memory */
	sqlite3_extended_result_codes(db, 1);
	sqlite3_limit(db, SQLITE_LIMIT_ATTACHED, 0);
	sqlite3_limit(db, SQLITE_LIMIT_LENGTH, MSG_MAX_BYTES); /* zeroblob(1e9) beside version() would cost a node that much */
	sqlite3_limit(db, SQLITE_LIMIT_VARIABLE_NUMBER, TOKEN_MAX_PARAMS);
	return db;
}

void shadow_connect(struct shadow *sh)
{
	sh->db = open_memory();
	sh->catalog = catalog_new(sh->db, sh->database, sh->rows, sh->roles);
}

void shadow_disconnect(struct shadow *sh)
{
	catalog_free(sh->catalog);
	sqlite3_close(sh->db);
}

/* As in dqlite, what a foreign key writes is seen too. */
void shadow_guard(struct shadow *sh)
{
	sqlite3_db_config(sh->db, SQLITE_DBCONFIG_ENABLE_FKEY, 1, NULL);
	sqlite3_set_authorizer(sh->db, shadow_authorize_cb, sh);
}

struct shadow *shadow_new(const char *database)
{
	struct shadow *sh = mem_alloc(sizeof(*sh));

	function_install();
	sh->database = database;
	sh->epoch = 1;
	sh->rows = mem_alloc(sizeof(*sh->rows));
	sh->facts.enums = json_array();
	shadow_set_roles(sh, NULL, 0);
	shadow_connect(sh);
	shadow_guard(sh);
	return sh;
}

struct shadow *shadow_copy(struct shadow *sh)
{
	struct shadow *copy = shadow_new(sh->database);
	bool is_copied;

	json_array_clear(copy->roles);
	for (size_t i = 0; i < json_array_size(sh->roles); i++)
		json_array_append_new(copy->roles, json_deep_copy(json_array_get(sh->roles, i)));
	sh->is_trusted = copy->is_trusted = true;
	is_copied = catalog_copy(copy->catalog, sh->catalog);
	sh->is_trusted = copy->is_trusted = false;
	if (is_copied)
		return copy;
	shadow_free(copy);
	return NULL;
}

/* The shadow keeps its place in the node: its address, its epoch and its roles. */
static void move_in(struct shadow *sh, const struct shadow *from)
{
	sh->db = from->db;
	sh->version = from->version;
	sh->rows = from->rows;
	sh->facts = from->facts;
	sh->catalog = from->catalog;
	sh->relations = from->relations;
	shadow_guard(sh);
	sh->is_trusted = true;
	catalog_fill_roles(sh->catalog, sh->roles);
	sh->is_trusted = false;
}

static void exchange(struct shadow *a, struct shadow *b)
{
	struct shadow old = *a;

	move_in(a, b);
	move_in(b, &old);
}

void shadow_swap(struct shadow *sh, struct shadow *other)
{
	exchange(sh, other);
	sh->epoch++;
}

void shadow_take_catalog(struct shadow *sh, struct shadow *from)
{
	if (from->database == sh->database && shadow_identity(from) == shadow_identity(sh) &&
	    catalog_is_ahead(from->catalog, sh->catalog))
		exchange(sh, from);
}

void shadow_free(struct shadow *sh)
{
	if (sh == NULL)
		return;
	relation_forget_all(sh);
	shadow_disconnect(sh);
	buf_done(&sh->tables);
	needs_done(&sh->needs);
	schema_rows_done(sh->rows);
	free(sh->rows);
	json_decref(sh->facts.enums);
	json_decref(sh->roles);
	free(sh);
}

uint64_t shadow_epoch(const struct shadow *sh)
{
	return sh->epoch;
}

uint32_t shadow_version(const struct shadow *sh)
{
	return sh->version;
}

/* The version alone is not enough: a transaction that changes the schema can be rolled back. */
uint64_t shadow_identity(const struct shadow *sh)
{
	return (uint64_t)sh->version << 32 | sh->facts.layout;
}

const char *shadow_database(const struct shadow *sh)
{
	return sh->database;
}

#include "store/frontend/shadow/shadow.h"

#include "core/base/log.h"
#include "core/base/str.h"
#include "store/dq/names.h"
#include "store/dq/sqlite_value.h"
#include "store/frontend/function/function.h"
#include "store/frontend/pg/messages.h"
#include "store/frontend/pg/types.h"
#include "store/frontend/shadow/catalog.h"
#include "store/frontend/shadow/relation.h"
#include "store/frontend/shadow/shadow_internal.h"
#include "store/frontend/text/ddl.h"
#include "store/frontend/text/token_step.h"
#include "store/shim/column.h"
#include "store/shim/connection.h"

#include <jansson.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define RUN_STEPS  1000 /* virtual machine steps between two looks at the budget */
#define RUN_BUDGET 5000 /* looks: some tenths of a second */

struct shadow_load {
	sqlite3 *db;
	json_t *objects;
	int64_t last_rowid;
	bool has_statistics;
	struct schema_facts facts;
};

/* --- preparing --- */

static void load_catalog(struct shadow *sh, const char *sql, size_t len)
{
	sh->is_trusted = true;
	catalog_load(sh->catalog, sql, len);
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
	const char *tail = NULL;

	sh->is_ddl = sh->is_alone = sh->reads_tables = sh->reads_catalog = sh->uses_local = sh->is_secret = sh->is_refused =
	        false;
	sh->fires_triggers = false;
	sh->uses = 0;
	buf_clear(&sh->tables);
	if (len > MSG_MAX_BYTES)
		return sqlerr_set(e, "54000", "the statement is too long");
	if (check_words(sql, len, e) != ERR_OK)
		return ERR_SQL;
	if (catalog_is_wanted(sql, len))
		load_catalog(sh, sql, len);
	if (sqlite3_prepare_v2(sh->db, sql, (int)len, ret, &tail) != SQLITE_OK)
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
	ret->fires_triggers = sh->fires_triggers;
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
	int rc = compile(sh, sql, len, &stmt, &info.size, e);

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
		info.param_count = (unsigned)sqlite3_bind_parameter_count(stmt);
		rc = decide_place(sh, stmt, &info, e);
		if (rc == ERR_OK && !info.is_local && sqlite3_column_count(stmt) > COLUMN_MAX_COUNT)
			rc = sqlerr_set(e, "54011", "the result has too many columns: %d (maximum %d)",
			                sqlite3_column_count(stmt), COLUMN_MAX_COUNT);
		if (rc == ERR_OK)
			describe_columns(stmt, &info);
		if (rc == ERR_OK && (info.is_local || (info.uses & (USES_SEQUENCE | USES_NEXTVAL)) != 0))
			name_functions(&info);
		sqlite3_finalize(stmt);
	}
	if (rc == ERR_OK)
		*ret = info;
	else
		free(info.tables);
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
	free(info->fallback);
	memset(info, 0, sizeof(*info));
}

/* --- running what is local --- */

static int progress_cb(void *arg)
{
	struct shadow *sh = arg;

	return sh->budget == 0 || --sh->budget == 0;
}

static void set_session(struct shadow *sh, const struct shadow_call *call)
{
	if (sh->uses_local)
		load_catalog(sh, call->sql, call->len);
	sh->is_trusted = true;
	catalog_set_session(sh->catalog, call->session, call->sql, call->len);
	sh->is_trusted = false;
}

int shadow_run(struct shadow *sh, const struct shadow_call *call, shadow_row_cb row_cb, void *arg, struct sqlerr *e)
{
	struct dq_value *values;
	sqlite3_stmt *stmt = NULL;
	size_t size;
	int step = SQLITE_DONE, count, rc = compile(sh, call->sql, call->len, &stmt, &size, e);

	if (rc != ERR_OK || stmt == NULL)
		return rc;
	set_session(sh, call);
	sqlite_value_bind(stmt, call->params, call->param_count);
	count = sqlite3_column_count(stmt);
	values = mem_alloc((size_t)count * sizeof(*values));
	sh->budget = RUN_BUDGET;
	sqlite3_progress_handler(sh->db, RUN_STEPS, progress_cb, sh);
	while (rc == ERR_OK && (step = sqlite3_step(stmt)) == SQLITE_ROW) {
		sqlite_value_read(stmt, values, count);
		rc = row_cb(arg, values, (size_t)count, e);
	}
	if (rc == ERR_OK && step != SQLITE_DONE)
		rc = sqlerr_from_code(e, sqlite3_extended_errcode(sh->db), sqlite3_errmsg(sh->db));
	if (call->session != NULL && call->session->error.sqlstate[0] != '\0')
		*e = call->session->error;
	sqlite3_progress_handler(sh->db, 0, NULL, NULL);
	sqlite3_finalize(stmt);
	catalog_set_session(sh->catalog, NULL, "", 0);
	free(values);
	return rc;
}

void shadow_set_roles(struct shadow *sh, const struct shadow_role *roles, size_t count)
{
	json_t *list = json_pack("[[s, b]]", "mha", 1);
	size_t i;

	for (i = 0; i < count; i++)
		if (strcmp(roles[i].name, "mha") != 0)
			json_array_append_new(list, json_pack("[s, b]", roles[i].name, roles[i].is_admin));
	sh->is_trusted = true;
	if (sh->catalog != NULL)
		catalog_fill_roles(sh->catalog, list);
	sh->is_trusted = false;
	json_decref(sh->roles);
	sh->roles = list;
}

/* --- loading --- */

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

struct shadow_load *shadow_load_new(void)
{
	struct shadow_load *l = mem_alloc(sizeof(*l));

	l->db = open_memory();
	l->objects = json_array();
	l->facts.keys = json_object();
	return l;
}

void shadow_load_add(struct shadow_load *l, const char *name, const char *sql)
{
	shadow_load_add_row(l, l->last_rowid + 1, name, sql);
}

static bool calls_changes_first(const char *sql)
{
	const char *end = token_statement_end(sql, sql + strlen(sql));
	struct token t = token_next_solid(sql, end), next;

	for (; t.kind != TOKEN_END; t = next) {
		next = token_after(&t, end);
		if (token_is_word(&t, "changes") && token_is_symbol(&next, '(') && token_after(&next, end).at[0] == ')')
			return true;
	}
	return false;
}

static void note_facts(struct schema_facts *f, const char *name, const char *sql, bool is_created)
{
	bool is_table = strncasecmp(sql, "CREATE TABLE", 12) == 0, is_trigger = strncasecmp(sql, "CREATE TRIGGER", 14) == 0;

	f->hash += ddl_hash(name, sql);
	f->is_incomplete = f->is_incomplete || (!is_created && (is_trigger || strncasecmp(sql, "CREATE INDEX", 12) == 0 ||
	                                                        strncasecmp(sql, "CREATE UNIQUE", 13) == 0));
	f->has_last_id_default = f->has_last_id_default || (is_table && strcasestr(sql, "last_insert_rowid") != NULL);
	if (is_table)
		json_object_set_new_nocheck(f->keys, name, json_string_nocheck(sql));
	if (is_trigger && calls_changes_first(sql))
		names_add(&f->early_changes, name);
}

static void facts_done(struct schema_facts *f)
{
	json_decref(f->keys);
	buf_done(&f->early_changes);
}

void shadow_load_add_row(struct shadow_load *l, int64_t rowid, const char *name, const char *sql)
{
	/* SQLite begins every text so. */
	int is_trigger = sql != NULL && strncasecmp(sql, "CREATE TRIGGER", 14) == 0;
	json_t *object = json_pack("[i, s, I]", is_trigger, name, (json_int_t)rowid);
	bool is_created;

	l->last_rowid = rowid;
	if (object != NULL) /* NULL: a name that is no UTF-8 */
		json_array_append_new(l->objects, object);
	if (strncmp(name, "sqlite_stat", 11) == 0)
		l->has_statistics = true;
	if (sql == NULL || strncmp(name, "sqlite_", 7) == 0)
		return; /* made by SQLite itself along with what it belongs to */
	is_created = sqlite3_exec(l->db, sql, NULL, NULL, NULL) == SQLITE_OK;
	note_facts(&l->facts, name, sql, is_created);
	if (!is_created)
		log_debug("shadow", "skipped \"%s\" in the schema cache: %s", name, sqlite3_errmsg(l->db));
}

void shadow_load_free(struct shadow_load *l)
{
	if (l == NULL)
		return;
	sqlite3_close(l->db);
	json_decref(l->objects);
	facts_done(&l->facts);
	free(l);
}

void shadow_load_finish(struct shadow_load *l, struct shadow *sh)
{
	if (l->has_statistics)
		sqlite3_exec(l->db, "ANALYZE", NULL, NULL, NULL);
	relation_forget_all(sh);
	catalog_free(sh->catalog);
	sqlite3_close(sh->db);
	sh->db = l->db;
	sh->objects = l->objects;
	facts_done(&sh->facts);
	sh->facts = l->facts;
	l->facts = (struct schema_facts){0};
	sh->epoch++;
	l->db = NULL;
	l->objects = NULL;
	shadow_load_free(l);
	sqlite3_db_config(sh->db, SQLITE_DBCONFIG_ENABLE_FKEY, 1,
	                  NULL); /* as in dqlite: what a foreign key writes is seen, too */
	sh->catalog = catalog_new(sh->db, sh->database, sh->objects, sh->roles);
	sqlite3_set_authorizer(sh->db, shadow_authorize_cb, sh);
}

struct shadow *shadow_new(const char *database)
{
	struct shadow *sh = mem_alloc(sizeof(*sh));

	function_install();
	sh->database = database;
	shadow_set_roles(sh, NULL, 0);
	shadow_load_finish(shadow_load_new(), sh);
	return sh;
}

void shadow_free(struct shadow *sh)
{
	if (sh == NULL)
		return;
	relation_forget_all(sh);
	catalog_free(sh->catalog);
	sqlite3_close(sh->db);
	buf_done(&sh->tables);
	facts_done(&sh->facts);
	json_decref(sh->roles);
	free(sh);
}

uint64_t shadow_epoch(const struct shadow *sh)
{
	return sh->epoch;
}

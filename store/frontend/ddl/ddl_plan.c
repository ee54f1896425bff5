#include "store/frontend/ddl/ddl_plan.h"

#include "core/base/try.h"
#include "store/frontend/ddl/alter.h"
#include "store/frontend/ddl/comment.h"
#include "store/frontend/ddl/create.h"
#include "store/frontend/ddl/define.h"
#include "store/frontend/ddl/drop.h"
#include "store/frontend/ddl/enums.h"
#include "store/frontend/ddl/grant_plan.h"
#include "store/frontend/ddl/planner.h"
#include "store/frontend/ddl/rebuild.h"
#include "store/frontend/ddl/sequence.h"
#include "store/frontend/ddl/transactional.h"
#include "store/frontend/ddl/trigger_function.h"
#include "store/frontend/shadow/objects.h"
#include "store/frontend/text/quote.h"
#include "store/frontend/text/token_step.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

/* [ANALYZE] [table, ...]. SQLite leaves no dead rows, so only the statistics remain to be done. */
static int vacuum_tables(struct planner *p)
{
	bool analyzes = planner_eat(p, "ANALYZE");
	const json_t *names;

	if (p->w.t.kind == TOKEN_END) {
		planner_step(p, "native", "ANALYZE", NULL);
		return ERR_OK;
	}
	if (!token_is_name(&p->w.t) || planner_eat(p, "FULL") || planner_eat(p, "FREEZE") || planner_eat(p, "VERBOSE"))
		return planner_refuse(p, "this option of VACUUM", "VACUUM without arguments releases free pages.");
	names = planner_object_names(p);
	for (size_t i = 0; i < json_array_size(names); i++) {
		const char *name = json_string_value(json_array_get(names, i));

		if (planner_require(p, name, "table") == NULL)
			return ERR_SQL;
		if (analyzes)
			planner_step(p, "native", planner_format(p, "ANALYZE main.\"%w\"", name), NULL);
	}
	return names != NULL ? ERR_OK : ERR_SQL;
}

static const struct {
	const char *words, *tag;
	int (*plan)(struct planner *p);
	bool is_ddl;
} statements[] = {
        {"CREATE TABLE", "CREATE TABLE", create_table, true},
        {"CREATE INDEX", "CREATE INDEX", create_index, true},
        {"CREATE UNIQUE INDEX", "CREATE INDEX", create_unique_index, true},
        {"CREATE VIEW", "CREATE VIEW", create_view, true},
        {"CREATE OR REPLACE VIEW", "CREATE VIEW", create_or_replace_view, true},
        {"CREATE SCHEMA", "CREATE SCHEMA", create_schema, false},
        {"ALTER TABLE", "ALTER TABLE", alter_table, true},
        {"ALTER INDEX", "ALTER INDEX", alter_index, true},
        {"ALTER SEQUENCE", "ALTER SEQUENCE", sequence_alter, false},
        {"ALTER VIEW", "ALTER VIEW", alter_view, false},
        {"ALTER SCHEMA", "ALTER SCHEMA", alter_schema, false},
        {"CREATE SEQUENCE", "CREATE SEQUENCE", sequence_create, true},
        {"DROP SEQUENCE", "DROP SEQUENCE", sequence_drop, true},
        {"CREATE TYPE", "CREATE TYPE", enums_create, true},
        {"ALTER TYPE", "ALTER TYPE", enums_alter, true},
        {"DROP TYPE", "DROP TYPE", enums_drop, true},
        {"CREATE FUNCTION", "CREATE FUNCTION", trigger_function_create, true},
        {"CREATE OR REPLACE FUNCTION", "CREATE FUNCTION", trigger_function_replace, true},
        {"ALTER FUNCTION", "ALTER FUNCTION", trigger_function_alter, false},
        {"DROP FUNCTION", "DROP FUNCTION", trigger_function_drop, true},
        {"VACUUM", "VACUUM", vacuum_tables, true},
        {"DROP TABLE", "DROP TABLE", drop_table, true},
        {"DROP VIEW", "DROP VIEW", drop_view, true},
        {"DROP INDEX", "DROP INDEX", drop_index, true},
        {"DROP TRIGGER", "DROP TRIGGER", drop_trigger, true},
        {"TRUNCATE", "TRUNCATE TABLE", drop_rows, false},
        {"COMMENT ON", "COMMENT", comment_on, true},
        {"GRANT", "GRANT", grant_plan_grant, true},
        {"REVOKE", "REVOKE", grant_plan_revoke, true},
        {"LOCK", "LOCK TABLE", transactional_lock, false},
        {"SET CONSTRAINTS", "SET CONSTRAINTS", transactional_set_constraints, false},
};

/* --- which statements are planned --- */

/* w is at a column's definition, or at the name of a new table. A column or table may be called "serial". */
static bool has_auto_column(struct words w, bool is_table)
{
	json_t *table = table_def_new(""), *column;
	bool is_found;
	size_t i;

	while (is_table && w.t.kind != TOKEN_END && !token_is_symbol(&w.t, '(') && !token_is_word(&w.t, "AS"))
		words_next(&w);
	if (is_table)
		(void)table_def_read_list(table, &w, false);
	else
		table_def_read_item(table, &w, false);
	is_found = table_def_part(table, "i", NULL) != NULL;
	for (i = 0; (column = json_array_get(json_object_get(table, "columns"), i)) != NULL; i++) {
		w = words_start(def_text(column, "type"), 0);
		is_found = is_found || define_serial_type(&w.t) != 0;
	}
	json_decref(table);
	return is_found;
}

static bool has_outer(struct words w, const char *const *words, size_t count)
{
	for (; w.t.kind != TOKEN_END; words_skip(&w))
		if (token_is_symbol(&w.t, ',') || token_is_one_of(&w.t, words, count))
			return true;
	return false;
}

/* SQLite drops the column's whole definition, also a check in it that guards other columns. w is behind DROP. */
static bool would_lose_check(const struct shadow *sh, const struct token *table, struct words w)
{
	json_auto_t *name = def_name(table, false), *column = NULL, *def = NULL;
	const char *sql = objects_sql(sh, json_string_value(name));

	(void)words_eat(&w, "COLUMN");
	column = def_name(&w.t, false);
	def = table_def_read(sql, strlen(sql));
	return table_def_stray_check(def, json_string_value(column)) != NULL;
}

/* w is behind ALTER TABLE. */
static bool is_sqlites_alter(const struct shadow *sh, struct words w)
{
	static const char *const for_add[] = {"IF", "UNIQUE", "PRIMARY", "FOREIGN"}, *const for_drop[] = {"IF", "CASCADE",
	                                                                                                  "RESTRICT"};
	struct token table;

	if (token_is_word(&w.t, "IF") || token_is_word(&w.t, "ONLY"))
		return false;
	do
		table = words_skip(&w);
	while (words_eat_symbol(&w, '.'));
	if (words_eat(&w, "ADD")) {
		(void)words_eat(&w, "COLUMN");
		return !token_is_word(&w.t, "CONSTRAINT") && !token_is_word(&w.t, "CHECK") && !has_outer(w, for_add, 4) &&
		       !has_auto_column(w, false);
	}
	if (words_eat(&w, "DROP"))
		return !token_is_word(&w.t, "CONSTRAINT") && !has_outer(w, for_drop, 3) && !would_lose_check(sh, &table, w);
	return words_eat(&w, "RENAME") && !token_is_word(&w.t, "CONSTRAINT");
}

/* w is behind CREATE. Triggers and virtual tables exist only in SQLite's notation, and the shadow refuses what is temporary. */
static bool is_sqlites_create(struct words w, bool is_postgresql)
{
	static const char *const always[] = {"VIRTUAL", "TEMP", "TEMPORARY"}, *const own[] = {"INDEX", "UNIQUE", "VIEW"};

	if (token_is_word(&w.t, "TRIGGER"))
		return words_seek(&w, "BEGIN") || !is_postgresql;
	if (token_is_one_of(&w.t, always, 3))
		return true;
	return !is_postgresql && (token_is_one_of(&w.t, own, 3) || (token_is_word(&w.t, "TABLE") && !has_auto_column(w, true)));
}

bool ddl_plan_is_wanted(const struct shadow *sh, const char *sql, size_t len, bool is_postgresql)
{
	static const char *const always[] = {"TRUNCATE", "COMMENT", "LOCK", "SET", "GRANT", "REVOKE"};
	static const char *const verbs[] = {"CREATE", "ALTER", "DROP"};
	static const char *const droppable[] = {"INDEX", "VIEW", "TRIGGER"}, *const for_drop[] = {"CASCADE", "RESTRICT", "ON"};
	struct words w = {token_next_solid(sql, sql + len), sql + len};

	if (is_postgresql && words_eat(&w, "VACUUM"))
		return w.t.kind != TOKEN_END && !token_is_symbol(&w.t, ';');
	if (!token_is_one_of(&w.t, verbs, 3))
		return token_is_one_of(&w.t, always, countof(always));
	w.end = token_statement_end(sql, w.end);
	if (words_eat(&w, "CREATE"))
		return !is_sqlites_create(w, is_postgresql);
	if (is_postgresql)
		return true;
	if (words_eat(&w, "ALTER"))
		return !words_eat(&w, "TABLE") || !is_sqlites_alter(sh, w);
	words_next(&w);
	return !token_is_one_of(&w.t, droppable, 3) || has_outer(w, for_drop, 3);
}

/* --- planning --- */

/* An expression can become part of a step, where the functions of script.h exist and no authorizer is asked. */
static bool calls_script_function(struct planner *p, struct words w)
{
	static const char *const names[] = {"mha_script", "mha_delete", "mha_nextval", "mha_setval", "mha_grant"};
	struct token next = token_after(&w.t, w.end);
	const char *name;

	if (!token_is_name(&w.t) || !token_is_symbol(&next, '('))
		return false;
	name = json_string_value(planner_keep(p, def_name(&w.t, false)));
	return token_is_one_of(&(struct token){TOKEN_WORD, name, strlen(name)}, names, countof(names));
}

static int check_tokens(struct planner *p)
{
	struct words w;

	for (w = p->w; w.t.kind != TOKEN_END; words_next(&w)) {
		if (calls_script_function(p, w))
			return sqlerr_set(p->e, "42501", "%.*s is reserved for the store", (int)w.t.len, w.t.at);
		if (w.t.kind == TOKEN_BAD)
			return sqlerr_set(p->e, "42601", "syntax error: unterminated quoted string or name");
		if (token_is_symbol(&w.t, '?') && token_next(w.t.at + 1, w.end).kind == TOKEN_NUMBER)
			return sqlerr_set(p->e, "42P02", "a schema change cannot have parameters");
	}
	return ERR_OK;
}

static int refuse_statement(struct planner *p)
{
	struct token verb = p->w.t;

	words_next(&p->w);
	(void)planner_eat(p, "OR REPLACE");
	if (p->w.t.kind != TOKEN_WORD)
		return planner_syntax_error(p);
	if (planner_eat(p, "DEFAULT PRIVILEGES"))
		return planner_refuse(p, "ALTER DEFAULT PRIVILEGES",
		                      "Run GRANT after CREATE TABLE. pg_dump --no-privileges leaves it out.");
	sqlerr_set(p->e, "0A000", "%.*s %.*s is not supported", (int)verb.len, verb.at, (int)p->w.t.len, p->w.t.at);
	sqlerr_hint(p->e, "The store has tables, indexes, views, enums, and triggers in SQLite's syntax. For more, use a "
	                  "PostgreSQL group.");
	return ERR_SQL;
}

static int write_script(struct planner *p)
{
	char *steps = json_dumps(p->steps, JSON_COMPACT);

	if (steps == NULL) {
		sqlerr_set(p->e, "22021", "the statement or the table's definition is not valid UTF-8");
		sqlerr_hint(p->e, "Create a new table with a definition in UTF-8, copy the rows, and drop this one.");
		return ERR_SQL;
	}
	buf_printf(&p->out->sql, "SELECT 1 WHERE mha_script(%" PRIu32 ", ", objects_hash(p->in->shadow));
	quote_text(&p->out->sql, steps);
	buf_puts(&p->out->sql, ") IS NOT NULL"); /* it returns no row */
	free(steps);
	return ERR_OK;
}

static int plan_statement(struct planner *p)
{
	size_t i = 0, count = countof(statements);

	while (i < count && !planner_eat(p, statements[i].words))
		i++;
	if (i == count)
		return refuse_statement(p);
	if (!p->in->is_postgresql && (statements[i].plan == sequence_create || statements[i].plan == enums_create))
		return planner_refuse(p, planner_format(p, "%s in the sqlite dialect", statements[i].tag),
		                      "Run ALTER DATABASE config SET mha.dialect = 'postgresql' before creating the tables.");
	p->out->tag = statements[i].tag;
	p->out->is_ddl = statements[i].is_ddl;
	TRY(check_tokens(p));
	TRY(statements[i].plan(p));
	TRY(planner_expect_end(p));
	if (p->out->form != DDL_SCRIPT)
		return ERR_OK;
	TRY(rebuild_changed_tables(p));
	return write_script(p);
}

int ddl_plan(const struct ddl_input *in, struct ddl_plan *ret, struct sqlerr *e)
{
	const char *end = token_statement_end(in->sql, in->sql + in->len);
	struct planner p = {.in = in, .out = ret, .e = e, .w = {token_next_solid(in->sql, end), end}};
	int rc;

	*ret = (struct ddl_plan){.size = (size_t)(end - in->sql) + (end < in->sql + in->len ? 1 : 0)};
	p.objects = objects_list(in->shadow);
	p.steps = json_array();
	p.kept = json_array();
	rc = plan_statement(&p);
	json_decref(p.objects);
	json_decref(p.steps);
	json_decref(p.kept);
	return rc;
}

void ddl_plan_done(struct ddl_plan *plan)
{
	buf_done(&plan->sql);
	buf_done(&plan->tables);
	buf_done(&plan->advice);
	needs_done(&plan->needs);
	json_decref(plan->grant);
}

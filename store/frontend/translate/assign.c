#include "store/frontend/translate/assign.h"

#include "core/sql/token.h"
#include "store/frontend/function/function.h"
#include "store/frontend/translate/coerce.h"
#include "store/frontend/translate/names.h"
#include "store/frontend/translate/stored.h"
#include "store/frontend/translate/term.h"
#include "store/frontend/value/fit.h"

#include <string.h>

/* SQLite accepts NULL in a primary key, and takes it for "the next number" in a rowid. */
static bool needs_null_check(const struct relation_column *c)
{
	return c->is_rowid || (c->is_key && !c->is_not_null);
}

/* Comparisons rely on the canonical form in a table of this dialect. A computed timestamp can come from a table of the sqlite
 * dialect, which keeps any spelling. */
static struct expr respell_timestamp(struct translator *t, struct expr x, const struct relation_column *c)
{
	uint32_t oid = x.type.oid;

	if (!c->is_typed || !sqltype_is_timestamp(oid) || oid != c->type.oid || x.is_invariant || x.param != 0)
		return x;
	return expr_of(oid, sql_format(t, FUNCTION_PREFIX "cast(%s, %u, %u, -1, 0, 0, 'UTC')", x.sql, oid, oid));
}

/* A parameter that occurs only here is converted when it is bound: SQLite compiles many function calls in quadratic time. */
const char *assign_value(struct translator *t, struct expr x, const struct relation_column *c)
{
	const char *sql;

	if (c->is_generated)
		return translator_fail(t, "428C9", "cannot assign a value to the generated column \"%s\"", c->name).sql;
	sql = coerce_for_column(t, respell_timestamp(t, x, c), c->type, c->name);
	if (fit_converts_documents(c->type.oid, c->decltype)) {
		sql = sql_format(t, FUNCTION_PREFIX "document(%s, %s)", sql, sql_quote(t, c->name, '\''));
	} else if (x.param != 0 && t->param_uses[x.param - 1] == 1 && c->type.oid != 0 && t->scope->may_bind &&
	           enum_of(c->type.oid) == 0) {
		t->out->params[x.param - 1].column = c->type;
		t->out->params[x.param - 1].is_key = needs_null_check(c);
		return x.sql;
	}
	if (!needs_null_check(c) || (x.constant != NULL && x.constant->type != DQ_NULL))
		return sql;
	return sql_format(t, FUNCTION_PREFIX "not_null(%s, %s)", sql, sql_quote(t, c->name, '\''));
}

/* --- defaults --- */

static const char *session_default(struct translator *t, const struct relation_column *c)
{
	struct buf sql = {0};

	stored_put_default(&sql, c->default_sql, c->type, &(struct stored_session){expr_now(t).sql, "?2", t->zone_sql});
	return sql_take(t, &sql);
}

/* A string that a released version stored as it was written. NULL: the default is something else. */
static const char *default_string(struct translator *t, const struct relation_column *c)
{
	size_t len = c->default_sql != NULL ? strlen(c->default_sql) : 0;
	struct token token;
	char *text;

	if (len == 0 || !value_has_canonical_form(c->type.oid))
		return NULL;
	token = token_next(c->default_sql, c->default_sql + len);
	text = arena_alloc(&t->arena, len);
	return token.kind == TOKEN_STRING && token.len == len && token_value(&token, text, len) ? text : NULL;
}

bool assign_needs_default(struct translator *t, const struct relation_column *c)
{
	return c->has_dropped_default || stored_default_needs_session(c->default_sql, c->type.oid) ||
	       default_string(t, c) != NULL;
}

const char *assign_default(struct translator *t, const struct relation_column *c)
{
	const char *text = default_string(t, c);

	if (c->has_dropped_default)
		return assign_value(t, expr_null(), c);
	if (text != NULL)
		return coerce_for_column(t, expr_string(t, text), c->type, c->name);
	if (stored_default_needs_session(c->default_sql, c->type.oid))
		return session_default(t, c);
	return c->default_sql != NULL ? sql_format(t, "(%s)", c->default_sql) : "NULL";
}

const char *assign_term(struct translator *t, const struct term *term, const struct relation_column *c)
{
	t->at = term->at;
	return term->kind == TERM_DEFAULT ? assign_default(t, c) : assign_value(t, translate_term(t, term), c);
}

/* --- columns --- */

bool assign_has_column(const struct list *columns, const struct relation_column *c)
{
	size_t i;

	for (i = 0; i < columns->count; i++)
		if (columns->items[i] == c)
			return true;
	return false;
}

const struct relation_column *assign_add_column(struct translator *t, const struct relation *r, const char *name,
                                                struct list *to)
{
	const struct relation_column *c = relation_column(r, name);

	if (c == NULL)
		translator_fail(t, "42703", "column \"%s\" of relation %s does not exist", name, r->sql);
	else if (!c->ignores_case && strcmp(c->name, name) != 0)
		names_fail_case(t, "column", name, c->name);
	else if (assign_has_column(to, c))
		translator_fail(t, "42701", "column \"%s\" specified more than once", name);
	else
		list_add(&t->arena, to, (void *)c);
	return t->has_failed ? NULL : c;
}

struct list assign_set(struct translator *t, const struct relation *r, const struct list *set)
{
	struct list assigned = {0}, values = {0};

	for (size_t i = 0; i < set->count; i++) {
		const struct target *target = set->items[i];
		const struct relation_column *c = assign_add_column(t, r, target->name, &assigned);

		if (c != NULL)
			list_add(&t->arena, &values,
			         column_new(t, sql_quote(t, c->name, '"'), expr_of(0, assign_term(t, target->term, c))));
	}
	return values;
}

const char *assign_set_sql(struct translator *t, const struct list *values)
{
	struct buf sql = {0};

	for (size_t i = 0; i < values->count; i++) {
		const struct column *c = values->items[i];

		buf_printf(&sql, "%s%s = %s", i > 0 ? ", " : "", c->name, c->expr.sql);
	}
	return sql_take(t, &sql);
}

#include "store/frontend/translate/names.h"

#include <string.h>
#include <strings.h>

void names_enter(struct translator *t, struct name_scope *scope)
{
	*scope = (struct name_scope){.outer = t->scope};
	t->scope = scope;
}

void names_leave(struct translator *t)
{
	t->scope = t->scope->outer;
}

struct column *column_new(struct translator *t, const char *name, struct expr x)
{
	struct column *c = arena_alloc(&t->arena, sizeof(*c));

	c->name = name;
	c->expr = x;
	return c;
}

static const struct source *find_source(const struct name_scope *scope, const char *name)
{
	size_t i;

	for (i = 0; i < scope->sources.count; i++)
		if (strcmp(((const struct source *)scope->sources.items[i])->name, name) == 0)
			return scope->sources.items[i];
	return NULL;
}

struct source *names_add_source(struct translator *t, const char *name, struct list columns)
{
	struct source *s = arena_alloc(&t->arena, sizeof(*s));
	size_t i;

	if (name[0] != '\0' && find_source(t->scope, name) != NULL)
		translator_fail(t, "42712", "table name \"%s\" specified more than once", name);
	*s = (struct source){name, columns};
	for (i = 0; i < columns.count; i++)
		((struct column *)columns.items[i])->source = s;
	list_add(&t->arena, &t->scope->sources, s);
	return s;
}

struct source *names_add_table(struct translator *t, const char *name, const struct relation *r, const char *sql_name)
{
	struct list columns = {0};
	size_t i;

	for (i = 0; i < r->column_count; i++) {
		const char *sql = sql_quote(t, r->columns[i].name, '"');
		struct column *c;

		sql = sql_name != NULL ? sql_format(t, "%s.%s", sql_name, sql) : sql;
		c = column_new(t, r->columns[i].name, expr_of_column(t, sql, r->columns[i].type));
		c->is_key = r->columns[i].is_key;
		if (sql_name != NULL) {
			c->expr.relation = r;
			c->expr.column = &r->columns[i];
		}
		list_add(&t->arena, &columns, c);
	}
	return names_add_source(t, name, columns);
}

struct column *names_find(struct translator *t, const struct list *columns, const char *name, bool is_quoted)
{
	struct column *found = NULL;
	size_t i;

	for (i = 0; i < columns->count; i++) {
		struct column *c = columns->items[i];

		if ((is_quoted || !c->expr.is_table_column ? strcmp(c->name, name) : strcasecmp(c->name, name)) != 0)
			continue;
		if (found != NULL && (found->term != NULL || strcmp(found->expr.sql, c->expr.sql) != 0))
			translator_fail(t, "42702", "column reference \"%s\" is ambiguous", name);
		found = c;
	}
	return found;
}

bool names_is_key(const struct name_scope *scope, const char *sql)
{
	size_t i;

	for (i = 0; i < scope->keys.count; i++)
		if (strcmp(((const struct column *)scope->keys.items[i])->expr.sql, sql) == 0)
			return true;
	return false;
}

/* Grouping by a table's primary key determines its other columns. */
static bool is_determined(const struct name_scope *scope, const struct source *s)
{
	bool has_key = false;
	size_t i;

	for (i = 0; s != NULL && scope->keys.count > 0 && i < s->columns.count; i++) {
		const struct column *c = s->columns.items[i];

		if (c->is_key && !names_is_key(scope, c->expr.sql))
			return false;
		has_key = has_key || c->is_key;
	}
	return has_key;
}

void names_note_use(struct name_scope *scope, const struct column *c)
{
	if (scope->is_output && !scope->is_in_aggregate && !names_is_key(scope, c->expr.sql) &&
	    !is_determined(scope, c->source))
		scope->ungrouped = c->name;
}

static struct expr fail_table(struct translator *t, const char *name)
{
	return translator_fail(t, "42P01", "missing FROM-clause entry for table \"%s\"", name);
}

struct expr names_column(struct translator *t, const struct term *reference)
{
	const char *qualifier = reference->qualifier, *name = reference->name;
	struct name_scope *scope;

	for (scope = t->scope; scope != NULL; scope = scope->outer) {
		const struct source *s = qualifier != NULL ? find_source(scope, qualifier) : NULL;
		const struct column *c;

		if (qualifier != NULL && s == NULL)
			continue;
		c = names_find(t, s != NULL ? &s->columns : &scope->columns, name, reference->is_quoted);
		if (c != NULL) {
			scope->column_uses++;
			t->column_count++;
			names_note_use(scope, c);
			return c->expr;
		}
		if (s != NULL)
			return translator_fail(t, "42703", "column %s.%s does not exist", qualifier, name);
	}
	if (qualifier != NULL)
		return fail_table(t, qualifier);
	if (find_source(t->scope, name) != NULL)
		return translator_refuse(t, "a whole row as a value");
	return translator_fail(t, "42703", "column \"%s\" does not exist", name);
}

struct list names_star(struct translator *t, const struct term *star)
{
	const struct source *s = star->qualifier != NULL ? find_source(t->scope, star->qualifier) : NULL;

	if (star->qualifier != NULL && s == NULL)
		fail_table(t, star->qualifier);
	else if (t->scope->sources.count == 0)
		translator_fail(t, "42601", "SELECT * with no tables specified is not valid");
	return s != NULL ? s->columns : t->scope->columns;
}

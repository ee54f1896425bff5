#include "store/frontend/translate/volatile_filter.h"

#include "store/frontend/translate/term.h"
#include "store/frontend/translate/volatile.h"

#include <string.h>

/* The term has no subquery, no volatile call, and no column from outside the source. */
static bool reads_only(struct translator *t, const struct term *term, const struct source *source)
{
	if (term->query != NULL || term->clauses != NULL || term->subject != NULL || term->kind == TERM_STAR)
		return false;
	if (term->kind == TERM_CALL && volatile_calls_include(term->name))
		return false;
	if (term->kind == TERM_COLUMN)
		return (term->qualifier == NULL || strcmp(term->qualifier, source->name) == 0) &&
		       names_find(t, &source->columns, term->name, true) != NULL;
	for (size_t i = 0; i < term->args.count; i++)
		if (!reads_only(t, term_arg(term, i), source))
			return false;
	return true;
}

static void add_conditions(struct translator *t, const struct term *term, const struct source *source, struct buf *sql)
{
	if (term->kind == TERM_LOGIC && strcmp(term->name, "AND") == 0) {
		for (size_t i = 0; i < term->args.count; i++)
			add_conditions(t, term_arg(term, i), source, sql);
	} else if (reads_only(t, term, source)) {
		buf_printf(sql, "%s%s", sql->len > 0 ? " AND " : "", translate_condition(t, term, "WHERE"));
	}
}

const char *volatile_filter(struct translator *t, const struct selection *s, const struct source *source,
                            const struct term *where)
{
	struct source stable = {.name = source->name};
	struct name_scope scope;
	struct buf sql = {0};

	for (size_t i = 0; i < s->columns.count; i++)
		if (volatile_of(t, selection_expr(s, i)->sql).count == 0)
			list_add(&t->arena, &stable.columns, source->columns.items[i]);
	names_enter(t, &scope);
	scope.columns = stable.columns;
	list_add(&t->arena, &scope.sources, &stable);
	add_conditions(t, where, &stable, &sql);
	names_leave(t);
	return sql.len > 0 ? sql_take(t, &sql) : "1";
}

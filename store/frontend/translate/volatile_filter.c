#include "store/frontend/translate/volatile_filter.h"

#include "store/frontend/translate/term.h"
#include "store/frontend/translate/volatile.h"

#include <string.h>

struct filter {
	const struct source *source;
	struct source stable; /* its columns that are not volatile */
	bool is_alone;        /* so any other column belongs to an enclosing query */
	struct buf sql;
};

static bool is_known_first(struct translator *t, const struct filter *f, const struct term *column)
{
	if (column->qualifier != NULL && strcmp(column->qualifier, f->source->name) != 0)
		return f->is_alone;
	if (names_find(t, &f->source->columns, column->name, true) == NULL)
		return f->is_alone;
	return names_find(t, &f->stable.columns, column->name, true) != NULL;
}

/* The term has no subquery and no volatile call, and needs no volatile column and no other source. */
static bool can_go_first(struct translator *t, const struct filter *f, const struct term *term)
{
	if (term->query != NULL || term->clauses != NULL || term->subject != NULL || term->kind == TERM_STAR)
		return false;
	if (term->kind == TERM_CALL && volatile_calls_include(term->name))
		return false;
	if (term->kind == TERM_COLUMN)
		return is_known_first(t, f, term);
	for (size_t i = 0; i < term->args.count; i++)
		if (!can_go_first(t, f, term_arg(term, i)))
			return false;
	return true;
}

static void add_conditions(struct translator *t, struct filter *f, const struct term *term)
{
	if (term->kind == TERM_LOGIC && strcmp(term->name, "AND") == 0) {
		for (size_t i = 0; i < term->args.count; i++)
			add_conditions(t, f, term_arg(term, i));
	} else if (can_go_first(t, f, term)) {
		buf_printf(&f->sql, "%s%s", f->sql.len > 0 ? " AND " : "", translate_condition(t, term, "WHERE"));
	}
}

const char *volatile_filter(struct translator *t, const struct selection *s, const struct source *source,
                            const struct term *where, bool is_alone)
{
	struct filter f = {.source = source, .stable.name = source->name, .is_alone = is_alone};
	struct name_scope scope;

	for (size_t i = 0; i < s->columns.count; i++)
		if (volatile_of(t, selection_expr(s, i)->sql).count == 0)
			list_add(&t->arena, &f.stable.columns, source->columns.items[i]);
	names_enter(t, &scope);
	scope.columns = f.stable.columns;
	list_add(&t->arena, &scope.sources, &f.stable);
	add_conditions(t, &f, where);
	names_leave(t);
	return f.sql.len > 0 ? sql_take(t, &f.sql) : "1";
}

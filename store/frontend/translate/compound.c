#include "store/frontend/translate/compound.h"

#include "store/frontend/translate/coerce.h"
#include "store/frontend/translate/from.h"
#include "store/frontend/translate/term.h"
#include "store/frontend/translate/volatile.h"

#include <string.h>

/* PostgreSQL chooses the types pair by pair, so two unknown ones in front are text. */
static void unify(struct translator *t, const struct selection *arms, size_t count, size_t column)
{
	uint32_t oid = selection_expr(&arms[0], column)->type.oid;
	size_t i;

	for (i = 1; i < count; i++) {
		oid = coerce_common(t, oid, selection_expr(&arms[i], column)->type.oid, "UNION");
		oid = oid == OID_UNKNOWN ? OID_TEXT : oid;
	}
	for (i = 0; i < count; i++)
		*selection_expr(&arms[i], column) = coerce_to(t, *selection_expr(&arms[i], column), oid);
}

static void announce(struct translator *t, struct named_query *q, const struct selection *first)
{
	selection_make_known(t, first);
	q->columns = selection_columns_of(t, &first->columns, q->alias);
	q->is_known = true;
	from_rename(t, &q->columns, &q->cte->column_aliases);
}

struct selection compound_translate(struct translator *t, const struct query *q, struct named_query *recursive)
{
	struct selection *arms = arena_alloc(&t->arena, q->arms.count * sizeof(*arms)), s = {.with = "", .is_plain = true};
	const char *alias = sql_alias(t);
	bool is_compared = false;
	struct buf sql = {0};
	size_t i;

	for (i = 0; i < q->arms.count; i++) {
		unsigned joined = t->volatiles.joined_count;

		arms[i] = translate_query(t, q->arms.items[i]);
		if (recursive != NULL && recursive->is_used && t->volatiles.joined_count != joined)
			volatile_refuse(t, "in a joined source of a recursive query");
		arms[i] = arms[i].is_plain ? arms[i] : selection_wrap(t, &arms[i]);
		if (arms[i].columns.count != arms[0].columns.count)
			translator_fail(t, "42601",
			                "each UNION, INTERSECT or EXCEPT query must have the same number of columns");
		if (i == 0 && recursive != NULL)
			announce(t, recursive, &arms[0]);
		is_compared = is_compared || (i > 0 && strcmp(q->operators.items[i - 1], "UNION ALL") != 0);
	}
	for (i = 0; !t->has_failed && i < arms[0].columns.count; i++) {
		uint32_t first = selection_expr(&arms[0], i)->type.oid;

		unify(t, arms, q->arms.count, i);
		if (recursive != NULL && recursive->is_used && first != selection_expr(&arms[0], i)->type.oid)
			translator_fail(t, "42804", "column %zu of recursive query \"%s\" has another type in its first part",
			                i + 1, recursive->name);
	}
	for (i = 0; i < q->arms.count; i++)
		buf_printf(&sql, " %s %s", i > 0 ? (const char *)q->operators.items[i - 1] : "",
		           selection_sql(t, &arms[i], is_compared));
	s.compound = sql_take(t, &sql);
	s.columns = selection_columns_of(t, &arms[0].columns, alias);
	s.tail = sql_format(t, " FROM %s AS %s", volatile_subquery(t, s.compound, VOLATILE_ALONE), alias);
	return s;
}

struct selection compound_values(struct translator *t, const struct query *q)
{
	size_t width = ((const struct term *)q->rows.items[0])->args.count, height = q->rows.count, row, i;
	struct selection s = {.with = "", .tail = "", .is_plain = true};
	const char *alias = sql_alias(t);
	struct buf sql = {0};
	struct expr *cells; /* column by column */

	for (row = 0; row < height; row++) {
		if (((const struct term *)q->rows.items[row])->args.count != width) {
			translator_fail(t, "42601", "VALUES lists must all be the same length");
			return s;
		}
	}
	cells = arena_alloc(&t->arena, width * height * sizeof(*cells));
	for (row = 0; row < height; row++)
		for (i = 0; i < width; i++)
			cells[i * height + row] = translate_term(t, term_arg(q->rows.items[row], i));
	for (i = 0; i < width; i++) {
		struct expr x = expr_of(coerce_all(t, cells + i * height, height, "VALUES"),
		                        sql_format(t, "%s.column%zu", alias, i + 1));

		list_add(&t->arena, &s.columns, column_new(t, sql_format(t, "column%zu", i + 1), x));
	}
	for (row = 0; row < height; row++) {
		buf_puts(&sql, row > 0 ? "), (" : "VALUES (");
		for (i = 0; i < width; i++) {
			const struct expr *x = &cells[i * height + row];
			bool may_name = row == 0 && !x->is_invariant; /* SQLite would name the column after a bare reference */

			buf_printf(&sql, "%s%s%s", i > 0 ? ", " : "", may_name ? "+" : "", x->sql);
		}
	}
	buf_puts(&sql, ")");
	s.tail = sql_format(t, " FROM %s AS %s", volatile_subquery(t, sql_take(t, &sql), VOLATILE_ALONE), alias);
	return s;
}

#include "store/frontend/statement/columns.h"

#include "core/base/str.h"
#include "store/frontend/pg/types.h"
#include "store/frontend/statement/expr.h"
#include "store/frontend/text/token_step.h"

#include <stdlib.h>
#include <string.h>

#define DEPTH_MAX 3

/* What follows the first SELECT, the last RETURNING, or the SELECT of the next part of a UNION, outside parentheses. */
static struct token list_start(const char *sql, const char *end)
{
	struct token t = token_next_solid(sql, end), found = {TOKEN_END, end, 0};
	bool has_select = false;
	int depth = 0;

	for (; t.kind != TOKEN_END; t = token_after(&t, end)) {
		depth += token_depth(&t);
		if (depth != 0 || !(token_is_word(&t, "RETURNING") || (!has_select && token_is_word(&t, "SELECT"))))
			continue;
		has_select = true;
		found = token_after(&t, end);
		if (token_is_word(&found, "DISTINCT") || token_is_word(&found, "ALL"))
			found = token_after(&found, end);
	}
	return found;
}

/* The next UNION outside parentheses; TOKEN_END: there is none. Rows of EXCEPT and INTERSECT come from the first part. */
static struct token next_union(struct token t, const char *end)
{
	int depth = 0;

	for (; t.kind != TOKEN_END; t = token_after(&t, end)) {
		depth += token_depth(&t);
		if (depth == 0 && token_is_word(&t, "UNION"))
			break;
	}
	return t;
}

/* x->w.t begins an item. Its type, with x->w.t moved to the ',' behind it or to what ends the list. */
static struct operand read_item(struct expr *x)
{
	struct operand o = expr_read(x), text = {.oid = OID_TEXT};

	if (token_is_word(&x->w.t, "AS"))
		words_next(&x->w);
	if (token_is_symbol(&x->w.t, ',') || x->w.t.kind == TOKEN_END)
		return o;
	if (token_is_name(&x->w.t) || x->w.t.kind == TOKEN_STRING) {
		struct token next = token_after(&x->w.t, x->w.end);

		if (token_is_symbol(&next, ',')) /* an alias */
			x->w.t = next;
		return o;
	}
	return text;
}

/* '*' or t.*: x->w.t moves behind it. */
static bool take_star(struct expr *x)
{
	struct token t = x->w.t, next;

	while (token_is_name(&t)) {
		next = token_after(&t, x->w.end);
		if (!token_is_symbol(&next, '.'))
			return false;
		t = token_after(&next, x->w.end);
	}
	if (!token_is_symbol(&t, '*'))
		return false;
	x->w.t = token_after(&t, x->w.end);
	return true;
}

struct lists {
	struct scope sc;
	const struct shadow_info *info;
	bool is_union; /* then every column is looked at */
};

/* Items behind a '*' belong to the last columns. What the '*' stands for is left open, as NULL leaves a type open. */
static bool spread(struct operand *items, size_t seen, size_t star, size_t count)
{
	size_t behind = seen - star - 1, i;

	if (star + behind > count)
		return false;
	memmove(items + count - behind, items + star + 1, behind * sizeof(*items));
	for (i = star; i < count - behind; i++)
		items[i] = (struct operand){.is_null = true};
	return true;
}

/* The types of one select list into items[column_count + 1]; false when they cannot be matched with the columns. */
static bool read_list(struct lists *l, struct token start, struct operand *items)
{
	size_t i, count = l->info->column_count, star = SIZE_MAX;
	struct expr x;

	expr_init(&x, &l->sc, start.at, l->sc.end, NULL);
	for (i = 0; i <= count; i++) {
		if (take_star(&x)) {
			if (star != SIZE_MAX)
				return false;
			star = i;
		} else {
			l->sc.is_idle = !l->is_union && star == SIZE_MAX && i < count && !l->info->columns[i].is_expression;
			items[i] = read_item(&x);
			l->sc.is_idle = false;
		}
		if (!token_is_symbol(&x.w.t, ','))
			return star == SIZE_MAX ? i + 1 == count : spread(items, i + 1, star, count);
		words_next(&x.w);
	}
	return false;
}

/* part: the next UNION, TOKEN_END when there is none. */
static void unite_lists(struct lists *l, struct token part, struct operand *items, struct operand *more)
{
	size_t i;

	for (; part.kind != TOKEN_END; part = next_union(token_after(&part, l->sc.end), l->sc.end)) {
		struct token start = list_start(part.at, l->sc.end);
		bool is_read = start.kind != TOKEN_END && read_list(l, start, more);

		for (i = 0; i < l->info->column_count; i++) {
			struct operand none = {0}, *other = is_read ? &more[i] : &none;

			items[i] = (struct operand){.oid = expr_unite(&items[i], other),
			                            .is_null = items[i].is_null && other->is_null};
		}
	}
}

static void read_lists(struct lists *l, struct token start, struct token part, struct shadow_info *info)
{
	struct operand *items = mem_alloc(2 * (info->column_count + 1) * sizeof(*items));
	size_t i;

	if (!read_list(l, start, items))
		memset(items, 0, info->column_count * sizeof(*items));
	for (i = 0; i < info->column_count; i++)
		if (!info->columns[i].is_expression)
			items[i] = (struct operand){.oid = info->columns[i].oid};
	unite_lists(l, part, items, items + info->column_count + 1);
	for (i = 0; i < info->column_count; i++) {
		info->columns[i].oid = items[i].oid != 0 ? items[i].oid : OID_TEXT;
		info->columns[i].param = items[i].param;
	}
	free(items);
}

void columns_guess_deep(struct shadow *sh, const char *sql, size_t len, struct shadow_info *info, unsigned depth)
{
	struct lists l = {.info = info};
	struct token start = list_start(sql, sql + len), part = next_union(start, sql + len);
	size_t i, expressions = 0;

	for (i = 0; i < info->column_count; i++)
		expressions += info->columns[i].is_expression ? 1 : 0;
	l.is_union = part.kind != TOKEN_END;
	if (start.kind == TOKEN_END || (expressions == 0 && !l.is_union))
		return;
	scope_init(&l.sc, sh, sql, len, depth);
	read_lists(&l, start, part, info);
	scope_done(&l.sc);
}

void columns_guess(struct shadow *sh, const char *sql, size_t len, struct shadow_info *info)
{
	columns_guess_deep(sh, sql, len, info, DEPTH_MAX);
}

uint32_t columns_first(struct scope *sc, const char *from, const char *to)
{
	struct token start = list_start(from, to), part = next_union(start, to);
	struct expr x;

	if (start.kind == TOKEN_END || part.kind != TOKEN_END)
		return 0;
	expr_init(&x, sc, start.at, to, NULL);
	return expr_read(&x).oid;
}

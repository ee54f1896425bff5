#include "store/frontend/parse/parse_call.h"

#include "store/frontend/parse/parse_query.h"
#include "store/frontend/parse/parse_term.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

static void parse_frame_bound(struct parser *p, bool allows_offset)
{
	if (parser_eat(p, "CURRENT ROW"))
		return;
	if (!parser_is(p, "UNBOUNDED") &&
	    !(allows_offset && p->t.kind == TOKEN_NUMBER && strspn(p->t.at, "0123456789") == p->t.len))
		parser_refuse(p, "this window frame");
	parser_next(p);
	if (!parser_eat(p, "PRECEDING"))
		parser_expect(p, "FOLLOWING");
}

static struct window *parse_window(struct parser *p)
{
	struct window *w = arena_alloc(p->arena, sizeof(*w));
	const char *start;
	bool allows_offset;

	if (!parser_eat(p, "("))
		parser_refuse(p, "a named window");
	if (parser_eat(p, "PARTITION BY"))
		w->partition = parse_terms(p);
	w->order = parse_order(p);
	start = p->t.at;
	allows_offset = parser_eat(p, "ROWS") || parser_eat(p, "GROUPS");
	if (allows_offset || parser_eat(p, "RANGE")) {
		if (parser_eat(p, "BETWEEN")) {
			parse_frame_bound(p, allows_offset);
			parser_expect(p, "AND");
		}
		parse_frame_bound(p, allows_offset);
		w->frame = arena_text(p->arena, start, (size_t)(p->t.at - start));
	}
	parser_expect(p, ")");
	return w;
}

/* There is no type for rows, so only the functions that would turn one into JSON, or count it, accept one. */
static void allow_row(struct parser *p, const char *function, struct term *arg)
{
	static const char *const names[] = {"row_to_json",       "to_json",           "to_jsonb",           "json_agg",
	                                    "jsonb_agg",         "json_object_agg",   "jsonb_object_agg",   "json_build_array",
	                                    "jsonb_build_array", "json_build_object", "jsonb_build_object", "count"};

	for (size_t i = 0; i < countof(names); i++)
		arg->may_be_row |= strcmp(function, names[i]) == 0;
	arg->may_be_row &= arg->kind == TERM_STAR || (arg->kind == TERM_COLUMN && arg->qualifier == NULL);
	arg->needs_row = strcmp(function, "row_to_json") == 0;
	if (arg->needs_row && !arg->may_be_row)
		parser_refuse(p, "row_to_json() of anything but the name of a table or subquery");
	if (!arg->may_be_row)
		return;
	arg->is_all = arg->kind == TERM_STAR;
	arg->kind = TERM_COLUMN;
	arg->qualifier = NULL;
	list_add(p->arena, &p->row_names, (void *)arg->name);
}

static void parse_arguments(struct parser *p, struct term *t)
{
	do {
		struct token next = parser_peek(p);

		if (parser_is(p, "VARIADIC") || (next.kind == TOKEN_SYMBOL && next.len == 2 && memcmp(next.at, "=>", 2) == 0))
			parser_refuse(p, "a named or VARIADIC argument");
		term_add(p, t, parse_term(p));
		allow_row(p, t->name, term_arg(t, t->args.count - 1));
	} while (parser_eat(p, ","));
}

/* substring(a FROM b FOR c) has its arguments in the order of substring(a, b, c). */
static void parse_substring(struct parser *p, struct term *t)
{
	if (parser_eat(p, "FROM"))
		term_add(p, t, parse_term(p));
	if (!parser_eat(p, "FOR"))
		return;
	if (t->args.count == 1)
		term_add(p, t, term_new(p, TERM_NUMBER, "1", NULL, NULL));
	term_add(p, t, parse_term(p));
}

struct term *parse_call(struct parser *p, struct term *t)
{
	struct call_clauses c = {0};

	t->kind = TERM_CALL;
	parser_expect(p, "(");
	c.is_star = parser_eat(p, "*");
	c.is_distinct = !c.is_star && !parser_eat(p, "ALL") && parser_eat(p, "DISTINCT");
	if (!c.is_star && (c.is_distinct || !parser_is(p, ")"))) {
		parse_arguments(p, t);
		c.order = parse_order(p);
	}
	if (strcmp(t->name, "substring") == 0 && t->args.count == 1)
		parse_substring(p, t);
	parser_expect(p, ")");
	if (parser_eat(p, "WITHIN GROUP"))
		parser_refuse(p, "WITHIN GROUP");
	if (parser_eat(p, "FILTER ( WHERE")) {
		c.filter = parse_term(p);
		parser_expect(p, ")");
	}
	if (parser_eat(p, "OVER"))
		c.window = parse_window(p);
	if (c.is_star || c.is_distinct || c.order.count > 0 || c.filter != NULL || c.window != NULL)
		t->clauses = memcpy(arena_alloc(p->arena, sizeof(c)), &c, sizeof(c));
	return t;
}

/* trim([LEADING | TRAILING | BOTH] [characters] [FROM] text) */
static struct term *parse_trim(struct parser *p)
{
	const char *name = parser_eat(p, "LEADING") ? "ltrim" : parser_eat(p, "TRAILING") ? "rtrim" : "btrim";
	struct term *first;

	if (name[0] == 'b')
		(void)parser_eat(p, "BOTH");
	(void)parser_eat(p, "FROM");
	first = parse_term(p);
	if (parser_eat(p, "FROM"))
		return term_new(p, TERM_CALL, name, parse_term(p), first);
	return term_new(p, TERM_CALL, name, first, parser_eat(p, ",") ? parse_term(p) : NULL);
}

/* The functions that are written without parentheses. */
static struct term *parse_keyword_call(struct parser *p)
{
	static const char *const names[] = {"current_timestamp", "localtimestamp", "localtime",    "current_date",
	                                    "current_user",      "session_user",   "current_role", "user",
	                                    "current_schema",    "current_catalog"};
	struct term *t = NULL;
	size_t i;

	if (parser_is(p, "current_time"))
		parser_refuse(p, "time with time zone");
	for (i = 0; i < countof(names) && !parser_is(p, names[i]);)
		i++;
	if (i == countof(names))
		return NULL;
	t = term_new(p, TERM_CALL, names[i], NULL, NULL);
	parser_next(p);
	if (strcmp(t->name, "current_schema") == 0)
		(void)parser_eat(p, "( )");
	if (i > 2 || !parser_eat(p, "("))
		return t;
	t = term_cast(p, t, sqltype_of(i == 0 ? OID_TIMESTAMPTZ : i == 1 ? OID_TIMESTAMP : OID_TIME));
	if (p->t.kind == TOKEN_NUMBER && p->t.len == 1 && p->t.at[0] <= '6')
		t->type.precision = p->t.at[0] - '0';
	else
		parser_fail(p);
	parser_next(p);
	parser_expect(p, ")");
	return t;
}

struct term *parse_special_call(struct parser *p)
{
	struct term *t;

	if (parser_eat(p, "CAST (")) {
		t = parse_term(p);
		parser_expect(p, "AS");
		t = term_cast(p, t, parse_type(p));
	} else if (parser_eat(p, "EXTRACT (")) {
		t = p->t.kind == TOKEN_STRING ? parse_operand(p) : term_new(p, TERM_STRING, parser_label(p), NULL, NULL);
		parser_expect(p, "FROM");
		t = term_new(p, TERM_CALL, "extract", t, parse_term(p));
	} else if (parser_eat(p, "POSITION (")) {
		t = parse_operand(p);
		parser_expect(p, "IN");
		t = term_new(p, TERM_CALL, "position", parse_operand(p), t);
	} else if (parser_eat(p, "TRIM (")) {
		t = parse_trim(p);
	} else {
		return parse_keyword_call(p);
	}
	parser_expect(p, ")");
	return t;
}

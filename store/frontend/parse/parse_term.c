#include "store/frontend/parse/parse_term.h"

#include "store/frontend/parse/parse_call.h"
#include "store/frontend/parse/parse_query.h"
#include "store/frontend/text/type_name.h"

#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* How strongly PostgreSQL's operators bind. */
enum power {
	POWER_NONE,
	POWER_OR,
	POWER_AND,
	POWER_NOT,
	POWER_IS,
	POWER_COMPARISON,
	POWER_IN,
	POWER_OTHER,
	POWER_SUM,
	POWER_PRODUCT,
	POWER_EXPONENT,
	POWER_AT,
	POWER_COLLATE,
	POWER_SIGN
};

static const struct {
	const char *word;
	enum power power;
} powers[] = {
        {"OR", POWER_OR},         {"AND", POWER_AND},         {"IS", POWER_IS},          {"ISNULL", POWER_IS},
        {"NOTNULL", POWER_IS},    {"=", POWER_COMPARISON},    {"<", POWER_COMPARISON},   {">", POWER_COMPARISON},
        {"<=", POWER_COMPARISON}, {">=", POWER_COMPARISON},   {"<>", POWER_COMPARISON},  {"!=", POWER_COMPARISON},
        {"IN", POWER_IN},         {"BETWEEN", POWER_IN},      {"LIKE", POWER_IN},        {"ILIKE", POWER_IN},
        {"SIMILAR", POWER_IN},    {"OVERLAPS", POWER_IN},     {"OPERATOR", POWER_OTHER}, {"+", POWER_SUM},
        {"-", POWER_SUM},         {"*", POWER_PRODUCT},       {"/", POWER_PRODUCT},      {"%", POWER_PRODUCT},
        {"^", POWER_EXPONENT},    {"COLLATE", POWER_COLLATE},
};

static struct term *parse_power(struct parser *p, enum power least);

void term_add(struct parser *p, struct term *t, struct term *arg)
{
	list_add(p->arena, &t->args, arg);
	t->height = arg->height >= t->height ? arg->height + 1 : t->height;
	parser_check_depth(p, t->height);
}

struct term *term_new(struct parser *p, enum term_kind kind, const char *name, struct term *a, struct term *b)
{
	struct term *t = arena_alloc(p->arena, sizeof(*t));

	t->kind = kind;
	t->name = name;
	t->at = a != NULL ? a->at : p->t.at;
	if (a != NULL)
		term_add(p, t, a);
	if (b != NULL)
		term_add(p, t, b);
	return t;
}

struct term *term_cast(struct parser *p, struct term *arg, struct sqltype type)
{
	struct term *t = term_new(p, TERM_CAST, NULL, arg, NULL);

	t->type = type;
	t->name = enum_of(type.oid) != 0 ? enum_name(enum_find(p->enums, type.oid)) : sqltype_name(type.oid);
	return t;
}

static struct term *negate_if(struct parser *p, bool is_negated, struct term *t)
{
	return is_negated ? term_new(p, TERM_LOGIC, "NOT", t, NULL) : t;
}

struct sqltype parse_type(struct parser *p)
{
	struct sqltype type = sqltype_of(OID_TEXT);
	char text[96];
	struct token t;

	(void)parser_eat(p, "pg_catalog .");
	t = p->t;
	if ((t.kind == TOKEN_WORD || t.kind == TOKEN_QUOTED) && t.len < sizeof(text) && token_value(&t, text, sizeof(text)) &&
	    sqltype_find_reg(text) != 0) {
		parser_next(p);
		if (parser_is(p, "["))
			parser_refuse(p, "an array of regtype, regclass or their relatives");
		return sqltype_of(sqltype_find_reg(text));
	}
	if (type_name_read_in(p->enums, &t, p->end, &type)) {
		parser_seek(p, t.at);
	} else if (t.kind == TOKEN_WORD || t.kind == TOKEN_QUOTED) {
		snprintf(text, sizeof(text), "the type %.*s, as it is written here,",
		         (int)str_border(t.at, t.len < 40 ? t.len : 40), t.at);
		parser_refuse(p, text);
	} else {
		parser_fail(p);
	}
	return type;
}

/* --- operands --- */

static struct term *parse_constant(struct parser *p, enum term_kind kind)
{
	char *text = arena_alloc(p->arena, p->t.len + 1);
	struct term *t = term_new(p, kind, text, NULL, NULL);

	if (!token_value(&p->t, text, p->t.len + 1))
		parser_fail(p);
	if (kind == TERM_PARAM) {
		t->number = p->t.len < 8 ? (unsigned)strtoul(text + 1, NULL, 10) : 0;
		if (t->number < 1 || t->number > TOKEN_MAX_PARAMS)
			parser_fail(p);
		list_add(p->arena, &p->param_uses, t);
	}
	parser_next(p);
	return t;
}

static struct term *parse_case(struct parser *p)
{
	struct term *t = term_new(p, TERM_CASE, NULL, NULL, NULL), *subject = parser_is(p, "WHEN") ? NULL : parse_term(p);

	t->subject = subject;
	parser_expect(p, "WHEN");
	do {
		term_add(p, t, subject != NULL ? term_new(p, TERM_OPERATOR, "=", subject, parse_term(p)) : parse_term(p));
		parser_expect(p, "THEN");
		term_add(p, t, parse_term(p));
	} while (parser_eat(p, "WHEN"));
	term_add(p, t, parser_eat(p, "ELSE") ? parse_term(p) : term_new(p, TERM_NULL, NULL, NULL, NULL));
	parser_expect(p, "END");
	return t;
}

/* (query) */
static struct term *parse_subquery(struct parser *p, enum term_kind kind)
{
	struct term *t = term_new(p, kind, NULL, NULL, NULL);

	parser_expect(p, "(");
	t->query = parse_query(p);
	t->height = PARSER_DEPTH_MAX / 16; /* at least as much stack as that many operators */
	parser_expect(p, ")");
	return t;
}

static void add_terms(struct parser *p, struct term *t, const char *close)
{
	do
		term_add(p, t, parse_term(p));
	while (parser_eat(p, ","));
	parser_expect(p, close);
}

static struct term *parse_array(struct parser *p)
{
	struct term *t;

	if (parser_is(p, "("))
		return parse_subquery(p, TERM_ARRAY);
	t = term_new(p, TERM_ARRAY, NULL, NULL, NULL);
	parser_expect(p, "[");
	if (parser_is(p, "["))
		parser_refuse(p, "an array with more than one dimension");
	if (!parser_eat(p, "]"))
		add_terms(p, t, "]");
	return t;
}

static struct term *parse_group(struct parser *p)
{
	struct term *t;

	if (parse_is_subquery(p))
		return parse_subquery(p, TERM_SUBQUERY);
	t = term_new(p, TERM_ROW, NULL, NULL, NULL);
	parser_next(p);
	add_terms(p, t, ")");
	return t->args.count == 1 ? term_arg(t, 0) : t;
}

/* date '2024-02-29'. NULL: it is something else. */
static struct term *parse_typed_literal(struct parser *p)
{
	struct token t = p->t;
	struct sqltype type;
	struct term *literal;

	if (!type_name_read_in(p->enums, &t, p->end, &type) || t.kind != TOKEN_STRING)
		return NULL;
	if (type.oid == OID_BPCHAR && memchr(p->t.at, '(', (size_t)(t.at - p->t.at)) == NULL)
		type.precision = -1;
	parser_seek(p, t.at);
	literal = parse_constant(p, TERM_STRING);
	if (type.oid == OID_INTERVAL && (parser_is(p, "YEAR") || parser_is(p, "MONTH") || parser_is(p, "DAY") ||
	                                 parser_is(p, "HOUR") || parser_is(p, "MINUTE") || parser_is(p, "SECOND")))
		parser_refuse(p, "a unit outside the quotes of an interval");
	return term_cast(p, literal, type);
}

/* column, table.column, schema.table.column, table.*, [schema.]function(...) */
static struct term *parse_reference(struct parser *p)
{
	struct term *t = term_new(p, TERM_COLUMN, NULL, NULL, NULL);
	const char *schema = NULL;

	t->is_quoted = p->t.kind == TOKEN_QUOTED;
	t->name = parser_is(p, "left") || parser_is(p, "right") ? parser_label(p) : parser_name(p);
	while (schema == NULL && t->kind == TERM_COLUMN && parser_eat(p, ".")) {
		schema = t->qualifier;
		t->qualifier = t->name;
		t->is_quoted = p->t.kind == TOKEN_QUOTED;
		if (parser_eat(p, "*"))
			t->kind = TERM_STAR;
		else
			t->name = parser_label(p);
	}
	if (t->kind == TERM_COLUMN && parser_is(p, "("))
		schema = t->qualifier;
	if (schema != NULL && strcmp(schema, "public") != 0 && strcmp(schema, "pg_catalog") != 0 &&
	    strcmp(schema, "information_schema") != 0)
		parser_refuse(p, "a schema other than public");
	return t->kind == TERM_COLUMN && parser_is(p, "(") ? parse_call(p, t) : t;
}

static struct term *parse_word(struct parser *p)
{
	struct term *t = term_new(p, TERM_NULL, NULL, NULL, NULL), *other;
	struct token next = parser_peek(p);

	if (parser_eat(p, "NULL"))
		return t;
	if (parser_is(p, "TRUE") || parser_is(p, "FALSE") || parser_is(p, "DEFAULT")) {
		t->kind = parser_is(p, "DEFAULT") ? TERM_DEFAULT : TERM_BOOL;
		t->number = parser_is(p, "TRUE");
		parser_next(p);
		return t;
	}
	if (parser_eat(p, "CASE"))
		return parse_case(p);
	if (parser_eat(p, "ARRAY"))
		return parse_array(p);
	if (token_is_symbol(&next, '(') && parser_eat(p, "EXISTS"))
		return parse_subquery(p, TERM_EXISTS);
	if (parser_eat(p, "ROW (")) {
		t->kind = TERM_ROW;
		add_terms(p, t, ")");
		return t;
	}
	other = parse_special_call(p);
	other = other != NULL ? other : parse_typed_literal(p);
	return other != NULL ? other : parse_reference(p);
}

static struct term *parse_primary(struct parser *p)
{
	struct term *t;

	if (p->t.kind == TOKEN_STRING || p->t.kind == TOKEN_NUMBER)
		t = parse_constant(p, p->t.kind == TOKEN_STRING ? TERM_STRING : TERM_NUMBER);
	else if (p->t.kind == TOKEN_PARAM)
		t = parse_constant(p, TERM_PARAM);
	else if (parser_is(p, "("))
		t = parse_group(p);
	else
		t = p->t.kind == TOKEN_WORD ? parse_word(p) : parse_reference(p);
	while (parser_is(p, "::") || parser_is(p, "[")) {
		if (parser_eat(p, "::")) {
			t = term_cast(p, t, parse_type(p));
			continue;
		}
		parser_next(p);
		t = term_new(p, TERM_SUBSCRIPT, NULL, t, parser_is(p, ":") ? NULL : parse_term(p));
		if (parser_is(p, ":"))
			parser_refuse(p, "an array slice");
		parser_expect(p, "]");
	}
	if (parser_is(p, "."))
		parser_refuse(p, "a field of a composite value");
	return t;
}

/* --- operators --- */

static bool is_operator(const struct token *t)
{
	return t->kind == TOKEN_SYMBOL && strchr("+-*/<>=~!@#%^&|?", t->at[0]) != NULL;
}

static const char *parse_operator_name(struct parser *p)
{
	bool is_long = parser_eat(p, "OPERATOR (");
	const char *name;

	if (is_long)
		(void)parser_eat(p, "pg_catalog .");
	if (!is_operator(&p->t))
		parser_fail(p);
	name = parser_is(p, "!=") ? "<>" : arena_text(p->arena, p->t.at, p->t.len);
	parser_next(p);
	if (is_long)
		parser_expect(p, ")");
	return name;
}

/* The sign belongs to a number: -2147483648 is an integer. */
static struct term *parse_prefix(struct parser *p)
{
	const char *name;
	struct term *t;
	char *text;

	if (parser_eat(p, "NOT"))
		return negate_if(p, true, parse_power(p, POWER_NOT));
	if (!parser_is(p, "-") && !parser_is(p, "+") && !parser_is(p, "~") && !parser_is(p, "@"))
		return parse_primary(p);
	name = parse_operator_name(p);
	t = parse_power(p, name[0] == '-' || name[0] == '+' ? POWER_SIGN : POWER_OTHER + 1);
	if (name[0] != '-' || t->kind != TERM_NUMBER)
		return term_new(p, TERM_OPERATOR, name, t, NULL);
	text = arena_alloc(p->arena, strlen(t->name) + 2);
	snprintf(text, strlen(t->name) + 2, "-%s", t->name);
	t->name = t->name[0] == '-' ? t->name + 1 : text;
	return t;
}

static enum power power_of(const struct parser *p)
{
	struct parser ahead = *p;
	size_t i;

	if (p->t.kind != TOKEN_WORD && !is_operator(&p->t))
		return POWER_NONE;
	if (parser_eat(&ahead, "AT TIME ZONE"))
		return POWER_AT;
	if (parser_eat(&ahead, "NOT"))
		return !parser_is(&ahead, "NOT") && power_of(&ahead) == POWER_IN ? POWER_IN : POWER_NONE;
	for (i = 0; i < countof(powers); i++)
		if (parser_is(p, powers[i].word))
			return powers[i].power;
	return p->t.kind == TOKEN_WORD ? POWER_NONE : POWER_OTHER;
}

static struct term *parse_right(struct parser *p, struct term *left, const char *name, enum power power)
{
	struct term *t;
	bool is_all = parser_is(p, "ALL");

	if (!parser_eat(p, "ANY") && !parser_eat(p, "SOME") && !parser_eat(p, "ALL"))
		return term_new(p, TERM_OPERATOR, name, left, parse_power(p, power + 1));
	t = term_new(p, TERM_QUANTIFIED, name, left, NULL);
	t->is_all = is_all;
	if (parse_is_subquery(p)) {
		t->query = parse_subquery(p, TERM_SUBQUERY)->query;
		return t;
	}
	parser_expect(p, "(");
	term_add(p, t, parse_term(p));
	parser_expect(p, ")");
	return t;
}

static struct term *parse_is(struct parser *p, struct term *left)
{
	static const char *const tests[] = {"NULL", "TRUE", "FALSE"};
	bool is_negated = parser_eat(p, "NOTNULL");
	size_t i;

	if (is_negated || parser_eat(p, "ISNULL"))
		return negate_if(p, is_negated, term_new(p, TERM_IS, "NULL", left, NULL));
	parser_next(p);
	is_negated = parser_eat(p, "NOT");
	if (parser_eat(p, "DISTINCT FROM"))
		return negate_if(p, is_negated, term_new(p, TERM_DISTINCT, NULL, left, parse_power(p, POWER_IS + 1)));
	for (i = 0; i < countof(tests); i++)
		if (parser_eat(p, tests[i]))
			return negate_if(p, is_negated, term_new(p, TERM_IS, tests[i], left, NULL));
	parser_expect(p, "UNKNOWN");
	return negate_if(p, is_negated, term_new(p, TERM_IS, "UNKNOWN", left, NULL));
}

static struct term *parse_like(struct parser *p, struct term *left, bool is_negated)
{
	const char *name = parser_is(p, "ILIKE") ? "!~~*" : "!~~";
	struct term *t;

	if (!parser_eat(p, "LIKE") && !parser_eat(p, "ILIKE"))
		parser_refuse(p, parser_is(p, "SIMILAR") ? "SIMILAR TO" : "OVERLAPS");
	t = parse_right(p, left, name + !is_negated, POWER_IN);
	if (t->kind == TERM_OPERATOR && parser_eat(p, "ESCAPE"))
		t = term_new(p, TERM_OPERATOR, t->name, left,
		             term_new(p, TERM_CALL, "like_escape", term_arg(t, 1), parse_power(p, POWER_IN + 1)));
	return t;
}

/* [NOT] IN, BETWEEN, LIKE */
static struct term *parse_membership(struct parser *p, struct term *left)
{
	bool is_negated = parser_eat(p, "NOT");
	struct term *t;

	if (parser_eat(p, "BETWEEN")) {
		if (parser_is(p, "SYMMETRIC"))
			parser_refuse(p, "BETWEEN SYMMETRIC");
		t = term_new(p, TERM_OPERATOR, ">=", left, parse_operand(p));
		parser_expect(p, "AND");
		t = term_new(p, TERM_LOGIC, "AND", t, term_new(p, TERM_OPERATOR, "<=", left, parse_operand(p)));
	} else if (!parser_eat(p, "IN")) {
		return parse_like(p, left, is_negated);
	} else if (parse_is_subquery(p)) {
		t = term_new(p, TERM_QUANTIFIED, "=", left, NULL);
		t->query = parse_subquery(p, TERM_SUBQUERY)->query;
	} else {
		t = term_new(p, TERM_IN, NULL, left, NULL);
		parser_expect(p, "(");
		add_terms(p, t, ")");
	}
	return negate_if(p, is_negated, t);
}

/* Text is always compared byte by byte. */
static void parse_collation(struct parser *p)
{
	const char *name;

	parser_next(p);
	(void)parser_eat(p, "pg_catalog .");
	name = parser_label(p);
	if (strcmp(name, "C") != 0 && strcmp(name, "POSIX") != 0 && strcmp(name, "default") != 0)
		parser_refuse(p, "a collation other than \"C\"");
}

static struct term *parse_infix(struct parser *p, struct term *left, enum power power)
{
	const char *name = power == POWER_OR ? "OR" : "AND";

	switch (power) {
	case POWER_OR:
	case POWER_AND:
		left = term_new(p, TERM_LOGIC, name, left, NULL);
		while (parser_eat(p, name))
			term_add(p, left, parse_power(p, power + 1));
		return left;
	case POWER_IS:
		return parse_is(p, left);
	case POWER_IN:
		return parse_membership(p, left);
	case POWER_AT:
		parser_expect(p, "AT TIME ZONE");
		return term_new(p, TERM_CALL, "timezone", parse_power(p, power + 1), left);
	case POWER_COLLATE:
		parse_collation(p);
		return left;
	default:
		left = parse_right(p, left, parse_operator_name(p), power);
		if (power == POWER_COMPARISON && left->kind == TERM_OPERATOR && power_of(p) == power)
			parser_fail(p);
		return left;
	}
}

static struct term *parse_power(struct parser *p, enum power least)
{
	struct term *t;
	enum power power;

	parser_check_depth(p, ++p->depth);
	t = parse_prefix(p);
	while ((power = power_of(p)) >= least)
		t = parse_infix(p, t, power);
	p->depth--;
	return t;
}

struct term *parse_term(struct parser *p)
{
	return parse_power(p, POWER_OR);
}

struct term *parse_operand(struct parser *p)
{
	return parse_power(p, POWER_OTHER);
}

struct list parse_terms(struct parser *p)
{
	struct list terms = {0};

	do
		list_add(p->arena, &terms, parse_term(p));
	while (parser_eat(p, ","));
	return terms;
}

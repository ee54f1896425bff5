#include "store/frontend/parse/parser.h"

#include <ctype.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define OPERATOR_CHARS "+-*/<>=~!@#%^&|?"

/* Sorted. */
static const char *const reserved[] = {"all",
                                       "analyse",
                                       "analyze",
                                       "and",
                                       "any",
                                       "array",
                                       "as",
                                       "asc",
                                       "asymmetric",
                                       "authorization",
                                       "binary",
                                       "both",
                                       "case",
                                       "cast",
                                       "check",
                                       "collate",
                                       "collation",
                                       "column",
                                       "concurrently",
                                       "constraint",
                                       "create",
                                       "cross",
                                       "current_catalog",
                                       "current_date",
                                       "current_role",
                                       "current_schema",
                                       "current_time",
                                       "current_timestamp",
                                       "current_user",
                                       "default",
                                       "deferrable",
                                       "desc",
                                       "distinct",
                                       "do",
                                       "else",
                                       "end",
                                       "except",
                                       "false",
                                       "fetch",
                                       "for",
                                       "foreign",
                                       "freeze",
                                       "from",
                                       "full",
                                       "grant",
                                       "group",
                                       "having",
                                       "ilike",
                                       "in",
                                       "initially",
                                       "inner",
                                       "intersect",
                                       "into",
                                       "is",
                                       "isnull",
                                       "join",
                                       "lateral",
                                       "leading",
                                       "left",
                                       "like",
                                       "limit",
                                       "localtime",
                                       "localtimestamp",
                                       "natural",
                                       "not",
                                       "notnull",
                                       "null",
                                       "offset",
                                       "on",
                                       "only",
                                       "or",
                                       "order",
                                       "outer",
                                       "overlaps",
                                       "placing",
                                       "primary",
                                       "references",
                                       "returning",
                                       "right",
                                       "select",
                                       "session_user",
                                       "similar",
                                       "some",
                                       "symmetric",
                                       "table",
                                       "tablesample",
                                       "then",
                                       "to",
                                       "trailing",
                                       "true",
                                       "union",
                                       "unique",
                                       "user",
                                       "using",
                                       "variadic",
                                       "verbose",
                                       "when",
                                       "where",
                                       "window",
                                       "with"};

static bool is_param_at(const char *at, const char *end)
{
	return *at == '?' && at + 1 < end && isdigit((unsigned char)at[1]);
}

/* As in PostgreSQL, "=-" is two operators, and "#-" is one. */
static size_t operator_len(const char *at, const char *end)
{
	bool is_special = false;
	size_t len = 0;

	while (at + len < end && at[len] != '\0' && strchr(OPERATOR_CHARS, at[len]) != NULL && !is_param_at(at + len, end) &&
	       len < 64 && token_next(at + len, end).kind != TOKEN_SPACE) {
		is_special = is_special || strchr("~!@#%^&|?", at[len]) != NULL;
		len++;
	}
	while (len > 1 && !is_special && (at[len - 1] == '+' || at[len - 1] == '-'))
		len--;
	return len > 0 ? len : 1;
}

static struct token read_token(const char *at, const char *end)
{
	struct token t = token_next_solid(at, end);
	const char *stop = t.at + t.len;

	if (t.kind == TOKEN_END)
		return t;
	if (t.at[0] == '[' || t.at[0] == '`')
		return (struct token){TOKEN_SYMBOL, t.at, 1};
	if (is_param_at(t.at, end) ||
	    (t.kind == TOKEN_NUMBER && (stop[-1] | 0x20) == 'e' && stop < end && (*stop == '+' || *stop == '-'))) {
		for (stop++; stop < end && isdigit((unsigned char)*stop);)
			stop++;
		return (struct token){t.at[0] == '?' ? TOKEN_PARAM : t.kind, t.at, (size_t)(stop - t.at)};
	}
	if (t.kind == TOKEN_SYMBOL && t.len == 1)
		t.len = operator_len(t.at, end);
	return t;
}

void parser_seek(struct parser *p, const char *at)
{
	p->t = read_token(p->has_failed ? p->end : at, p->end);
}

void parser_init(struct parser *p, struct arena *arena, const char *sql, size_t len, struct sqlerr *e)
{
	*p = (struct parser){.arena = arena, .sql = sql, .end = sql + len, .e = e};
	parser_seek(p, sql);
}

void parser_next(struct parser *p)
{
	parser_seek(p, p->t.at + p->t.len);
}

struct token parser_peek(const struct parser *p)
{
	return read_token(p->t.at + p->t.len, p->end);
}

static bool matches(const struct token *t, const char *word, size_t len)
{
	return t->len == len && (t->kind == TOKEN_WORD || t->kind == TOKEN_SYMBOL) && strncasecmp(t->at, word, len) == 0;
}

static bool may_match(const struct token *t, const char *word)
{
	return t->len > 0 && (t->at[0] | 0x20) == (word[0] | 0x20);
}

bool parser_is(const struct parser *p, const char *word)
{
	return may_match(&p->t, word) && matches(&p->t, word, strlen(word));
}

bool parser_eat(struct parser *p, const char *words)
{
	struct token t = p->t;
	size_t len;

	if (!may_match(&t, words))
		return false;
	for (; *words != '\0'; words += len + (words[len] == ' ')) {
		len = strcspn(words, " ");
		if (!matches(&t, words, len))
			return false;
		t = read_token(t.at + t.len, p->end);
	}
	p->t = t;
	return true;
}

void parser_expect(struct parser *p, const char *words)
{
	if (!parser_eat(p, words))
		parser_fail(p);
}

static void stop(struct parser *p)
{
	p->e->position = token_position(p->sql, (size_t)(p->t.at - p->sql));
	p->has_failed = true;
	parser_next(p);
}

void parser_fail(struct parser *p)
{
	if (p->has_failed)
		return;
	if (p->t.kind == TOKEN_END)
		sqlerr_set(p->e, "42601", "syntax error at end of input");
	else
		sqlerr_set(p->e, "42601", "syntax error at or near \"%.*s\"",
		           (int)str_border(p->t.at, p->t.len < 64 ? p->t.len : 64), p->t.at);
	stop(p);
}

void parser_refuse(struct parser *p, const char *construct)
{
	if (p->has_failed)
		return;
	sqlerr_set(p->e, "0A000", "%s is not supported", construct);
	sqlerr_hint(p->e, "The store implements a subset of PostgreSQL's SQL: see \"SQL dialects\" in the manual.");
	stop(p);
}

void parser_check_depth(struct parser *p, unsigned depth)
{
	if (p->has_failed || depth <= PARSER_DEPTH_MAX)
		return;
	sqlerr_set(p->e, "54001", "statement exceeds the nesting limit of %d levels: nest it less deeply", PARSER_DEPTH_MAX);
	stop(p);
}

static int compare_word(const void *key, const void *entry)
{
	const struct token *t = key;
	const char *word = *(const char *const *)entry;
	int order = strncasecmp(t->at, word, t->len);

	return order != 0 ? order : -(word[t->len] != '\0');
}

bool parser_at_name(const struct parser *p)
{
	return p->t.kind == TOKEN_QUOTED || (p->t.kind == TOKEN_WORD && bsearch(&p->t, reserved, countof(reserved),
	                                                                        sizeof(reserved[0]), compare_word) == NULL);
}

char *parser_label(struct parser *p)
{
	char *name = arena_alloc(p->arena, p->t.len + 1), *c;

	if ((p->t.kind != TOKEN_WORD && p->t.kind != TOKEN_QUOTED) || !token_value(&p->t, name, p->t.len + 1) ||
	    name[0] == '\0')
		parser_fail(p);
	for (c = name; p->t.kind == TOKEN_WORD && *c != '\0'; c++)
		*c = *c >= 'A' && *c <= 'Z' ? (char)(*c | 0x20) : *c;
	if (p->cuts_names && strlen(name) > PARSER_NAME_MAX)
		name[str_border(name, PARSER_NAME_MAX)] = '\0';
	parser_next(p);
	return name;
}

char *parser_name(struct parser *p)
{
	if (!parser_at_name(p))
		parser_fail(p);
	return parser_label(p);
}

struct list parser_names(struct parser *p)
{
	struct list names = {0};

	parser_expect(p, "(");
	do
		list_add(p->arena, &names, parser_name(p));
	while (parser_eat(p, ","));
	parser_expect(p, ")");
	return names;
}

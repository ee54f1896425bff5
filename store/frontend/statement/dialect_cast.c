#include "store/frontend/statement/dialect_internal.h"

#include "store/frontend/pg/types.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

/* The name of the type behind '::', without pg_catalog. and (n); *ret_stop is behind it. */
static bool read_type(const struct pass *p, const char *at, char *name, size_t cap, const char **ret_stop)
{
	struct token t = token_next_solid(at, p->end), next;

	if (token_is_word(&t, "pg_catalog")) {
		next = pass_after(p, &t);
		if (token_is_symbol(&next, '.'))
			t = pass_after(p, &next);
	}
	if ((t.kind != TOKEN_WORD && t.kind != TOKEN_QUOTED) || !token_value(&t, name, cap))
		return false;
	for (*ret_stop = t.at + t.len;; *ret_stop = next.at + next.len) {
		next = token_next_solid(*ret_stop, p->end);
		if (token_is_word(&next, "precision") || token_is_word(&next, "varying"))
			continue;
		if (next.kind == TOKEN_QUOTED && next.len == 2 && next.at[0] == '[')
			continue; /* an array is a text here */
		if (!token_is_symbol(&next, '('))
			return true;
		while (next.kind != TOKEN_END && !token_is_symbol(&next, ')'))
			next = pass_after(p, &next);
		if (next.kind == TOKEN_END)
			return false;
	}
}

/* The operand becomes before + operand + after. */
static void wrap(struct pass *p, const struct token *colons, const char *before, const char *after)
{
	pass_insert(p, p->operand_at, before);
	pass_put(p, colons->at, after, strlen(after));
	p->operand = OPERAND_OTHER;
}

/* '\xABCD' -> X'ABCD' */
static bool rewrite_bytea(struct pass *p)
{
	char *s = p->d->sql.data + p->operand_at;
	size_t len = p->d->sql.len - p->operand_at;

	while (len > 0 && s[len - 1] == ' ') /* what an E string left */
		len--;
	if (len < 4 || strncmp(s, "'\\x", 3) != 0 || strspn(s + 3, "0123456789abcdefABCDEF") != len - 4)
		return false;
	s[0] = 'X';
	s[1] = '\'';
	memmove(s + 2, s + 3, len - 3);
	s[len - 1] = ' ';
	return true;
}

static const char *const reg_types[] = {"regclass", "regtype", "regnamespace", "regrole", "regproc"};

/* Is what was cast wanted as a text: by a further cast, or as a column of its own? */
static bool is_shown(const struct pass *p, const char *stop)
{
	struct token next = token_next_solid(stop, p->end);
	const char *behind;
	char type[64];

	if (next.kind != TOKEN_SYMBOL || next.len != 2)
		return p->is_item;
	return read_type(p, next.at + 2, type, sizeof(type), &behind) && type_oid_of_cast(type) == OID_TEXT;
}

/* 'vm'::regclass is a number, as a comparison needs it; oid::regclass, and SELECT 'vm'::regclass, show a name. */
static bool cast_to_reg(struct pass *p, const struct token *colons, const char *type, const char *stop)
{
	bool is_literal = p->operand == OPERAND_STRING || p->operand == OPERAND_PARAM || p->operand == OPERAND_NUMBER;
	char before[64];
	size_t i;

	for (i = 0; i < sizeof(reg_types) / sizeof(reg_types[0]); i++) {
		if (strcasecmp(type, reg_types[i]) != 0)
			continue;
		if (is_literal && is_shown(p, stop)) {
			snprintf(before, sizeof(before), "%sout(%s(", reg_types[i], reg_types[i]);
			wrap(p, colons, before, "))");
		} else {
			snprintf(before, sizeof(before), "%s%s(", reg_types[i], is_literal ? "" : "out");
			wrap(p, colons, before, ")");
		}
		return true;
	}
	return false;
}

/* Casts of what is not a literal. */
static const struct {
	uint32_t oid;
	const char *before, *after;
} casts[] = {
        {OID_BOOL, "CAST(", " AS BOOLEAN)"},
        {OID_BYTEA, "CAST(", " AS BLOB)"},
        {OID_INT8, "CAST(", " AS INTEGER)"},
        {OID_INT4, "CAST(", " AS INTEGER)"},
        {OID_INT2, "CAST(", " AS INTEGER)"},
        {OID_OID, "CAST(", " AS INTEGER)"},
        {OID_FLOAT4, "CAST(", " AS REAL)"},
        {OID_FLOAT8, "CAST(", " AS REAL)"},
        {OID_NUMERIC, "CAST(", " AS NUMERIC)"},
        {OID_TEXT, "CAST(", " AS TEXT)"},
        {OID_VARCHAR, "CAST(", " AS TEXT)"},
        {OID_BPCHAR, "CAST(", " AS TEXT)"},
        {OID_NAME, "CAST(", " AS TEXT)"},
        {OID_CHAR, "CAST(", " AS TEXT)"},
        {OID_DATE, "date(", ")"},
        {OID_TIME, "time(", ")"},
};

static bool is_true(const char *literal)
{
	static const char *const words[] = {"'t'", "'true'", "'yes'", "'y'", "'on'", "'1'"};
	size_t i;

	for (i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		if (strncasecmp(literal, words[i], strlen(words[i])) == 0)
			return true;
	return false;
}

static bool changes_nothing(const struct pass *p, uint32_t oid)
{
	const char *literal = p->d->sql.data + p->operand_at;

	if (p->operand == OPERAND_PARAM || p->operand == OPERAND_CONSTANT)
		return true; /* the cast tells the parameter's type (struct token_params) */
	if (p->operand == OPERAND_STRING)
		return type_cast_is_void(oid) || oid == OID_CHAR;
	return p->operand == OPERAND_NUMBER && (oid == OID_NUMERIC || strpbrk(literal, ".e") == NULL) && oid != OID_FLOAT4 &&
	       oid != OID_FLOAT8 && !type_cast_is_void(oid);
}

int dialect_cast(struct pass *p, const struct token *colons, const char **ret_next, struct sqlerr *e)
{
	char type[64], text[128];
	const char *stop;
	uint32_t oid;
	size_t i;

	if (!read_type(p, colons->at + 2, type, sizeof(type), &stop))
		return pass_fail(p, colons, "42601", "missing type name after \"::\"", e);
	if (p->operand == OPERAND_NONE)
		return pass_fail(p, colons, "42601", "missing expression before \"::\"", e);
	*ret_next = stop;
	if (cast_to_reg(p, colons, type, stop))
		return ERR_OK;
	oid = type_oid_of_cast(type);
	if (oid == 0 && !p->is_catalog) {
		snprintf(text, sizeof(text), "type \"%s\" does not exist", type);
		return pass_fail(p, colons, "42704", text, e);
	}
	if (oid == OID_OID && p->is_catalog) {
		wrap(p, colons, "regclass(", ")");
	} else if (p->operand == OPERAND_STRING && oid == OID_BYTEA) {
		if (!rewrite_bytea(p))
			return pass_fail(p, colons, "22P02",
			                 "invalid bytea literal: expected '\\x' followed by hexadecimal digits", e);
	} else if (p->operand == OPERAND_STRING && oid == OID_BOOL) {
		p->d->sql.data[p->operand_at] = is_true(p->d->sql.data + p->operand_at) ? '1' : '0';
		p->d->sql.len = p->operand_at + 1;
	} else if (!changes_nothing(p, oid)) {
		for (i = 0; i < sizeof(casts) / sizeof(casts[0]); i++)
			if (casts[i].oid == oid)
				break;
		if (i < sizeof(casts) / sizeof(casts[0]))
			wrap(p, colons, casts[i].before, casts[i].after);
	}
	return ERR_OK;
}

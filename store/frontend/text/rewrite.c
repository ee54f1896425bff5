#include "store/frontend/text/rewrite.h"

#include "store/frontend/text/type_name.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define MAX_DEPTH  200
#define MAX_TOKENS 1000000

#define KEPT_NUMBERS 255 /* these parameters keep their numbers, which can be part of a column name */

/* The type that "::" behind a parameter names; 0: none of ours. */
static uint32_t read_cast(const char *at, const char *end)
{
	struct token t = token_next_solid(at, end);
	struct sqltype type;

	if (t.kind != TOKEN_SYMBOL || t.len != 2)
		return 0;
	t = token_next_solid(t.at + 2, end);
	return type_name_read(&t, end, &type) ? type.oid : 0;
}

/* E'a\'b\n' -> 'a''b<newline>', padded behind the quote: an escape is never shorter than what it stands for. */
static bool rewrite_estring(char *s, size_t len)
{
	char *out = s;
	size_t i;

	*out++ = '\'';
	for (i = 2; i + 1 < len; i++) {
		char c = s[i];

		if (c == '\\') {
			c = s[++i];
			if (strchr("01234567xuU", c) != NULL)
				return false;
			c = c == 'n' ? '\n' : c == 't' ? '\t' : c == 'r' ? '\r' : c == 'b' ? '\b' : c == 'f' ? '\f' : c;
			if (c == '\'')
				*out++ = '\'';
		}
		*out++ = c;
	}
	*out++ = '\'';
	memset(out, ' ', (size_t)(s + len - out));
	return true;
}

/* The blank keeps it apart from a string in front of it. */
static void put_dollar_string(struct buf *out, const struct token *t)
{
	size_t tag_len = strcspn(t->at + 1, "$") + 2, start = out->len;

	buf_puts(out, " '");
	for (size_t i = tag_len; i < t->len - tag_len; i++) {
		if (t->at[i] == '\'')
			buf_puts(out, "'");
		buf_add(out, &t->at[i], 1);
	}
	buf_puts(out, "' ");
	while (out->len - start < t->len)
		buf_puts(out, " ");
}

char *token_copy_text(const char *sql)
{
	const char *end = sql + strlen(sql);
	struct token t, last = {0};
	struct buf out = {0};

	if (strchr(sql, '$') == NULL)
		return mem_strdup(sql);
	for (t = token_next(sql, end); t.kind != TOKEN_END; t = token_next_behind(&last, t.at + t.len, end)) {
		if (t.kind != TOKEN_SPACE)
			last = t;
		if (t.kind == TOKEN_DOLLAR)
			put_dollar_string(&out, &t);
		else
			buf_add(&out, t.at, t.len);
	}
	return out.data;
}

static int rewrite_param(char *sql, const struct token *t, const char *end, struct token_params *params, struct sqlerr *e)
{
	unsigned long n = t->len < 8 ? strtoul(t->at + 1, NULL, 10) : 0;
	uint32_t oid;

	if (n < 1 || n > TOKEN_MAX_PARAMS)
		return sqlerr_set(e, "54000", "parameter %.*s is out of range ($1 to $%d)", (int)(t->len < 24 ? t->len : 24),
		                  t->at, TOKEN_MAX_PARAMS);
	*sql = '?';
	while (params->count < n)
		params->oids[params->count++] = 0;
	oid = read_cast(t->at + t->len, end);
	if (oid != 0)
		params->oids[n - 1] = oid;
	return ERR_OK;
}

/* Everything that reads a statement looks ahead to where a parenthesis closes: deep nesting would make that endless, and the
 * loop serves others, too. SQLite's own parser gives up at a hundred. */
static int check_size(const struct token *t, unsigned *tokens, unsigned *depth, struct sqlerr *e)
{
	if (token_is_symbol(t, '('))
		++*depth;
	else if (token_is_symbol(t, ')') && *depth > 0)
		--*depth;
	if (*depth > MAX_DEPTH)
		return sqlerr_set(e, "54001", "statement exceeds the nesting limit of %d levels: nest it less deeply", MAX_DEPTH);
	if (t->kind != TOKEN_SPACE && ++*tokens > MAX_TOKENS) {
		sqlerr_set(e, "54000", "statement exceeds the limit of %d tokens", MAX_TOKENS);
		sqlerr_hint(e, "Use COPY, or split it into several statements.");
		return ERR_SQL;
	}
	return ERR_OK;
}

int token_rewrite(char *sql, size_t len, struct token_params *ret_params, struct sqlerr *e)
{
	const char *end = sql + len;
	unsigned tokens = 0, depth = 0;
	struct token t, last = {0};

	ret_params->count = 0;
	/* Tokens are read from the same memory: whatever is changed lies before the place that is read next. */
	for (t = token_next(sql, end); t.kind != TOKEN_END; t = token_next_behind(&last, t.at + t.len, end)) {
		last = t.kind != TOKEN_SPACE ? t : last;
		if (check_size(&t, &tokens, &depth, e) != ERR_OK)
			return ERR_SQL;
		if (t.kind == TOKEN_PARAM && rewrite_param(sql + (t.at - sql), &t, end, ret_params, e) != ERR_OK)
			return ERR_SQL;
		if (t.kind != TOKEN_ESTRING || rewrite_estring(sql + (t.at - sql), t.len))
			continue;
		sqlerr_set(e, "0A000", "numeric escapes in E'...' strings are not supported");
		sqlerr_hint(e, "Use the character itself instead of an escape.");
		return ERR_SQL;
	}
	return ERR_OK;
}

void token_unnumber_params(char *sql, size_t len)
{
	const char *end = sql + len;
	unsigned long highest = 0, n;
	struct token t, number;

	for (t = token_next(sql, end); t.kind != TOKEN_END; t = token_next(t.at + t.len, end)) {
		if (t.kind == TOKEN_SYMBOL && t.len == 1 && strchr(":@$#", t.at[0]) != NULL)
			return; /* a named parameter takes a number too */
		if (!token_is_symbol(&t, '?'))
			continue;
		number = token_next(t.at + 1, end);
		if (number.kind != TOKEN_NUMBER) {
			highest++;
			continue;
		}
		n = strtoul(number.at, NULL, 10);
		if (n == highest + 1 && n > KEPT_NUMBERS)
			memset(sql + (number.at - sql), ' ', strspn(number.at, "0123456789"));
		highest = n > highest ? n : highest;
	}
}

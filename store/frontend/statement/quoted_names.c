#include "store/frontend/statement/quoted_names.h"

#include "store/frontend/function/function.h"
#include "store/frontend/text/rewrite.h"
#include "store/frontend/text/token_step.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define HISTORY     5
#define COUNT(list) countof(list)

static bool is_symbol_of(const struct token *t, const char *symbols)
{
	return t->kind == TOKEN_SYMBOL && t->len == 1 && strchr(symbols, t->at[0]) != NULL;
}

static bool is_constant(const struct token *t)
{
	static const char *const words[] = {"NULL", "TRUE", "FALSE", "CURRENT_TIMESTAMP", "CURRENT_DATE", "CURRENT_TIME"};

	return t->kind == TOKEN_STRING || t->kind == TOKEN_NUMBER || is_symbol_of(t, "?") ||
	       token_is_one_of(t, words, COUNT(words));
}

static bool is_comparison(const struct token *t)
{
	static const char *const words[] = {"IS", "NOT", "DISTINCT", "FROM", "IN", "LIKE", "GLOB", "BETWEEN"};

	return is_symbol_of(t, "<>=!") || token_is_one_of(t, words, COUNT(words));
}

/* = 1, NOT IN (...), IS NULL, > lower('a') and so on begin at t. */
static bool compares_with_constant(struct token t, const char *end)
{
	bool is_in = false;

	if (token_is_word(&t, "ISNULL") || token_is_word(&t, "NOTNULL"))
		return true;
	if (!is_comparison(&t) || token_is_word(&t, "FROM"))
		return false;
	for (; is_comparison(&t); t = token_after(&t, end))
		is_in = token_is_word(&t, "IN");
	for (;; t = token_after(&t, end)) {
		struct token next = token_after(&t, end);

		if (!is_symbol_of(&t, "(+-") &&
		    !(t.kind == TOKEN_WORD && (token_is_symbol(&next, '(') || next.kind == TOKEN_STRING)))
			return is_constant(&t) || (is_in && token_is_select(&t));
	}
}

/* before[0] is the token in front of the quoted word, before[1] the one in front of that. */
static bool must_be_column(const struct token *t, const struct token *before, const char *end)
{
	struct token next = token_after(t, end);
	size_t i = 0;

	if (is_symbol_of(&before[0], ".|") || is_symbol_of(&next, ".("))
		return false;
	if ((token_is_word(&before[0], "WHERE") || (token_is_word(&before[0], "NOT") && !token_is_word(&before[1], "IS"))) &&
	    next.kind != TOKEN_SYMBOL && !is_comparison(&next))
		return true;
	while (i + 2 < HISTORY && is_symbol_of(&before[i], "<>=!"))
		i++;
	if (i > 0 && is_constant(&before[i]) && !is_symbol_of(&before[i + 1], "+-*/%|>") && !is_symbol_of(&next, "|"))
		return true;
	if (token_is_symbol(&before[0], '(') && strncasecmp(t->at, "\"now\"", 5) != 0) { /* lower("a"), CAST("a" AS TEXT) */
		if (token_is_word(&next, "AS"))
			next = token_closing(before[0], end);
		while (token_is_symbol(&next, ')'))
			next = token_after(&next, end);
	}
	return compares_with_constant(next, end);
}

static bool is_storable(const struct token *before, const struct token *t)
{
	char name[64];

	if (token_is_word(before, "COLLATE"))
		return true;
	return token_value(t, name, sizeof(name)) && function_is_storable(name + strlen(FUNCTION_PREFIX));
}

static int check_reserved(const char *sql, size_t len, bool may_define, struct sqlerr *e)
{
	const char *end = sql + len;
	struct token t = token_next_solid(sql, end), before = t;
	bool is_definition = may_define && token_is_word(&t, "CREATE");

	if (strcasestr(sql, FUNCTION_PREFIX) == NULL)
		return ERR_OK;
	for (; t.kind != TOKEN_END; before = t, t = token_after(&t, end))
		if (token_is_name(&t) &&
		    strncasecmp(t.at + (t.kind == TOKEN_QUOTED), FUNCTION_PREFIX, strlen(FUNCTION_PREFIX)) == 0 &&
		    !(is_definition && is_storable(&before, &t)))
			return sqlerr_set(e, "42883", "names that begin with " FUNCTION_PREFIX " are reserved for the store");
	return ERR_OK;
}

int quoted_names_check_reserved(const char *sql, size_t len, struct sqlerr *e)
{
	return check_reserved(sql, len, true, e);
}

/* A name in backquotes is never a string, so SQLite itself tells whether it exists. */
static int probe_names(struct shadow *sh, const char *sql, size_t len, bool is_all, struct sqlerr *e)
{
	const char *end = sql + len;
	struct token t, before[HISTORY] = {0};
	struct shadow_info info;
	struct buf probe = {0};
	int rc = ERR_OK;

	if (memchr(sql, '"', len) == NULL)
		return rc;
	for (t = token_next_solid(sql, end); t.kind != TOKEN_END; t = token_after(&t, end)) {
		const char *name = t.at + (t.kind == TOKEN_QUOTED);

		if (t.at[0] == '"' && t.kind == TOKEN_QUOTED && name + strcspn(name, "\"`") == t.at + t.len - 1 &&
		    (is_all || must_be_column(&t, before, end))) {
			buf_add(&probe, sql, probe.len == 0 ? len : 0);
			probe.data[t.at - sql] = probe.data[t.at - sql + (long)t.len - 1] = '`';
		}
		memmove(before + 1, before, (HISTORY - 1) * sizeof(*before));
		before[0] = t;
	}
	if (probe.len > 0) {
		token_unnumber_params(probe.data, len);
		rc = shadow_prepare(sh, probe.data, len, &info, e);
		if (rc == ERR_OK)
			shadow_info_done(&info);
		else
			sqlerr_hint(e, "Double quotes are for names. Write a string in single quotes.");
	}
	buf_done(&probe);
	return rc;
}

bool quoted_names_have_strings(struct shadow *sh, const char *sql, size_t len)
{
	struct sqlerr ignored;

	return probe_names(sh, sql, len, true, &ignored) != ERR_OK;
}

int quoted_names_check(struct shadow *sh, const char *sql, size_t len, bool *ret_has_strings, struct sqlerr *e)
{
	if (check_reserved(sql, len, false, e) != ERR_OK)
		return ERR_SQL;
	*ret_has_strings = quoted_names_have_strings(sh, sql, len);
	return *ret_has_strings ? probe_names(sh, sql, len, false, e) : ERR_OK;
}

#include "core/sql/own_functions.h"

#include "core/sql/token.h"

#include <string.h>
#include <strings.h>

static bool has_prefix(const struct token *t)
{
	if (t->kind != TOKEN_WORD && t->kind != TOKEN_QUOTED)
		return false;
	return t->len > strlen(FUNCTION_PREFIX) &&
	       strncasecmp(t->at + (t->kind == TOKEN_QUOTED), FUNCTION_PREFIX, strlen(FUNCTION_PREFIX)) == 0;
}

bool own_functions_in(const char *sql)
{
	const char *end = sql + strlen(sql);
	struct token t = token_next_solid(sql, end);

	while (t.kind != TOKEN_END) {
		struct token next = token_next_solid(t.at + t.len, end);

		if ((has_prefix(&t) && token_is_symbol(&next, '(')) || (token_is_word(&t, "COLLATE") && has_prefix(&next)))
			return true;
		t = next;
	}
	return false;
}

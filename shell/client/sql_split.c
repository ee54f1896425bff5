#include "shell/client/sql_split.h"

#include "core/base/str.h"
#include "core/base/try.h"
#include "core/sql/token.h"

#include <string.h>

size_t sql_split_first(const char *text, size_t len)
{
	size_t size = (size_t)(token_statement_end(text, text + len) - text);

	return size < len ? size + 1 : 0;
}

bool sql_split_is_empty(const char *text, size_t len)
{
	const char *end = text + len;
	struct token t = token_next_solid(text, end);

	if (!token_is_blank(text, end))
		return false;
	while (token_is_symbol(&t, ';')) {
		text = t.at + 1;
		t = token_next_solid(text, end);
	}
	return !token_comments(text, end).is_open;
}

void sql_split_convert_line_ends(char *text)
{
	if (strchr(text, '\n') != nullptr || strchr(text, '\r') == nullptr)
		return;

	AUTO(free_local) char *converted = mem_strdup(text);
	const char *end = converted + strlen(converted);
	struct token last = {};

	for (char *at = converted; (at = strchr(at, '\r')) != nullptr;)
		*at++ = '\n';
	for (struct token t = token_next(converted, end); t.kind != TOKEN_END;
	     t = token_next_behind(&last, t.at + t.len, end)) {
		if (t.kind == TOKEN_SPACE)
			memcpy(text + (t.at - converted), t.at, t.len);
		else
			last = t;
	}
}

#include "shell/client/sql_split.h"

#include "core/sql/token.h"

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

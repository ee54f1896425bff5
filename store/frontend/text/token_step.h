/* Steps over tokens, for those who read statements that SQLite has already taken. */
#ifndef STORE_FRONTEND_TOKEN_STEP_H
#define STORE_FRONTEND_TOKEN_STEP_H

#include "core/sql/token.h"

static inline struct token token_after(const struct token *t, const char *end)
{
	return token_next_solid(t->at + t->len, end);
}

static inline int token_depth(const struct token *t)
{
	return token_is_symbol(t, '(') ? 1 : token_is_symbol(t, ')') ? -1 : 0;
}

/* The ')' that closes t, a '('; TOKEN_END when there is none. */
static inline struct token token_closing(struct token t, const char *end)
{
	int depth = 0;

	for (; t.kind != TOKEN_END; t = token_after(&t, end)) {
		depth += token_depth(&t);
		if (depth == 0)
			break;
	}
	return t;
}

static inline bool token_is_name(const struct token *t)
{
	return t->kind == TOKEN_WORD || t->kind == TOKEN_QUOTED;
}

static inline bool token_is_one_of(const struct token *t, const char *const *words, size_t count)
{
	size_t i;

	for (i = 0; i < count; i++)
		if (token_is_word(t, words[i]))
			return true;
	return false;
}

/* A subselect begins here. */
static inline bool token_is_select(const struct token *t)
{
	return token_is_word(t, "SELECT") || token_is_word(t, "WITH") || token_is_word(t, "VALUES");
}

#endif

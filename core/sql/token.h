/* The SQL lexer of the store, the library and the shell: SQLite's tokens plus what PostgreSQL clients add. */
#ifndef CORE_SQL_TOKEN_H
#define CORE_SQL_TOKEN_H

#include <stdbool.h>
#include <stddef.h>

#define TOKEN_MAX_PARAMS 32766 /* SQLite's default limit */

enum token_kind {
	TOKEN_END,
	TOKEN_SPACE,   /* white space and comments */
	TOKEN_WORD,    /* keyword, name, true */
	TOKEN_QUOTED,  /* "name", `name`, [name] */
	TOKEN_STRING,  /* 'text' */
	TOKEN_ESTRING, /* E'text' with backslash escapes */
	TOKEN_DOLLAR,  /* $tag$text$tag$ */
	TOKEN_NUMBER,
	TOKEN_PARAM,  /* $1 */
	TOKEN_SYMBOL, /* one character, or :: */
	TOKEN_BAD     /* an unterminated string or name */
};

struct token {
	enum token_kind kind;
	const char *at;
	size_t len;
};

/* The token at `at`; TOKEN_END at `end`. */
struct token token_next(const char *at, const char *end);

/* The same, skipping white space and comments. */
struct token token_next_solid(const char *at, const char *end);

/* A word, compared without case. */
bool token_is_word(const struct token *t, const char *word);
bool token_is_symbol(const struct token *t, char c);

/* Copies the value of a word, quoted name, string or number, unquoted, into dst[cap]. False when it does not fit. */
bool token_value(const struct token *t, char *dst, size_t cap);

/* The token at `at`, behind the solid token `last`: behind ARRAY, '[' begins a list and not a name. */
struct token token_next_behind(const struct token *last, const char *at, const char *end);

/* The comments in the white space at `at`. */
struct token_comments {
	bool is_open;    /* it ends inside a block comment */
	bool is_nested;  /* it has a block comment in which another begins */
	bool hides_line; /* a "--" comment goes on behind a carriage return, where PostgreSQL and editors end it */
};
struct token_comments token_comments(const char *at, const char *end);

/* There are only semicolons, white space, and comments that hide no line. */
bool token_is_blank(const char *at, const char *end);

/* The end of the statement that starts at `at`: its ';', or `end`. The body of a trigger belongs to its statement. */
const char *token_statement_end(const char *at, const char *end);

/* 1-based position in characters (UTF-8) of a byte offset, as PostgreSQL counts it. */
int token_position(const char *sql, size_t offset);

#endif

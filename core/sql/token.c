#include "core/sql/token.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>
#include <unistr.h>

/* Every statement of every client goes through here: a table, not the locale's functions. */
enum { SPACE = 1, START = 2, DIGIT = 4 };
static const unsigned char classes[256] = {
        ['\t' ... '\r'] = SPACE, [' '] = SPACE,           ['0' ... '9'] = DIGIT, ['a' ... 'z'] = START,
        ['A' ... 'Z'] = START,   [0x80 ... 0xff] = START, ['_'] = START,
};

static bool is_space(char c)
{
	return classes[(unsigned char)c] == SPACE;
}

static bool is_digit(char c)
{
	return classes[(unsigned char)c] == DIGIT;
}

static bool is_word_start(char c)
{
	return classes[(unsigned char)c] == START;
}

static bool is_word_part(char c)
{
	return (classes[(unsigned char)c] & (START | DIGIT)) != 0 || c == '$';
}

static struct token make(enum token_kind kind, const char *at, const char *stop)
{
	struct token t = {kind, at, (size_t)(stop - at)};

	return t;
}

/* A quoted run from at[skip]; the quote doubled stands for itself, a backslash hides the next character when escapes count. */
static struct token quoted(enum token_kind kind, const char *at, size_t skip, const char *end, bool has_escapes)
{
	char close = at[skip] == '[' ? ']' : at[skip];
	const char *p = at + skip + 1;

	for (; p < end; p++) {
		if (has_escapes && *p == '\\' && p + 1 < end)
			p++;
		else if (*p == close && close != ']' && p + 1 < end && p[1] == close)
			p++;
		else if (*p == close)
			return make(kind, at, p + 1);
	}
	return make(TOKEN_BAD, at, end);
}

/* SQLite takes a byte order mark for white space, except inside a word. */
static bool is_mark(const char *at, const char *end)
{
	return *at == '\xef' && end - at >= 3 && at[1] == '\xbb' && at[2] == '\xbf';
}

static struct token space(const char *at, const char *end, struct token_comments *seen)
{
	const char *p = at;

	while (p < end) {
		if (is_space(*p)) {
			p++;
		} else if (is_mark(p, end)) {
			p += 3;
		} else if (*p == '-' && p + 1 < end && p[1] == '-') {
			for (bool has_return = false; p < end && *p != '\n'; p++) {
				seen->hides_line |= has_return && !is_space(*p);
				has_return |= *p == '\r';
			}
		} else if (*p == '/' && p + 1 < end && p[1] == '*') {
			for (p += 2; p < end && !(p[0] == '*' && p + 1 < end && p[1] == '/'); p++)
				if (p[0] == '/' && p + 1 < end && p[1] == '*')
					seen->is_nested = true;
			seen->is_open = p == end;
			p = p < end ? p + 2 : end;
		} else {
			break;
		}
	}
	return make(TOKEN_SPACE, at, p);
}

static struct token number(const char *at, const char *end)
{
	bool is_hex = end - at > 1 && (at[1] == 'x' || at[1] == 'X');
	const char *p = at;

	while (p < end && (isalnum((unsigned char)*p) || *p == '.' || *p == '_' ||
	                   ((*p == '+' || *p == '-') && (p[-1] == 'e' || p[-1] == 'E') && !is_hex)))
		p++;
	return make(TOKEN_NUMBER, at, p);
}

static struct token word(const char *at, const char *end)
{
	const char *p = at;

	if ((*at == 'e' || *at == 'E') && at + 1 < end && at[1] == '\'')
		return quoted(TOKEN_ESTRING, at, 1, end, true);
	while (p < end && is_word_part(*p))
		p++;
	return make(TOKEN_WORD, at, p);
}

static struct token dollar(const char *at, const char *end)
{
	const char *p = at + 1, *close;
	size_t tag_len;

	while (p < end && *p != '$' && is_word_part(*p))
		p++;
	if (p == end || *p != '$')
		return make(TOKEN_SYMBOL, at, at + 1);
	tag_len = (size_t)(++p - at);
	close = memmem(p, (size_t)(end - p), at, tag_len);
	if (close == NULL)
		return make(TOKEN_BAD, at, end);
	return make(TOKEN_DOLLAR, at, close + tag_len);
}

struct token token_next(const char *at, const char *end)
{
	const char *p;

	if (at >= end)
		return make(TOKEN_END, end, end);
	if (is_space(*at) || is_mark(at, end) || (*at == '-' && at + 1 < end && at[1] == '-') ||
	    (*at == '/' && at + 1 < end && at[1] == '*'))
		return space(at, end, &(struct token_comments){0});
	if (is_word_start(*at))
		return word(at, end);
	if (is_digit(*at) || (*at == '.' && at + 1 < end && is_digit(at[1])))
		return number(at, end);
	if (*at == '\'')
		return quoted(TOKEN_STRING, at, 0, end, false);
	if (*at == '"' || *at == '`' || *at == '[')
		return quoted(TOKEN_QUOTED, at, 0, end, false);
	if (*at == '$' && at + 1 < end && is_digit(at[1])) {
		for (p = at + 1; p < end && is_digit(*p); p++)
			;
		return make(TOKEN_PARAM, at, p);
	}
	if (*at == '$')
		return dollar(at, end);
	if (*at == ':' && at + 1 < end && at[1] == ':')
		return make(TOKEN_SYMBOL, at, at + 2);
	return make(TOKEN_SYMBOL, at, at + 1);
}

struct token token_next_solid(const char *at, const char *end)
{
	struct token t = token_next(at, end);

	while (t.kind == TOKEN_SPACE)
		t = token_next(t.at + t.len, end);
	return t;
}

bool token_is_word(const struct token *t, const char *w)
{
	return t->kind == TOKEN_WORD && t->len == strlen(w) && strncasecmp(t->at, w, t->len) == 0;
}

bool token_is_symbol(const struct token *t, char c)
{
	return t->kind == TOKEN_SYMBOL && t->len == 1 && t->at[0] == c;
}

bool token_value(const struct token *t, char *dst, size_t cap)
{
	bool is_quoted = t->kind == TOKEN_STRING || t->kind == TOKEN_QUOTED;
	const char *p = t->at + (is_quoted ? 1 : 0), *stop = t->at + t->len - (is_quoted ? 1 : 0);
	size_t n = 0;

	for (; p < stop; p++) {
		if (n + 1 >= cap)
			return false;
		if (is_quoted && *p == t->at[0] && p + 1 < stop)
			p++;
		dst[n++] = *p;
	}
	dst[n] = '\0';
	return true;
}

struct token token_next_behind(const struct token *last, const char *at, const char *end)
{
	if (at < end && *at == '[' && token_is_word(last, "ARRAY"))
		return (struct token){TOKEN_SYMBOL, at, 1};
	return token_next(at, end);
}

struct token_comments token_comments(const char *at, const char *end)
{
	struct token_comments seen = {0};

	(void)space(at, end, &seen);
	return seen;
}

bool token_is_blank(const char *at, const char *end)
{
	struct token_comments seen = {0};

	at += space(at, end, &seen).len;
	while (at < end && *at == ';')
		at += 1 + space(at + 1, end, &seen).len;
	return at == end && !seen.hides_line;
}

static bool creates_trigger(const char *at, const char *end)
{
	static const char *const before[] = {"EXPLAIN", "QUERY", "PLAN", "CREATE", "TEMP", "TEMPORARY"};
	struct token t = token_next_solid(at, end);

	for (size_t i = 0; i < sizeof(before) / sizeof(before[0]); i++)
		if (token_is_word(&t, before[i]))
			t = token_next_solid(t.at + t.len, end);
	return token_is_word(&t, "TRIGGER");
}

const char *token_statement_end(const char *at, const char *end)
{
	bool is_trigger = creates_trigger(at, end), is_body = false;
	struct token t, last = {0};

	for (t = token_next(at, end); t.kind != TOKEN_END; t = token_next_behind(&last, t.at + t.len, end)) {
		if (t.kind == TOKEN_SPACE)
			continue;
		if (!is_body && token_is_symbol(&t, ';'))
			break;
		if (is_trigger && token_is_word(&t, "BEGIN"))
			is_body = true;
		else if (is_body && token_is_word(&t, "END") && token_is_symbol(&last, ';'))
			is_body = false;
		last = t;
	}
	return t.at;
}

int token_position(const char *sql, size_t offset)
{
	return 1 + (int)u8_mbsnlen((const uint8_t *)sql, strnlen(sql, offset));
}

/* JSON documents as text. Numbers keep all their digits, which a parser that converts them to doubles would not. */
#ifndef STORE_FRONTEND_JSON_TEXT_H
#define STORE_FRONTEND_JSON_TEXT_H

#include "core/base/str.h"
#include "store/frontend/pg/sqlstate.h"

/* A value inside a valid, terminated document. */
struct json_span {
	const char *at;
	size_t len;
};

struct json_member {
	struct json_span key, value; /* key: with its quotes; empty in an array */
};

/* Validate the terminated text; *ret is its value without the blanks around it. Errors: 22P02, 54001. */
[[nodiscard]] int json_text_check(const char *s, struct json_span *ret, struct sqlerr *e);

/* The same in one pass with the search for a key. *ret is its last value; at is NULL if there is none, or no object. */
[[nodiscard]] int json_text_find(const char *s, const char *key, struct json_span *ret, struct sqlerr *e);

/* The next member of an object or array; start with a zeroed *m. False at the end, and for scalars. */
bool json_text_next(struct json_span of, struct json_member *m);

/* Append the value as PostgreSQL writes jsonb: keys sorted and unique, strings and numbers in one spelling. trims_zeros also
 * makes 1.0 and 1 the same text. Errors: 22P02, 22P05, 22003. */
[[nodiscard]] int json_text_canonical(struct json_span value, bool trims_zeros, struct buf *out, struct sqlerr *e);

/* The text, which may be invalid and unterminated, is its own canonical form. False also for some escapes. If it is, and a
 * fraction in it ends in a zero, the empty buffer `trimmed` (may be nullptr) receives the text without such zeros. */
bool json_text_is_canonical(struct json_span text, struct buf *trimmed);

/* The value is a string with these characters. */
bool json_text_is_string(struct json_span value, const char *text);

/* Append the characters of a string. Errors: 22P02, 22P05. */
[[nodiscard]] int json_text_unquote(struct json_span string, struct buf *out, struct sqlerr *e);
void json_text_quote(const char *s, size_t len, struct buf *out);

#endif

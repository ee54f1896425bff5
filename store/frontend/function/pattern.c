/* LIKE and regular expressions. */
#include "core/base/str.h"
#include "store/frontend/function/call.h"
#include "store/frontend/function/regex.h"
#include "store/shim/budget.h"

#include <string.h>

#define STEPS_PER_LOOK 65536

/* Where the pattern behind a % can match next. */
static const char *next_candidate(const char *s, const char *pattern)
{
	if (*pattern == '%' || *pattern == '_' || *pattern == '\\' || (*pattern & 0xc0) == 0x80)
		return s;
	return strchrnul(s, *pattern);
}

/* After a mismatch only the last % needs another try, so the time is at most the product of the lengths. */
static int match_like(struct call *c, const char *s, const char *pattern)
{
	const char *retry_pattern = NULL, *retry_s = NULL;

	for (size_t steps = 1; *s != '\0'; steps++) {
		const char *literal = pattern + (*pattern == '\\');

		if (steps % STEPS_PER_LOOK == 0 && budget_is_spent())
			return ERR_OK;
		if (*pattern == '%') {
			retry_pattern = ++pattern;
			if (*pattern == '\0')
				return call_return_int(c, true);
			s = retry_s = next_candidate(s, pattern);
		} else if (*pattern == '_') {
			pattern++;
			s = str_skip_chars(s, 1);
		} else if (*literal == *s) {
			pattern = literal + 1;
			s++;
		} else if (retry_pattern != NULL) {
			pattern = retry_pattern;
			s = retry_s = next_candidate(str_skip_chars(retry_s, 1), pattern);
		} else {
			return call_return_int(c, false);
		}
	}
	return call_return_int(c, pattern[strspn(pattern, "%")] == '\0');
}

/* like(text, pattern) */
static int like(struct call *c)
{
	const char *at;

	for (at = call_text(c, 1); *at != '\0'; at++)
		if (*at == '\\' && *++at == '\0')
			return sqlerr_set(c->e, "22025", "LIKE pattern must not end with escape character");
	return match_like(c, call_text(c, 0), call_text(c, 1));
}

/* like_escape(pattern, escape): the same pattern with the backslash as its escape character. */
static int like_escape(struct call *c)
{
	const char *s = call_text(c, 0), *escape = call_text(c, 1);
	size_t len = strlen(escape);
	bool is_escaped = false;

	if (str_count_chars(escape) > 1)
		return sqlerr_set(c->e, "22025", "invalid escape string: it must be empty or one character");
	for (buf_puts(&c->text, ""); *s != '\0'; s += is_escaped ? len : 1) {
		if (!is_escaped && len > 0 && strncmp(s, escape, len) == 0) {
			buf_puts(&c->text, "\\");
			is_escaped = true;
			continue;
		}
		buf_puts(&c->text, *s == '\\' && !is_escaped ? "\\" : "");
		buf_add(&c->text, s, 1);
		is_escaped = false;
	}
	return ERR_OK;
}

/* regex(text, pattern, ignores case) */
static int match_regex(struct call *c)
{
	struct regex_search search = {call_text(c, 0), call_text(c, 1), call_int(c, 2) != 0, 1};
	bool matches;

	if (regex_match(c->ctx, &search, &matches, c->e) != ERR_OK)
		return ERR_SQL;
	return call_return_int(c, matches);
}

const struct function pattern_functions[] = {
        {"like", 2, like, 0},
        {"like_escape", 2, like_escape, 0},
        {"regex", 3, match_regex, 0},
        {NULL, 0, NULL, 0},
};

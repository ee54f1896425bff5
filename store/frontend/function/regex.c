#include "store/frontend/function/regex.h"

#include "core/base/mem_count.h"
#include "core/base/str.h"
#include "store/shim/budget.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <ctype.h>
#include <pcre2.h>
#include <stdlib.h>
#include <string.h>

#define PATTERN_MAX_BYTES 1000
#define BOUND_MAX         255  /* PostgreSQL's */
#define STATES_MAX        2000 /* the match limit: partial matches that are followed at the same time */
#define INTS_PER_STATE    6

/* Backtracking is much faster than the DFA matcher, but can take exponential time. It gets this many steps at each position,
 * or a share of the total in a short text. */
#define STEPS_PER_POSITION 100
#define STEPS_TOTAL        100000
#define BACKTRACK_MAX_KB   512

#define OPTIONS (PCRE2_UTF | PCRE2_UCP | PCRE2_DOTALL | PCRE2_DOLLAR_ENDONLY | PCRE2_NO_AUTO_CAPTURE | PCRE2_NO_AUTO_POSSESS)

struct regex {
	pcre2_code *backtracking, *dfa; /* the second is compiled when the first has given up */
	pcre2_match_data *data;
	pcre2_match_context *limited, *unlimited;
	bool ignores_case;
	int *workspace;
};

/* --- from PostgreSQL's syntax to PCRE2's. Each function returns the end of its part, or NULL if it is not supported. --- */

static const char *put_class(const char *s, bool ignores_case, struct buf *out)
{
	const char *end = strstr(s, ":]");

	if (end == NULL || !islower((unsigned char)s[2]))
		return NULL;
	if (strncmp(s, "[:digit:]", 9) == 0)
		buf_puts(out, "0-9");
	else if (ignores_case && (strncmp(s, "[:upper:]", 9) == 0 || strncmp(s, "[:lower:]", 9) == 0))
		buf_puts(out, "[:alpha:]");
	else
		buf_add(out, s, (size_t)(end + 2 - s));
	return end + 2;
}

static const char *put_escape(const char *s, bool is_in_bracket, struct buf *out)
{
	if (s[1] == 'd')
		buf_puts(out, is_in_bracket ? "0-9" : "[0-9]");
	else if (s[1] == 'D' && !is_in_bracket)
		buf_puts(out, "[^0-9]");
	else if (s[1] != '\0' && (strchr("sSwWnrtf ", s[1]) != NULL || ispunct((unsigned char)s[1])))
		buf_add(out, s, 2);
	else
		return NULL;
	return s + 2;
}

static const char *put_bracket(const char *s, bool ignores_case, struct buf *out)
{
	const char *first = s + 1 + (s[1] == '^');

	buf_add(out, s, (size_t)(first - s));
	for (s = first; s != NULL && (*s != ']' || s == first);) {
		if (*s == '\0' || (*s == '[' && s[1] != ':'))
			return NULL;
		if (*s == '[') {
			s = put_class(s, ignores_case, out);
		} else if (*s == '\\') {
			s = put_escape(s, true, out);
		} else {
			if (strchr(".:=", *s) != NULL) /* PCRE2 would take [.-.] for a collating element */
				buf_puts(out, "\\");
			buf_add(out, s++, 1);
		}
	}
	buf_puts(out, "]");
	return s != NULL ? s + 1 : NULL;
}

/* The DFA matcher counts the repetitions of a bare atom, so that its states never merge. It does not count those of a group. */
static const char *put_atom(const char *s, bool ignores_case, bool is_dfa, struct buf *out)
{
	struct buf atom = {0};

	if (*s == '[') {
		s = put_bracket(s, ignores_case, &atom);
	} else if (*s == '\\') {
		s = put_escape(s, false, &atom);
	} else {
		buf_add(&atom, s, (size_t)(str_skip_chars(s, 1) - s));
		s += atom.len;
	}
	if (s != NULL && is_dfa && (*s == '+' || (*s == '{' && strncmp(s + 1 + strspn(s + 1, "0123456789"), ",}", 2) == 0)))
		buf_printf(out, "(%s)", atom.data);
	else if (s != NULL)
		buf_puts(out, atom.data);
	buf_done(&atom);
	return s;
}

/* Whether there is a match does not depend on greed, so *? becomes *. */
static const char *put_quantifier(const char *s, struct buf *out)
{
	char *end = (char *)s;

	if (*s == '{') {
		if (!isdigit((unsigned char)s[1]) || strtoul(s + 1, &end, 10) > BOUND_MAX)
			return NULL;
		if (*end == ',')
			end++;
		if ((isdigit((unsigned char)*end) && strtoul(end, &end, 10) > BOUND_MAX) || *end != '}')
			return NULL;
	}
	end++;
	buf_add(out, s, (size_t)(end - s));
	return end + (*end == '?');
}

/* The DFA matcher starts over at each position. Its prefix makes it one pass. Both have a callout for each position. */
static bool convert(const char *s, bool ignores_case, bool is_dfa, struct buf *out)
{
	bool may_repeat = true; /* at the beginning, PCRE2 reports the error */
	int depth = 0;

	if (strlen(s) > PATTERN_MAX_BYTES)
		return false;
	buf_puts(out, is_dfa ? "(?:(?C).)*(?:" : "(?C)(?:");
	while (s != NULL && *s != '\0' && depth >= 0) {
		if (strchr("*+?{", *s) != NULL) {
			s = may_repeat ? put_quantifier(s, out) : NULL;
			may_repeat = false;
		} else if (strchr("()|^$", *s) != NULL) {
			depth += (*s == '(') - (*s == ')');
			may_repeat = *s != '(';
			buf_add(out, s, 1);
			s += strncmp(s, "(?:", 3) == 0 ? 3 : 1;
		} else {
			s = put_atom(s, ignores_case, is_dfa, out);
			may_repeat = true;
		}
	}
	buf_puts(out, ")");
	return s != NULL && depth >= 0;
}

/* --- matching --- */

static void regex_free(void *arg)
{
	struct regex *r = arg;

	pcre2_code_free(r->backtracking);
	pcre2_code_free(r->dfa);
	pcre2_match_data_free(r->data);
	pcre2_match_context_free(r->limited);
	pcre2_match_context_free(r->unlimited);
	mem_free(r->workspace);
	mem_free(r);
}

static int callout_cb(pcre2_callout_block *, void *)
{
	return budget_is_spent() ? PCRE2_ERROR_CALLOUT : 0;
}

static int too_complex(const char *pattern, struct sqlerr *e)
{
	return sqlerr_set(e, "54000", "the regular expression \"%.64s\" is too complex: use smaller bounds", pattern);
}

static int compile(const struct regex_search *search, bool is_dfa, pcre2_code **ret, struct sqlerr *e)
{
	uint32_t options = OPTIONS | (is_dfa ? PCRE2_ANCHORED : 0) | (search->ignores_case ? PCRE2_CASELESS : 0);
	struct buf text = {0};
	PCRE2_SIZE offset;
	int code;

	if (!convert(search->pattern, search->ignores_case, is_dfa, &text)) {
		buf_done(&text);
		sqlerr_set(e, "0A000", "the regular expression \"%.64s\" is not supported", search->pattern);
		sqlerr_hint(e, "Use POSIX extended syntax with \\d, \\s and \\w, in at most %d bytes.", PATTERN_MAX_BYTES);
		return ERR_SQL;
	}
	*ret = pcre2_compile((PCRE2_SPTR)text.data, text.len, options, &code, &offset, NULL);
	buf_done(&text);
	if (*ret == NULL && code == PCRE2_ERROR_PATTERN_TOO_LARGE)
		return too_complex(search->pattern, e);
	if (*ret == NULL)
		return sqlerr_set(e, "2201B", "invalid regular expression: \"%.64s\"", search->pattern);
	return ERR_OK;
}

static int prepare(struct regex *r, const struct regex_search *search, struct sqlerr *e)
{
	r->ignores_case = search->ignores_case;
	r->data = pcre2_match_data_create(1, NULL);
	r->limited = pcre2_match_context_create(NULL);
	r->unlimited = pcre2_match_context_create(NULL);
	if (r->data == NULL || r->limited == NULL || r->unlimited == NULL)
		return sqlerr_set(e, "53200", "out of memory for a regular expression");
	pcre2_set_callout(r->limited, callout_cb, NULL);
	pcre2_set_callout(r->unlimited, callout_cb, NULL);
	pcre2_set_heap_limit(r->limited, BACKTRACK_MAX_KB);
	return compile(search, false, &r->backtracking, e);
}

static int run(struct regex *r, const struct regex_search *search, bool *ret, struct sqlerr *e)
{
	PCRE2_SPTR text = (PCRE2_SPTR)search->text;
	size_t len = strlen(search->text);
	int rc;

	pcre2_set_match_limit(r->limited, STEPS_PER_POSITION + (uint32_t)(STEPS_TOTAL / (len + 1)));
	rc = pcre2_match(r->backtracking, text, len, 0, 0, r->data, r->limited);
	if (rc == PCRE2_ERROR_MATCHLIMIT || rc == PCRE2_ERROR_HEAPLIMIT) {
		if (r->dfa == NULL && compile(search, true, &r->dfa, e) != ERR_OK)
			return ERR_SQL;
		if (r->workspace == NULL)
			r->workspace = mem_alloc(STATES_MAX * INTS_PER_STATE * sizeof(*r->workspace));
		rc = pcre2_dfa_match(r->dfa, text, len, 0, PCRE2_DFA_SHORTEST, r->data, r->unlimited, r->workspace,
		                     STATES_MAX * INTS_PER_STATE);
	}
	if (rc == PCRE2_ERROR_CALLOUT)
		return sqlerr_set(e, "57014", "interrupted");
	if (rc <= PCRE2_ERROR_UTF8_ERR1 && rc >= PCRE2_ERROR_UTF8_ERR21)
		return sqlerr_set(e, "22021", "invalid byte sequence for encoding \"UTF8\"");
	if (rc < PCRE2_ERROR_NOMATCH)
		return too_complex(search->pattern, e);
	*ret = rc >= 0;
	return ERR_OK;
}

int regex_match(sqlite3_context *ctx, const struct regex_search *search, bool *ret, struct sqlerr *e)
{
	struct regex *r = sqlite3_get_auxdata(ctx, search->pattern_arg);
	int rc;

	if (r != NULL && r->ignores_case == search->ignores_case)
		return run(r, search, ret, e);
	r = mem_alloc(sizeof(*r));
	if (prepare(r, search, e) != ERR_OK) {
		regex_free(r);
		return ERR_SQL;
	}
	rc = run(r, search, ret, e);
	sqlite3_set_auxdata(ctx, search->pattern_arg, r, regex_free);
	return rc;
}

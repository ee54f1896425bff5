#include "store/frontend/translate/stored.h"

#include "store/frontend/function/function.h"
#include "store/frontend/text/words.h"

#include <stdcountof.h>
#include <string.h>
#include <strings.h>

#define STORED_OFFSET " || '+00:00'"

static bool begins_with(const char *s, const char *prefix)
{
	return strncmp(s, prefix, strlen(prefix)) == 0;
}

/* --- what can be stored --- */

static void refuse(struct translator *t, const char *what, enum stored_place place, const char *instead)
{
	static const char *const places[] = {[STORED_DEFAULT] = "a default",
	                                     [STORED_CHECK] = "a check",
	                                     [STORED_KEY] = "an index or a generated column"};
	struct sqlerr e;

	if (place == STORED_VIEW)
		sqlerr_set(&e, "0A000", "%s is not supported in a view", what);
	else
		sqlerr_set(&e, "0A000", "%s is not supported in %s: %.*s", what, places[place], (int)t->in->len, t->in->sql);
	sqlerr_hint(&e, "%s", instead);
	translator_fail_as(t, &e);
}

/* The argument, counted from 0, of the call whose parenthesis w is at. NULL: it is not a literal. */
static const char *literal_argument(struct translator *t, struct words w, unsigned index)
{
	struct token literal;
	char *text;

	for (words_next(&w); index > 0; index--) {
		words_skip_item(&w);
		words_next(&w);
	}
	literal = words_skip(&w);
	if (!words_at_item_end(&w) || (literal.kind != TOKEN_STRING && literal.kind != TOKEN_NUMBER))
		return NULL;
	text = arena_alloc(&t->arena, literal.len + 1);
	return token_value(&literal, text, literal.len + 1) ? text : NULL;
}

/* PCRE2's idea of a letter, and of its other case, changes with its version. */
static bool is_portable_pattern(const char *pattern, bool ignores_case)
{
	for (const char *c = pattern; *c != '\0'; c++) {
		if (*c == '\\' && c[1] != '\0' && strchr("wW", *++c) != NULL)
			return false;
		if (begins_with(c, "[:") && !begins_with(c, "[:digit:]") && !begins_with(c, "[:space:]"))
			return false;
		if (ignores_case && (unsigned char)*c >= 0x80)
			return false;
	}
	return true;
}

/* Every node must compute the same key, whatever versions of PCRE2, tzdata and libm it has. */
static void check_key_call(struct translator *t, const char *name, struct words w)
{
	const char *first = literal_argument(t, w, 0), *second = literal_argument(t, w, 1), *third = literal_argument(t, w, 2);
	bool is_math = strcmp(name, "float") == 0 || strcmp(name, "math") == 0;

	if (strcmp(name, "regex") == 0 && (second == NULL || third == NULL || !is_portable_pattern(second, third[0] == '1')))
		refuse(t, "a regular expression whose result can differ between hosts", STORED_KEY,
		       "Use a constant pattern with ranges such as [a-z] instead of \\w and [:alpha:], and only ASCII with "
		       "~*.");
	else if (strcmp(name, "zone") == 0 && (first == NULL || strcasecmp(first, "UTC") != 0))
		refuse(t, "a time zone other than UTC", STORED_KEY, "Its rules can change. Store the local time in a column.");
	else if (is_math && second != NULL && str_is_one_of(second, "exp|ln|log|^"))
		refuse(t, "a power or logarithm", STORED_KEY, "Its last digit can differ between hosts. Store it in a column.");
}

static int ignore_row_cb(void *, const struct dq_value *, size_t, struct sqlerr *)
{
	return ERR_OK;
}

/* An unsupported pattern would otherwise fail only later, in every write. */
static void check_pattern(struct translator *t, const char *pattern)
{
	const char *sql = sql_format(t, "SELECT " FUNCTION_PREFIX "regex('', %s, 0)", sql_quote(t, pattern, '\''));
	struct sqlerr e;

	if (shadow_run(t->in->shadow, &(struct shadow_call){.sql = sql, .len = strlen(sql)}, ignore_row_cb, NULL, &e) != ERR_OK)
		translator_fail_as(t, &e);
}

static void check_calls(struct translator *t, const char *sql, enum stored_place place)
{
	size_t prefix = strlen(FUNCTION_PREFIX);

	for (struct words w = words_start(sql, 0); w.t.kind != TOKEN_END;) {
		struct token word = w.t;
		const char *name;

		words_next(&w);
		if (word.kind != TOKEN_WORD || strncmp(word.at, FUNCTION_PREFIX, prefix) != 0 || !token_is_symbol(&w.t, '('))
			continue;
		name = arena_text(&t->arena, word.at + prefix, word.len - prefix);
		if (!function_is_storable(name))
			refuse(t, strcmp(name, "enum") == 0 ? "a conversion to an enum" : "this function or operator", place,
			       "Calculate the value in the statement that reads or writes it.");
		else if (place == STORED_KEY)
			check_key_call(t, name, w);
		if (strcmp(name, "regex") == 0 && literal_argument(t, w, 1) != NULL)
			check_pattern(t, literal_argument(t, w, 1));
	}
}

/* The current time without an offset stands for the session's local time. */
static bool has_local_time(const char *sql)
{
	for (const char *at = sql; (at = strstr(at, STORED_NOW)) != NULL; at++)
		if (!begins_with(at, STORED_NOW STORED_OFFSET) && !begins_with(at, STORED_STATEMENT_TIME))
			return true;
	return strstr(sql, STORED_ZONE) != NULL;
}

void stored_check(struct translator *t, const char *sql, enum stored_place place)
{
	bool has_time = strstr(sql, STORED_CLOCK) != NULL || strstr(sql, FUNCTION_PREFIX "clock()") != NULL;

	t->at = NULL;
	if (t->out->param_count > 0)
		translator_fail(t, "42P02", "a stored definition cannot have parameters");
	else if (has_time && (place == STORED_CHECK || place == STORED_KEY))
		refuse(t, "the current date or time", place, "Compare with a column that has DEFAULT now(), or use a trigger.");
	else if (place != STORED_DEFAULT && has_local_time(sql))
		refuse(t, "an expression with the session's interval style or local date or time", place,
		       "Convert with AT TIME ZONE 'UTC', or add hours instead of days. Do not cast text to a "
		       "date.");
	else
		check_calls(t, sql, place);
}

bool stored_has_index(struct translator *t, const struct relation *table, const char *keys, const char *where)
{
	const struct relation_column *column = table->columns;
	struct shadow_info info;
	struct sqlerr ignored;
	const char *sql;

	while (column->is_generated) /* every table has another column */
		column++;
	sql = sql_format(t, "INSERT INTO %s (%s) VALUES (NULL) ON CONFLICT (%s)%s DO NOTHING", table->sql,
	                 sql_quote(t, column->name, '"'), keys, where);
	if (shadow_prepare(t->in->shadow, sql, strlen(sql), &info, &ignored) != ERR_OK)
		return false;
	shadow_info_done(&info);
	return true;
}

/* --- defaults --- */

/* The spellings of what only the session knows. The first match wins. */
enum spelling { STATEMENT_START, TRANSACTION_START, LOCAL_DATE, LOCAL_TIME, UTC_TIME, ZONE, SPELLING_COUNT };
static const char *const spellings[] = {[STATEMENT_START] = STORED_STATEMENT_TIME,
                                        [TRANSACTION_START] = STORED_NOW STORED_OFFSET,
                                        [LOCAL_DATE] = "date(" STORED_NOW ")",
                                        [LOCAL_TIME] = STORED_NOW,
                                        [UTC_TIME] = STORED_UTC,
                                        [ZONE] = STORED_ZONE};

static enum spelling spelling_at(const char *sql)
{
	enum spelling found = STATEMENT_START;

	while (found < SPELLING_COUNT && !begins_with(sql, spellings[found]))
		found++;
	return found;
}

/* The whole default is the current date or time. It is stored without the column's precision. */
static bool is_now(const char *sql, uint32_t oid)
{
	enum spelling found;

	if (!sqltype_is_timestamp(oid) && oid != OID_DATE)
		return false;
	sql += strspn(sql, "(");
	found = spelling_at(sql);
	if (found != TRANSACTION_START && found != LOCAL_DATE && found != LOCAL_TIME)
		return strcasecmp(sql, "CURRENT_TIMESTAMP") == 0;
	sql += strlen(spellings[found]);
	return sql[strspn(sql, ")")] == '\0';
}

bool stored_default_needs_session(const char *sql, uint32_t oid)
{
	if (sql == NULL)
		return false;
	for (size_t i = 0; i < countof(spellings); i++)
		if (strstr(sql, spellings[i]) != NULL)
			return true;
	return is_now(sql, oid);
}

static void put_now(struct buf *out, struct sqltype type, const char *now, const char *zone)
{
	if (type.oid == OID_TIMESTAMPTZ && type.precision < 0)
		buf_puts(out, now);
	else
		buf_printf(out, FUNCTION_PREFIX "cast(%s, %d, %u, %d, %d, 0, %s)", now, OID_TIMESTAMPTZ, type.oid,
		           type.precision, type.scale, zone);
}

void stored_put_default(struct buf *out, const char *sql, struct sqltype type, const struct stored_session *session)
{
	const char *now = session->transaction_start;

	if (is_now(sql, type.oid)) {
		put_now(out, type, now, session->zone);
		return;
	}
	buf_puts(out, "(");
	while (*sql != '\0') {
		enum spelling found = spelling_at(sql);

		switch (found) {
		case STATEMENT_START:
			buf_puts(out, session->statement_start);
			break;
		case TRANSACTION_START:
			buf_puts(out, now);
			break;
		case LOCAL_DATE:
			put_now(out, sqltype_of(OID_DATE), now, session->zone);
			break;
		case LOCAL_TIME:
			put_now(out, sqltype_of(OID_TIMESTAMP), now, session->zone);
			break;
		case UTC_TIME:
			put_now(out, sqltype_of(OID_TIMESTAMP), now, "'UTC'");
			break;
		case ZONE:
			buf_puts(out, session->zone);
			break;
		case SPELLING_COUNT:
			buf_add(out, sql++, 1);
			continue;
		}
		sql += strlen(spellings[found]);
	}
	buf_puts(out, ")");
}

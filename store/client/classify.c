#include "store/client/classify.h"

#include "store/client/internal.h"
#include "store/frontend/text/token_step.h"
#include "store/frontend/text/words.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define NAME_SIZE 256
#define COUNT(a)  (sizeof(a) / sizeof *(a))

/* The first row that matches counts. A word that ends with ? is optional, and ; is the end of the statement. */
static const struct {
	const char *words;
	enum sql_class class;
} classes[] = {
        {"SELECT", CLASS_QUERY},
        {"VALUES", CLASS_QUERY},
        {"SHOW", CLASS_QUERY},
        {"EXPLAIN", CLASS_QUERY},
        {"CALL", CLASS_PROCEDURE},
        {"DO", CLASS_PROCEDURE},
        {"BEGIN", CLASS_BEGIN},
        {"START", CLASS_BEGIN},
        {"COMMIT PREPARED", CLASS_OTHER},
        {"COMMIT WORK? TRANSACTION? ;", CLASS_COMMIT},
        {"END WORK? TRANSACTION? ;", CLASS_COMMIT},
        {"COMMIT", CLASS_COMMIT_OTHER},
        {"END", CLASS_COMMIT_OTHER},
        {"PREPARE TRANSACTION", CLASS_COMMIT_OTHER},
        {"ROLLBACK PREPARED", CLASS_OTHER},
        {"ROLLBACK WORK? TRANSACTION? TO", CLASS_LOCAL},
        {"ROLLBACK", CLASS_ROLLBACK},
        {"ABORT", CLASS_ROLLBACK},
        {"SAVEPOINT", CLASS_LOCAL},
        {"RELEASE", CLASS_LOCAL},
        {"LOCK", CLASS_LOCAL},
        {"SET LOCAL", CLASS_LOCAL},
        {"SET CONSTRAINTS", CLASS_LOCAL},
        {"SET SESSION? TRANSACTION", CLASS_LOCAL},
        {"SET SESSION? transaction_isolation", CLASS_LOCAL},
        {"SET SESSION? transaction_read_only", CLASS_LOCAL},
        {"SET SESSION? transaction_deferrable", CLASS_LOCAL},
        {"PRAGMA main? .? defer_foreign_keys", CLASS_LOCAL},
        {"DECLARE", CLASS_LOCAL},
        {"LISTEN", CLASS_LISTEN},
        {"RESET ALL", CLASS_RESET_ALL},
        {"DISCARD ALL", CLASS_DISCARD_ALL},
        {"SET", CLASS_SET},
        {"RESET", CLASS_SET},
        {"CREATE", CLASS_DEFINITION},
        {"ALTER", CLASS_DEFINITION},
        {"PREPARE", CLASS_OBJECT},
        {"DEALLOCATE", CLASS_REMOVAL},
        {"CLOSE", CLASS_REMOVAL},
        {"DISCARD", CLASS_REMOVAL},
        {"DROP", CLASS_REMOVAL},
        {"LOAD", CLASS_LOAD},
};

/* The forms of SET and RESET that do not name their settings. Every row that matches counts. */
static const struct {
	const char *words, *name;
} aliases[] = {
        {"TIME ZONE", "timezone"},
        {"SCHEMA", "search_path"},
        {"NAMES", "client_encoding"},
        {"XML OPTION", "xmloption"},
        {"AUTHORIZATION", "session_authorization"},
        {"AUTHORIZATION", "role"},
        {"CHARACTERISTICS", "default_transaction_isolation"},
        {"CHARACTERISTICS", "default_transaction_read_only"},
        {"CHARACTERISTICS", "default_transaction_deferrable"},
};

static struct words scan_start(const char *sql)
{
	struct words s = words_start(sql, 0);

	while (token_is_symbol(&s.t, '(') || token_is_symbol(&s.t, ';'))
		words_next(&s);
	return s;
}

/* Advances past the words if they match. */
static bool match(struct words *s, const char *words)
{
	struct words at = *s;

	while (*words != '\0') {
		size_t len = strcspn(words, " ?");

		if ((at.t.len == len && strncasecmp(at.t.at, words, len) == 0) || (*words == ';' && at.t.kind == TOKEN_END))
			words_next(&at);
		else if (words[len] != '?')
			return false;
		words += len + strspn(words + len, " ?");
	}
	*s = at;
	return true;
}

/* Every phrase contains hint, so most statements are not scanned. */
static bool contains(const char *sql, const char *hint, const char *const *phrases, size_t count)
{
	locale_t before = plain_begin();
	struct words s = scan_start(strcasestr(sql, hint) != NULL ? sql : "");
	bool is_found = false;

	for (; !is_found && s.t.kind != TOKEN_END; words_next(&s))
		for (size_t i = 0; !is_found && i < count; i++)
			is_found = match(&s, phrases[i]);
	plain_end(before);
	return is_found;
}

enum sql_class classify(const char *sql)
{
	static const char *const hold[] = {"CURSOR WITH HOLD"};
	locale_t before = plain_begin();
	struct words s = scan_start(sql);
	size_t i = 0;

	while (i < COUNT(classes) && !match(&s, classes[i].words))
		i++;
	plain_end(before);
	if (i == COUNT(classes))
		return CLASS_OTHER;
	if (classes[i].class == CLASS_LOCAL && contains(sql, "hold", hold, COUNT(hold)))
		return CLASS_OBJECT;
	return classes[i].class;
}

bool classify_writes(const char *sql, enum sql_class class)
{
	static const char *const phrases[] = {"INTO", "SET", "DELETE FROM", "TRUNCATE"};

	if (class == CLASS_PROCEDURE || class == CLASS_DEFINITION || class == CLASS_REMOVAL)
		return true;
	return class == CLASS_OTHER && contains(sql, "", phrases, COUNT(phrases));
}

bool classify_uses_temporary(const char *sql)
{
	static const char *const phrases[] = {"CREATE OR? REPLACE? LOCAL? GLOBAL? TEMP",
	                                      "CREATE OR? REPLACE? LOCAL? GLOBAL? TEMPORARY",
	                                      "INTO LOCAL? GLOBAL? TEMP",
	                                      "INTO LOCAL? GLOBAL? TEMPORARY",
	                                      "pg_temp",
	                                      "\"pg_temp\""};

	return contains(sql, "temp", phrases, COUNT(phrases));
}

bool classify_uses_session_lock(const char *sql)
{
	static const char *const functions[] = {"pg_advisory_lock",      "pg_advisory_lock_shared",
	                                        "pg_try_advisory_lock",  "pg_try_advisory_lock_shared",
	                                        "pg_advisory_unlock",    "pg_advisory_unlock_shared",
	                                        "pg_advisory_unlock_all"};

	return contains(sql, "advisory", functions, COUNT(functions));
}

bool classify_reads_sequence(const char *sql)
{
	static const char *const reads[] = {"lastval (", "currval ("}, *const writes[] = {"nextval (", "setval ("};

	return contains(sql, "val", reads, COUNT(reads)) && !contains(sql, "val", writes, COUNT(writes));
}

/* --- settings --- */

static void report(char *name, classify_setting_cb cb, void *arg)
{
	for (char *p = name; *p != '\0'; p++)
		*p = (char)tolower((unsigned char)*p);
	cb(arg, name);
}

/* s is after SET or RESET. */
static void read_set(struct words s, classify_setting_cb cb, void *arg)
{
	char part[NAME_SIZE];
	struct buf name = {0};
	struct words rest = s;
	bool is_alias = false;

	if (!match(&rest, "SESSION ."))
		(void)match(&s, "SESSION? SESSION?");
	for (size_t i = 0; i < COUNT(aliases); i++) {
		rest = s;
		if (match(&rest, aliases[i].words) && !match(&rest, ".")) {
			cb(arg, aliases[i].name);
			is_alias = true;
		}
	}
	while (!is_alias && token_value(&s.t, part, sizeof part)) {
		buf_puts(&name, part);
		words_next(&s);
		if (!match(&s, "."))
			break;
		buf_puts(&name, ".");
	}
	if (name.len > 0)
		report(name.data, cb, arg);
	buf_done(&name);
}

/* A string or a text parameter. anonymous: the number of ? before it. */
static bool read_argument(struct words *s, const mha_statement *st, long anonymous, char ret[NAME_SIZE])
{
	struct token t = s->t;
	long i = anonymous;

	words_next(s);
	if (t.kind == TOKEN_STRING)
		return token_value(&t, ret, NAME_SIZE);
	if (t.kind != TOKEN_PARAM && !token_is_symbol(&t, '?'))
		return false;
	if (isdigit((unsigned char)t.at[1]))
		i = strtol(t.at + 1, NULL, 10) - 1;
	if (s->t.kind == TOKEN_NUMBER)
		words_next(s);
	if (i < 0 || i >= st->count || st->values[i].type != MHA_TEXT || st->values[i].size >= NAME_SIZE)
		return false;
	memcpy(ret, st->values[i].as.text, st->values[i].size);
	ret[st->values[i].size] = '\0';
	return true;
}

/* s is at the first argument of set_config. */
static bool is_local_call(struct words s)
{
	for (int depth = 0; depth >= 0 && s.t.kind != TOKEN_END; words_next(&s)) {
		if (depth == 0 && match(&s, ", true )"))
			return true;
		depth += token_depth(&s.t);
	}
	return false;
}

static void read_calls(const mha_statement *st, classify_setting_cb cb, void *arg)
{
	char name[NAME_SIZE];
	long anonymous = 0;

	for (struct words s = scan_start(st->sql); s.t.kind != TOKEN_END; words_next(&s)) {
		struct words call = s;

		anonymous += token_is_symbol(&s.t, '?');
		if (!match(&call, "set_config (") || is_local_call(call))
			continue;
		if (read_argument(&call, st, anonymous, name) && match(&call, "::? text? ,"))
			report(name, cb, arg);
		else
			cb(arg, NULL);
	}
}

void classify_settings(const mha_statement *s, classify_setting_cb cb, void *arg)
{
	locale_t before = plain_begin();
	struct words scan = scan_start(s->sql);

	if (match(&scan, "SET") || match(&scan, "RESET"))
		read_set(scan, cb, arg);
	else if (strcasestr(s->sql, "set_config") != NULL)
		read_calls(s, cb, arg);
	plain_end(before);
}

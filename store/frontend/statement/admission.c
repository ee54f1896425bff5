#include "store/frontend/statement/admission.h"

#include "core/base/try.h"
#include "core/sql/lease_terms.h"
#include "core/sql/revocation.h"
#include "store/frontend/shadow/objects.h"
#include "store/frontend/text/table_def.h"
#include "store/frontend/text/token_step.h"
#include "store/frontend/value/param.h"
#include "store/shim/history.h"

#include <stdcountof.h>
#include <string.h>
#include <strings.h>
#include <unistr.h>

/* Earlier releases stored names that are not UTF-8. Such an object can still be read, exported and renamed. */
static bool is_stored_name(const struct shadow *sh, const struct token *t)
{
	json_auto_t *name = token_is_name(t) ? def_name(t, false) : nullptr;

	return name != nullptr && objects_have_word(sh, json_string_value(name));
}

static int check_encoding(const struct shadow *sh, const char *sql, const char *stop, struct sqlerr *e)
{
	if (u8_check((const uint8_t *)sql, (size_t)(stop - sql)) == nullptr)
		return ERR_OK;
	for (struct token t = token_next(sql, stop); t.kind != TOKEN_END; t = token_next(t.at + t.len, stop))
		if (type_check_utf8(t.at, t.len, e) != ERR_OK && !is_stored_name(sh, &t))
			return ERR_SQL;
	return ERR_OK;
}

/* Comments end as in SQLite. Where PostgreSQL's would go on, text that was commented out would run, and where they would end
 * earlier, text would vanish. */
static int check_comments(bool is_postgresql, const char *at, const char *stop, struct sqlerr *e)
{
	struct token_comments comments = token_comments(at, stop);

	if (comments.hides_line) {
		sqlerr_set(e, "42601", "a -- comment contains a carriage return without a line feed");
		sqlerr_hint(e, "End the lines with LF or CR LF.");
		return ERR_SQL;
	}
	if (is_postgresql && comments.is_nested)
		return sqlerr_set(e, "0A000", "nested comments are not supported: use -- for the outer one");
	if (is_postgresql && comments.is_open)
		return sqlerr_set(e, "42601", "unterminated /* comment");
	return ERR_OK;
}

int admission_check_text(const struct shadow *sh, const struct statement_context *cx, const char *sql, const char *stop,
                         struct sqlerr *e)
{
	size_t len = (size_t)(stop - sql);
	struct token last = {};

	if (cx->is_verbatim) /* an import brings back what earlier releases have stored */
		return ERR_OK;
	if (check_encoding(sh, sql, stop, e) != ERR_OK)
		return ERR_SQL;
	if (memchr(sql, '\r', len) == nullptr && memchr(sql, '/', len) == nullptr)
		return ERR_OK;
	for (struct token t = token_next(sql, stop); t.kind != TOKEN_END; t = token_next_behind(&last, t.at + t.len, stop)) {
		if (t.kind != TOKEN_SPACE)
			last = t;
		else if (check_comments(cx->is_postgresql, t.at, stop, e) != ERR_OK)
			return ERR_SQL;
	}
	return ERR_OK;
}

int admission_check_verb(const char *sql, const struct token *first, struct sqlerr *e)
{
	static const char *const verbs[] = {"SELECT", "INSERT",  "UPDATE", "DELETE",  "WITH",   "VALUES",  "TABLE",
	                                    "MERGE",  "REPLACE", "CREATE", "ALTER",   "DROP",   "COMMENT", "TRUNCATE",
	                                    "LOCK",   "SET",     "VACUUM", "ANALYZE", "PRAGMA", "REINDEX", "EXPLAIN",
	                                    "ATTACH", "DETACH",  "GRANT",  "REVOKE"};

	if (token_is_symbol(first, '(') || token_is_one_of(first, verbs, countof(verbs)))
		return ERR_OK;
	sqlerr_set(e, "42601", "syntax error at or near \"%.*s\"",
	           (int)str_border(first->at, first->len < 64 ? first->len : 64), first->at);
	e->position = token_position(sql, (size_t)(first->at - sql));
	return ERR_SQL;
}

/* A foreign key could keep a lease from ending, and a renamed table or a view could take the place of its rows. */
int admission_check_leases(const struct token *first, const char *stop, struct sqlerr *e)
{
	char name[sizeof(LEASE_TOKEN_TABLE)];

	if (!token_is_word(first, "CREATE") && !token_is_word(first, "ALTER"))
		return ERR_OK;
	for (struct token t = *first; t.kind != TOKEN_END; t = token_after(&t, stop)) {
		if (t.len < strlen(LEASE_TABLE) || !token_value(&t, name, sizeof(name)))
			continue;
		if (strcasecmp(name, LEASE_TABLE) == 0 || strcasecmp(name, LEASE_TOKEN_TABLE) == 0)
			return sqlerr_set(e, "42501", "%s is reserved for the store's leases: a definition cannot name it",
			                  name);
		if (strcasecmp(name, REVOCATION_TABLE) == 0)
			return sqlerr_set(e, "42501", "%s is reserved for the store: a definition cannot name it", name);
	}
	return ERR_OK;
}

/* The same for histories. A virtual table names its own tables after itself, and a planned change evaluates its expressions
 * where HISTORY_FUNCTION exists. */
int admission_check_histories(const struct token *first, const char *stop, struct sqlerr *e)
{
	if (!token_is_word(first, "CREATE") && !token_is_word(first, "ALTER"))
		return ERR_OK;
	for (struct token t = *first; t.kind != TOKEN_END; t = token_after(&t, stop)) {
		if (t.len < strlen(HISTORY_FUNCTION) || memchr(t.at, '_', t.len) == nullptr)
			continue;
		AUTO(free_local) char *name = mem_alloc(t.len + 2);
		if (!token_value(&t, name, t.len + 1))
			continue;
		bool is_function = strcasecmp(name, HISTORY_FUNCTION) == 0;
		name[strlen(name)] = '_';
		if (is_function || history_table_of(name) != nullptr)
			return sqlerr_set(e, "42501",
			                  "%.*s is reserved for the histories of tables: a definition cannot name it",
			                  (int)strlen(name) - 1, name);
	}
	return ERR_OK;
}

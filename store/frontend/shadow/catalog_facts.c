#include "store/frontend/shadow/catalog_facts.h"

#include "store/frontend/function/call.h"
#include "store/frontend/text/token_step.h"
#include "store/frontend/text/words.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static const char *text_of(sqlite3_value *v)
{
	return sqlite3_value_text(v) != NULL ? (const char *)sqlite3_value_text(v) : "";
}

static void fail(sqlite3_context *ctx, const char *sqlstate, const char *text, const char *name)
{
	struct sqlerr e;

	sqlerr_set(&e, sqlstate, "%s: \"%s\"", text, name);
	call_export(ctx, ERR_SQL, NULL, &e);
}

static const json_t *fact(sqlite3_context *ctx, const char *key)
{
	const struct catalog *c = sqlite3_user_data(ctx);

	return c->session != NULL ? json_object_get(c->session->facts, key) : NULL;
}

/* mha_fact(key) */
static void fact_function(sqlite3_context *ctx, int, sqlite3_value **args)
{
	const json_t *value = fact(ctx, text_of(args[0]));

	if (json_is_integer(value))
		sqlite3_result_int64(ctx, json_integer_value(value));
	else if (json_is_string(value))
		sqlite3_result_text(ctx, json_string_value(value), -1, SQLITE_TRANSIENT);
	else if (value != NULL)
		sqlite3_result_text(ctx, json_dumps(value, JSON_COMPACT), -1, free);
}

/* --- sizes --- */

/* mha_size(key of the fact, name). What has no pages has the size 0. */
static void size_function(sqlite3_context *ctx, int, sqlite3_value **args)
{
	const json_t *sizes = fact(ctx, text_of(args[0])), *size = json_object_get(sizes, text_of(args[1]));

	if (sizes == NULL)
		fail(ctx, "0A000", "a size is not available in this statement", text_of(args[1]));
	else if (size == NULL && strcmp(text_of(args[0]), SHADOW_DATABASE_SIZES) == 0)
		fail(ctx, "3D000", "database does not exist", text_of(args[1]));
	else
		sqlite3_result_int64(ctx, json_integer_value(size));
}

/* A unit is used up to 10,240 of it, before or after rounding. */
static void pretty_function(sqlite3_context *ctx, int, sqlite3_value **args)
{
	static const char *const units[] = {"kB", "MB", "GB", "TB", "PB"};
	int64_t bytes = sqlite3_value_int64(args[0]), halves = bytes / 512;
	size_t unit = 0;
	char text[40];

	if (sqlite3_value_type(args[0]) == SQLITE_NULL)
		return;
	while (unit < 4 && llabs(halves) >= 2 * 10240 - 1) {
		halves /= 1024;
		unit++;
	}
	if (bytes > -10240 && bytes < 10240)
		snprintf(text, sizeof(text), "%" PRId64 " bytes", bytes);
	else
		snprintf(text, sizeof(text), "%" PRId64 " %s", (halves + (halves < 0 ? -1 : 1)) / 2, units[unit]);
	sqlite3_result_text(ctx, text, -1, SQLITE_TRANSIENT);
}

/* --- privileges --- */

/* The least right that gives one of the privileges in a list. Nobody but an administrator can grant. -1: one is unknown. */
static int needed_right(const char *list)
{
	static const char *const reads[] = {"SELECT", "USAGE", "CONNECT", "EXECUTE"};
	static const char *const writes[] = {"INSERT", "UPDATE", "DELETE", "TRUNCATE", "REFERENCES", "TRIGGER", "CREATE"};
	struct words w = words_start(list, 0);
	int least = SHADOW_NOBODY;

	do {
		bool is_read = token_is_one_of(&w.t, reads, countof(reads));
		int right = is_read ? SHADOW_READ : SHADOW_WRITE;

		if (token_is_word(&w.t, "TEMP") || token_is_word(&w.t, "TEMPORARY"))
			right = SHADOW_NOBODY;
		else if (!is_read && !token_is_one_of(&w.t, writes, countof(writes)))
			return -1;
		words_next(&w);
		if (words_eat(&w, "WITH GRANT OPTION") && right < SHADOW_ADMIN)
			right = SHADOW_ADMIN;
		least = right < least ? right : least;
	} while (words_eat_symbol(&w, ','));
	return w.t.kind == TOKEN_END ? least : -1;
}

/* mha_right(user, database): the session's own if user is NULL. */
static void right_function(sqlite3_context *ctx, int, sqlite3_value **args)
{
	const struct catalog *c = sqlite3_user_data(ctx);
	const char *user = text_of(args[0]), *database = text_of(args[1]);
	const json_t *rights = NULL;

	if (c->session != NULL && (sqlite3_value_type(args[0]) == SQLITE_NULL || strcmp(user, c->session->user) == 0))
		rights = fact(ctx, SHADOW_OWN_RIGHTS);
	else
		rights = json_object_get(fact(ctx, SHADOW_RIGHTS), user);
	if (rights == NULL)
		fail(ctx, "42704", "role does not exist", user);
	else if (json_object_get(rights, database) == NULL)
		fail(ctx, "3D000", "database does not exist", database);
	else
		sqlite3_result_int64(ctx, json_integer_value(json_object_get(rights, database)));
}

/* mha_needed_right(privileges) */
static void needed_right_function(sqlite3_context *ctx, int, sqlite3_value **args)
{
	int right = needed_right(text_of(args[0]));

	if (right < 0)
		fail(ctx, "22023", "unrecognized privilege type", text_of(args[0]));
	else
		sqlite3_result_int(ctx, right);
}

/* mha_lists(privileges, privilege): it is among them, without the grant option. */
static void lists_function(sqlite3_context *ctx, int, sqlite3_value **args)
{
	struct words w = words_start(text_of(args[0]), 0);
	bool is_listed = false;

	do {
		is_listed |= words_eat(&w, text_of(args[1])) && words_at_item_end(&w);
		words_skip_item(&w);
	} while (words_eat_symbol(&w, ','));
	sqlite3_result_int(ctx, is_listed);
}

static const struct {
	const char *name;
	int args;
	void (*run)(sqlite3_context *ctx, int n, sqlite3_value **args);
} functions[] = {
        {"mha_fact", 1, fact_function},   {"mha_size", 2, size_function},   {"pg_size_pretty", 1, pretty_function},
        {"mha_lists", 2, lists_function}, {"mha_right", 2, right_function}, {"mha_needed_right", 1, needed_right_function},
};
#define FUNCTION_COUNT (countof(functions))

void catalog_facts_add(struct catalog *c)
{
	for (size_t i = 0; i < FUNCTION_COUNT; i++)
		sqlite3_create_function(c->db, functions[i].name, functions[i].args, SQLITE_UTF8, c, functions[i].run, NULL,
		                        NULL);
}

bool catalog_facts_have(const char *function)
{
	for (size_t i = 0; i < FUNCTION_COUNT; i++)
		if (strcasecmp(function, functions[i].name) == 0)
			return true;
	return false;
}

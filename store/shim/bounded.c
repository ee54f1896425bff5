#include "store/shim/bounded.h"

#include "core/base/str.h"

#include <stdcountof.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define COMPARISONS_MAX 200000000 /* about a second */

struct builtin {
	const char *name;
	const char *(*check)(sqlite3_value **args); /* the reason for a refusal, or NULL */
};

/* One for each function of a connection. */
struct forwarder {
	const struct builtin *builtin;
	sqlite3 *db; /* opened by the first call */
	sqlite3_stmt *stmt;
};

/* At least the number of its members. */
static int64_t count_members(sqlite3_value *document)
{
	const char *at;
	int64_t count = 0;

	if (sqlite3_value_type(document) != SQLITE_TEXT) /* reading a blob as text would change its type */
		return sqlite3_value_bytes(document) / 4;
	for (at = (const char *)sqlite3_value_text(document); at != NULL && (at = strchr(at, ':')) != NULL; at++)
		count++;
	return count;
}

/* SQLite compares each member of the patch with each member of the target, which grows meanwhile. */
static const char *check_json_patch(sqlite3_value **args)
{
	int64_t target = count_members(args[0]), patch = count_members(args[1]);

	if (target * patch <= COMPARISONS_MAX && patch * patch / 2 <= COMPARISONS_MAX)
		return NULL;
	return "json_patch() would compare more than 200 million pairs of members: apply smaller patches";
}

static const char *check_unhex(sqlite3_value **args)
{
	if ((int64_t)sqlite3_value_bytes(args[0]) * sqlite3_value_bytes(args[1]) <= COMPARISONS_MAX)
		return NULL;
	return "unhex() would compare more than 200 million pairs of characters: remove the separators with replace()";
}

static int prepare(struct forwarder *f)
{
	struct buf sql = {0};
	int rc = SQLITE_OK;

	if (f->stmt != NULL)
		return SQLITE_OK;
	if (f->db == NULL)
		rc = sqlite3_open_v2(":memory:", &f->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL);
	if (rc != SQLITE_OK) {
		sqlite3_close(f->db);
		f->db = NULL;
		return rc;
	}
	buf_printf(&sql, "SELECT %s(?, ?)", f->builtin->name);
	rc = sqlite3_prepare_v2(f->db, sql.data, -1, &f->stmt, NULL);
	buf_done(&sql);
	return rc;
}

static void forward(sqlite3_context *ctx, int count, sqlite3_value **args)
{
	struct forwarder *f = sqlite3_user_data(ctx);
	const char *refusal = f->builtin->check(args);
	int rc = refusal != NULL ? SQLITE_TOOBIG : prepare(f);

	if (rc != SQLITE_OK) {
		sqlite3_result_error(ctx, refusal != NULL ? refusal : sqlite3_errstr(rc), -1);
		sqlite3_result_error_code(ctx, rc);
		return;
	}
	sqlite3_limit(f->db, SQLITE_LIMIT_LENGTH, sqlite3_limit(sqlite3_context_db_handle(ctx), SQLITE_LIMIT_LENGTH, -1));
	for (int i = 0; rc == SQLITE_OK && i < count; i++)
		rc = sqlite3_bind_value(f->stmt, i + 1, args[i]);
	if (rc == SQLITE_OK && (rc = sqlite3_step(f->stmt)) == SQLITE_ROW) {
		sqlite3_result_value(ctx, sqlite3_column_value(f->stmt, 0));
	} else {
		sqlite3_result_error(ctx, sqlite3_errmsg(f->db), -1);
		sqlite3_result_error_code(ctx, rc);
	}
	sqlite3_reset(f->stmt);
	sqlite3_clear_bindings(f->stmt);
}

static void forwarder_free(void *arg)
{
	struct forwarder *f = arg;

	sqlite3_finalize(f->stmt);
	sqlite3_close(f->db);
	free(f);
}

int bounded_register(sqlite3 *db)
{
	static const struct builtin builtins[] = {{"json_patch", check_json_patch},
	                                          {"jsonb_patch", check_json_patch},
	                                          {"unhex", check_unhex}};
	int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS | SQLITE_RESULT_SUBTYPE, rc = SQLITE_OK;

	for (size_t i = 0; rc == SQLITE_OK && i < countof(builtins); i++) {
		struct forwarder *f = mem_alloc(sizeof(*f));

		f->builtin = &builtins[i];
		rc = sqlite3_create_function_v2(db, builtins[i].name, 2, flags, f, forward, NULL, NULL, forwarder_free);
	}
	return rc;
}

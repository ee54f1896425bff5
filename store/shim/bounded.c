#include "store/shim/bounded.h"

#include "core/base/str.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define REPEATS_MAX     ((int64_t)64 << 20) /* the longest value */
#define COMPARISONS_MAX 200000000           /* about a second */

struct builtin {
	const char *name;
	int arg_count;
	const char *(*check)(int count, sqlite3_value **args); /* the reason for a refusal, or NULL */
};

/* One for each function of a connection. */
struct forwarder {
	const struct builtin *builtin;
	sqlite3 *db;        /* opened by the first call */
	sqlite3_stmt *stmt; /* of the last call */
};

/* A width or a precision: digits, or an asterisk that takes an argument. SQLite cuts either to 32 bits. */
static int64_t read_size(const char **at, int count, sqlite3_value **args, int *next)
{
	uint32_t size = 0;

	if (**at == '*') {
		++*at;
		return *next < count ? llabs(sqlite3_value_int(args[(*next)++])) : 0;
	}
	for (; **at >= '0' && **at <= '9'; ++*at)
		size = size * 10 + (uint32_t)(**at - '0');
	return size & INT32_MAX;
}

/* SQLite 3.40 repeats the character of %.Nc one by one, even after the result has become too long. */
static const char *check_printf(int count, sqlite3_value **args)
{
	const char *at = count > 0 ? (const char *)sqlite3_value_text(args[0]) : NULL;
	int64_t repeats = 0;
	int next = 1;

	while (at != NULL && (at = strchr(at, '%')) != NULL) {
		int64_t precision = 0;

		at += 1 + strspn(at + 1, "-+ #!0,");
		(void)read_size(&at, count, args, &next);
		if (*at == '.') {
			at++;
			precision = read_size(&at, count, args, &next);
		}
		at += strspn(at, "l");
		if (*at == 'c')
			repeats += precision;
		next += *at != '%' && *at != 'n';
		at += *at != '\0';
	}
	return repeats > REPEATS_MAX ? "the result of printf() exceeds 64 MB" : NULL;
}

/* At least the number of its members. */
static int64_t count_colons(sqlite3_value *document)
{
	const char *at = (const char *)sqlite3_value_text(document);
	int64_t count = 0;

	for (; at != NULL && (at = strchr(at, ':')) != NULL; at++)
		count++;
	return count;
}

/* SQLite compares each member of the patch with each member of the target. */
static const char *check_json_patch(int count, sqlite3_value **args)
{
	(void)count;
	if (sqlite3_value_type(args[0]) != SQLITE_TEXT || sqlite3_value_type(args[1]) != SQLITE_TEXT) {
		int64_t members = sqlite3_value_bytes(args[0]) / 4, others = sqlite3_value_bytes(args[1]) / 4;

		if (members * others <= COMPARISONS_MAX) /* reading a blob as text would change its type */
			return NULL;
	}
	if (count_colons(args[0]) * count_colons(args[1]) <= COMPARISONS_MAX)
		return NULL;
	return "json_patch() would compare more than 200 million pairs of members: apply smaller patches";
}

static int prepare(struct forwarder *f, int count)
{
	struct buf sql = {0};
	int rc = SQLITE_OK;

	if (f->stmt != NULL && sqlite3_bind_parameter_count(f->stmt) == count)
		return SQLITE_OK;
	sqlite3_finalize(f->stmt);
	f->stmt = NULL;
	if (f->db == NULL)
		rc = sqlite3_open_v2(":memory:", &f->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_PRIVATECACHE,
		                     NULL);
	if (rc != SQLITE_OK) {
		sqlite3_close(f->db);
		f->db = NULL;
		return rc;
	}
	buf_printf(&sql, "SELECT %s(", f->builtin->name);
	for (int i = 0; i < count; i++)
		buf_puts(&sql, i > 0 ? ", ?" : "?");
	buf_puts(&sql, ")");
	rc = sqlite3_prepare_v2(f->db, sql.data, -1, &f->stmt, NULL);
	buf_done(&sql);
	return rc;
}

static void forward(sqlite3_context *ctx, int count, sqlite3_value **args)
{
	struct forwarder *f = sqlite3_user_data(ctx);
	const char *refusal = f->builtin->check(count, args);
	int rc = refusal != NULL ? SQLITE_TOOBIG : prepare(f, count);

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
	static const struct builtin builtins[] = {{"printf", -1, check_printf},
	                                          {"format", -1, check_printf},
	                                          {"json_patch", 2, check_json_patch}};
	int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS, rc = SQLITE_OK;

#ifdef SQLITE_RESULT_SUBTYPE
	flags |= SQLITE_RESULT_SUBTYPE; /* it marks a text as JSON */
#endif
	for (size_t i = 0; rc == SQLITE_OK && i < sizeof(builtins) / sizeof(builtins[0]); i++) {
		struct forwarder *f = mem_alloc(sizeof(*f));

		f->builtin = &builtins[i];
		rc = sqlite3_create_function_v2(db, builtins[i].name, builtins[i].arg_count, flags, f, forward, NULL, NULL,
		                                forwarder_free);
	}
	return rc;
}

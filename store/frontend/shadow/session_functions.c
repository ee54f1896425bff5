#include "store/frontend/shadow/session_functions.h"

#include "core/base/try.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static const struct {
	const char *name;
	struct shadow_lock call;
} locks[] = {
        {"pg_advisory_lock", {0}},
        {"pg_advisory_lock_shared", {.is_shared = true}},
        {"pg_advisory_xact_lock", {.is_transactional = true}},
        {"pg_advisory_xact_lock_shared", {.is_transactional = true, .is_shared = true}},
        {"pg_try_advisory_lock", {.is_try = true}},
        {"pg_try_advisory_lock_shared", {.is_try = true, .is_shared = true}},
        {"pg_try_advisory_xact_lock", {.is_try = true, .is_transactional = true}},
        {"pg_try_advisory_xact_lock_shared", {.is_try = true, .is_transactional = true, .is_shared = true}},
        {"pg_advisory_unlock", {.action = SHADOW_UNLOCK}},
        {"pg_advisory_unlock_shared", {.action = SHADOW_UNLOCK, .is_shared = true}},
        {"pg_advisory_unlock_all", {.action = SHADOW_UNLOCK_ALL}},
};
#define LOCK_COUNT (countof(locks))

static const struct {
	const char *name;
	unsigned use;
	int args; /* of the placeholder with which the shadow prepares a call; -1: the function exists already */
} replaced[] = {
        {"last_insert_rowid", USES_LAST_ID, -1},
        {"changes", USES_CHANGES, -1},
        {"total_changes", USES_TOTAL_CHANGES, -1},
        {"pg_get_serial_sequence", USES_SEQUENCE, -1},
        {"lastval", USES_SEQUENCE, 0},
        {"currval", USES_SEQUENCE, 1},
        {"nextval", USES_NEXTVAL, 1},
        {"setval", USES_NEXTVAL, 2},
        {"setval", USES_NEXTVAL, 3},
};
#define REPLACED_COUNT (countof(replaced))

struct lock_function {
	const struct catalog *catalog;
	const struct shadow_lock *call;
};

/* The session of the statement that runs; NULL, with an error, if it has none. */
static struct shadow_session *session_of(sqlite3_context *ctx, const struct catalog *c)
{
	if (c->session != NULL && c->session->lock != NULL)
		return c->session;
	sqlite3_result_error(ctx, "locks, signals and notifications are not available in this statement", -1);
	return NULL;
}

/* As in PostgreSQL, one 64-bit key and a pair of 32-bit keys never name the same lock. */
static int read_key(int n, sqlite3_value **args, char *key, struct sqlerr *e)
{
	size_t len = 0;
	int i;

	for (i = 0; i < n; i++) {
		bool is_integer = sqlite3_value_numeric_type(args[i]) == SQLITE_INTEGER;
		int64_t value = sqlite3_value_int64(args[i]);

		if (!is_integer || (n == 2 && (value < INT32_MIN || value > INT32_MAX)))
			return sqlerr_set(e, "22023", "the key of an advisory lock must be one bigint or two integers");
		len += (size_t)snprintf(key + len, SHADOW_LOCK_KEY_SIZE - len, "%" PRId64 ",", value);
	}
	return ERR_OK;
}

static int run_lock(struct shadow_session *s, int n, sqlite3_value **args, struct shadow_lock *call, bool *ret)
{
	TRY(read_key(n, args, call->key, &s->error));
	return s->lock(s->arg, call, ret, &s->error);
}

static void lock_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const struct lock_function *f = sqlite3_user_data(ctx);
	struct shadow_session *s = session_of(ctx, f->catalog);
	struct shadow_lock call = *f->call;
	bool result;

	if (s == NULL ||
	    (n > 0 && (sqlite3_value_type(args[0]) == SQLITE_NULL || sqlite3_value_type(args[n - 1]) == SQLITE_NULL)))
		return;
	if (run_lock(s, n, args, &call, &result) != ERR_OK)
		sqlite3_result_error(ctx, s->error.text, -1);
	else if (call.is_try || call.action == SHADOW_UNLOCK)
		sqlite3_result_int(ctx, result);
	else
		sqlite3_result_text(ctx, "", 0, SQLITE_STATIC); /* void */
}

static void notify_function(sqlite3_context *ctx, int, sqlite3_value **args)
{
	struct shadow_session *s = session_of(ctx, sqlite3_user_data(ctx));
	const char *channel = (const char *)sqlite3_value_text(args[0]), *payload = (const char *)sqlite3_value_text(args[1]);

	if (s == NULL)
		return;
	if (s->notify(s->arg, channel != NULL ? channel : "", payload != NULL ? payload : "", &s->error) != ERR_OK)
		sqlite3_result_error(ctx, s->error.text, -1);
	else
		sqlite3_result_text(ctx, "", 0, SQLITE_STATIC);
}

static void send_signal(sqlite3_context *ctx, sqlite3_value *pid, bool terminates)
{
	struct shadow_session *s = session_of(ctx, sqlite3_user_data(ctx));
	bool exists;

	if (s == NULL || sqlite3_value_type(pid) == SQLITE_NULL)
		return;
	if (sqlite3_value_numeric_type(pid) != SQLITE_INTEGER) {
		sqlerr_set(&s->error, "22023", "the pid of a session must be an integer");
	} else if (s->signal(s->arg, sqlite3_value_int64(pid), terminates, &exists, &s->error) == ERR_OK) {
		sqlite3_result_int(ctx, exists);
		return;
	}
	sqlite3_result_error(ctx, s->error.text, -1);
}

static void cancel_function(sqlite3_context *ctx, int, sqlite3_value **args)
{
	send_signal(ctx, args[0], false);
}

/* The statement always waits until the session has ended, so the optional timeout changes nothing. */
static void terminate_function(sqlite3_context *ctx, int, sqlite3_value **args)
{
	send_signal(ctx, args[0], true);
}

static const json_t *all_sessions(sqlite3_context *ctx)
{
	const struct catalog *c = sqlite3_user_data(ctx);

	return c->session != NULL ? c->session->sessions : NULL;
}

static void sessions_function(sqlite3_context *ctx, int, sqlite3_value **)
{
	if (all_sessions(ctx) != NULL)
		sqlite3_result_text(ctx, json_dumps(all_sessions(ctx), JSON_COMPACT), -1, free);
}

static void blocking_pids_function(sqlite3_context *ctx, int, sqlite3_value **args)
{
	char text[32] = "{}";

	if (sqlite3_value_type(args[0]) == SQLITE_NULL)
		return;
	for (size_t i = 0; i < json_array_size(all_sessions(ctx)); i++) {
		const json_t *row = json_array_get(all_sessions(ctx), i), *blocker = json_object_get(row, "blocker");

		if (blocker != NULL && json_integer_value(json_object_get(row, "pid")) == sqlite3_value_int64(args[0]))
			snprintf(text, sizeof(text), "{%" JSON_INTEGER_FORMAT "}", json_integer_value(blocker));
	}
	sqlite3_result_text(ctx, text, -1, SQLITE_TRANSIENT);
}

static const struct {
	const char *name;
	int args;
	void (*run)(sqlite3_context *ctx, int n, sqlite3_value **args);
} others[] = {
        {"pg_notify", 2, notify_function},
        {"pg_cancel_backend", 1, cancel_function},
        {"pg_terminate_backend", 1, terminate_function},
        {"pg_terminate_backend", 2, terminate_function},
        {"pg_blocking_pids", 1, blocking_pids_function},
        {"mha_sessions", 0, sessions_function},
};
#define OTHER_COUNT (countof(others))

static void placeholder_function(sqlite3_context *ctx, int, sqlite3_value **)
{
	sqlite3_result_error(ctx, "sequence functions are not available in this statement", -1);
}

static void add_lock_function(struct catalog *c, size_t index, int args)
{
	struct lock_function *f = mem_alloc(sizeof(*f));

	*f = (struct lock_function){c, &locks[index].call};
	sqlite3_create_function_v2(c->db, locks[index].name, args, SQLITE_UTF8 | SQLITE_DIRECTONLY, f, lock_function, NULL,
	                           NULL, free);
}

void session_functions_add(struct catalog *c)
{
	const int flags = SQLITE_UTF8 | SQLITE_DIRECTONLY;
	size_t i;

	for (i = 0; i < LOCK_COUNT; i++) {
		add_lock_function(c, i, locks[i].call.action == SHADOW_UNLOCK_ALL ? 0 : 1);
		if (locks[i].call.action != SHADOW_UNLOCK_ALL)
			add_lock_function(c, i, 2);
	}
	for (i = 0; i < OTHER_COUNT; i++)
		sqlite3_create_function(c->db, others[i].name, others[i].args, flags, c, others[i].run, NULL, NULL);
	for (i = 0; i < REPLACED_COUNT; i++)
		if (replaced[i].args >= 0)
			sqlite3_create_function(c->db, replaced[i].name, replaced[i].args, flags, NULL, placeholder_function,
			                        NULL, NULL);
}

bool session_functions_have(const char *name)
{
	size_t i;

	for (i = 0; i < LOCK_COUNT; i++)
		if (strcasecmp(name, locks[i].name) == 0)
			return true;
	for (i = 0; i < OTHER_COUNT; i++)
		if (strcasecmp(name, others[i].name) == 0)
			return true;
	return false;
}

bool session_functions_have_effect(const char *name)
{
	return strcasecmp(name, "set_config") == 0 ||
	       (session_functions_have(name) && strcasecmp(name, "pg_blocking_pids") != 0);
}

unsigned session_functions_use(const char *name)
{
	size_t i;

	for (i = 0; i < REPLACED_COUNT; i++)
		if (strcasecmp(name, replaced[i].name) == 0)
			return replaced[i].use;
	return 0;
}

#include "store/frontend/shadow/volatile_calls.h"

#include "store/frontend/function/function.h"
#include "store/frontend/shadow/objects.h"
#include "store/frontend/shadow/session_functions.h"
#include "store/frontend/text/token_step.h"

#include <sqlite3.h>
#include <stdcountof.h>
#include <string.h>

bool volatile_calls_have_effect(const char *name)
{
	return session_functions_have_effect(name) || session_functions_use(name) == USES_NEXTVAL;
}

/* The translation of each function contains exactly one of these names, so randomblob() is not among them. */
bool volatile_calls_include(const char *name)
{
	static const char *const names[] = {"random", "gen_random_uuid", "uuid_generate_v4", "clock_timestamp",
	                                    (FUNCTION_PREFIX "clock")};

	return volatile_calls_have_effect(name) ||
	       token_is_one_of(&(struct token){TOKEN_WORD, name, strlen(name)}, names, countof(names));
}

struct volatile_calls volatile_calls_in(const char *sql)
{
	const char *end = sql + strlen(sql);
	struct volatile_calls calls = {0};
	struct token next;
	char name[40];

	for (struct token t = token_next_solid(sql, end); t.kind != TOKEN_END; t = next) {
		next = token_after(&t, end);
		if (t.kind == TOKEN_WORD && token_is_symbol(&next, '(') && token_value(&t, name, sizeof(name)))
			calls.count += volatile_calls_include(name);
		calls.count += token_is_word(&t, VOLATILE_VIEW_ALIAS);
	}
	return calls;
}

static int view_cb(void *arg, int action, const char *, const char *function, const char *, const char *context)
{
	struct volatile_calls *calls = arg;

	calls->count += action == SQLITE_FUNCTION && (volatile_calls_include(function) || strcmp(function, "randomblob") == 0);
	calls->is_joined |= context != NULL && strcmp(context, VOLATILE_JOINED_NAME) == 0;
	return SQLITE_OK;
}

struct volatile_calls volatile_calls_of_view(struct shadow *sh, const char *view)
{
	struct volatile_calls calls = {0};

	objects_visit_view(sh, view, view_cb, &calls);
	return calls;
}

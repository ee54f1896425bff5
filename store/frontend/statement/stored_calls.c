#include "store/frontend/statement/stored_calls.h"

#include "core/base/try.h"
#include "store/frontend/shadow/catalog.h"
#include "store/frontend/shadow/objects.h"
#include "store/frontend/shadow/session_functions.h"
#include "store/frontend/text/table_def.h"
#include "store/frontend/text/token_step.h"
#include "store/frontend/text/words.h"

#include <stdcountof.h>
#include <string.h>

/* w is at a word, which `before` precedes. INTO t (a) and WITH t (a) AS (...) name a table. */
static bool is_call(const struct token *before, struct words w)
{
	words_next(&w);
	if (!token_is_symbol(&w.t, '(') || token_is_word(before, "INTO"))
		return false;
	(void)words_skip(&w);
	if (!words_eat(&w, "AS"))
		return true;
	return !token_is_symbol(&w.t, '(') && !token_is_word(&w.t, "NOT") && !token_is_word(&w.t, "MATERIALIZED");
}

/* SQLite does not reserve these words. */
static bool is_column_of_any_table(struct shadow *sh, const char *name)
{
	json_auto_t *objects = objects_list(sh);
	uint32_t oid;

	for (size_t i = 0; i < json_array_size(objects); i++)
		if (shadow_column(sh, def_text(json_array_get(objects, i), "name"), name, &oid) == 1)
			return true;
	return false;
}

static bool needs_session(struct shadow *sh, const struct token *before, struct words w, const char *name)
{
	static const char *const values[] = {"current_user", "session_user", "current_role", "current_catalog"};

	if (token_is_symbol(before, '.') || token_is_word(before, "AS"))
		return false;
	if (is_call(before, w))
		return catalog_has_function(name) || (session_functions_use(name) & (USES_SEQUENCE | USES_NEXTVAL)) != 0;
	return token_is_one_of(&w.t, values, countof(values)) && !is_column_of_any_table(sh, name);
}

static int check_words(struct shadow *sh, struct words w, const char *where, struct sqlerr *e)
{
	char name[64];

	for (struct token before = {}; w.t.kind != TOKEN_END; before = w.t, words_next(&w)) {
		if (w.t.kind != TOKEN_WORD || !token_value(&w.t, name, sizeof(name)) || !needs_session(sh, &before, w, name))
			continue;
		sqlerr_set(e, "0A000", "%s cannot be used in %s", name, where);
		sqlerr_hint(e,
		            "Its value belongs to the session: query it, and pass it as a parameter. A table's history records "
		            "the user of each change.");
		return ERR_SQL;
	}
	return ERR_OK;
}

int stored_calls_check(struct shadow *sh, const struct statement *st, struct sqlerr *e)
{
	struct words w = words_start(st->sql, 0);

	if (strcmp(st->tag, "CREATE TRIGGER") == 0) {
		if (!words_seek(&w, "ON"))
			return ERR_OK;
		words_next(&w);
		words_next(&w); /* the table */
		return check_words(sh, w, "a trigger", e);
	}
	while (words_seek(&w, "DEFAULT")) {
		words_next(&w);

		struct words value = w;
		struct token last = words_skip(&w);
		value.end = last.at + last.len;
		TRY(check_words(sh, value, "a default", e));
	}
	return ERR_OK;
}

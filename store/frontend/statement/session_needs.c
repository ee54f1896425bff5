#include "store/frontend/statement/session_needs.h"

#include "store/dq/names.h"
#include "store/frontend/shadow/objects.h"
#include "store/frontend/statement/stored_calls.h"
#include "store/frontend/text/table_def.h"
#include "store/frontend/text/token_step.h"

#include <stdint.h>
#include <string.h>
#include <strings.h>

static enum shadow_slot read_locking_clause(struct words w)
{
	static const char *const strengths[] = {"UPDATE", "SHARE", "NO", "KEY"};
	enum shadow_slot slot = SLOT_ANY;

	while (w.t.kind != TOKEN_END) {
		if (slot != SLOT_ANY && token_is_word(&w.t, "NOWAIT"))
			return SLOT_NOWAIT;
		if (!words_eat(&w, "FOR"))
			words_next(&w);
		else if (token_is_one_of(&w.t, strengths, 4))
			slot = SLOT_HELD;
	}
	return slot;
}

/* --- the key of an INSERT --- */

/* The key's position in the column list; SIZE_MAX: it is not listed. */
static size_t read_columns(struct words *w, const char *key)
{
	size_t position = SIZE_MAX, i = 0;

	do {
		json_t *name;

		words_next(w);
		name = def_name(&w->t, false);
		if (strcasecmp(json_string_value(name), key) == 0 || token_is_word(&w->t, "rowid"))
			position = i;
		json_decref(name);
		words_skip_item(w);
		i++;
	} while (token_is_symbol(&w->t, ','));
	words_next(w);
	return position;
}

static enum shadow_key read_row(struct words *w, size_t position)
{
	enum shadow_key key = KEY_UNKNOWN;
	size_t i = 0;

	do {
		words_next(w);
		if (i++ == position && (token_is_word(&w->t, "DEFAULT") || token_is_word(&w->t, "NULL")))
			key = KEY_GENERATED;
		else if (i - 1 == position && (w->t.kind == TOKEN_NUMBER || w->t.kind == TOKEN_STRING))
			key = KEY_GIVEN;
		words_skip_item(w);
	} while (token_is_symbol(&w->t, ','));
	words_next(w);
	return key;
}

static enum shadow_key read_key(struct words w, const struct auto_key *key, bool *ret_overrides)
{
	size_t position = key->position;
	enum shadow_key first;

	for (; w.t.kind != TOKEN_END && !token_is_word(&w.t, "INTO"); words_next(&w))
		if (token_depth(&w.t) > 0)
			w.t = token_closing(w.t, w.end);
	do { /* INTO, a dot or AS, and the name behind it */
		words_next(&w);
		words_next(&w);
	} while (token_is_symbol(&w.t, '.') || token_is_word(&w.t, "AS"));
	if (token_depth(&w.t) > 0) {
		struct token inside = token_after(&w.t, w.end);

		position = token_is_select(&inside) ? position : read_columns(&w, key->column);
	}
	*ret_overrides = words_eat(&w, "OVERRIDING") && words_eat(&w, "SYSTEM") && words_eat(&w, "VALUE");
	if (position == SIZE_MAX || token_is_word(&w.t, "DEFAULT"))
		return KEY_GENERATED;
	if (!words_eat(&w, "VALUES"))
		return KEY_UNKNOWN;
	for (first = read_row(&w, position); token_is_symbol(&w.t, ',');) {
		words_next(&w);
		if (read_row(&w, position) != first)
			return KEY_UNKNOWN;
	}
	return first;
}

int session_needs_read(struct shadow *sh, const struct statement_context *cx, const char *sql, size_t len, struct statement *st,
                       struct sqlerr *e)
{
	struct words w = {token_next_solid(sql, sql + len), sql + len};
	const char *table = names_first(st->info.tables);
	struct auto_key key;
	enum shadow_key written;
	bool overrides;

	if (st->info.is_ddl && !st->info.is_local)
		return stored_calls_check(sh, st, e);
	if (st->info.is_local || st->info.slot == SLOT_HELD)
		return ERR_OK;
	if (strcmp(st->tag, "INSERT 0") != 0) {
		st->info.slot = read_locking_clause(w);
		if (st->info.slot == SLOT_HELD && !st->info.is_readonly)
			st->info.slot = SLOT_ANY; /* it holds the slot anyway */
		return ERR_OK;
	}
	if (table == NULL || !objects_auto_key(sh, table, &key))
		return ERR_OK;
	written = read_key(w, &key, &overrides);
	if (st->typing == NULL) /* else the translator has told it */
		st->info.key = written;
	if (!key.is_always || overrides || cx->is_copy || written == KEY_GENERATED)
		return ERR_OK;
	sqlerr_set(e, "428C9", "cannot insert a non-DEFAULT value into column \"%s\"", key.column);
	sqlerr_hint(e, "It is an identity column defined as GENERATED ALWAYS.");
	return ERR_SQL;
}

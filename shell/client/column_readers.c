/* Names are not resolved, so every mention counts, except in the few places that are known to be safe. */
#include "shell/client/column_readers.h"

#include "core/base/str.h"
#include "core/sql/token.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define VIEW_DEPTH_MAX 32

/* A walk over a definition, with the neighbours of the token t. */
struct walk {
	struct token before; /* what precedes t and its qualifier */
	struct token last, t, next;
	const char *end;
	int depth;
};

enum use { USE_NONE, USE_PASSES, USE_READS };

static struct walk walk_start(const char *sql)
{
	const char *end = sql + strlen(sql);

	return (struct walk){.next = token_next_solid(sql, end), .end = end};
}

static bool step(struct walk *w)
{
	w->last = w->t;
	w->t = w->next;
	w->next = token_next_solid(w->t.at + w->t.len, w->end);
	if (!token_is_symbol(&w->t, '.') && !token_is_symbol(&w->last, '.'))
		w->before = w->last;
	w->depth += token_is_symbol(&w->t, '(') - token_is_symbol(&w->t, ')');
	return w->t.kind != TOKEN_END;
}

/* SQLite also takes a string for a name. */
static bool is_named(const struct token *t, const char *name)
{
	char *value = mem_alloc(t->len + 1);
	bool is_same = token_value(t, value, t->len + 1) && strcasecmp(value, name) == 0;

	free(value);
	return is_same;
}

static bool mentions(const char *sql, const char *name)
{
	if (strpbrk(name, "\"'`") == nullptr && strcasestr(sql, name) == nullptr)
		return false;
	for (struct walk w = walk_start(sql); step(&w);)
		if (is_named(&w.t, name))
			return true;
	return false;
}

static bool begins_item(const struct walk *w)
{
	return token_is_symbol(&w->before, '(') || token_is_symbol(&w->before, ',');
}

static bool is_null_test(const struct walk *w)
{
	struct walk ahead = *w;

	if ((w->before.kind == TOKEN_SYMBOL && !begins_item(w)) || !token_is_word(&w->next, "IS"))
		return false;
	(void)step(&ahead);
	if (token_is_word(&ahead.next, "NOT"))
		(void)step(&ahead);
	return token_is_word(&ahead.next, "NULL");
}

static bool is_value_of(const struct walk *w, const char *column)
{
	return is_named(&w->t, column) && !token_is_symbol(&w->next, '.') && !is_null_test(w);
}

static bool is_star(const struct walk *w)
{
	return token_is_symbol(&w->t, '*') && (token_is_symbol(&w->before, ',') || token_is_word(&w->before, "SELECT") ||
	                                       token_is_word(&w->before, "DISTINCT") || token_is_word(&w->before, "ALL"));
}

static bool generates_from(const char *table_sql, const char *column)
{
	bool is_generated = false;

	for (struct walk w = walk_start(table_sql); step(&w);) {
		if (w.depth == 1)
			is_generated = token_is_word(&w.t, "AS");
		else if (is_generated && is_value_of(&w, column))
			return true;
	}
	return false;
}

/* A key that is the column itself follows its values. */
static bool index_reads(const char *sql, const char *column)
{
	bool is_behind_names = false;

	for (struct walk w = walk_start(sql); step(&w);) {
		bool ends_key = token_is_symbol(&w.next, ',') || token_is_symbol(&w.next, ')') ||
		                token_is_word(&w.next, "ASC") || token_is_word(&w.next, "DESC") ||
		                token_is_word(&w.next, "COLLATE");

		if (token_is_word(&w.t, "WHERE"))
			w.depth++; /* nothing in the condition is a key */
		is_behind_names |= w.depth > 0;
		if (is_behind_names && is_value_of(&w, column) && !(w.depth == 1 && begins_item(&w) && ends_key))
			return true;
	}
	return false;
}

/* One SELECT that neither renames nor compares its results. */
static bool is_plain_view(const char *sql)
{
	bool is_sorted = false;
	int selects = 0;

	for (struct walk w = walk_start(sql); step(&w);) {
		selects += token_is_word(&w.t, "SELECT") || token_is_word(&w.t, "VALUES");
		is_sorted |= token_is_word(&w.t, "BY");
		if ((selects == 0 && w.depth > 0) || token_is_word(&w.t, "DISTINCT") || (is_sorted && w.t.kind == TOKEN_NUMBER))
			return false;
	}
	return selects == 1;
}

/* Of a view, a trigger or a virtual table. A plain view passes the column on under its name. */
static enum use use_in(const char *sql, bool is_view, const char *table, const char *column)
{
	bool is_result = is_view && is_plain_view(sql);
	enum use use = USE_NONE;

	for (struct walk w = walk_start(sql); step(&w);) {
		bool is_whole_item = (token_is_word(&w.before, "SELECT") || token_is_symbol(&w.before, ',')) &&
		                     (token_is_word(&w.next, "FROM") || token_is_symbol(&w.next, ','));

		is_result &= !token_is_word(&w.t, "FROM");
		if (token_is_word(&w.t, "NATURAL") || (token_is_word(&w.before, "IN") && is_named(&w.t, table)))
			return USE_READS;
		if (token_is_word(&w.before, "SET") || !(is_star(&w) || is_value_of(&w, column)))
			continue;
		if (!is_result || w.depth > 0 || !is_whole_item)
			return USE_READS;
		use = USE_PASSES;
	}
	return use;
}

static const char *field(const json_t *row, size_t i)
{
	return json_string_value(json_array_get(row, i));
}

/* NOLINTNEXTLINE(misc-no-recursion): to VIEW_DEPTH_MAX */
static const char *find(const json_t *rows, const char *table, const char *column, int depth)
{
	for (size_t i = 0; i < json_array_size(rows); i++) {
		const json_t *row = json_array_get(rows, i);
		const char *kind = field(row, 0), *title = field(row, 1), *owner = field(row, 2), *text = field(row, 3);
		bool is_own = strcasecmp(owner, table) == 0, is_view = strcmp(kind, "view") == 0;
		const char *reader = nullptr;

		if (is_view || strcmp(kind, "trigger") == 0 || strncmp(text, "CREATE VIRTUAL ", 15) == 0) {
			enum use use =
			        (is_view && is_own) || !mentions(text, table) ? USE_NONE : use_in(text, is_view, table, column);

			if (use == USE_PASSES && depth < VIEW_DEPTH_MAX)
				reader = find(rows, owner, column, depth + 1);
			else if (use != USE_NONE)
				reader = title;
		} else if (!is_own) {
			continue;
		} else if (strcmp(kind, "table") == 0) {
			reader = generates_from(text, column) ? "a generated column" : nullptr;
		} else if (strcmp(kind, "index") == 0) {
			reader = index_reads(text, column) ? title : nullptr;
		} else if (strcasecmp(text, column) == 0) {
			reader = title;
		}
		if (reader != nullptr)
			return reader;
	}
	return nullptr;
}

void readers_add(json_t *rows, const char *kind, const char *title, const char *table, const char *text)
{
	json_array_append_new(rows, json_pack("[o, o, o, o]", json_string_nocheck(kind), json_string_nocheck(title),
	                                      json_string_nocheck(table), json_string_nocheck(text)));
}

const char *readers_find(const json_t *rows, const char *table, const char *column)
{
	return find(rows, table, column, 0);
}

#include "store/frontend/text/table_part.h"

#include "store/frontend/text/note.h"
#include "store/frontend/text/table_def.h"
#include "store/frontend/text/token_step.h"

#include <fnmatch.h>
#include <string.h>

static json_t *span(const char *at, const char *stop)
{
	return json_stringn_nocheck(at, stop > at ? (size_t)(stop - at) : 0);
}

/* --- where a clause ends --- */

static bool starts_part(const struct token *before, const struct words *w)
{
	static const char *const always[] = {"CONSTRAINT", "PRIMARY", "UNIQUE", "CHECK", "FOREIGN", "COLLATE", "REFERENCES"};
	static const char *const before_null[] = {"SET", "NOT", "DEFAULT", "IS"};
	struct token next = token_after(&w->t, w->end);

	if (token_is_word(&w->t, "DEFAULT"))
		return !token_is_word(before, "SET") && !token_is_word(before, "BY");
	if (token_is_word(&w->t, "NULL"))
		return !token_is_one_of(before, before_null, 4);
	if (token_is_word(&w->t, "NOT"))
		return token_is_word(&next, "NULL") && !token_is_word(before, "IS");
	if (token_is_word(&w->t, "GENERATED"))
		return token_is_word(&next, "ALWAYS") || token_is_word(&next, "BY");
	if (token_is_word(&w->t, "AS"))
		return !token_is_word(before, "ALWAYS") && !token_is_word(before, "DEFAULT");
	return token_is_one_of(&w->t, always, 7);
}

/* Move to the next clause, past `count` tokens at least; a group in parentheses is one. Returns the end of the last token. */
static const char *skip_part(struct words *w, unsigned count)
{
	struct token before = {.at = w->t.at};

	while (!words_at_item_end(w) && (count > 0 || !starts_part(&before, w))) {
		before = words_skip(w);
		count -= count > 0 ? 1 : 0;
	}
	return before.at + before.len;
}

json_t *table_part_read_type(struct words *w)
{
	const char *start = w->t.at;

	return span(start, skip_part(w, 0));
}

/* --- what it says --- */

/* (a, "b c" COLLATE x DESC) gives ["a", "b c"]. What follows a name is the part's rest. */
static void read_names(struct words *w, json_t *part, const char *key, bool folds)
{
	json_t *names = json_array();

	do {
		words_next(w);
		json_array_append_new(names, def_name(&w->t, folds));
		for (words_next(w); !words_at_item_end(w); (void)skip_part(w, 1))
			json_object_set_new(part, "rest", span(w->t.at, w->t.at + w->t.len));
	} while (token_is_symbol(&w->t, ','));
	words_next(w);
	json_object_set_new(part, key, names);
}

static void read_group(struct words *w, json_t *part)
{
	struct token close = token_closing(w->t, w->end), first = token_after(&w->t, w->end), last = w->t, t;

	if (!token_is_symbol(&w->t, '('))
		return;
	for (t = first; t.at < close.at; t = token_after(&t, w->end))
		last = t;
	json_object_set_new(part, "expr", span(first.at, last.at + last.len));
	w->t = token_after(&close, w->end);
}

static void read_action(struct words *w, json_t *part, const char *key)
{
	def_set(part, key,
	        words_eat(w, "CASCADE")       ? "c"
	        : words_eat(w, "RESTRICT")    ? "r"
	        : words_eat(w, "SET NULL")    ? "n"
	        : words_eat(w, "SET DEFAULT") ? "d"
	        : words_eat(w, "NO ACTION")   ? "a"
	                                      : "?");
}

static bool read_reference_option(struct words *w, json_t *part)
{
	if (words_eat(w, "ON DELETE"))
		read_action(w, part, "delete");
	else if (words_eat(w, "ON UPDATE"))
		read_action(w, part, "update");
	else if (words_eat(w, "MATCH FULL"))
		def_set(part, "match", "full");
	else if (words_eat(w, "DEFERRABLE"))
		json_object_set_new(part, "deferrable", json_integer(1));
	else if (words_eat(w, "INITIALLY DEFERRED"))
		json_object_set_new(part, "deferred", json_integer(1));
	else
		return words_eat(w, "MATCH SIMPLE") || words_eat(w, "NOT DEFERRABLE") || words_eat(w, "INITIALLY IMMEDIATE");
	return true;
}

static void read_reference(struct words *w, json_t *part, bool folds)
{
	json_object_set_new(part, "table", def_name(&w->t, folds));
	words_next(w);
	if (token_is_symbol(&w->t, '.')) {
		json_object_set(part, "schema", json_object_get(part, "table"));
		words_next(w);
		json_object_set_new(part, "table", def_name(&w->t, folds));
		words_next(w);
	}
	if (token_is_symbol(&w->t, '('))
		read_names(w, part, "refs", folds);
	def_set(part, "update", "a");
	def_set(part, "delete", "a");
	while (read_reference_option(w, part))
		;
}

void table_part_eat_storage(struct words *w)
{
	struct words after = *w;
	char name[64];

	if (!words_eat(&after, "WITH") || !words_eat_symbol(&after, '('))
		return;
	do {
		words_read_setting(&after, name, sizeof(name));
		if (fnmatch("@(fillfactor|deduplicate_items|parallel_workers|?(toast.)autovacuum_*)", name,
		            FNM_EXTMATCH | FNM_CASEFOLD) != 0)
			return;
		if (words_eat_symbol(&after, '='))
			words_next(&after);
	} while (words_eat_symbol(&after, ','));
	if (words_eat_symbol(&after, ')'))
		*w = after;
}

static const char *read_key(struct words *w, json_t *part, const char *type, bool folds)
{
	if (token_is_symbol(&w->t, '(') && json_object_get(part, "column") == NULL)
		read_names(w, part, "columns", folds);
	if (type[0] != 'f') {
		table_part_eat_storage(w);
		(void)words_eat(w, "NOT DEFERRABLE");
		(void)words_eat(w, "INITIALLY IMMEDIATE");
	} else if (json_object_get(part, "column") != NULL || words_eat(w, "REFERENCES")) {
		read_reference(w, part, folds);
	}
	return type;
}

static const char *read_generated(struct words *w, json_t *part)
{
	bool is_identity;

	if (words_eat(w, "GENERATED"))
		def_set(part, "auto", words_eat(w, "ALWAYS") ? "always" : words_eat(w, "BY DEFAULT") ? "default" : "");
	if (!words_eat(w, "AS"))
		return "?";
	is_identity = words_eat(w, "IDENTITY");
	read_group(w, part);
	return is_identity ? "i" : "g";
}

/* w covers this clause alone. Returns its type. */
static const char *read_clause(struct words *w, json_t *part, bool folds)
{
	bool is_default = token_is_word(&w->t, "DEFAULT"), is_column = json_object_get(part, "column") != NULL;

	if (words_eat(w, "PRIMARY KEY"))
		return read_key(w, part, !folds && def_is(part, "name", TABLE_DEF_COUNTER) ? "s" : "p", folds);
	if ((size_t)(w->end - w->t.at) > strlen(TABLE_DEF_UNIQUE_KEY) &&
	    memcmp(w->t.at, TABLE_DEF_UNIQUE_KEY, strlen(TABLE_DEF_UNIQUE_KEY)) == 0 && words_eat(w, "UNIQUE"))
		return read_key(w, part, "p", folds);
	if (words_eat(w, "UNIQUE"))
		return read_key(w, part, "u", folds);
	if (is_column ? words_eat(w, "REFERENCES") : words_eat(w, "FOREIGN KEY"))
		return read_key(w, part, "f", folds);
	if (words_eat(w, "CHECK")) {
		json_object_del(part, "columns");
		read_group(w, part);
		return "c";
	}
	if (!is_column)
		return "?";
	if (words_eat(w, "DEFAULT") || words_eat(w, "COLLATE")) {
		json_object_set_new(part, "expr", span(w->t.at, w->end));
		w->t = token_next(w->end, w->end);
		return is_default ? "d" : "l";
	}
	return words_eat(w, "NOT NULL") ? "n" : words_eat(w, "NULL") ? "0" : read_generated(w, part);
}

json_t *table_part_read(struct words *w, json_t *column, bool folds)
{
	json_t *part = json_object();
	struct words clause;

	while (words_eat(w, "CONSTRAINT") && !words_at_item_end(w)) {
		json_object_set_new(part, "name", def_name(&w->t, folds));
		json_object_set_new(part, "note", note_read(&w->t, w->end));
		words_next(w);
	}
	if (words_at_item_end(w)) {
		json_decref(part);
		return NULL;
	}
	if (column != NULL) {
		json_object_set(part, "column", column);
		json_object_set_new(part, "columns", json_pack("[O]", column));
	}
	clause.t = w->t;
	clause.end = skip_part(w, token_is_word(&w->t, "FOREIGN") ? 4 : 1); /* FOREIGN KEY (...) REFERENCES */
	json_object_set_new(part, "text", span(clause.t.at, clause.end));
	def_set(part, "type", read_clause(&clause, part, folds));
	if (clause.t.kind != TOKEN_END)
		json_object_set_new(part, "rest", span(clause.t.at, clause.end));
	return part;
}

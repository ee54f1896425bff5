#include "store/frontend/translate/stored_source.h"

#include "store/frontend/text/note.h"
#include "store/frontend/text/table_def.h"
#include "store/frontend/text/token_step.h"

#include <string.h>
#include <strings.h>

struct reference {
	const char *at;  /* in the user's text */
	const char *sql; /* "name" or alias."name" */
};

static bool is_named(const struct token *t, const char *name)
{
	json_auto_t *own = def_name(t, false);

	return strcasecmp(json_string_value(own), name) == 0;
}

void stored_source_note_column(struct translator *t, const struct term *reference, const struct expr *x)
{
	const char *start = x->sql;
	struct reference *r;

	for (struct words w = words_start(x->sql, 0); w.t.kind != TOKEN_END; words_next(&w)) {
		if (w.t.kind == TOKEN_QUOTED && is_named(&w.t, reference->name)) {
			if (w.t.at == x->sql || w.t.at[-1] != '.')
				start = w.t.at;
			r = arena_alloc(&t->arena, sizeof(*r));
			*r = (struct reference){reference->at,
			                        arena_text(&t->arena, start, (size_t)(w.t.at + w.t.len - start))};
			list_add(&t->arena, &t->out->references, r);
			return;
		}
		if (w.t.kind == TOKEN_WORD)
			start = w.t.at;
	}
}

struct reader {
	struct translator *t;
	const char *sql;
	struct list names; /* the quoted tokens of sql */
	bool is_view;
	struct words w; /* in the user's text */
	struct token last;
	json_t *pieces;
	struct buf text; /* since the last piece */
};

/* For PostgreSQL, a bracket begins no name. */
static void advance(struct reader *r)
{
	r->last = r->w.t;
	words_next(&r->w);
	if (r->w.t.kind != TOKEN_END && r->w.t.at[0] == '[')
		r->w.t = (struct token){TOKEN_SYMBOL, r->w.t.at, 1};
}

static void add_piece(struct reader *r, json_t *piece)
{
	if (r->text.len > 0)
		json_array_append_new(r->pieces, json_stringn_nocheck(r->text.data, r->text.len));
	buf_clear(&r->text);
	if (piece != nullptr)
		json_array_append_new(r->pieces, piece);
}

/* The number of the column that the reference at this place means; -1: there is none. */
static int find_column(const struct reader *r, const char *at)
{
	const struct list *references = &r->t->out->references;

	for (size_t i = 0; i < references->count; i++) {
		const struct reference *reference = references->items[i];

		for (size_t n = 0; reference->at == at && n < r->names.count; n++) {
			const struct token *name = r->names.items[n];
			size_t end = (size_t)(name->at + name->len - r->sql), len = strlen(reference->sql);

			if (end >= len && memcmp(r->sql + end - len, reference->sql, len) == 0)
				return (int)n;
		}
	}
	return -1;
}

/* The number of the table that the next word names; -1: there is none. A column always follows its table's alias. */
static int find_table(const struct reader *r)
{
	struct token next = token_after(&r->w.t, r->w.end);
	json_auto_t *word = nullptr;

	if (!r->is_view || !token_is_name(&r->w.t) || token_is_symbol(&next, '('))
		return -1;
	word = def_name(&r->w.t, true);
	for (size_t n = 0; n < r->names.count; n++) {
		const struct token *name = r->names.items[n];

		if (name->at[-1] != '.' && is_named(name, json_string_value(word)))
			return (int)n;
	}
	return -1;
}

static void read_word(struct reader *r, bool may_be_table)
{
	int table = may_be_table ? find_table(r) : -1;

	if (table >= 0)
		add_piece(r, json_integer(table));
	else
		buf_add(&r->text, r->w.t.at, r->w.t.len);
	advance(r);
}

static bool is_before_dot(const struct reader *r)
{
	struct token next = token_after(&r->w.t, r->w.end);

	return token_is_symbol(&next, '.');
}

/* Like PostgreSQL, an expression shows its columns without their table. */
static void read_column(struct reader *r, int number, bool is_in_list)
{
	bool is_entry = is_in_list && (token_is_word(&r->last, "SELECT") || token_is_word(&r->last, "DISTINCT") ||
	                               token_is_symbol(&r->last, ','));

	while (is_before_dot(r)) {
		if (r->is_view) {
			read_word(r, true);
			buf_puts(&r->text, ".");
		} else {
			advance(r);
		}
		advance(r);
	}
	advance(r);
	if (is_entry && (token_is_symbol(&r->w.t, ',') || token_is_word(&r->w.t, "FROM")))
		add_piece(r, json_pack("[i, o]", number, def_name(r->names.items[number], false)));
	else
		add_piece(r, json_integer(number));
}

/* Up to the parenthesis that ends this level. */
static void read_level(struct reader *r)
{
	bool is_in_list = false;

	while (r->w.t.kind != TOKEN_END && !token_is_symbol(&r->w.t, ';')) {
		struct token word = r->w.t;
		int column = find_column(r, word.at);

		if (r->last.at != nullptr && r->last.at + r->last.len < word.at)
			buf_puts(&r->text, " ");
		if (token_is_word(&word, "SELECT") || (token_is_word(&word, "FROM") && !token_is_word(&r->last, "DISTINCT")))
			is_in_list = token_is_word(&word, "SELECT");
		if (column >= 0)
			read_column(r, column, is_in_list);
		else
			read_word(r, is_before_dot(r) || !is_in_list);
		if (token_is_symbol(&word, ')'))
			return;
		if (token_is_symbol(&word, '('))
			read_level(r);
	}
}

/* PostgreSQL shows parentheses around everything but a single word or call. */
static bool needs_parentheses(struct words w)
{
	if (!token_is_symbol(&w.t, '('))
		words_next(&w);
	if (token_is_symbol(&w.t, '('))
		(void)words_skip(&w);
	return w.t.kind != TOKEN_END;
}

const char *stored_source_comment(struct translator *t, const char *sql, bool is_view)
{
	struct reader r = {.t = t,
	                   .sql = sql,
	                   .is_view = is_view,
	                   .w = words_in(t->in->sql, t->in->len),
	                   .pieces = json_array()};
	json_auto_t *note = json_pack("{s:o}", "source", r.pieces);
	bool is_enclosed = !is_view && needs_parentheses(r.w);

	for (struct words w = words_start(sql, 0); w.t.kind != TOKEN_END; words_next(&w))
		if (w.t.kind == TOKEN_QUOTED)
			list_add(&t->arena, &r.names, memcpy(arena_alloc(&t->arena, sizeof(w.t)), &w.t, sizeof(w.t)));
	buf_puts(&r.text, is_enclosed ? "(" : "");
	read_level(&r);
	buf_puts(&r.text, is_enclosed ? ")" : "");
	add_piece(&r, nullptr);
	note_write(&r.text, note);
	return sql_take(t, &r.text);
}

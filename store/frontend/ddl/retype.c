#include "store/frontend/ddl/retype.h"

#include "store/frontend/ddl/define.h"
#include "store/frontend/ddl/depend.h"
#include "store/frontend/function/function.h"
#include "store/frontend/shadow/relation.h"
#include "store/frontend/text/column_use.h"
#include "store/frontend/text/ddl.h"
#include "store/frontend/text/note.h"
#include "store/frontend/text/token_step.h"
#include "store/frontend/translate/translator.h"

#include <string.h>

struct retyping {
	struct planner *p;
	json_t *table;
	const json_t *before;
};

static int refuse(struct planner *p, const char *change, const char *kind, const char *name)
{
	return planner_refuse(p, planner_format(p, "%s used by %s \"%s\"", change, kind, name),
	                      planner_format(p, "Drop the %s first, and create it again afterwards.", kind));
}

bool retype_is_same(struct sqltype a, struct sqltype b)
{
	return a.oid == b.oid && sqltype_modifier(a) == sqltype_modifier(b);
}

/* --- expressions --- */

/* The user's text of a translation; NULL: it has none. */
static const char *source_of(struct planner *p, const char *sql)
{
	struct buf out = {0};
	const char *source = note_put_source(&out, sql) ? planner_format(p, "%s", out.data) : nullptr;

	buf_done(&out);
	return source;
}

/* The sqlite dialect leaves alone what it may have written itself. */
static bool is_translation(struct planner *p, const char *sql)
{
	return p->in->is_postgresql || source_of(p, sql) != nullptr;
}

/* In ascending order. PostgreSQL keeps the casts that it has added for the old type, so the source does not tell what an
 * expression means in ANOTHER_FAMILY. */
enum effect { NO_EFFECT, ANOTHER_RANGE, ANOTHER_FAMILY };

static enum effect effect_of(struct sqltype from, struct sqltype to)
{
	if (retype_is_same(from, to) ||
	    ((from.oid == OID_TEXT || from.oid == OID_VARCHAR) && (to.oid == OID_TEXT || to.oid == OID_VARCHAR)))
		return NO_EFFECT;
	if (from.oid == to.oid || (sqltype_is_integer(from.oid) && sqltype_is_integer(to.oid)))
		return ANOTHER_RANGE;
	return ANOTHER_FAMILY;
}

static enum effect effect_on(const struct retyping *r, const char *sql)
{
	enum effect worst = NO_EFFECT;
	const json_t *column;

	for (size_t i = 0; (column = json_array_get(json_object_get(r->table, "columns"), i)) != nullptr; i++) {
		const char *name = def_text(column, "name");
		enum effect effect = effect_of(table_def_type(table_def_column(r->before, name)), table_def_type(column));

		if (effect > worst && column_use_in_expression(sql, name))
			worst = effect;
	}
	return worst;
}

static struct token next_beside_parentheses(struct words *w)
{
	while (token_depth(&w->t) != 0)
		words_next(w);
	return words_skip(w);
}

/* Apart from comments and parentheses, of which a definition adds some. */
static bool has_same_words(const char *a, const char *b)
{
	struct words first = words_start(a, 0), second = words_start(b, 0);
	struct token x, y;

	do {
		x = next_beside_parentheses(&first);
		y = next_beside_parentheses(&second);
	} while (x.kind != TOKEN_END && x.len == y.len && memcmp(x.at, y.at, x.len) == 0);
	return x.kind == TOKEN_END && y.kind == TOKEN_END;
}

/* Only a range check and a call of our functions spell out a width, length or scale. */
static bool suits_any_range(const char *sql)
{
	return strstr(sql, STORED_OVERFLOW) == nullptr && strstr(sql, FUNCTION_PREFIX) == nullptr;
}

/* PostgreSQL forgets a cast to the type that a value already has, so the source does not tell what it means for other types.
 * That cannot concern a literal, with or without parentheses, or a cast to text. */
static bool may_have_idle_cast(const char *source)
{
	struct words w = words_start(source, 0);
	bool follows_literal = false, follows_opening = false, is_enclosed = false;

	while (w.t.kind != TOKEN_END) {
		struct token t = w.t;
		bool is_cast = (t.kind == TOKEN_SYMBOL && t.len == 2) || token_is_word(&t, "AS");
		bool is_literal = t.kind == TOKEN_NUMBER || t.kind == TOKEN_STRING;

		words_next(&w);
		if (is_cast && !follows_literal && !token_is_word(&w.t, "text"))
			return true;
		follows_literal = is_literal || (is_enclosed && token_is_symbol(&t, ')'));
		is_enclosed = is_literal && follows_opening;
		follows_opening = token_is_symbol(&t, '(');
	}
	return false;
}

/* The expression for the new types: sql itself if it stays. NULL: there is none.
 * The source counts only if it still gives sql for the old types. 'now', a time without a zone or a renamed enum may not. */
static const char *translate_again(const struct retyping *r, const char *sql, struct sqltype type, enum stored_place place)
{
	enum effect effect = is_translation(r->p, sql) ? effect_on(r, sql) : NO_EFFECT;
	const char *source = source_of(r->p, sql), *again;

	if (effect != ANOTHER_RANGE)
		return effect == NO_EFFECT ? sql : nullptr;
	if (source != nullptr && may_have_idle_cast(source))
		return nullptr;
	again = source != nullptr ? define_translate(r->p, r->before, source, type, place) : nullptr;
	*r->p->e = (struct sqlerr)SQLERR_INIT;
	if (again == nullptr || !has_same_words(again, sql))
		return suits_any_range(sql) ? sql : nullptr;
	again = define_translate(r->p, r->table, source, type, place);
	return again != nullptr && has_same_words(again, sql) ? sql : again;
}

/* --- tables --- */

/* As in PostgreSQL, these prevent any ALTER COLUMN TYPE. */
static int check_readers(const struct retyping *r, const char *column)
{
	const json_t *views = depend_views(r->p, def_text(r->table, "name"), column), *item;
	const char *change = planner_format(r->p, "changing the type of column \"%s\"", column);

	for (size_t i = 0; (item = json_array_get(views, i)) != nullptr; i++)
		if (is_translation(r->p, def_text(item, "sql")))
			return refuse(r->p, change, "view", def_text(item, "name"));
	for (size_t i = 0; (item = json_array_get(json_object_get(r->table, "parts"), i)) != nullptr; i++)
		if (def_is(item, "type", "g") && is_translation(r->p, def_text(item, "expr")) &&
		    column_use_in_expression(def_text(item, "expr"), column))
			return refuse(r->p, change, "generated column", def_text(item, "column"));
	return ERR_OK;
}

static int renew_check(const struct retyping *r, json_t *part)
{
	const char *old = def_text(part, "expr"), *sql = translate_again(r, old, sqltype_of(OID_BOOL), STORED_CHECK);

	if (sql == nullptr)
		return refuse(r->p, "this change of type for a column", "constraint", def_text(part, "name"));
	if (sql == old)
		return ERR_OK;
	def_set(part, "expr", sql);
	def_set(part, "text", planner_format(r->p, "CHECK %s", sql));
	return ERR_OK;
}

/* Replaces a piece of an index's text, which may itself be NULL. Returns the new text; NULL: there is none. */
static const char *renew_piece(const struct retyping *r, const char *index, const char *old, struct sqltype type)
{
	const char *sql = index != nullptr ? translate_again(r, old, type, STORED_KEY) : nullptr, *at;

	if (sql == nullptr || sql == old)
		return sql != nullptr ? index : nullptr;
	at = strstr(index, old);
	return planner_format(r->p, "%.*s%s%s", (int)(at - index), index, sql, at + strlen(old));
}

static int renew_index(const struct retyping *r, json_t *index)
{
	const char *old = def_text(index, "sql"), *sql = old;
	const json_t *keys = planner_keep(r->p, ddl_index_keys(old, strlen(old))), *key;
	size_t len;
	const char *where = ddl_index_where(old, strlen(old), &len);

	for (size_t i = 0; (key = json_array_get(keys, i)) != nullptr; i++)
		if (strchr(def_text(key, "text"), '(') != nullptr)
			sql = renew_piece(r, sql, def_text(key, "text"), sqltype_of(0));
	if (where != nullptr)
		sql = renew_piece(r, sql, where, sqltype_of(OID_BOOL));
	if (sql == nullptr)
		return refuse(r->p, "this change of type for a column", "index", def_text(index, "name"));
	if (sql == old)
		return ERR_OK;
	json_array_append_new(json_object_get(r->table, "new_indexes"), json_string_nocheck(sql));
	planner_drop(r->p, index);
	return ERR_OK;
}

int retype_table(struct planner *p, json_t *table, const json_t *before)
{
	const struct retyping r = {p, table, before};
	json_t *item;

	json_object_set_new(table, "new_indexes", json_array());
	for (size_t i = 0; (item = json_array_get(json_object_get(table, "columns"), i)) != nullptr; i++)
		if (!def_is(item, "source", "") && check_readers(&r, def_text(item, "name")) != ERR_OK)
			return ERR_SQL;
	for (size_t i = 0; (item = json_array_get(json_object_get(table, "parts"), i)) != nullptr; i++)
		if (def_is(item, "type", "c") && renew_check(&r, item) != ERR_OK)
			return ERR_SQL;
	for (size_t i = 0; (item = json_array_get(p->objects, i)) != nullptr; i++)
		if (def_is(item, "type", "index") && def_is(item, "table", def_text(table, "name")) &&
		    renew_index(&r, item) != ERR_OK)
			return ERR_SQL;
	return ERR_OK;
}

/* --- views --- */

/* A view of the sqlite dialect need not have a column list, so the columns are the shadow's. */
static bool keeps_columns(const struct relation *old, const json_t *view)
{
	for (size_t i = 0; i < old->column_count; i++) {
		const json_t *column = table_def_column(view, old->columns[i].name);

		if (column == nullptr || !retype_is_same(table_def_type(column), old->columns[i].type))
			return false;
	}
	return true;
}

int retype_check_view(struct planner *p, const char *view, const char *sql)
{
	const json_t *reader = json_array_get(depend_views(p, view, nullptr), 0);
	const struct relation *old = relation_find(p->in->shadow, nullptr, view);
	struct volatile_calls calls = volatile_calls_in(sql);

	if (reader == nullptr || old == nullptr)
		return ERR_OK;
	if (!keeps_columns(old, planner_keep(p, table_def_read(sql, strlen(sql)))))
		return refuse(p, "changing the columns of a view", "view", def_text(reader, "name"));
	if ((calls.count > 0 && old->volatiles.count == 0) || (calls.is_joined && !old->volatiles.is_joined))
		return refuse(p, "adding a volatile function to a view", "view", def_text(reader, "name"));
	return ERR_OK;
}

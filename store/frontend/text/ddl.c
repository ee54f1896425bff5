#include "store/frontend/text/ddl.h"

#include "store/frontend/text/token.h"

#include <string.h>
#include <strings.h>

#define NAME_SIZE 256

struct reader {
	struct token t;
	const char *end;
	json_t *constraints, *columns;
};

static void next(struct reader *r)
{
	r->t = token_next_solid(r->t.at + r->t.len, r->end);
}

static struct reader start(const char *sql, size_t len)
{
	struct reader r = {.end = sql + len};

	r.t = token_next_solid(sql, r.end);
	return r;
}

static bool eat(struct reader *r, const char *word)
{
	if (!token_is_word(&r->t, word))
		return false;
	next(r);
	return true;
}

static bool is_end(const struct reader *r)
{
	return r->t.kind == TOKEN_END || r->t.kind == TOKEN_BAD;
}

/* From '(' to behind its ')'; tells what stands between them. */
static void skip_group(struct reader *r, const char **ret_at, size_t *ret_len)
{
	int depth = 0;

	next(r);
	*ret_at = r->t.at;
	for (; !is_end(r) && !(depth == 0 && token_is_symbol(&r->t, ')')); next(r))
		depth += token_is_symbol(&r->t, '(') ? 1 : token_is_symbol(&r->t, ')') ? -1 : 0;
	*ret_len = (size_t)(r->t.at - *ret_at);
	while (*ret_len > 0 && strchr(" \t\r\n", (*ret_at)[*ret_len - 1]) != NULL)
		--*ret_len;
	next(r);
}

/* SQLite's texts are valid UTF-8 or somebody's mistake: then the name is missing, not the whole catalogue. */
static json_t *text(const char *s, size_t len)
{
	json_t *j = json_stringn(s, len);

	return j != NULL ? j : json_string("?");
}

static json_t *name_of(const struct token *t)
{
	char name[NAME_SIZE];

	if (t->at[0] == '[' && t->kind == TOKEN_QUOTED)
		return text(t->at + 1, t->len - 2);
	return token_value(t, name, sizeof(name)) ? text(name, strlen(name)) : json_string("?");
}

/* (a, "b c" COLLATE x DESC) -> ["a", "b c"] */
static json_t *read_names(struct reader *r)
{
	json_t *names = json_array();
	const char *at;
	size_t len;
	struct reader in;
	int depth = 0;
	bool is_first = true;

	skip_group(r, &at, &len);
	for (in = start(at, len); !is_end(&in); next(&in)) {
		if (is_first)
			json_array_append_new(names, name_of(&in.t));
		is_first = depth == 0 && token_is_symbol(&in.t, ',');
		depth += token_is_symbol(&in.t, '(') ? 1 : token_is_symbol(&in.t, ')') ? -1 : 0;
	}
	return names;
}

/* The table's columns that an expression mentions. */
static json_t *mentioned(const struct reader *r, const char *at, size_t len)
{
	json_t *names = json_array(), *column;
	size_t i;

	json_array_foreach(r->columns, i, column)
	{
		struct reader in;

		for (in = start(at, len); !is_end(&in); next(&in)) {
			json_t *name = in.t.kind == TOKEN_WORD || in.t.kind == TOKEN_QUOTED ? name_of(&in.t) : NULL;
			bool is_same = name != NULL && strcasecmp(json_string_value(name), json_string_value(column)) == 0;

			json_decref(name);
			if (!is_same)
				continue;
			json_array_append(names, column);
			break;
		}
	}
	return names;
}

static const char *read_action(struct reader *r)
{
	if (eat(r, "CASCADE"))
		return "c";
	if (eat(r, "RESTRICT"))
		return "r";
	if (eat(r, "SET"))
		return eat(r, "NULL") ? "n" : (next(r), "d");
	next(r); /* NO ACTION */
	next(r);
	return "a";
}

/* What follows REFERENCES table [(columns)]. */
static void read_reference_tail(struct reader *r, json_t *c)
{
	struct reader ahead;

	for (;;) {
		ahead = *r;
		next(&ahead);
		if (token_is_word(&r->t, "ON") && (token_is_word(&ahead.t, "DELETE") || token_is_word(&ahead.t, "UPDATE"))) {
			const char *key = token_is_word(&ahead.t, "DELETE") ? "delete" : "update";

			*r = ahead;
			next(r);
			json_object_set_new(c, key, json_string(read_action(r)));
		} else if (eat(r, "MATCH")) {
			next(r);
		} else if (token_is_word(&r->t, "NOT") && token_is_word(&ahead.t, "DEFERRABLE")) {
			*r = ahead;
			next(r);
		} else if (eat(r, "DEFERRABLE")) {
			json_object_set_new(c, "deferrable", json_integer(1));
		} else if (eat(r, "INITIALLY")) {
			json_object_set_new(c, "deferred", json_integer(token_is_word(&r->t, "DEFERRED")));
			next(r);
		} else {
			return;
		}
	}
}

static void read_reference(struct reader *r, json_t *c)
{
	json_object_set_new(c, "table", name_of(&r->t));
	next(r);
	if (token_is_symbol(&r->t, '.')) { /* a schema's name stood before it */
		next(r);
		json_object_set_new(c, "table", name_of(&r->t));
		next(r);
	}
	if (token_is_symbol(&r->t, '('))
		json_object_set_new(c, "refs", read_names(r));
	json_object_set_new(c, "update", json_string("a"));
	json_object_set_new(c, "delete", json_string("a"));
	read_reference_tail(r, c);
}

/* column: the one it stands behind; NULL in a table's constraint. */
static json_t *read_key(struct reader *r, const char *type, json_t *column)
{
	json_t *c = json_pack("{s:s}", "type", type);

	if (token_is_symbol(&r->t, '('))
		json_object_set_new(c, "columns", read_names(r));
	else if (column != NULL)
		json_object_set_new(c, "columns", json_pack("[O]", column));
	return c;
}

static json_t *read_expression(struct reader *r, const char *type, json_t *column)
{
	json_t *c = json_pack("{s:s}", "type", type);
	const char *at;
	size_t len;

	if (!token_is_symbol(&r->t, '('))
		return c;
	skip_group(r, &at, &len);
	json_object_set_new(c, "expr", text(at, len));
	json_object_set_new(c, "columns", column != NULL ? json_pack("[O]", column) : mentioned(r, at, len));
	return c;
}

/* One constraint, or one token of something else (a type, a default): then NULL. */
static json_t *read_constraint(struct reader *r, json_t *column)
{
	json_t *c;

	if (eat(r, "PRIMARY")) {
		next(r); /* KEY */
		return read_key(r, "p", column);
	}
	if (eat(r, "UNIQUE"))
		return read_key(r, "u", column);
	if (eat(r, "CHECK"))
		return read_expression(r, "c", NULL);
	if (eat(r, "REFERENCES")) {
		c = json_pack("{s:s, s:[O]}", "type", "f", "columns", column);
		read_reference(r, c);
		return c;
	}
	if (column == NULL && eat(r, "FOREIGN")) {
		next(r); /* KEY */
		c = read_key(r, "f", NULL);
		next(r); /* REFERENCES */
		read_reference(r, c);
		return c;
	}
	if (column != NULL && eat(r, "AS"))
		return read_expression(r, "g", column);
	next(r);
	return NULL;
}

static void read_item(struct reader *r)
{
	static const char *const table_words[] = {"CONSTRAINT", "PRIMARY", "UNIQUE", "CHECK", "FOREIGN"};
	json_t *column = NULL, *name = NULL, *c;
	const char *at;
	size_t i, len;
	bool is_column = true;

	for (i = 0; i < sizeof(table_words) / sizeof(table_words[0]); i++)
		is_column = is_column && !token_is_word(&r->t, table_words[i]);
	if (is_column) {
		column = name_of(&r->t);
		json_array_append_new(r->columns, column);
		next(r);
	}
	while (!is_end(r) && !token_is_symbol(&r->t, ',') && !token_is_symbol(&r->t, ')')) {
		if (eat(r, "CONSTRAINT")) {
			json_decref(name);
			name = name_of(&r->t);
			next(r);
			continue;
		}
		if (token_is_symbol(&r->t, '(')) { /* of a type or a default */
			skip_group(r, &at, &len);
			continue;
		}
		c = read_constraint(r, column);
		if (c != NULL && name != NULL)
			json_object_set(c, "name", name);
		if (c != NULL)
			json_array_append_new(r->constraints, c);
		json_decref(name);
		name = NULL;
	}
	json_decref(name);
}

json_t *ddl_constraints(const char *sql, size_t len)
{
	struct reader r = start(sql, len);

	r.constraints = json_array();
	r.columns = json_array();
	while (!is_end(&r) && !token_is_symbol(&r.t, '(') && !token_is_word(&r.t, "VIRTUAL"))
		next(&r);
	while (token_is_symbol(&r.t, '(') || token_is_symbol(&r.t, ',')) {
		next(&r);
		read_item(&r);
	}
	json_decref(r.columns);
	return r.constraints;
}

bool ddl_is_lone_key(const json_t *constraints, const char *column)
{
	const json_t *c;
	size_t i;

	json_array_foreach((json_t *)constraints, i, c)
	{
		const json_t *columns = json_object_get(c, "columns");

		if (strcmp(json_string_value(json_object_get(c, "type")), "p") == 0)
			return json_array_size(columns) == 1 &&
			       strcasecmp(json_string_value(json_array_get(columns, 0)), column) == 0;
	}
	return false;
}

/* --- indexes, views, triggers --- */

/* CREATE [UNIQUE] INDEX name ON table ( */
static struct reader start_index(const char *sql, size_t len)
{
	struct reader r = start(sql, len);

	while (!is_end(&r) && !token_is_symbol(&r.t, '('))
		next(&r);
	return r;
}

static json_t *index_key(const char *at, const struct token *last, const char *stop)
{
	bool is_desc = token_is_word(last, "DESC");

	if (is_desc || token_is_word(last, "ASC"))
		stop = last->at;
	while (stop > at && strchr(" \t\r\n", stop[-1]) != NULL)
		stop--;
	return json_pack("{s:o, s:i}", "text", text(at, (size_t)(stop - at)), "is_desc", is_desc);
}

json_t *ddl_index_keys(const char *sql, size_t len)
{
	struct reader r = start_index(sql, len), in;
	json_t *keys = json_array();
	const char *at;
	int depth = 0;

	if (is_end(&r))
		return keys;
	skip_group(&r, &at, &len);
	for (in = start(at, len); !is_end(&in);) {
		struct token last = in.t;

		depth += token_is_symbol(&in.t, '(') ? 1 : token_is_symbol(&in.t, ')') ? -1 : 0;
		next(&in);
		if (depth > 0 || !(is_end(&in) || token_is_symbol(&in.t, ',')))
			continue;
		json_array_append_new(keys, index_key(at, &last, in.t.at));
		next(&in);
		at = in.t.at;
	}
	return keys;
}

const char *ddl_index_where(const char *sql, size_t len, size_t *ret_len)
{
	struct reader r = start_index(sql, len);
	const char *at;
	size_t size;

	if (is_end(&r))
		return NULL;
	skip_group(&r, &at, &size);
	if (!eat(&r, "WHERE"))
		return NULL;
	*ret_len = (size_t)(r.end - r.t.at);
	return r.t.at;
}

const char *ddl_view_query(const char *sql, size_t len, size_t *ret_len)
{
	struct reader r = start(sql, len);

	while (!is_end(&r) && !token_is_word(&r.t, "AS"))
		next(&r);
	if (is_end(&r))
		return NULL;
	next(&r);
	*ret_len = (size_t)(r.end - r.t.at);
	return r.t.at;
}

int ddl_trigger_type(const char *sql, size_t len)
{
	static const struct {
		const char *word;
		int bit;
	} words[] = {{"BEFORE", 2}, {"INSTEAD", 64}, {"INSERT", 4}, {"DELETE", 8}, {"UPDATE", 16}};
	struct reader r = start(sql, len);
	int type = 1; /* for each row: SQLite knows no other */
	size_t i;

	for (; !is_end(&r) && !token_is_word(&r.t, "ON"); next(&r))
		for (i = 0; i < sizeof(words) / sizeof(words[0]); i++)
			if (token_is_word(&r.t, words[i].word))
				type |= words[i].bit;
	return type;
}

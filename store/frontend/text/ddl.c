#include "store/frontend/text/ddl.h"

#include "core/base/str.h"
#include "core/sql/token.h"
#include "store/frontend/text/table_def.h"
#include "store/frontend/text/words.h"

#include <string.h>
#include <strings.h>

/* SQLite's texts are valid UTF-8 or somebody's mistake: then the name is missing, not the whole catalogue. */
static json_t *text(const char *s, size_t len)
{
	json_t *j = json_stringn(s, len);

	return j != NULL ? j : json_string("?");
}

json_t *ddl_constraints(const char *sql, size_t len)
{
	json_t *table = table_def_read(sql, len), *constraints = json_array(), *part;
	size_t i;

	for (i = 0; (part = json_array_get(json_object_get(table, "parts"), i)) != NULL; i++)
		if (strchr("pufcg", def_text(part, "type")[0]) != NULL && !def_is(part, "name", TABLE_DEF_MAXVALUE) &&
		    !table_def_is_limit(part))
			json_array_append(constraints, part);
	json_decref(table);
	return constraints;
}

/* The store creates its own tables at any time, and no schema change depends on them. */
uint32_t ddl_hash(const char *name, const char *sql)
{
	if (sql == NULL || strncasecmp(name, "mha_", 4) == 0 || strncasecmp(name, "sqlite_", 7) == 0)
		return 0;
	return str_hash(sql, strlen(sql));
}

/* --- indexes, views, triggers --- */

static json_t *index_key(const char *at, const struct token *last, const char *stop)
{
	bool is_alone = last->at == at; /* a column can be called desc */
	bool is_desc = !is_alone && token_is_word(last, "DESC");

	if (is_desc || (!is_alone && token_is_word(last, "ASC")))
		stop = last->at;
	while (stop > at && strchr(" \t\r\n", stop[-1]) != NULL)
		stop--;
	return json_pack("{s:o, s:i}", "text", text(at, (size_t)(stop - at)), "is_desc", is_desc);
}

json_t *ddl_index_keys(const char *sql, size_t len)
{
	struct words w = words_in(sql, len);
	json_t *keys = json_array();

	if (!words_seek(&w, "("))
		return keys;
	words_next(&w);
	do {
		struct token first = w.t, last = w.t;

		while (!words_at_item_end(&w))
			last = words_skip(&w);
		json_array_append_new(keys, index_key(first.at, &last, w.t.at));
	} while (words_eat_symbol(&w, ','));
	return keys;
}

static const char *text_behind(struct words w, const char *word, size_t *ret_len)
{
	if (!words_seek(&w, word))
		return NULL;
	words_next(&w);
	*ret_len = (size_t)(w.end - w.t.at);
	return w.t.at;
}

const char *ddl_index_where(const char *sql, size_t len, size_t *ret_len)
{
	return text_behind(words_in(sql, len), "WHERE", ret_len);
}

const char *ddl_view_query(const char *sql, size_t len, size_t *ret_len)
{
	return text_behind(words_in(sql, len), "AS", ret_len);
}

int ddl_trigger_type(const char *sql, size_t len)
{
	static const struct {
		const char *word;
		int bit;
	} words[] = {{"BEFORE", 2}, {"INSTEAD", 64}, {"INSERT", 4}, {"DELETE", 8}, {"UPDATE", 16}};
	struct words r = words_in(sql, len);
	int type = 1; /* for each row: SQLite knows no other */
	size_t i;

	for (; r.t.kind != TOKEN_END && !token_is_word(&r.t, "ON"); words_next(&r))
		for (i = 0; i < sizeof(words) / sizeof(words[0]); i++)
			if (token_is_word(&r.t, words[i].word))
				type |= words[i].bit;
	return type;
}

#include "store/frontend/text/note.h"

#include "store/frontend/text/quote.h"
#include "store/frontend/text/table_def.h"
#include "store/frontend/text/token_step.h"

#include <stdlib.h>
#include <string.h>

#define PREFIX " /*mha"

struct token note_object_name(const char *sql, size_t len)
{
	static const char *const kinds[] = {"TABLE", "VIEW", "INDEX", "TRIGGER"};
	struct token t = token_next_solid(sql, sql + len);

	while (t.kind != TOKEN_END && !token_is_one_of(&t, kinds, 4))
		t = token_after(&t, sql + len);
	return token_after(&t, sql + len);
}

const char *note_end(const struct token *name, const char *end)
{
	const char *start = name->at + name->len, *close;
	size_t len = strlen(PREFIX "{");

	if ((size_t)(end - start) < len || memcmp(start, PREFIX "{", len) != 0)
		return start;
	close = memmem(start, (size_t)(end - start), "*/", 2);
	return close != NULL ? close + 2 : end;
}

json_t *note_read(const struct token *name, const char *end)
{
	const char *start = name->at + name->len, *stop = note_end(name, end);
	size_t skip = strlen(PREFIX);
	json_t *note = NULL;

	if (stop > start)
		note = json_loadb(start + skip, (size_t)(stop - start) - skip, JSON_DISABLE_EOF_CHECK, NULL);
	return note != NULL ? note : json_object();
}

json_t *note_of_object(const char *sql)
{
	struct token name = note_object_name(sql, strlen(sql));

	return note_read(&name, sql + strlen(sql));
}

static json_t *find_source(const char *sql)
{
	static const char start[] = PREFIX "{\"source\"";
	const char *end = sql + strlen(sql);

	for (struct token t = token_next(sql, end); t.kind != TOKEN_END; t = token_next(t.at + t.len, end)) {
		const char *at = t.kind == TOKEN_SPACE ? memmem(t.at, t.len, start, strlen(start)) : NULL;

		if (at != NULL) {
			json_auto_t *note = note_read(&(struct token){.at = at}, end);

			return json_incref(json_object_get(note, "source"));
		}
	}
	return NULL;
}

bool note_put_source(struct buf *out, const char *sql)
{
	json_auto_t *source = find_source(sql), *names = json_array();

	if (source == NULL)
		return false;
	for (struct words w = words_start(sql, 0); w.t.kind != TOKEN_END; words_next(&w))
		if (w.t.kind == TOKEN_QUOTED)
			json_array_append_new(names, def_name(&w.t, false));
	for (size_t i = 0; i < json_array_size(source); i++) {
		const json_t *piece = json_array_get(source, i);
		const json_t *number = json_is_array(piece) ? json_array_get(piece, 0) : piece;
		const char *name = json_string_value(json_array_get(names, (size_t)json_integer_value(number)));
		const char *label = json_string_value(json_array_get(piece, 1));

		if (json_is_string(piece))
			buf_puts(out, json_string_value(piece));
		else if (name != NULL)
			quote_if_needed(out, name);
		if (name != NULL && label != NULL && strcmp(name, label) != 0) {
			buf_puts(out, " AS ");
			quote_if_needed(out, label);
		}
	}
	return true;
}

void note_write(struct buf *out, const json_t *note)
{
	char *text = json_object_size(note) > 0 ? json_dumps(note, JSON_COMPACT) : NULL;
	const char *p;

	if (text == NULL)
		return;
	buf_puts(out, PREFIX);
	for (p = text; *p != '\0'; p++) /* an asterisk, which only a string can contain, could end the comment */
		buf_add(out, *p == '*' ? "\\u002a" : p, *p == '*' ? 6 : 1);
	buf_puts(out, "*/");
	free(text);
}

#include "store/frontend/text/grant.h"

#include "store/frontend/text/note.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#define KEY_SIZE 24

static const char *const names[] = {"INSERT", "SELECT", "UPDATE", "DELETE", "TRUNCATE"}; /* by bit */

unsigned grant_privilege(const struct token *t)
{
	for (size_t i = 0; i < countof(names); i++)
		if (token_is_word(t, names[i]))
			return 1U << i;
	return 0;
}

void grant_put_names(struct buf *out, unsigned privileges, const char *separator)
{
	const char *before = "";

	for (size_t i = 0; i < countof(names); i++) {
		if ((privileges & 1U << i) == 0)
			continue;
		buf_printf(out, "%s%s", before, names[i]);
		before = separator;
	}
}

json_t *grant_read(const char *sql)
{
	if (strstr(sql, "\"" GRANT_MEMBER "\"") == nullptr)
		return nullptr;

	json_auto_t *note = note_of_object(sql);
	return json_incref(json_object_get(note, GRANT_MEMBER));
}

static const char *key_of(int64_t user_id, char ret[static KEY_SIZE])
{
	snprintf(ret, KEY_SIZE, "%" PRId64, user_id);
	return ret;
}

unsigned grant_of(const json_t *grants, int64_t user_id)
{
	char key[KEY_SIZE];

	return (unsigned)json_integer_value(json_object_get(grants, key_of(user_id, key))) & PRIVILEGE_ALL;
}

void grant_set(json_t *grants, int64_t user_id, unsigned privileges)
{
	char key[KEY_SIZE];

	if (privileges == 0)
		json_object_del(grants, key_of(user_id, key));
	else
		json_object_set_new(grants, key_of(user_id, key), json_integer(privileges));
}

/* Appends the note behind the token. Returns where the text goes on. */
static const char *put_note(struct buf *out, const struct token *t, const char *end, const json_t *grants)
{
	json_auto_t *note = note_read(t, end);

	if (json_object_size(grants) > 0)
		json_object_set_new(note, GRANT_MEMBER, json_deep_copy(grants));
	else if (json_object_del(note, GRANT_MEMBER) != 0)
		return t->at + t->len;
	note_write(out, note);
	return note_end(t, end);
}

void grant_write(struct buf *out, const char *sql, const json_t *grants)
{
	size_t len = strlen(sql);
	struct token name = note_object_name(sql, len);

	buf_add(out, sql, (size_t)(name.at + name.len - sql));
	buf_puts(out, put_note(out, &name, sql + len, grants));
}

void grant_strip(struct buf *out, const char *sql)
{
	const char *end = sql + strlen(sql);

	while (sql < end) {
		struct token t = token_next(sql, end);

		buf_add(out, t.at, t.len);
		sql = t.at + t.len;
		if (t.kind != TOKEN_SPACE && note_end(&t, end) > sql)
			sql = put_note(out, &t, end, nullptr);
	}
}

#include "store/frontend/shadow/schema_rows.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

static size_t add_text(struct schema_rows *r, const char *text)
{
	size_t at = r->text.len;

	buf_add(&r->text, text, strlen(text) + 1);
	return at;
}

void schema_rows_add(struct schema_rows *r, int64_t rowid, const char *name, const char *sql)
{
	struct schema_row row = {.rowid = rowid};

	if (sql == NULL || strncmp(name, "sqlite_", 7) == 0)
		sql = "";
	row.is_trigger = strncasecmp(sql, "CREATE TRIGGER", 14) == 0; /* SQLite begins every text so */
	row.name_at = add_text(r, name);
	row.sql_at = add_text(r, sql);
	HASH_CLEAR(hh, r->by_sql);
	if (r->count == r->capacity) {
		r->capacity = 2 * r->capacity + 64;
		r->items = mem_resize(r->items, r->capacity * sizeof(*r->items));
	}
	r->items[r->count++] = row;
	if (strncmp(name, "sqlite_stat", 11) == 0)
		r->has_statistics = true;
}

void schema_rows_settle(struct schema_rows *r)
{
	for (size_t i = 0; i < r->count; i++) {
		r->items[i].name = r->text.data + r->items[i].name_at;
		r->items[i].sql = r->text.data + r->items[i].sql_at;
	}
}

void schema_rows_done(struct schema_rows *r)
{
	HASH_CLEAR(hh, r->by_sql);
	free(r->items);
	buf_done(&r->text);
	*r = (struct schema_rows){0};
}

static void index_rows(struct schema_rows *r)
{
	for (size_t i = 0; i < r->count; i++) {
		struct schema_row *row = &r->items[i];

		if (row->sql[0] != '\0')
			HASH_ADD_KEYPTR(hh, r->by_sql, row->sql, strlen(row->sql), row);
	}
}

struct schema_row *schema_rows_find(struct schema_rows *r, const char *sql)
{
	struct schema_row *row = NULL;

	if (r->by_sql == NULL)
		index_rows(r);
	HASH_FIND_STR(r->by_sql, sql, row);
	return row;
}

json_t *schema_rows_ids(const struct schema_rows *r)
{
	json_t *ids = json_array();

	for (size_t i = 0; i < r->count; i++) /* a name that is not UTF-8 is left out */
		json_array_append_new(ids, json_pack("[i, s, I]", r->items[i].is_trigger, r->items[i].name,
		                                     (json_int_t)r->items[i].rowid));
	return ids;
}

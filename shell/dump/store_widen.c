#include "shell/dump/store_widen.h"

#include "store/frontend/text/table_def.h"
#include "store/frontend/text/type_name.h"

#include <string.h>

const char *widen_type(const char *declared)
{
	uint32_t oid = type_name_of_decltype(declared).oid;

	if (oid == OID_INT4)
		return "BIGINT";
	return oid == OID_FLOAT4 ? "DOUBLE PRECISION" : nullptr;
}

void widen_statement(struct buf *out, const char *sql)
{
	bool is_table = strncmp(sql, "CREATE TABLE ", 13) == 0;
	json_auto_t *table = is_table ? table_def_read(sql, strlen(sql)) : nullptr;
	struct words w = words_start(sql, 0);
	const char *copied = sql;

	if (table == nullptr || table_def_is_typed(table) || !words_seek(&w, "(")) {
		buf_puts(out, sql);
		return;
	}
	for (size_t i = 0; i < json_array_size(json_object_get(table, "columns")); i++, words_skip_item(&w)) {
		const json_t *column = json_array_get(json_object_get(table, "columns"), i);
		const char *wide = widen_type(def_text(column, "type"));

		words_next(&w); /* to the name */
		words_next(&w); /* to the first word of the type */
		if (wide == nullptr || def_text(column, "annotation")[0] != '\0')
			continue;
		buf_add(out, copied, (size_t)(w.t.at - copied));
		copied = w.t.at + w.t.len;
		if (column == table_def_rowid_column(table) || def_mentions(def_text(table, "options"), "STRICT")) {
			buf_add(out, w.t.at, w.t.len); /* SQLite requires this spelling */
			sqltype_annotate(out, type_name_of_decltype(wide));
		} else {
			buf_puts(out, wide);
		}
	}
	buf_puts(out, copied);
}

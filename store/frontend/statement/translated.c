#include "store/frontend/statement/translated.h"

#include "store/frontend/pg/enum_type.h"
#include "store/frontend/statement/idiom.h"
#include "store/frontend/text/rewrite.h"

#include <stdlib.h>
#include <string.h>

static void describe(const struct statement_context *cx, struct translation *t, struct statement *st)
{
	struct statement_typing *typing = mem_alloc(sizeof(*typing) + t->param_count * sizeof(*t->params));
	struct sqlerr ignored;
	size_t i;

	for (i = 0; i < t->column_count && i < st->info.column_count; i++) {
		free(st->info.columns[i].name);
		st->info.columns[i].name = t->columns[i].name;
		st->info.columns[i].oid = enum_as_text(t->columns[i].type.oid);
		st->info.columns[i].has_modifier = true;
		st->info.columns[i].modifier = sqltype_modifier(t->columns[i].type);
		t->columns[i].name = NULL;
	}
	if (zone_find(cx->zone, &typing->zone, &ignored) == ERR_OK) /* the translator has found it */
		STR_COPY(typing->zone_name, cx->zone);
	typing->has_times = t->has_now;
	typing->sql_param_count = st->info.param_count;
	st->typing = typing;
	st->info.key = t->key;
	st->info.param_count = t->param_count;
	st->param_oids = t->param_count > 0 ? mem_alloc(t->param_count * sizeof(*st->param_oids)) : NULL;
	for (i = 0; i < t->param_count; i++) {
		typing->params[i] = t->params[i];
		st->param_oids[i] = enum_as_text(t->params[i].oid);
	}
}

/* The shadow has described the plain DELETE, whose text is kept to explain a violated foreign key. */
static void read_before_deleting(struct translation *t, struct statement *st)
{
	st->hides_rows = t->column_count == 0;
	if (st->hides_rows)
		buf_puts(&t->sql, " RETURNING 1");
	st->info.plain_sql = t->sql.data;
	st->info.slot = SLOT_HELD;
	t->sql = t->read_first;
	t->read_first = (struct buf){0};
	token_unnumber_params(t->sql.data, t->sql.len);
}

int translated_read(struct shadow *sh, const struct statement_context *cx, const struct token *text, struct statement *st,
                    struct sqlerr *e)
{
	struct translate_input in = {.shadow = sh,
	                             .sql = text->at,
	                             .len = text->len,
	                             .zone = cx->zone,
	                             .param_oids = cx->param_oids,
	                             .param_count = cx->param_count,
	                             .protects_tables = cx->protects_tables};
	struct buf replaced = {0};
	size_t size = idiom_replace(text->at, text->len, &replaced);
	struct translation t;
	int rc;

	if (size > 0) {
		in.sql = replaced.data;
		in.len = replaced.len;
	}
	rc = translate_statement(&in, &t, e);
	if (size > 0) {
		t.size = size;
		e->position = 0;
	}
	if (rc == ERR_OK) {
		token_unnumber_params(t.sql.data, t.sql.len);
		rc = shadow_prepare(sh, t.sql.data, t.sql.len, &st->info, e);
		e->position = 0; /* it would be one in the translation */
	}
	if (rc == ERR_OK && st->info.revisits_table && t.deletes_many && t.read_first.len == 0) {
		rc = sqlerr_set(e, "0A000", "deleting several rows that cascade into their own table needs the table's rowids");
		sqlerr_hint(e, "It is WITHOUT ROWID, or has a column _rowid_. Delete one row at a time, by its primary key.");
		shadow_info_done(&st->info);
	}
	if (rc == ERR_OK) {
		if (st->info.revisits_table && t.read_first.len > 0)
			read_before_deleting(&t, st);
		describe(cx, &t, st);
		st->size = t.size;
		st->sql = t.sql.data;
		t.sql = (struct buf){0};
	}
	translation_done(&t);
	buf_done(&replaced);
	return rc;
}

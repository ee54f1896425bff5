#include "store/frontend/translate/write.h"

#include "store/frontend/translate/assign.h"
#include "store/frontend/translate/from.h"
#include "store/frontend/translate/insert.h"
#include "store/frontend/translate/names.h"
#include "store/frontend/translate/select.h"
#include "store/frontend/translate/volatile.h"
#include "store/frontend/translate/write_check.h"

#include <string.h>

struct change {
	const struct relation *table;
	const char *with, *from, *where;
	struct list set;      /* assign_set() */
	struct list exported; /* columns: the SQL by which RETURNING reads a value of the other tables, and that value */
	bool has_rowid;
};

/* Without FROM, SQLite changes one row after the other, and a subquery would see the earlier changes. */
static void translate_change(struct translator *t, const struct query *q, struct change *c)
{
	unsigned aliases = t->alias_count;
	uint32_t oid;

	c->from = from_translate(t, q);
	c->set = assign_set(t, c->table, &q->set);
	c->where = volatile_where(t, q, NULL);
	if (q->kind == QUERY_UPDATE && c->from[0] == '\0' && t->alias_count != aliases)
		c->from = "(SELECT 1)";
	c->has_rowid = shadow_column(t->in->shadow, q->table->name, "_rowid_", &oid) == 1 &&
	               relation_column(c->table, "_rowid_") == NULL;
}

/* SQLite's RETURNING sees only the target, so it looks the other values up. It builds an index for that only in a join. */
static const char *export_value(struct translator *t, struct change *c, const char *sql)
{
	const char *lookup =
	        sql_format(t, "(SELECT mha_e%zu FROM json_each('[0]') CROSS JOIN mha_matched WHERE mha_row = +%s._rowid_)",
	                   c->exported.count, c->table->sql);

	list_add(&t->arena, &c->exported, column_new(t, lookup, expr_of(0, sql)));
	return lookup;
}

static void export_column(struct translator *t, struct change *c, struct column *column)
{
	column->expr = (struct expr){.sql = export_value(t, c, column->expr.sql), .type = column->expr.type};
}

/* The first source is the target. A column that USING has merged belongs to none. */
static void export_sources(struct translator *t, struct change *c)
{
	const struct name_scope *scope = t->scope;

	for (size_t i = 1; i < scope->sources.count; i++) {
		struct source *source = scope->sources.items[i];

		for (size_t n = 0; n < source->columns.count; n++)
			export_column(t, c, source->columns.items[n]);
		if (source->marker != NULL)
			source->marker = export_value(t, c, source->marker);
	}
	for (size_t i = 0; i < scope->columns.count; i++)
		if (((const struct column *)scope->columns.items[i])->source == NULL)
			export_column(t, c, scope->columns.items[i]);
}

static bool is_returned(const struct list *returning, const char *sql)
{
	for (size_t i = 0; i < returning->count; i++)
		if (strstr(((const struct column *)returning->items[i])->expr.sql, sql) != NULL)
			return true;
	return false;
}

/* If RETURNING uses the other tables, the join moves into a WITH query. That has one match for each row of the target, from
 * which both SET and RETURNING take their values. */
static void match_first(struct translator *t, const struct query *q, struct change *c, const struct list *returning)
{
	bool is_identified = c->has_rowid;
	struct buf values = {0};

	for (size_t i = 0; i < c->exported.count; i++) {
		const struct column *value = c->exported.items[i];

		if (is_returned(returning, value->name))
			buf_printf(&values, ", %s AS mha_e%zu", value->expr.sql, i);
	}
	if (values.len == 0 || t->has_failed) {
		buf_done(&values);
		return;
	}
	for (size_t i = 0; i < c->set.count; i++) {
		struct column *value = c->set.items[i];

		is_identified &= !relation_column(c->table, ((const struct target *)q->set.items[i])->name)->is_rowid;
		buf_printf(&values, ", %s AS mha_s%zu", value->expr.sql, i);
		value->expr.sql = sql_format(t, "mha_s%zu", i);
	}
	if (!is_identified)
		translator_advise(t, "RETURNING another table's column from this statement",
		                  "The target must be a table with rowids, and keep its integer key. Read the column with a "
		                  "SELECT.");
	c->with = sql_format(t, "%s%s mha_matched AS MATERIALIZED (SELECT %s._rowid_ AS mha_row%s FROM %s, %s%s GROUP BY 1) ",
	                     c->with, c->with[0] != '\0' ? "," : "WITH", c->table->sql, sql_take(t, &values), c->from,
	                     c->table->sql, c->where);
	c->from = "mha_matched";
	c->where = sql_format(t, " WHERE %s._rowid_ = mha_row", c->table->sql);
}

static const char *update_sql(struct translator *t, const struct change *c)
{
	return sql_format(t, "UPDATE %s SET %s%s%s%s", c->table->sql, assign_set_sql(t, &c->set),
	                  c->from[0] != '\0' ? " FROM " : "", c->from, c->where);
}

/* The columns that identify a row, each behind its table's name. "": it is a view. */
static const char *row_identity(struct translator *t, const struct relation *r, bool has_rowid)
{
	struct buf sql = {0};

	if (has_rowid)
		return sql_format(t, "%s._rowid_", r->sql);
	for (size_t i = 0; i < r->column_count; i++)
		if (r->columns[i].is_key)
			buf_printf(&sql, "%s%s.%s", sql.len > 0 ? ", " : "", r->sql, sql_quote(t, r->columns[i].name, '"'));
	return sql_take(t, &sql);
}

/* A join reads the tables of USING once. A correlated subquery would read them for each row. */
static const char *delete_sql(struct translator *t, const struct query *q, const struct change *c)
{
	const struct relation *r = c->table;
	const char *identity = row_identity(t, r, c->has_rowid), *with = c->with, *from = c->from, *where = c->where;

	if (from[0] != '\0' && identity[0] != '\0')
		where = sql_format(t, " WHERE (%s) IN (SELECT %s FROM %s, %s%s)", identity, identity, from, r->sql, where);
	else if (from[0] != '\0')
		where = sql_format(t, " WHERE EXISTS (SELECT 1 FROM %s%s)", from, where);
	if (c->has_rowid) {
		t->deleted_with = sql_format(t, "%s%s mha_gone AS MATERIALIZED (SELECT _rowid_ AS _rowid_, * FROM %s%s)", with,
		                             with[0] != '\0' ? "," : "WITH", r->sql, where);
		t->deleted_from =
		        sql_format(t, "mha_gone AS %s WHERE (SELECT mha_delete(%s, json_group_array(_rowid_)) FROM mha_gone)",
		                   r->sql, sql_quote(t, q->table->name, '\''));
	}
	return sql_format(t, "DELETE FROM %s%s", r->sql, where);
}

/* The target keeps its own name, because RETURNING knows no alias. */
const char *write_translate(struct translator *t, const struct query *q, struct list *ret_returning)
{
	const char *name = q->table->alias != NULL ? q->table->alias : q->table->name, *sql = "";
	struct change c = {.with = translate_with(t, q)};
	const struct relation *r = from_find_table(t, q->table);
	struct name_scope scope;

	if (r == NULL)
		return "";
	c.table = r;
	names_enter(t, &scope);
	if (q->kind == QUERY_INSERT)
		sql = insert_translate(t, q, r);
	if (q->kind != QUERY_INSERT || q->conflict != NULL || q->targets.count > 0)
		scope.columns = names_add_table(t, name, r, r->sql)->columns;
	if (q->kind != QUERY_INSERT)
		translate_change(t, q, &c);

	t->is_amid_changes = true;
	t->reads = (struct list){0};
	if (q->conflict != NULL)
		sql = sql_format(t, "%s%s", sql, insert_conflict(t, q->conflict, r, name));
	export_sources(t, &c);
	*ret_returning = translate_targets(t, &q->targets);
	names_leave(t);

	match_first(t, q, &c, ret_returning);
	if (q->kind != QUERY_INSERT)
		sql = q->kind == QUERY_UPDATE ? update_sql(t, &c) : delete_sql(t, q, &c);
	sql = sql_format(t, "%s%s", c.with, sql);
	write_check_late_reads(t, sql);
	write_check_cascades(t, q, r);
	t->out->deletes_many = q->kind == QUERY_DELETE && write_changes_many(q, r);
	return sql;
}

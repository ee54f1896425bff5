#include "store/frontend/translate/write_check.h"

#include "store/frontend/shadow/objects.h"
#include "store/frontend/text/table_def.h"
#include "store/frontend/translate/insert.h"
#include "store/frontend/translate/names.h"

#include <string.h>
#include <strings.h>

/* SQLite evaluates RETURNING and DO UPDATE between its changes. In PostgreSQL their subqueries see none of them. */
void write_check_late_reads(struct translator *t, const char *sql)
{
	json_auto_t *writes = t->reads.count > 0 && !t->has_failed ? objects_writes(t->in->shadow, sql) : NULL;
	json_auto_t *tested = json_object();

	for (size_t i = 0; i < json_array_size(writes); i++) {
		const char *table = def_text(json_array_get(writes, i), "table");

		for (size_t n = 0; json_object_get(tested, table) == NULL && n < t->reads.count; n++) {
			const char *read = t->reads.items[n];

			if (strcasecmp(read, table) == 0 || objects_view_reads(t->in->shadow, read, table, NULL))
				translator_advise(
				        t,
				        sql_format(t, "a subquery on the changed table \"%s\" in RETURNING or ON CONFLICT",
				                   table),
				        "Read the table in an earlier statement of the same transaction.");
		}
		json_object_set_new_nocheck(tested, table, json_true());
	}
}

/* The condition requires "column = constant". */
static bool is_pinned(const struct term *where, const char *column)
{
	const struct term *value;

	if (where != NULL && where->kind == TERM_LOGIC && strcmp(where->name, "AND") == 0)
		for (size_t i = 0; i < where->args.count; i++)
			if (is_pinned(term_arg(where, i), column))
				return true;
	if (where == NULL || where->kind != TERM_OPERATOR || strcmp(where->name, "=") != 0 || where->args.count != 2)
		return false;
	value = term_arg(where, 1)->kind == TERM_CAST ? term_arg(term_arg(where, 1), 0) : term_arg(where, 1);
	return names_is_column(term_arg(where, 0), column) &&
	       (value->kind == TERM_NUMBER || value->kind == TERM_STRING || value->kind == TERM_PARAM);
}

bool write_changes_many(const struct query *q, const struct relation *r)
{
	bool has_key = false;

	if (q->kind == QUERY_INSERT)
		return insert_has_many_rows(q);
	for (size_t i = 0; i < r->column_count; i++) {
		if (r->columns[i].is_key && !is_pinned(q->where, r->columns[i].name))
			return true;
		has_key |= r->columns[i].is_key;
	}
	return !has_key || q->from.count > 0;
}

/* "key = excluded.key" */
static bool keeps_conflict_key(const struct query *q, const struct target *target)
{
	for (size_t i = 0; q->conflict != NULL && i < q->conflict->keys.count; i++)
		if (names_is_column(q->conflict->keys.items[i], target->name) && names_is_column(target->term, target->name))
			return true;
	return false;
}

/* SQLite cascades after each row, and PostgreSQL after the last. The later rows would be read and returned with the cascades
 * of the earlier ones. They show as more assignments than the statement has. */
void write_check_cascades(struct translator *t, const struct query *q, const struct relation *r)
{
	const struct list *set = q->conflict != NULL ? &q->conflict->set : &q->set;
	json_auto_t *writes = NULL;
	const char *assignments = "";
	int excess = 0;

	if (t->has_failed || set->count == 0 || !write_changes_many(q, r) ||
	    !def_mentions(objects_sql(t->in->shadow, q->table->name), "UPDATE"))
		return;
	for (size_t i = 0; i < set->count; i++) {
		const struct target *target = set->items[i];

		if (keeps_conflict_key(q, target))
			continue;
		assignments = sql_format(t, "%s, %s = NULL", assignments, sql_quote(t, target->name, '"'));
		excess--;
	}
	if (excess < 0)
		writes = objects_writes(t->in->shadow, sql_format(t, "UPDATE %s SET%s", r->sql, assignments + 1));
	for (size_t i = 0; i < json_array_size(writes); i++) {
		const json_t *write = json_array_get(writes, i);

		excess += def_is(write, "table", q->table->name) && !json_is_true(json_object_get(write, "is_trigger"));
	}
	if (excess > 0)
		translator_advise(t, "updating several rows' keys that cascade into their own table",
		                  "Update one row at a time, with WHERE primary_key = value.");
}

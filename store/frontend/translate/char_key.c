#include "store/frontend/translate/char_key.h"

#include <string.h>

static bool is_key(const struct expr *x)
{
	return x->is_table_column && x->column != NULL && x->column->type.oid == OID_BPCHAR && x->column->is_indexed;
}

const char *char_key_range(struct translator *t, const struct expr *column, const struct expr *value)
{
	bool can_repeat = value->constant != NULL || value->param != 0 || strchr(value->sql, '(') == NULL;

	if (!is_key(column) || !can_repeat)
		return "";
	return sql_format(t, " AND %s >= rtrim(%s) AND %s < rtrim(%s) || '!'", column->sql, value->sql, column->sql,
	                  value->sql);
}

/* A stored query could outlive the index, and a half changed table may lack the row that is being written. */
bool char_key_can_search(const struct translator *t, const struct expr *column)
{
	return is_key(column) && column->column->leads_index && !t->in->is_stored && !t->is_amid_changes;
}

/* The names are fixed, because GROUP BY and DISTINCT compare the text of expressions. */
struct expr char_key_in(struct translator *t, const struct expr *column, const char *query)
{
	const char *values = "mha_values", *forms = "mha_forms", *name = sql_quote(t, column->column->name, '"');
	const char *next = sql_format(t, "SELECT min(k.%s) FROM %s k WHERE k.%s > f.form AND k.%s < f.value || '!'", name,
	                              column->relation->sql, name, name);
	struct buf sql = {0};

	buf_printf(&sql, "(%s IN (WITH RECURSIVE %s(value) AS MATERIALIZED (%s), ", column->sql, values, query);
	buf_printf(&sql, "%s(form, value) AS (SELECT rtrim(value) COLLATE BINARY, rtrim(value) COLLATE BINARY FROM %s ", forms,
	           values);
	buf_printf(&sql, "UNION SELECT (%s), value FROM %s f WHERE form NOTNULL) ", next, forms);
	buf_printf(&sql, "SELECT form FROM %s WHERE rtrim(form) IS value))", forms);
	return expr_of(OID_BOOL, sql_take(t, &sql));
}

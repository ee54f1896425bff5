#include "store/frontend/ddl/key_type.h"

#include "store/frontend/pg/enum_type.h"
#include "store/frontend/pg/types_array.h"
#include "store/frontend/translate/translate.h"

#include <string.h>

static bool is_exact(struct sqltype type)
{
	bool is_array = array_element(type.oid) != 0;
	uint32_t oid = is_array ? array_element(type.oid) : type.oid;

	/* A number is stored as one. In an array it is text, which shows its scale and the sign of a zero. */
	if (oid == OID_NUMERIC)
		return !is_array || type.precision >= 0;
	if (sqltype_is_float(oid))
		return !is_array;
	if (oid == OID_BPCHAR)
		return type.precision >= 0; /* all values are padded to this length */
	return sqltype_is_integer(oid) || sqltype_is_string(oid) || sqltype_is_timestamp(oid) || sqltype_is_network(oid) ||
	       enum_is(oid) || oid == OID_BOOL || oid == OID_BYTEA || oid == OID_DATE || oid == OID_TIME || oid == OID_UUID;
}

static int check(struct planner *p, const char *key, struct sqltype type)
{
	const char *title = type.oid == OID_BPCHAR ? "bpchar" : sqltype_title(type.oid);

	if (!p->in->is_postgresql || p->is_skipped || type.oid == 0 || is_exact(type))
		return ERR_OK;
	return planner_refuse(
	        p, planner_format(p, "a key of type %s%s (%s)", title, array_element(type.oid) != 0 ? "[]" : "", key),
	        "Equal values of this type can be stored in different forms. Use a type such as text, char(n) or bigint.");
}

int key_type_check_column(struct planner *p, const json_t *column)
{
	return check(p, planner_format(p, "column \"%s\"", def_text(column, "name")), table_def_type(column));
}

int key_type_check_expression(struct planner *p, const json_t *table, const char *expr)
{
	const char *sql = planner_format(p, "SELECT %s FROM \"%w\"", expr, def_text(table, "name"));
	struct translate_input in = {.shadow = p->in->shadow, .sql = sql, .len = strlen(sql), .zone = p->in->zone};
	struct translation t = {};
	int rc = translate_statement(&in, &t, p->e);

	if (rc == ERR_OK)
		rc = check(p, expr, sqltype_of(t.columns[0].type.oid));
	p->e->position = 0; /* it would be one in the query */
	translation_done(&t);
	return rc;
}

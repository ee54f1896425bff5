#include "store/frontend/value/fit.h"

#include <string.h>

static int refuse(struct value *v, const char *why, uint32_t oid, struct sqlerr *e)
{
	const char *text = v->v.type == DQ_BLOB ? "a blob" : value_text(v);

	return sqlerr_set(e, "22000", "%.*s %s %s", (int)str_border(text, strnlen(text, 64)), text, why, sqltype_title(oid));
}

/* The type as which a number or blob is read; 0: the type has no such value. */
static uint32_t source_type(const struct dq_value *v, uint32_t to)
{
	if (v->type == DQ_TEXT)
		return OID_UNKNOWN;
	if (v->type == DQ_BLOB)
		return to == OID_BYTEA ? to : 0;
	if (v->type == DQ_FLOAT)
		return to == OID_NUMERIC ? OID_FLOAT8 : 0;
	return type_is_number(to) || (to == OID_BOOL && type_holds(to, v->u.i)) ? OID_INT8 : 0;
}

/* The postgresql dialect reads these numbers as they are stored. Converting them could only round them. */
static bool holds_any_number(struct sqltype type)
{
	if (type.oid == OID_NUMERIC || sqltype_is_string(type.oid))
		return type.precision < 0;
	return sqltype_is_float(type.oid) || sqltype_is_json(type.oid);
}

/* The meaning of 01/02/2024 depends on a setting, and that of "today" on the clock. */
static bool is_ambiguous(const char *text, uint32_t oid)
{
	size_t digits;

	text += strspn(text, " +-");
	digits = strspn(text, "0123456789");
	if (oid == OID_DATE || sqltype_is_timestamp(oid))
		return digits < 4 && strcasecmp(text, "infinity") != 0;
	return oid == OID_TIME && digits == 0;
}

/* PostgreSQL would round to the type's precision. */
static int apply_modifier(struct value *v, struct sqltype type, struct sqlerr *e)
{
	struct value exact = {};
	int rc;

	value_set_text(&exact, v->v.u.s.data, v->v.u.s.len);
	rc = value_cast(v, type.oid, &(struct cast){.to = type}, e);
	if (rc == ERR_OK && value_compare(type.oid, &exact.v, &v->v) != 0)
		rc = refuse(&exact, "exceeds the declared precision of type", type.oid, e);
	value_done(&exact);
	return rc;
}

int fit_value(struct value *v, struct sqltype type, struct sqlerr *e)
{
	uint32_t from = source_type(&v->v, type.oid);
	bool is_scalar = element_type(type.oid) == 0;

	if (type.oid == 0 || (!dq_has_bytes(&v->v) && holds_any_number(type)))
		return ERR_OK;
	if (from == 0)
		return refuse(v, "is not a value of type", type.oid, e);
	if (v->v.type == DQ_TEXT && strlen(value_text(v)) < v->v.u.s.len)
		return sqlerr_set(e, "22021", "the text contains a zero byte");
	if (v->v.type == DQ_TEXT && value_loses_information(value_text(v), type.oid))
		return refuse(v, "would lose a part as type", type.oid, e);
	if (v->v.type == DQ_TEXT && is_ambiguous(value_text(v), type.oid))
		return refuse(v, "must be written as in ISO 8601 for type", type.oid, e);
	if (v->v.type == DQ_INTEGER && sqltype_is_integer(type.oid) && !type_holds(type.oid, v->v.u.i))
		return refuse(v, "is out of range for type", type.oid, e);
	if (value_cast(v, from, &(struct cast){.to = is_scalar ? sqltype_of(type.oid) : type}, e) != ERR_OK)
		return ERR_SQL;
	if (is_scalar && type.precision >= 0 && apply_modifier(v, type, e) != ERR_OK)
		return ERR_SQL;
	return value_store(v, type.oid, e);
}

bool fit_converts_documents(uint32_t oid, const char *decltype)
{
	return sqltype_is_json(oid) && decltype[0] != '\0' && strcasestr(decltype, "TEXT") == nullptr;
}

int fit_check_document(const char *document, const char *column, struct sqlerr *e)
{
	char first = document[strspn(document, " \t\r\n")];
	struct value stored = {};
	bool is_same;

	if (first != '-' && (first < '0' || first > '9'))
		return ERR_OK;
	value_set_text(&stored, document, strlen(document));
	is_same = strpbrk(document, "eE") == nullptr && value_store(&stored, OID_NUMERIC, e) == ERR_OK &&
	          strcmp(value_text(&stored), document) == 0;
	value_done(&stored);
	if (is_same)
		return ERR_OK;
	sqlerr_set(e, "0A000", "column \"%s\" cannot store the JSON document %.40s unchanged", column, document);
	sqlerr_hint(e, "The sqlite dialect declared it, so it converts numbers. Run ALTER TABLE ... ALTER COLUMN ... TYPE "
	               "jsonb in "
	               "the postgresql dialect.");
	return ERR_SQL;
}

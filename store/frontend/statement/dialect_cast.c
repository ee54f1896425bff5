#include "store/frontend/statement/dialect_internal.h"

#include "store/frontend/pg/types_array.h"
#include "store/frontend/statement/literal.h"
#include "store/frontend/text/rewrite.h"
#include "store/frontend/text/type_name.h"
#include "store/frontend/value/value.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

/* The name of the type behind '::', without pg_catalog. and (n); *ret_stop is behind it. */
static bool read_type(const struct pass *p, const char *at, char *name, size_t cap, const char **ret_stop)
{
	struct token t = token_next_solid(at, p->end), next;

	if (token_is_word(&t, "pg_catalog")) {
		next = pass_after(p, &t);
		if (token_is_symbol(&next, '.'))
			t = pass_after(p, &next);
	}
	if ((t.kind != TOKEN_WORD && t.kind != TOKEN_QUOTED) || !token_value(&t, name, cap))
		return false;
	for (*ret_stop = t.at + t.len;; *ret_stop = next.at + next.len) {
		next = token_next_solid(*ret_stop, p->end);
		if (token_is_word(&next, "precision") || token_is_word(&next, "varying"))
			continue;
		if (next.kind == TOKEN_QUOTED && next.len == 2 && next.at[0] == '[')
			continue; /* an array is a text here */
		if (!token_is_symbol(&next, '('))
			return true;
		while (next.kind != TOKEN_END && !token_is_symbol(&next, ')'))
			next = pass_after(p, &next);
		if (next.kind == TOKEN_END)
			return false;
	}
}

/* The operand becomes before + operand + after. */
static void wrap(struct pass *p, const struct token *colons, const char *before, const char *after)
{
	pass_insert(p, p->operand_at, before);
	pass_put(p, colons->at, after, strlen(after));
	p->operand = OPERAND_OTHER;
}

static const char *const reg_types[] = {"regclass", "regtype", "regnamespace", "regrole", "regproc"};

/* Is what was cast wanted as a text: by a further cast, or as a column of its own? */
static bool is_shown(const struct pass *p, const char *stop)
{
	struct token next = token_next_solid(stop, p->end);
	const char *behind;
	char type[64];

	if (next.kind != TOKEN_SYMBOL || next.len != 2)
		return p->is_item;
	return read_type(p, next.at + 2, type, sizeof(type), &behind) && type_oid_of_cast(type) == OID_TEXT;
}

/* 'vm'::regclass is a number, as a comparison needs it; oid::regclass, and SELECT 'vm'::regclass, show a name. */
static bool cast_to_reg(struct pass *p, const struct token *colons, const char *type, const char *stop)
{
	bool is_literal = p->operand == OPERAND_STRING || p->operand == OPERAND_PARAM || p->operand == OPERAND_NUMBER;
	char before[64];
	size_t i;

	for (i = 0; i < sizeof(reg_types) / sizeof(reg_types[0]); i++) {
		if (strcasecmp(type, reg_types[i]) != 0)
			continue;
		if (is_literal && is_shown(p, stop)) {
			snprintf(before, sizeof(before), "%sout(%s(", reg_types[i], reg_types[i]);
			wrap(p, colons, before, "))");
		} else {
			snprintf(before, sizeof(before), "%s%s(", reg_types[i], is_literal ? "" : "out");
			wrap(p, colons, before, ")");
		}
		return true;
	}
	return false;
}

/* Casts of what is not a literal. */
static const struct {
	uint32_t oid;
	const char *before, *after;
} casts[] = {
        {OID_BOOL, "CAST(", " AS BOOLEAN)"},
        {OID_BYTEA, "CAST(", " AS BLOB)"},
        {OID_INT8, "CAST(", " AS INTEGER)"},
        {OID_INT4, "CAST(", " AS INTEGER)"},
        {OID_INT2, "CAST(", " AS INTEGER)"},
        {OID_OID, "CAST(", " AS INTEGER)"},
        {OID_FLOAT4, "CAST(", " AS REAL)"},
        {OID_FLOAT8, "CAST(", " AS REAL)"},
        {OID_NUMERIC, "CAST(", " AS NUMERIC)"},
        {OID_TEXT, "CAST(", " AS TEXT)"},
        {OID_VARCHAR, "CAST(", " AS TEXT)"},
        {OID_BPCHAR, "CAST(", " AS TEXT)"},
        {OID_NAME, "CAST(", " AS TEXT)"},
        {OID_CHAR, "CAST(", " AS TEXT)"},
        {OID_DATE, "date(", ")"},
        {OID_TIME, "time(", ")"},
};

static bool uses_tables(struct pass *p)
{
	struct token t = token_next_solid(p->base, p->end);

	if (!p->knows_tables) {
		p->has_tables = !token_is_word(&t, "SELECT");
		for (; !p->has_tables && t.kind != TOKEN_END; t = pass_after(p, &t))
			p->has_tables = token_is_word(&t, "FROM");
		p->knows_tables = true;
	}
	return p->has_tables;
}

/* Drivers write '2024-01-01T10:00:00'::timestamp, and rows have that spelling. canonical.c converts it where that is safe. */
static bool only_respells(struct pass *p, struct sqltype type)
{
	struct value v = {0};
	bool is_respelt = type.oid != OID_BOOL && type.oid != OID_BYTEA && type.precision < 0 && !p->is_catalog &&
	                  literal_read(p->d->sql.data + p->operand_at, p->d->sql.data + p->d->sql.len, &v) &&
	                  value_normalize(&v, type.oid);

	value_done(&v);
	return is_respelt && uses_tables(p);
}

/* A string is read as the type at once, so the result can stand anywhere, also in a stored definition. */
static int fold_string(struct pass *p, const struct token *colons, struct sqltype type, struct sqlerr *e)
{
	struct buf *sql = &p->d->sql, literal = {0};
	struct value v = {0};
	int rc;

	(void)literal_read(sql->data + p->operand_at, sql->data + sql->len, &v);
	rc = value_cast(&v, OID_UNKNOWN, &(struct cast){.to = type, .is_explicit = true}, e);
	rc = rc == ERR_OK ? value_store(&v, type.oid, e) : rc;
	if (rc == ERR_OK) {
		p->operand = v.v.type == DQ_TEXT ? OPERAND_STRING : OPERAND_OTHER;
		literal_put(&literal, &v);
		pass_cut(p, p->operand_at);
		pass_put(p, colons->at, literal.data, literal.len);
	} else {
		e->position = token_position(p->base, (size_t)(colons->at - p->base));
	}
	buf_done(&literal);
	value_done(&v);
	return rc;
}

/* The CAST has the name that gives the result its type, and an annotation by which canonical.c makes it exact. */
static void mark_cast(struct pass *p, const struct token *colons, struct sqltype type)
{
	struct buf after = {0};

	buf_printf(&after, " AS %s",
	           sqltype_is_integer(type.oid)  ? "INTEGER"
	           : sqltype_is_float(type.oid)  ? "REAL"
	           : sqltype_is_string(type.oid) ? "TEXT"
	                                         : sqltype_name(type.oid));
	sqltype_annotate(&after, type);
	buf_puts(&after, ")");
	wrap(p, colons, "CAST(", after.data);
	buf_done(&after);
}

static bool changes_nothing(const struct pass *p, uint32_t oid)
{
	const char *literal = p->d->sql.data + p->operand_at;

	if (p->operand == OPERAND_PARAM || p->operand == OPERAND_CONSTANT)
		return true; /* the cast tells the parameter's type (struct token_params) */
	return p->operand == OPERAND_NUMBER && (oid == OID_NUMERIC || strpbrk(literal, ".e") == NULL) && oid != OID_FLOAT4 &&
	       oid != OID_FLOAT8 && !type_cast_is_void(oid);
}

/* For the catalog and stored definitions, where SQLite's own casts have to do. */
static void cast_plainly(struct pass *p, const struct token *colons, uint32_t oid)
{
	size_t i;

	for (i = 0; !changes_nothing(p, oid) && i < sizeof(casts) / sizeof(casts[0]); i++)
		if (casts[i].oid == oid)
			wrap(p, colons, casts[i].before, casts[i].after);
}

/* Next to one of these, an interval or a document is probably an operand. */
static bool is_calculated(const struct pass *p, const char *stop)
{
	struct token next = token_next_solid(stop, p->end);
	size_t before = p->operand_at;

	while (before > 0 && strchr(" \t\r\n(", p->d->sql.data[before - 1]) != NULL)
		before--;
	return (next.kind == TOKEN_SYMBOL && strchr("+-*/|", next.at[0]) != NULL && strncmp(next.at, "->", 2) != 0) ||
	       (before > 0 && strchr("+-*/|", p->d->sql.data[before - 1]) != NULL);
}

int dialect_cast(struct pass *p, const struct token *colons, const char **ret_next, struct sqlerr *e)
{
	struct token t = token_next_solid(colons->at + 2, p->end);
	struct sqltype type = sqltype_of(0);
	char name[64], text[128];

	if (!read_type(p, colons->at + 2, name, sizeof(name), ret_next))
		return pass_fail(p, colons, "42601", "missing type name after \"::\"", e);
	if (p->operand == OPERAND_NONE)
		return pass_fail(p, colons, "42601", "missing expression before \"::\"", e);
	if (cast_to_reg(p, colons, name, *ret_next))
		return ERR_OK;
	if (type_name_read(&t, p->end, &type)) {
		while (t.at > colons->at && strchr(" \t", t.at[-1]) != NULL)
			t.at--;
		*ret_next = t.at;
	} else if (!p->is_catalog) {
		snprintf(text, sizeof(text), "type \"%s\" does not exist", name);
		return pass_fail(p, colons, "42704", text, e);
	}
	if ((type.oid == OID_INTERVAL || type.oid == OID_JSONB) && is_calculated(p, *ret_next)) {
		pass_fail(p, colons, "0A000", "operators on intervals and jsonb are not supported in the sqlite dialect", e);
		sqlerr_hint(e, "Use datetime(value, '+1 day') or json_patch(), or SET mha.dialect = 'postgresql'.");
		return ERR_SQL;
	}
	if (type.oid == OID_OID && p->is_catalog)
		wrap(p, colons, "regclass(", ")");
	else if (array_element(type.oid) != 0 || type.oid == 0)
		return ERR_OK; /* an array is a text here */
	else if (p->operand == OPERAND_STRING)
		return only_respells(p, type) ? ERR_OK : fold_string(p, colons, type, e);
	else if (p->is_catalog || p->is_ddl || (type.precision < 0 && changes_nothing(p, type.oid) && type.oid != OID_BOOL))
		cast_plainly(p, colons, type.oid);
	else
		mark_cast(p, colons, type);
	return ERR_OK;
}

#include "store/frontend/ddl/define.h"

#include "core/base/try.h"
#include "store/frontend/ddl/depend.h"
#include "store/frontend/ddl/foreign_key.h"
#include "store/frontend/ddl/identity.h"
#include "store/frontend/ddl/key_type.h"
#include "store/frontend/ddl/sequence.h"
#include "store/frontend/pg/types_array.h"
#include "store/frontend/shadow/objects.h"
#include "store/frontend/text/quote.h"
#include "store/frontend/text/token_step.h"
#include "store/frontend/text/type_name.h"
#include "store/frontend/translate/translate.h"
#include "store/frontend/value/value.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#define TRIMMING "COLLATE RTRIM"

static const char *keep_buffer(struct planner *p, struct buf *b, int rc)
{
	const char *text = rc == ERR_OK ? planner_format(p, "%s", b->len > 0 ? b->data : "") : NULL;

	if (rc != ERR_OK)
		p->e->position = 0; /* it would be one in the expression */
	buf_done(b);
	return text;
}

const char *define_name_list(struct planner *p, const json_t *names)
{
	struct buf list = {0};
	size_t i;

	for (i = 0; i < json_array_size(names); i++) {
		buf_puts(&list, i == 0 ? "(" : ", ");
		quote_name(&list, json_string_value(json_array_get(names, i)));
	}
	buf_puts(&list, ")");
	return keep_buffer(p, &list, ERR_OK);
}

/* --- expressions --- */

const char *define_translate(struct planner *p, const json_t *table, const char *expr, struct sqltype type,
                             enum stored_place place)
{
	const json_t *columns = json_object_get(table, "columns");
	struct translate_column *scope_columns = mem_alloc((json_array_size(columns) + 1) * sizeof(*scope_columns));
	struct translate_scope scope = {scope_columns, json_array_size(columns), type, def_text(table, "name"), place};
	struct translate_input in = {.shadow = p->in->shadow,
	                             .sql = expr,
	                             .len = strlen(expr),
	                             .zone = p->in->zone,
	                             .is_stored = place != STORED_NOWHERE};
	struct buf out = {0};
	size_t i;
	int rc;

	for (i = 0; i < scope.column_count; i++) {
		scope_columns[i].name = (char *)def_text(json_array_get(columns, i), "name");
		scope_columns[i].type = table_def_type(json_array_get(columns, i));
		scope_columns[i].ignores_case = table_def_column_ignores_case(table, json_array_get(columns, i));
	}
	rc = translate_expression(&in, &scope, &out, p->e);
	free(scope_columns);
	return keep_buffer(p, &out, rc);
}

const char *define_rewrite(struct planner *p, const char *expr)
{
	struct buf out = {0};

	return keep_buffer(p, &out, p->in->rewrite(expr, &out, p->e));
}

static bool is_one_token(const char *sql, struct token *ret)
{
	struct words w = words_start(sql, 0);

	*ret = w.t;
	words_next(&w);
	return w.t.kind == TOKEN_END;
}

/* --- types --- */

uint32_t define_serial_type(const struct token *t)
{
	static const char *const words[] = {"SMALLSERIAL", "SERIAL2", "SERIAL", "SERIAL4", "BIGSERIAL", "SERIAL8"};
	static const uint32_t oids[] = {OID_INT2, OID_INT4, OID_INT8};
	size_t i;

	for (i = 0; i < 6; i++)
		if (token_is_word(t, words[i]))
			return oids[i / 2];
	return 0;
}

int define_type(struct planner *p, json_t *column, const char *text, struct sqltype *ret)
{
	struct words w = words_start(text, 0);
	struct buf declared = {0};

	json_object_del(column, "annotation");
	if (!type_name_read_in(objects_enums(p->in->shadow), &w.t, w.end, ret) || w.t.kind != TOKEN_END)
		*ret = sqltype_of(0);
	if (ret->oid == 0 && p->in->is_postgresql) {
		if (text[0] == '\0')
			return sqlerr_set(p->e, "42601", "syntax error: column \"%s\" has no type", def_text(column, "name"));
		return planner_refuse(p, planner_format(p, "type \"%s\"", text),
		                      "The manual's page on data types lists the supported ones.");
	}
	/* The sqlite dialect keeps the declared name, unless SQLite would misread it. */
	if (p->in->is_postgresql || (ret->oid != 0 && (strcasestr(text, "ZONE") != NULL || strchr(text, '.') != NULL))) {
		sqltype_declare(&declared, *ret);
		text = keep_buffer(p, &declared, ERR_OK);
	}
	def_set(column, "type", text);
	return ERR_OK;
}

static int define_column(struct planner *p, json_t *table, json_t *column)
{
	const char *name = def_text(column, "name");
	struct sqltype type;
	struct token t;

	if (p->in->is_postgresql && strcmp(def_text(table_def_column(table, name), "name"), name) != 0)
		return planner_refuse(p, planner_format(p, "a second column named \"%s\" in another case", name),
		                      "Choose another name.");
	if (table_def_column(table, name) != column)
		return sqlerr_set(p->e, "42701", "column \"%s\" of relation \"%s\" already exists", name,
		                  def_text(table, "name"));
	json_object_clear(json_object_get(column, "note"));
	if (is_one_token(def_text(column, "type"), &t) && define_serial_type(&t) != 0)
		return identity_add_serial(p, table, column, define_serial_type(&t));
	return define_type(p, column, planner_format(p, "%s", def_text(column, "type")), &type);
}

/* --- defaults --- */

static const char *shown_type(struct planner *p, uint32_t oid)
{
	const char *name;

	if (enum_of(oid) == 0)
		return oid == OID_BPCHAR ? "bpchar" : sqltype_title(oid);
	name = enum_name(enum_find(objects_enums(p->in->shadow), oid));
	return name[strspn(name, "abcdefghijklmnopqrstuvwxyz_0123456789")] == '\0' ? name : planner_format(p, "\"%w\"", name);
}

/* What tools find in the catalog, and compare with their models. */
static const char *shown_default(struct planner *p, const char *expr, const char *stored, struct sqltype type)
{
	struct token source, t;

	if (type.oid == OID_BOOL && (strcmp(stored, "0") == 0 || strcmp(stored, "1") == 0))
		return stored[0] == '1' ? "true" : "false";
	if (!is_one_token(expr, &source) || source.kind != TOKEN_STRING)
		return expr;
	if (expr[1] != '-' && (type.oid == OID_INT4 || (type.oid == OID_NUMERIC && strchr(expr, '.') != NULL)))
		return planner_format(p, "%.*s", (int)source.len - 2, source.at + 1);
	if (is_one_token(stored, &t) && t.kind == TOKEN_STRING && !sqltype_is_timestamp(type.oid))
		expr = stored;
	return planner_format(p, "%s::%s%s", expr, shown_type(p, type.oid), array_element(type.oid) != 0 ? "[]" : "");
}

/* A string gets the canonical form of the column's type, as in any other statement of the sqlite dialect. */
static const char *sqlite_default(struct planner *p, const char *expr, struct sqltype type)
{
	struct value v = {0};
	struct token t;
	const char *text;

	expr = define_rewrite(p, expr);
	if (expr == NULL || !is_one_token(expr, &t))
		return expr != NULL ? planner_format(p, "(%s)", expr) : NULL;
	if (t.kind != TOKEN_STRING || type.oid == OID_BYTEA)
		return t.kind == TOKEN_STRING && strncmp(t.at, "'\\x", 3) == 0 ? planner_format(p, "x'%s", t.at + 3) : expr;
	text = json_string_value(planner_keep(p, def_name(&t, false)));
	value_set_text(&v, text, strlen(text));
	if (value_normalize(&v, type.oid))
		expr = planner_format(p, v.v.type == DQ_TEXT ? "%Q" : "%s", value_text(&v));
	value_done(&v);
	return expr;
}

static int define_default_part(struct planner *p, json_t *table, json_t *column, json_t *part)
{
	const char *expr = planner_format(p, "%s", def_text(part, "expr")), *stored;
	struct sqltype type = table_def_type(column);

	if (sequence_of_default(p, expr)[0] != '\0') {
		def_set(part, "type", "i");
		def_set(part, "text", "");
		return sequence_attach(p, table, column, expr);
	}
	if (!p->in->is_postgresql && def_mentions(expr, "nextval") && strchr(expr, '(') != NULL)
		return planner_refuse(p, "a default with nextval() in the sqlite dialect",
		                      "Use SERIAL, or the postgresql dialect.");
	stored = p->in->is_postgresql ? define_translate(p, NULL, expr, type, STORED_DEFAULT) : sqlite_default(p, expr, type);
	if (stored == NULL)
		return ERR_SQL;
	if (p->in->is_postgresql && strcmp(shown_default(p, expr, stored, type), stored) != 0)
		def_set(json_object_get(column, "note"), "default", shown_default(p, expr, stored, type));
	def_set(part, "expr", stored);
	def_set(part, "text", strcmp(stored, "NULL") != 0 ? planner_format(p, "DEFAULT %s", stored) : "");
	return ERR_OK;
}

static json_t *add_part(json_t *table, const char *type, const char *column)
{
	json_t *part = json_pack("{s:s, s:o, s:[o]}", "type", type, "column", json_string_nocheck(column), "columns",
	                         json_string_nocheck(column));

	json_array_append_new(json_object_get(table, "parts"), part);
	return part;
}

int define_default(struct planner *p, json_t *table, json_t *column, const char *expr)
{
	json_t *part;

	while ((part = table_def_part(table, "d", def_text(column, "name"))) != NULL)
		depend_remove_part(table, part);
	json_object_del(json_object_get(column, "note"), "default");
	if (expr == NULL)
		return ERR_OK;
	part = add_part(table, "d", def_text(column, "name"));
	def_set(part, "expr", expr);
	return define_default_part(p, table, column, part);
}

void define_stored_default(struct planner *p, json_t *table, const char *column, const char *stored)
{
	json_t *part = table_def_part(table, "d", column);

	if (part == NULL)
		part = add_part(table, "d", column);
	def_set(part, "expr", stored);
	def_set(part, "text", planner_format(p, "DEFAULT %s", stored));
}

/* --- constraints --- */

void define_not_null(json_t *table, const char *column)
{
	if (table_def_part(table, "n", column) == NULL)
		def_set(add_part(table, "n", column), "text", "NOT NULL");
}

bool define_trimming(json_t *table, const char *column, bool trims)
{
	json_t *part = table_def_part(table, "l", column);

	if (def_is(part, "text", TRIMMING) == trims)
		return false;
	def_set(part != NULL ? part : add_part(table, "l", column), "text", trims ? TRIMMING : "");
	return true;
}

static int define_key(struct planner *p, json_t *table, json_t *part)
{
	const json_t *names = json_object_get(part, "columns");
	bool is_primary = def_is(part, "type", "p");
	size_t i;

	if (is_primary && table_def_part(table, "p", NULL) != part)
		return sqlerr_set(p->e, "42P16", "multiple primary keys for table \"%s\" are not allowed",
		                  def_text(table, "name"));
	for (i = 0; i < json_array_size(names); i++)
		if (key_type_check_column(p, table_def_column(table, json_string_value(json_array_get(names, i)))) != ERR_OK)
			return ERR_SQL;
	/* In a table that SQLite's notation creates, a key may hold NULL. */
	for (i = 0; is_primary && (p->in->is_postgresql || !json_is_true(json_object_get(table, "is_new"))) &&
	            i < json_array_size(names);
	     i++)
		define_not_null(table, json_string_value(json_array_get(names, i)));
	if (p->in->is_postgresql)
		def_set(part, "text",
		        planner_format(p, "%s%s%s", is_primary ? "PRIMARY KEY" : "UNIQUE",
		                       def_is(part, "column", "") ? " " : "",
		                       def_is(part, "column", "") ? define_name_list(p, names) : ""));
	return ERR_OK;
}

/* A check, or a generated column. */
static int define_expression(struct planner *p, json_t *table, json_t *part, struct sqltype type)
{
	const char *expr = def_text(part, "expr");
	bool is_check = def_is(part, "type", "c");

	if (expr[0] == '\0' || (!is_check && p->in->is_postgresql && !def_is(part, "rest", "STORED")))
		return sqlerr_set(p->e, "42601", "syntax error in \"%s\"", def_text(part, "text"));
	expr = p->in->is_postgresql ? define_translate(p, table, expr, type, is_check ? STORED_CHECK : STORED_KEY)
	                            : define_rewrite(p, expr);
	if (expr == NULL)
		return ERR_SQL;
	def_set(part, "expr", expr);
	def_set(part, "text",
	        planner_format(p, p->in->is_postgresql && expr[0] == '(' ? "%s %s%s%s" : "%s (%s)%s%s",
	                       is_check ? "CHECK" : "GENERATED ALWAYS AS", expr, def_is(part, "rest", "") ? "" : " ",
	                       def_text(part, "rest")));
	return ERR_OK;
}

/* The store orders text by its bytes, as these collations do. */
int define_read_collation(struct planner *p)
{
	static const char *const names[] = {"C", "POSIX", "default", "ucs_basic"};
	const char *name = planner_name(p);

	if (name != NULL && strcmp(name, "pg_catalog") == 0 && planner_eat_symbol(p, '.'))
		name = planner_name(p);
	if (name == NULL)
		return ERR_SQL;
	for (size_t i = 0; i < countof(names); i++)
		if (strcasecmp(name, names[i]) == 0)
			return ERR_OK;
	return planner_refuse(p, planner_format(p, "COLLATE \"%w\"", name), "Text is ordered by its bytes: use COLLATE \"C\".");
}

static int define_collation(struct planner *p, json_t *part)
{
	struct words position = p->w;

	if (!p->in->is_postgresql)
		return ERR_OK;
	p->w = words_start(def_text(part, "expr"), 0);
	TRY(define_read_collation(p));
	TRY(planner_expect_end(p));
	p->w = position;
	def_set(part, "text", "COLLATE BINARY");
	return ERR_OK;
}

static int check_part(struct planner *p, const json_t *table, const json_t *part)
{
	const json_t *names = json_object_get(part, "columns");
	const char *name = def_text(part, "name"), *column = def_text(part, "column");
	char type = def_text(part, "type")[0];
	/* SQLite rejects the clauses that it does not know, but it accepts these words on a key and ignores them. */
	bool is_unsupported = p->in->is_postgresql ? !def_is(part, "rest", "") && type != 'g'
	                                           : type != 'f' && def_mentions(def_text(part, "rest"), "DEFERRABLE");
	size_t i;

	if (type == '?' || is_unsupported)
		return planner_refuse(p, planner_format(p, "\"%s\"", def_text(part, type == '?' ? "text" : "rest")),
		                      "The manual's page on schema changes lists the supported clauses.");
	if (strchr("puf", type) != NULL && names == NULL)
		return sqlerr_set(p->e, "42601", "syntax error in \"%s\"", def_text(part, "text"));
	if (name[0] != '\0' && strchr("pufc", type) != NULL && table_def_constraint(table, name) != part)
		return sqlerr_set(p->e, "42710", "constraint \"%s\" for relation \"%s\" already exists", name,
		                  def_text(table, "name"));
	if ((type == '0' && table_def_part(table, "n", column) != NULL) ||
	    (type == 'd' && table_def_part(table, "d", column) != part))
		return sqlerr_set(p->e, "42601", "conflicting clauses for column \"%s\"", column);
	for (i = 0; i < json_array_size(names); i++)
		if (planner_require_column(p, table, json_string_value(json_array_get(names, i))) == NULL)
			return ERR_SQL;
	return ERR_OK;
}

static int define_part(struct planner *p, json_t *table, json_t *part)
{
	json_t *column = table_def_column(table, def_text(part, "column"));

	switch (def_text(part, "type")[0]) {
	case 'p':
	case 'u':
		return define_key(p, table, part);
	case 'f':
		return foreign_key_define(p, table, part);
	case 'c':
		return define_expression(p, table, part, sqltype_of(OID_BOOL));
	case 'g':
		return define_expression(p, table, part, table_def_type(column));
	case 'd':
		return define_default_part(p, table, column, part);
	case 'l':
		return define_collation(p, part);
	case 'i':
		def_set(part, "text", "");
		return identity_add(p, table, column, def_text(part, "auto"), def_text(part, "expr"));
	default:
		return ERR_OK;
	}
}

int define_items(struct planner *p, json_t *table, size_t first_column, size_t first_part)
{
	const json_t *columns = json_object_get(table, "columns"), *parts = json_object_get(table, "parts");
	size_t part_count = json_array_size(parts), i;

	for (i = first_column; i < json_array_size(columns); i++)
		if (define_column(p, table, json_array_get(columns, i)) != ERR_OK)
			return ERR_SQL;
	for (i = first_part; i < part_count; i++)
		if (check_part(p, table, json_array_get(parts, i)) != ERR_OK)
			return ERR_SQL;
	for (i = first_part; i < part_count; i++)
		if (define_part(p, table, json_array_get(parts, i)) != ERR_OK)
			return ERR_SQL;
	table_def_complete(table);
	return ERR_OK;
}

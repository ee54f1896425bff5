#include "store/frontend/text/type_name.h"

#include "store/frontend/pg/types_array.h"
#include "store/frontend/text/words.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define LENGTH_MAX    10485760
#define PRECISION_MAX 1000

static bool eat_number(struct words *w, int *ret)
{
	if (w->t.kind != TOKEN_NUMBER || w->t.len > 8 || strspn(w->t.at, "0123456789") < w->t.len)
		return false;
	*ret = (int)strtol(w->t.at, NULL, 10);
	words_next(w);
	return true;
}

static bool read_modifier(struct words *w, struct sqltype *t)
{
	if (!words_eat_symbol(w, '('))
		return true;
	return eat_number(w, &t->precision) && (!words_eat_symbol(w, ',') || eat_number(w, &t->scale)) &&
	       words_eat_symbol(w, ')');
}

static bool read_zone(struct words *w, struct sqltype *t)
{
	if (words_eat(w, "WITHOUT TIME ZONE") || !words_eat(w, "WITH TIME ZONE"))
		return true;
	if (t->oid == OID_TIME)
		return false;
	t->oid = OID_TIMESTAMPTZ;
	return true;
}

static bool is_valid(const struct sqltype *t)
{
	if (t->precision < 0)
		return true;
	if (t->oid == OID_NUMERIC)
		return t->precision >= 1 && t->precision <= PRECISION_MAX && t->scale <= PRECISION_MAX;
	if (t->oid == OID_VARCHAR || t->oid == OID_BPCHAR)
		return t->scale == 0 && t->precision >= 1 && t->precision <= LENGTH_MAX;
	return (t->oid == OID_TIME || sqltype_is_timestamp(t->oid)) && t->scale == 0 && t->precision <= 6;
}

static bool read_element(struct words *w, struct sqltype *t)
{
	struct token first = w->t;
	bool is_char = token_is_word(&first, "char") || token_is_word(&first, "character");
	char name[32];

	if ((first.kind != TOKEN_WORD && first.kind != TOKEN_QUOTED) || !token_value(&first, name, sizeof(name)))
		return false;
	*t = sqltype_of(is_char ? OID_BPCHAR : type_oid_of_cast(name));
	words_next(w);
	if (token_is_word(&first, "double") && !words_eat(w, "precision"))
		return false;
	if (is_char && words_eat(w, "varying"))
		t->oid = OID_VARCHAR;
	if (t->oid == 0 || !read_modifier(w, t) || ((t->oid == OID_TIME || t->oid == OID_TIMESTAMP) && !read_zone(w, t)))
		return false;
	if (is_char && t->oid == OID_BPCHAR && t->precision < 0)
		t->precision = 1;
	if (token_is_word(&first, "float") && t->precision >= 1 && t->precision <= 53)
		*t = sqltype_of(t->precision <= 24 ? OID_FLOAT4 : OID_FLOAT8);
	return is_valid(t);
}

/* The lexer takes "[]" for a quoted name. PostgreSQL ignores a size between the brackets. */
static bool is_brackets(const struct token *t)
{
	return t->kind == TOKEN_QUOTED && t->at[0] == '[' && strspn(t->at + 1, "0123456789 ") == t->len - 2;
}

/* By its name, or by its number as the stored schema has it. */
static bool read_enum(const json_t *enums, struct words *w, struct sqltype *t)
{
	char name[64];

	if (token_value(&w->t, name, sizeof(name)) && strcasecmp(name, "public") == 0) {
		words_next(w);
		if (!words_eat_symbol(w, '.'))
			return false;
	}
	if ((w->t.kind != TOKEN_WORD && w->t.kind != TOKEN_QUOTED) || !token_value(&w->t, name, sizeof(name)))
		return false;
	for (char *c = name; w->t.kind == TOKEN_WORD && *c != '\0'; c++)
		*c = (char)tolower((unsigned char)*c);
	*t = sqltype_of(enum_oid(enum_find_name(enums, name)));
	if (enums == NULL && strncmp(name, ENUM_WORD, strlen(ENUM_WORD)) == 0)
		t->oid = enum_of((uint32_t)strtoul(name + strlen(ENUM_WORD), NULL, 10));
	words_next(w);
	return t->oid != 0;
}

bool type_name_read_in(const json_t *enums, struct token *t, const char *end, struct sqltype *ret)
{
	struct words w = {*t, end};
	struct sqltype type;
	bool is_array;

	if (words_eat(&w, "pg_catalog") && !words_eat_symbol(&w, '.'))
		return false;
	if (!read_element(&w, &type)) {
		w.t = *t;
		if (!read_enum(enums, &w, &type))
			return false;
	}
	for (is_array = words_eat(&w, "ARRAY"); is_brackets(&w.t); words_next(&w))
		is_array = true;
	type.oid = is_array ? array_of(type.oid) : type.oid;
	*t = w.t;
	*ret = type;
	return true;
}

bool type_name_read(struct token *t, const char *end, struct sqltype *ret)
{
	return type_name_read_in(NULL, t, end, ret);
}

struct sqltype type_name_of_decltype(const char *decltype)
{
	struct words w;
	struct sqltype type;

	if (decltype == NULL || decltype[0] == '\0')
		return sqltype_of(0);
	w = words_start(decltype, 0);
	if (!type_name_read(&w.t, w.end, &type))
		return sqltype_of(token_is_word(&w.t, "ANY") ? 0 : type_oid_of_decltype(decltype));
	if (sqltype_is_network(type.oid) && w.t.kind == TOKEN_END) /* of the sqlite dialect: its values have any spelling */
		return sqltype_of(OID_TEXT);
	if (words_eat(&w, "TEXT") && words_eat(&w, "ARRAY"))
		type.oid = array_of(type.oid);
	if (array_element(type.oid) != 0 && !read_modifier(&w, &type))
		type = sqltype_of(type.oid);
	return type;
}

struct sqltype type_name_of_cast(const char *at, const char *end, bool *ret_is_marked)
{
	struct words w = {token_next_solid(at, end), end};
	struct sqltype type = sqltype_of(0);
	const char *mark;

	if (!words_eat(&w, "AS"))
		return type;
	at = w.t.at + w.t.len;
	mark = at + (at < end && *at == ' ');
	*ret_is_marked = end - mark > (long)strlen(SQLTYPE_ANNOTATION) &&
	                 memcmp(mark, SQLTYPE_ANNOTATION, strlen(SQLTYPE_ANNOTATION)) == 0;
	if (*ret_is_marked)
		w.t = token_next(mark + strlen(SQLTYPE_ANNOTATION), end);
	if (token_is_word(&w.t, "DATETIME"))
		return sqltype_of(OID_TIMESTAMP);
	return type_name_read(&w.t, end, &type) ? type : sqltype_of(0);
}

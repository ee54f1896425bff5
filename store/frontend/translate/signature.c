#include "store/frontend/translate/signature.h"

#include "store/frontend/function/function.h"
#include "store/frontend/pg/types_array.h"
#include "store/frontend/translate/coerce.h"
#include "store/frontend/translate/volatile.h"
#include "store/frontend/value/interval.h"

#include <ctype.h>
#include <string.h>

#define ARGS_MAX 9

/* 0: it stands for several. */
static uint32_t type_of_letter(char letter)
{
	static const char letters[] = "bsilnfdtcyDTSZIujJNC";
	static const uint32_t oids[] = {OID_BOOL,   OID_INT2,   OID_INT4,      OID_INT8,        OID_NUMERIC,
	                                OID_FLOAT4, OID_FLOAT8, OID_TEXT,      OID_BPCHAR,      OID_BYTEA,
	                                OID_DATE,   OID_TIME,   OID_TIMESTAMP, OID_TIMESTAMPTZ, OID_INTERVAL,
	                                OID_UUID,   OID_JSON,   OID_JSONB,     OID_INET,        OID_CIDR};
	const char *at = strchr(letters, letter);

	return at != NULL ? oids[at - letters] : letter == 'A' ? array_of(OID_TEXT) : 0;
}

/* The element type that the arguments for a and e agree on; 0: none. */
static uint32_t common_element(const struct signature *s, const uint32_t *oids)
{
	uint32_t common = OID_UNKNOWN;
	bool has_array = false;
	size_t i;

	for (i = 0; s->args[i] != '\0'; i++) {
		uint32_t oid = s->args[i] == 'a' ? element_type(oids[i]) : oids[i];

		if ((s->args[i] != 'a' && s->args[i] != 'e') || oids[i] == OID_UNKNOWN)
			continue;
		has_array = has_array || s->args[i] == 'a';
		if (oid == 0 ||
		    (!coerce_is_allowed(oid, common, COERCE_IMPLICIT) && !coerce_is_allowed(common, oid, COERCE_IMPLICIT)))
			return 0;
		common = coerce_is_allowed(oid, common, COERCE_IMPLICIT) ? common : oid;
	}
	return has_array ? common : 0;
}

/* The number of arguments that have exactly the wanted type; -1: one cannot be converted. */
static int score(const struct signature *s, const uint32_t *oids)
{
	int exact = 0;
	size_t i;

	if (strpbrk(s->args, "ae") != NULL && common_element(s, oids) == 0)
		return -1;
	for (i = 0; s->args[i] != '\0'; i++) {
		uint32_t wanted = type_of_letter(s->args[i]);

		if (wanted != 0 ? !coerce_is_allowed(oids[i], wanted, COERCE_IMPLICIT)
		                : s->args[i] == 'v' && element_type(oids[i]) != 0)
			return -1;
		exact += wanted == oids[i];
	}
	return exact;
}

static const struct signature *choose(const char *name, const uint32_t *oids, size_t count, int least)
{
	const struct signature *s, *best = NULL;

	for (s = signatures; s->name != NULL; s++) {
		if (s->name[0] == name[0] && strcmp(s->name, name) == 0 && strlen(s->args) == count &&
		    score(s, oids) >= least) {
			best = s;
			least = score(s, oids) + 1;
		}
	}
	return best;
}

static const char *convert_arg(struct translator *t, struct expr x, char letter, uint32_t element)
{
	switch (letter) {
	case 'a':
		return coerce_to(t, x, array_of(element)).sql;
	case 'e':
		return coerce_to_element(t, coerce_to(t, x, element));
	case 'v':
		return coerce(t, x, sqltype_of(OID_TEXT), COERCE_EXPLICIT).sql;
	case 'X':
		return coerce_to_json(t, x);
	default:
		return coerce_to(t, x, type_of_letter(letter)).sql;
	}
}

/* Hours and less are the same in every time zone. */
static bool is_clock_interval(struct translator *t, struct expr x)
{
	struct interval interval;
	struct sqlerr ignored;

	if (x.constant == NULL)
		return false;
	x = coerce_to(t, x, OID_INTERVAL);
	return x.constant != NULL && x.constant->type == DQ_TEXT &&
	       interval_parse(x.constant->u.s.data, &interval, &ignored) == ERR_OK && interval.months == 0 &&
	       interval.days == 0;
}

static const char *zone_of(struct translator *t, const struct signature *s, const struct expr *args, uint32_t element)
{
	const char *interval = strchr(s->args, 'I');

	if (strchr(s->args, 'Z') == NULL || (interval != NULL && is_clock_interval(t, args[interval - s->args])))
		return coerce_zone(t, element);
	return t->zone_sql;
}

/* SQLite's own functions change the case of ASCII letters only. */
static const char *template_of(const struct translator *t, const struct signature *s)
{
	if (!t->in->is_stored || s->stored_sql == NULL || (strstr(s->sql, "@case") != NULL && !t->in->has_old_meaning))
		return s->sql;
	return s->stored_sql;
}

static const char *expand(struct translator *t, const char *template, const char *const *args, uint32_t element,
                          const char *zone)
{
	struct buf sql = {0};
	const char *c;

	for (c = template; *c != '\0'; c++) {
		if (*c == '@')
			buf_puts(&sql, FUNCTION_PREFIX);
		else if (*c != '$')
			buf_add(&sql, c, 1);
		else if (*++c == 'e')
			buf_printf(&sql, "%u", element);
		else
			buf_puts(&sql, *c == 'z' ? zone : args[*c - '1']);
	}
	return sql_take(t, &sql);
}

static bool is_repeated(const char *template, size_t arg)
{
	const char name[] = {'$', (char)('1' + arg), '\0'}, *first = strstr(template, name);

	return first != NULL && strstr(first + 1, name) != NULL;
}

bool signature_call(struct translator *t, const char *name, const struct expr *args, size_t count, struct expr *ret)
{
	const struct signature *s = NULL;
	const char *sqls[ARGS_MAX] = {0};
	uint32_t oids[ARGS_MAX] = {0}, element;
	size_t i;

	if (count > ARGS_MAX)
		return false;
	for (i = 0; i < count; i++)
		oids[i] = args[i].type.oid;
	if (count == 2 && !isalpha((unsigned char)name[0]) && (oids[0] == OID_UNKNOWN) != (oids[1] == OID_UNKNOWN)) {
		uint32_t known = oids[oids[0] == OID_UNKNOWN]; /* an operator first tries the other operand's type */

		s = choose(name, (uint32_t[ARGS_MAX]){known, known}, count, 2);
	}
	s = s != NULL ? s : choose(name, oids, count, 0);
	if (s == NULL || s->sql == NULL)
		return false;
	element = common_element(s, oids);
	for (i = 0; i < count; i++) {
		struct expr x = !t->in->is_stored && is_repeated(s->sql, i) ? volatile_once(t, args[i]) : args[i];

		sqls[i] = convert_arg(t, x, s->args[i], element);
	}
	*ret = expr_of(s->result == 'a' ? array_of(element) : type_of_letter(s->result),
	               expand(t, template_of(t, s), sqls, element, zone_of(t, s, args, element)));
	return true;
}

struct expr signature_fail(struct translator *t, const char *name, const struct expr *args, size_t count)
{
	struct buf types = {0};
	size_t i;

	if (strchr("+-*/<>=~!@#%^&|?", name[0]) != NULL && count > 0)
		return translator_fail(t, "42883", "operator does not exist: %s%s%s %s",
		                       count > 1 ? type_title(t, args[0].type.oid) : "", count > 1 ? " " : "", name,
		                       type_title(t, args[count - 1].type.oid));
	for (i = 0; i < count && i < ARGS_MAX; i++)
		buf_printf(&types, "%s%s", i > 0 ? ", " : "", type_title(t, args[i].type.oid));
	return translator_fail(t, "42883", "function %s(%s) does not exist", name, sql_take(t, &types));
}

#include "store/frontend/text/time_sql.h"

#include "store/frontend/pg/types.h"

#include <stdcountof.h>
#include <string.h>

/* datetime() would round a fraction to milliseconds, so the fraction goes around it. It needs +08 and +0800 as +08:00. */
static const char zoned[] = "iif(@ GLOB '____-*', coalesce(coalesce(datetime(#), datetime(# || ':00'), "
                            "datetime(substr(#, -2, -40) || ':' || substr(@, -2))) || % || '+00:00', @), @)";
static const char whole[] = "substr(@, 1, 19) || ltrim(substr(@, 20), '.0123456789')";
static const char local[] = "iif(@ GLOB '____-*', coalesce(datetime(substr(@, 1, 19)) || %, @), @)";
static const char fraction[] =
        "iif(substr(@, 20, 1) = '.', rtrim(rtrim(substr(@, 20, length(@) - 19 - length(ltrim(substr(@, 20), "
        "'.0123456789'))), '0'), '.'), '')";

/* @ is the operand, % its fraction, # the rest of it, and _ a digit. */
static void expand(struct buf *out, const char *template, const char *operand)
{
	for (; *template != '\0'; template++) {
		if (*template == '%' || *template == '#')
			expand(out, *template == '%' ? fraction : whole, operand);
		else if (*template == '@' || *template == '_')
			buf_puts(out, *template == '@' ? operand : "[0-9]");
		else
			buf_add(out, template, 1);
	}
}

void time_sql_canonical(struct buf *out, uint32_t oid, const char *operand)
{
	if (oid == OID_DATE)
		expand(out, "iif(@ GLOB '____-__-__*', substr(@, 1, 10), @)", operand);
	else if (oid == OID_TIME)
		expand(out,
		       "iif(@ GLOB '____-__-__?__:__:__*', substr(@, 12, 8) || %, "
		       "iif(@ GLOB '__:__:__.*', rtrim(rtrim(@, '0'), '.'), @))",
		       operand);
	else
		expand(out, oid == OID_TIMESTAMPTZ ? zoned : local, operand);
}

/* No spelling of an instant is two days away from its date. If the value has no date, the bound excludes nothing; if it is
 * NULL, so is the bound. */
static void put_bound(struct buf *out, const struct time_comparison *c, const char *op, bool is_upper, const char *next)
{
	buf_printf(out, "%s %s coalesce(date(substr(%s, 1, 10) || ' 00:00', '%s days'), iif(%s IS NULL, NULL, %s)) %s ",
	           c->column, op, c->value, is_upper ? "+3" : "-2", c->value, is_upper ? "X'FF'" : "-9e999", next);
}

void time_sql_bounds(struct buf *out, const struct time_comparison *c)
{
	if (c->op[0] == '=' || c->op[0] == '>')
		put_bound(out, c, ">=", false, "AND");
	if (c->op[0] == '=' || (c->op[0] == '<' && c->op[1] != '>'))
		put_bound(out, c, "<=", true, "AND");
}

/* Only the rows between both bounds are converted. */
void time_sql_compare(struct buf *out, const struct time_comparison *c)
{
	const char *template = c->oid == OID_TIMESTAMPTZ ? zoned : local;

	buf_puts(out, "(");
	time_sql_bounds(out, c);
	buf_puts(out, "(");
	if (c->is_value_canonical && c->op[0] != '=')
		put_bound(out, c, c->op[0] == '>' ? ">" : "<", c->op[0] == '>', "OR");
	expand(out, template, c->column);
	buf_printf(out, " %s ", c->op);
	expand(out, c->is_value_canonical ? "@" : template, c->value);
	buf_puts(out, "))");
}

const char *time_sql_mirror(const char *op)
{
	static const char *const ops[] = {"<", ">", "<=", ">="};
	size_t i;

	for (i = 0; i < countof(ops); i++)
		if (strcmp(op, ops[i]) == 0)
			return ops[i ^ 1];
	return op;
}

/* Names as PostgreSQL writes them. */
#include "store/frontend/function/call.h"
#include "store/frontend/text/quote.h"

#include <stdio.h>
#include <string.h>

/* The words that are not unreserved in PostgreSQL 15's pg_get_keywords(), each between blanks. */
static const char keywords[] =
        " all analyse analyze and any array as asc asymmetric authorization between bigint binary bit boolean both case "
        "cast char character check coalesce collate collation column concurrently constraint create cross current_catalog "
        "current_date current_role current_schema current_time current_timestamp current_user dec decimal default "
        "deferrable desc distinct do else end except exists extract false fetch float for foreign freeze from full grant "
        "greatest group grouping having ilike in initially inner inout int integer intersect interval into is isnull join "
        "lateral leading least left like limit localtime localtimestamp national natural nchar none normalize not notnull "
        "null nullif numeric offset on only or order out outer overlaps overlay placing position precision primary real "
        "references returning right row select session_user setof similar smallint some substring symmetric table "
        "tablesample then time timestamp to trailing treat trim true union unique user using values varchar variadic "
        "verbose when where window with xmlattributes xmlconcat xmlelement xmlexists xmlforest xmlnamespaces xmlparse "
        "xmlpi xmlroot xmlserialize xmltable ";

static bool needs_quotes(const char *name)
{
	char key[32];

	if (name[0] == '\0' || (name[0] >= '0' && name[0] <= '9'))
		return true;
	if (name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_")] != '\0')
		return true;
	snprintf(key, sizeof(key), " %s ", name);
	return strstr(keywords, key) != nullptr;
}

/* identifier(name), for %I in format() */
static int identifier(struct call *c)
{
	if (c->args[0].v.type == DQ_NULL)
		return sqlerr_set(c->e, "22004", "null values cannot be formatted as an SQL identifier");
	if (!needs_quotes(call_text(c, 0)))
		return call_return_arg(c, 0);
	quote_name(&c->text, call_text(c, 0));
	return ERR_OK;
}

const struct function identifier_functions[] = {
        {"identifier", 1, identifier, FUNCTION_TAKES_NULL},
        {},
};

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

static void put_quoted(struct buf *out, const char *s, char quote)
{
	buf_add(out, &quote, 1);
	for (; *s != '\0'; s++) {
		if (*s == quote)
			buf_add(out, s, 1);
		buf_add(out, s, 1);
	}
	buf_add(out, &quote, 1);
}

void quote_name(struct buf *out, const char *name)
{
	put_quoted(out, name, '"');
}

void quote_text(struct buf *out, const char *text)
{
	put_quoted(out, text, '\'');
}

bool quote_is_needed(const char *name)
{
	char key[32];

	if (name[0] == '\0' || (name[0] >= '0' && name[0] <= '9'))
		return true;
	if (name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_")] != '\0')
		return true;
	snprintf(key, sizeof(key), " %s ", name);
	return strstr(keywords, key) != nullptr;
}

void quote_if_needed(struct buf *out, const char *name)
{
	if (quote_is_needed(name))
		quote_name(out, name);
	else
		buf_puts(out, name);
}

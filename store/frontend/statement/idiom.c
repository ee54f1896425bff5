#include "store/frontend/statement/idiom.h"

#include "store/frontend/shadow/catalog.h"
#include "store/frontend/text/words.h"

#include <stdcountof.h>
#include <string.h>
#include <strings.h>

/* Wherever a replacement can be translated, it has the meaning of the original. */
static const struct idiom {
	const char *from, *to;
} idioms[] = {
        /* pgjdbc */
        {"(information_schema._pg_expandarray(i.indkey)).n", "generate_series(1, i.indnatts::int)"},
        {"information_schema._pg_expandarray(i.indkey) AS keys", "unnest(i.indkey) AS keys_x"},
        {"(i.keys).x", "i.keys_x"},
        {"(result.keys).x", "result.keys_x"},
        {"pg_catalog.pg_get_keywords() WHERE", "pg_catalog.mha_keyword WHERE"},
        /* SQLAlchemy 1.4: the sequence of a table of the sqlite dialect is not a relation */
        {"FROM pg_catalog.pg_sequence s JOIN pg_catalog.pg_class c on s.seqrelid = c.\"oid\" WHERE c.relkind = 'S'"
         " AND a.attidentity != '' AND s.seqrelid ="
         " pg_catalog.pg_get_serial_sequence(a.attrelid::regclass::text, a.attname)::regclass::oid",
         "FROM pg_catalog.mha_identity s WHERE a.attidentity != '' AND s.relid = a.attrelid AND s.attnum = a.attnum"},
        /* ActiveRecord 6.1 */
        {"t.typinput = 'array_in(cstring,oid,integer)'::regprocedure", "t.typinput::text = 'array_in'"},
        /* DBD::Pg's last_insert_id */
        {"substring(pg_catalog.pg_get_expr(d.adbin, d.adrelid) FROM '^nextval\\(''(.+)''::[\\w\\s]+\\)$')",
         "CASE WHEN pg_get_expr(d.adbin, d.adrelid) LIKE 'nextval(''%''::regclass)'"
         " THEN left(substring(pg_get_expr(d.adbin, d.adrelid), 10), -12) END"},
        /* pgcli and psql, on columns that refer to no function or operator */
        {"COALESCE(proallargtypes::regtype[], proargtypes::regtype[])::text[]", "coalesce(proargnames, proargnames)"},
        {"o.amopopr::pg_catalog.regoperator", "o.amopopr::text"},
        {"ap.amproc::pg_catalog.regprocedure", "ap.amproc::text"},
        {"l.lanplcallfoid::pg_catalog.regprocedure", "CASE l.lanplcallfoid WHEN 0 THEN '-' END"},
        {"l.lanvalidator::pg_catalog.regprocedure", "CASE l.lanvalidator WHEN 0 THEN '-' END"},
        {"l.laninline::pg_catalog.regprocedure", "CASE l.laninline WHEN 0 THEN '-' END"},
};

/* The end of the idiom if it begins at w; else nullptr. */
static const char *match(const struct idiom *idiom, struct words w)
{
	const char *stop = nullptr;

	for (struct words want = words_start(idiom->from, 0); want.t.kind != TOKEN_END; words_next(&want)) {
		if (w.t.len != want.t.len || strncasecmp(w.t.at, want.t.at, w.t.len) != 0)
			return nullptr;
		stop = w.t.at + w.t.len;
		words_next(&w);
	}
	return stop;
}

size_t idiom_replace(const char *sql, size_t len, struct buf *out)
{
	const char *end = token_statement_end(sql, sql + len), *copied = sql;

	if (!catalog_is_wanted(sql, (size_t)(end - sql)))
		return 0;
	for (struct words w = words_in(sql, (size_t)(end - sql)); w.t.kind != TOKEN_END; words_next(&w)) {
		for (size_t i = 0; i < countof(idioms) && w.t.at >= copied; i++) {
			const char *stop = match(&idioms[i], w);

			if (stop == nullptr)
				continue;
			buf_printf(out, "%.*s %s ", (int)(w.t.at - copied), copied, idioms[i].to);
			copied = stop;
		}
	}
	if (copied == sql)
		return 0;
	buf_add(out, copied, (size_t)(end - copied));
	return (size_t)(end - sql) + (end < sql + len ? 1 : 0);
}

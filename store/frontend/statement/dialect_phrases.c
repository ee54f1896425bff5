/* Pieces of PostgreSQL's SQL and what they are in SQLite's. New notation belongs in the translator. */
#include "store/frontend/statement/dialect.h"

const struct phrase dialect_phrases[] = {
        {PHRASE_ANY, "public .", ""},
        {PHRASE_ANY, "\"public\" .", ""},
        {PHRASE_ANY, "now ( ) AT TIME ZONE 'utc'", "CURRENT_TIMESTAMP"},
        {PHRASE_ANY, "now ( )", "CURRENT_TIMESTAMP"},
        {PHRASE_ANY, "transaction_timestamp ( )", "CURRENT_TIMESTAMP"},
        {PHRASE_ANY, "statement_timestamp ( )", "CURRENT_TIMESTAMP"},
        {PHRASE_ANY, "LOCALTIMESTAMP", "CURRENT_TIMESTAMP"},
        {PHRASE_CATALOG, "ILIKE", "LIKE"},
        {PHRASE_ANY, "ILIKE", "LIKE /*pg:ilike*/"}, /* canonical.c adds the escape character */
        {PHRASE_ANY, "string_agg (", "group_concat"},
        {PHRASE_ANY, "char_length (", "length"},

        /* The session locks the whole database instead (session_needs.c). */
        {PHRASE_QUERY, "FOR UPDATE SKIP LOCKED", ""},
        {PHRASE_QUERY, "FOR UPDATE NOWAIT", ""},
        {PHRASE_QUERY, "FOR NO KEY UPDATE", ""},
        {PHRASE_QUERY, "FOR UPDATE", ""},
        {PHRASE_QUERY, "FOR KEY SHARE", ""},
        {PHRASE_QUERY, "FOR SHARE", ""},
        {PHRASE_QUERY, "current_user", "current_user()"},
        {PHRASE_QUERY, "session_user", "session_user()"},
        {PHRASE_QUERY, "current_role", "current_role()"},
        {PHRASE_QUERY, "current_catalog", "current_catalog()"},

        {PHRASE_DDL, "TIMESTAMP WITH TIME ZONE", "TIMESTAMPTZ"},
        {PHRASE_DDL, "CONCURRENTLY", ""},
        {PHRASE_DDL, "USING btree", ""},

        {PHRASE_CATALOG, "COLLATE pg_catalog.default", ""},
        {PHRASE_CATALOG, "COLLATE pg_catalog.\"default\"", ""},
        {PHRASE_CATALOG, "COLLATE \"C\"", ""},
        {PHRASE_CATALOG, "AS DEFAULT", "AS \"default\""},

        /* psql \d: what no table here has (storage options, publications, partitions) */
        {PHRASE_CATALOG, "array(select 'toast.' || x from pg_catalog.unnest(tc.reloptions) x)", "NULL"},
        {PHRASE_CATALOG,
         "(SELECT string_agg(attname, ', ') FROM pg_catalog.generate_series(0, "
         "pg_catalog.array_upper(pr.prattrs::pg_catalog.int2[], 1)) s,"
         " pg_catalog.pg_attribute WHERE attrelid = pr.prrelid AND attnum = prattrs[s])",
         "NULL"},
        {PHRASE_CATALOG, "pg_catalog.pg_partition_ancestors(t.tgrelid) WITH ORDINALITY AS a(relid, depth)",
         "(SELECT NULL AS relid, 0 AS depth) AS a"},

        {PHRASE_CATALOG, "array(select x from pg_catalog.unnest(evttags) as t(x))", "NULL"},
        {PHRASE_CATALOG, "trim(trailing ';' from pg_catalog.pg_get_ruledef(r.oid, true))", "NULL"},

        /* DBD::Pg's last_insert_id: a sequence that its column does not own, which there is none of */
        {PHRASE_CATALOG, "substring(pg_catalog.pg_get_expr(d.adbin, d.adrelid) from '^nextval\\(''(.+)''::[\\w\\s]+\\)$')",
         "NULL"},

        /* SQLAlchemy 1.4: columns with their identity, primary key columns */
        {PHRASE_CATALOG,
         "(SELECT json_build_object('always', a.attidentity = 'a', 'start', s.seqstart, 'increment', s.seqincrement, "
         "'minvalue', s.seqmin,"
         " 'maxvalue', s.seqmax, 'cache', s.seqcache, 'cycle', s.seqcycle) FROM pg_catalog.pg_sequence s"
         " JOIN pg_catalog.pg_class c on s.seqrelid = c.\"oid\" WHERE c.relkind = 'S' AND a.attidentity != ''"
         " AND s.seqrelid = pg_catalog.pg_get_serial_sequence(a.attrelid::regclass::text, a.attname)::regclass::oid)",
         "(SELECT options FROM pg_catalog.mha_identity WHERE a.attidentity <> '')"},
        {PHRASE_CATALOG, "SELECT unnest(ix.indkey) attnum, generate_subscripts(ix.indkey, 1) ord FROM pg_index ix",
         "SELECT u.value AS attnum, u.key AS ord FROM pg_catalog.pg_index ix JOIN json_each(mha_array(ix.indkey)) u"},

        /* pgjdbc: getPrimaryKeys, getBestRowIdentifier, getIndexInfo, getImportedKeys, getTypeInfo, getFunctions,
           getSQLKeywords */
        {PHRASE_CATALOG, "(information_schema._pg_expandarray(i.indkey)).n", "(k.key + 1)"},
        {PHRASE_CATALOG, "information_schema._pg_expandarray(i.indkey) AS keys FROM pg_catalog.pg_index i",
         "k.value AS keys FROM pg_catalog.pg_index i JOIN json_each(mha_array(i.indkey)) k"},
        {PHRASE_CATALOG, "information_schema._pg_expandarray(i.indkey) AS KEYS", "k.value AS KEYS"},
        {PHRASE_CATALOG, "(i.keys).x", "i.keys"},
        {PHRASE_CATALOG, "(result.KEYS).x", "result.KEYS"},
        {PHRASE_CATALOG, "JOIN pg_catalog.pg_class ci ON (ci.oid = i.indexrelid)",
         "JOIN pg_catalog.pg_class ci ON (ci.oid = i.indexrelid) JOIN json_each(mha_array(i.indkey)) k"},
        {PHRASE_CATALOG, "trim(both '\"' from pg_catalog.pg_get_indexdef(tmp.CI_OID, tmp.ORDINAL_POSITION, false))",
         "trim(pg_get_indexdef(tmp.CI_OID, tmp.ORDINAL_POSITION, 0), '\"')"},
        {PHRASE_CATALOG, "pg_catalog.generate_series(1, 32) pos(n)",
         "(WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 32) SELECT n FROM s) pos"},
        {PHRASE_CATALOG, "generate_series(1, array_upper(current_schemas(false), 1)) as s(r)", "(SELECT 1 AS r) as s"},
        {PHRASE_CATALOG, "substring(pg_get_function_result(p.oid) from 0 for 6)",
         "substr(pg_get_function_result(p.oid), 1, 5)"},
        {PHRASE_CATALOG, "pg_catalog.pg_get_keywords()", "pg_catalog.mha_keyword"},
};
const size_t dialect_phrase_count = sizeof(dialect_phrases) / sizeof(dialect_phrases[0]);

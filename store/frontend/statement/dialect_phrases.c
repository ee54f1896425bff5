/* Pieces of PostgreSQL's SQL and what they are in SQLite's. New notation belongs in the translator, which also gets
 * the catalog queries that SQLite cannot read. */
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

        /* DBD::Pg's last_insert_id: a sequence that its column does not own, which there is none of */
        {PHRASE_CATALOG, "substring(pg_catalog.pg_get_expr(d.adbin, d.adrelid) from '^nextval\\(''(.+)''::[\\w\\s]+\\)$')",
         "NULL"},

        /* pgjdbc: getFunctions, getSQLKeywords */
        {PHRASE_CATALOG, "substring(pg_get_function_result(p.oid) from 0 for 6)",
         "substr(pg_get_function_result(p.oid), 1, 5)"},
        {PHRASE_CATALOG, "pg_catalog.pg_get_keywords()", "pg_catalog.mha_keyword"},
};
const size_t dialect_phrase_count = sizeof(dialect_phrases) / sizeof(dialect_phrases[0]);

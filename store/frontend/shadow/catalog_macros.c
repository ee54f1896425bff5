/* PostgreSQL's functions that are a query of the catalogue's tables: one line here, no code. */
#include "core/base/str.h"
#include "store/frontend/shadow/catalog.h"
#include "store/frontend/shadow/catalog_internal.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define MACRO_ARGS 4

#define COLUMN_LIST(json) "(SELECT group_concat(quote_ident(value), ', ') FROM json_each(" json "))"
#define RULE(key, text)                                                                                                        \
	" || CASE c.info->>'" key "' WHEN 'c' THEN ' ON " text " CASCADE' WHEN 'r' THEN ' ON " text " RESTRICT'"               \
	" WHEN 'n' THEN ' ON " text " SET NULL' WHEN 'd' THEN ' ON " text " SET DEFAULT' ELSE '' END"
#define RELATION_OID                                                                                                           \
	"coalesce((SELECT oid FROM pg_catalog.pg_class c WHERE relname = mha_name(?1) COLLATE NOCASE"                          \
	" AND (relname = mha_name(?1) OR (SELECT mha_ignores_case(sql) FROM pg_catalog.mha_object WHERE oid = c.oid) IS NOT "  \
	"0)"                                                                                                                   \
	" ORDER BY relnamespace <> 2200, relname <> mha_name(?1) LIMIT 1),"                                                    \
	" iif(typeof(?1) = 'integer' OR ?1 GLOB '[0-9]*', CAST(?1 AS INTEGER), "

/* Of the b-trees of a table's indexes, and of a table or an index itself. The rowid has no index, and a view no pages. */
#define INDEXES_SIZE                                                                                                           \
	"(SELECT coalesce(sum(mha_size('" SHADOW_SIZES "', source)), 0) FROM pg_catalog.mha_index WHERE relid = c.oid)"
#define OWN_SIZE                                                                                                               \
	"mha_size('" SHADOW_SIZES "', iif(relkind = 'i', (SELECT source FROM pg_catalog.mha_index WHERE oid = c.oid),"         \
	" iif(relnamespace = 2200, relname, NULL)))"
#define OF_RELATION " FROM pg_catalog.pg_class c WHERE oid = regclass(?1)"

/* A database or a role is given by its name or its number. */
#define DATABASE(x) "coalesce((SELECT datname FROM pg_catalog.pg_database WHERE oid = " x "), " x ")"
#define ROLE(x)     "coalesce((SELECT rolname FROM pg_catalog.pg_authid WHERE oid = " x "), " x ")"

/* ([user,] object, privileges), and the same with a column before the privileges. */
#define OBJECT "iif(?3 IS NULL, ?1, ?2)"
#define HAS_RIGHT(user, database, privileges)                                                                                  \
	"SELECT mha_right(" ROLE(user) ", " database ") >= mha_needed_right(" privileges ")"
#define USER                    ROLE("iif(?3 IS NULL, NULL, ?1)")
#define IS_USER(role)           role " = coalesce(" USER ", current_user())"
#define RIGHT_OF(role)          "mha_needed_right(iif(" role " = 'mha', 'CREATE', 'CREATE WITH GRANT OPTION'))"
#define HAS_PRIVILEGE(database) HAS_RIGHT("iif(?3 IS NULL, NULL, ?1)", database, "coalesce(?3, ?2)")

/* What a user has through privileges on tables. With any of them it can connect, use the schema and read the catalog. */
#define OR_GRANTED(user, condition)                                                                                            \
	" OR EXISTS (SELECT 1 FROM pg_catalog.mha_grant WHERE grantee = coalesce(" user ", current_user()) AND " condition ")"
#define LISTS(privilege) "mha_lists(coalesce(?3, ?2), " privilege ")"
#define OR_ON_TABLE(user, table, privileges)                                                                                   \
	OR_GRANTED(user, "relid = regclass(" table ") AND mha_lists(" privileges ", privilege)")                               \
	OR_GRANTED(user, "regclass(" table ") < 16384 AND mha_lists(" privileges ", 'SELECT')")

/* A missing object gives NULL if it was given by its number, and an error if by its name. */
#define IF_FOUND(kind, x, rows)                                                                                                \
	" WHERE " x " IS NOT NULL AND iif(EXISTS (SELECT 1 FROM pg_catalog." rows "), 1,"                                      \
	" iif(typeof(" x ") = 'integer', 0, mha_no_such('" kind "', " x ")))"
#define IF_RELATION(kinds) IF_FOUND("table", OBJECT, "pg_class WHERE oid = regclass(" OBJECT ") AND relkind GLOB '" kinds "'")
#define COLUMN             "iif(?4 IS NULL, ?2, ?3)"

/* Functions that are a query: ?1, ?2 ... are their arguments, NULL where none is given. */
static const struct {
	const char *name;
	const char *sql;
} macros[] = {
        {"format_type",
         "SELECT iif(?1 = 0, '-', coalesce((SELECT CASE WHEN coalesce(?2, -1) < 0 THEN format"
         " WHEN ?2 > 0 AND base IN (1042, 1043) THEN title || '(' || (?2 - 4) || ')' || brackets"
         " WHEN ?2 > 0 AND base = 1700 THEN title || '(' || ((?2 - 4) >> 16) || ',' || ((?2 - 4) & 65535) || ')' || brackets"
         " WHEN base IN (1083, 1114, 1184) THEN replace(format, ' with', '(' || ?2 || ') with') ELSE format END"
         " FROM (SELECT format, rtrim(format, '[]') AS title, iif(elem, elem, oid) AS base,"
         " iif(elem, '[]', '') AS brackets FROM pg_catalog.mha_type WHERE oid = ?1)), '?\?\?')) WHERE ?1 IS NOT NULL"},
        {"pg_get_constraintdef",
         "SELECT CASE c.type WHEN 'c' THEN 'CHECK (' || mha_one_line(c.info->>'expr') || ')'"
         " WHEN 'p' THEN 'PRIMARY KEY (' || " COLUMN_LIST(
                 "c.columns") " || ')'"
                              " WHEN 'u' THEN 'UNIQUE (' || " COLUMN_LIST(
                                      "c.columns") " || ')'"
                                                   " ELSE 'FOREIGN KEY (' || " COLUMN_LIST(
                                                           "c.columns") " || ') REFERENCES '"
                                                                        " || quote_ident(coalesce((SELECT name FROM "
                                                                        "pg_catalog.mha_object WHERE oid = c.refid), "
                                                                        "c.info->>'table'))"
                                                                        " || coalesce('(' || " COLUMN_LIST(
                                                                                "c.refs") " || ')', '')" RULE("update",
                                                                                                              "UPDATE")
                                                                                RULE("delete",
                                                                                     "DELETE") " || iif(c.info->>'deferrable', "
                                                                                               "' DEFERRABLE', '') || "
                                                                                               "iif(c.info->>'deferred', ' "
                                                                                               "INITIALLY DEFERRED', '') END"
                                                                                               " FROM "
                                                                                               "pg_catalog.mha_constraint c "
                                                                                               "WHERE c.oid = ?1"},
        {"pg_get_indexdef",
         "SELECT CASE WHEN ?2 > 0 THEN (SELECT text FROM pg_catalog.mha_key WHERE indexid = i.oid AND n = ?2 - 1)"
         " ELSE 'CREATE ' || iif(i.is_unique, 'UNIQUE ', '') || 'INDEX ' || quote_ident(i.name) || ' ON public.'"
         " || quote_ident((SELECT name FROM pg_catalog.mha_object WHERE oid = i.relid)) || ' USING btree ('"
         " || (SELECT group_concat(text || iif(is_desc, ' DESC', ''), ', ')"
         "     FROM (SELECT text, is_desc FROM pg_catalog.mha_key WHERE indexid = i.oid ORDER BY n))"
         " || ')' || coalesce(' WHERE ' || i.pred, '') END FROM pg_catalog.mha_index i WHERE i.oid = ?1"},
        {"pg_get_viewdef", "SELECT ' ' || mha_source(mha_view_query(sql)) || ';' FROM pg_catalog.mha_object"
                           " WHERE oid = regclass(?1) AND kind = 'view'"},
        {"pg_get_triggerdef", "SELECT mha_one_line(sql) FROM pg_catalog.mha_object WHERE oid = ?1 AND kind = 'trigger'"},
        {"pg_get_expr", "SELECT ?1"},
        {"pg_get_userbyid",
         "SELECT coalesce((SELECT rolname FROM pg_catalog.pg_authid WHERE oid = ?1), 'unknown (OID=' || ?1 || ')')"},
        {"pg_table_is_visible", "SELECT relnamespace IN (11, 2200) FROM pg_catalog.pg_class WHERE oid = ?1"},
        {"pg_type_is_visible", "SELECT 1 FROM pg_catalog.mha_type WHERE oid = ?1"},
        {"pg_function_is_visible", "SELECT 1 FROM pg_catalog.pg_proc WHERE oid = ?1"},
        {"pg_operator_is_visible", "SELECT 1"},
        {"pg_collation_is_visible", "SELECT 1"},
        {"pg_conversion_is_visible", "SELECT 1"},
        {"pg_opclass_is_visible", "SELECT 1"},
        {"pg_statistics_obj_is_visible", "SELECT 1"},
        /* Names and numbers: 'vm'::regclass is regclass('vm'), oid::regclass is regclassout(oid). */
        {"regclass", "SELECT " RELATION_OID "mha_no_such('table', ?1))) WHERE ?1 IS NOT NULL"},
        {"to_regclass", "SELECT " RELATION_OID "NULL))"},
        {"regclassout", "SELECT coalesce((SELECT iif(relnamespace = 13207, 'information_schema.', '') || quote_ident(relname)"
                        " FROM pg_catalog.pg_class WHERE oid = ?1), ?1)"},
        {"regtype", "SELECT coalesce((SELECT oid FROM pg_catalog.mha_type WHERE name = mha_name(?1) OR format = lower(?1)),"
                    " mha_named_type(?1), iif(?1 GLOB '[0-9]*', CAST(?1 AS INTEGER), NULL))"},
        {"regtypeout", "SELECT coalesce((SELECT format FROM pg_catalog.mha_type WHERE oid = ?1), ?1)"},
        {"regnamespace", "SELECT coalesce((SELECT oid FROM pg_catalog.pg_namespace WHERE nspname = mha_name(?1)),"
                         " iif(?1 GLOB '[0-9]*', CAST(?1 AS INTEGER), NULL))"},
        {"regnamespaceout", "SELECT coalesce((SELECT quote_ident(nspname) FROM pg_catalog.pg_namespace WHERE oid = ?1), ?1)"},
        {"regrole", "SELECT coalesce((SELECT oid FROM pg_catalog.pg_authid WHERE rolname = mha_name(?1)),"
                    " iif(?1 GLOB '[0-9]*', CAST(?1 AS INTEGER), NULL))"},
        {"regroleout", "SELECT coalesce((SELECT quote_ident(rolname) FROM pg_catalog.pg_authid WHERE oid = ?1), ?1)"},
        {"regproc", "SELECT mha_name(?1)"},
        {"regprocout", "SELECT ?1"},
        {"obj_description", "SELECT description FROM pg_catalog.pg_description WHERE objoid = ?1 AND objsubid = 0"
                            " AND (?2 IS NULL OR ?2 = CASE classoid WHEN 1247 THEN 'pg_type' WHEN 2606 THEN 'pg_constraint'"
                            " ELSE 'pg_class' END)"},
        {"col_description", "SELECT description FROM pg_catalog.pg_description WHERE objoid = ?1 AND objsubid = ?2"},
        {"pg_get_serial_sequence", "SELECT 'public.' || quote_ident(s.name) FROM (SELECT regclass(?1) AS oid) r"
                                   " JOIN pg_catalog.mha_sequence s ON s.relid = r.oid AND s.attname = ?2"},
        {"mha_sequence_table",
         "SELECT coalesce((SELECT tbl FROM pg_catalog.mha_sequence WHERE name = mha_name(?1) OR oid = ?1),"
         " (SELECT '_mha_sequence_' || name FROM pg_catalog.mha_object WHERE kind = 'sequence' AND name = mha_name(?1)),"
         " mha_no_such('table', ?1)) WHERE ?1 IS NOT NULL"},
        /* Nothing has a partition, a rule, a function or statistics here. */
        {"shobj_description", "SELECT NULL"},
        {"pg_get_partkeydef", "SELECT NULL"},
        {"pg_get_ruledef", "SELECT NULL"},
        {"pg_get_function_result", "SELECT NULL"},
        {"pg_get_function_arguments", "SELECT NULL"},
        {"pg_get_function_identity_arguments", "SELECT NULL"},
        {"pg_get_functiondef", "SELECT NULL"},
        {"pg_get_statisticsobjdef_columns", "SELECT NULL"},
        {"pg_partition_ancestors", "SELECT regclass(?1)"},
        {"pg_relation_is_publishable", "SELECT 0"},
        {"pg_tablespace_location", "SELECT ''"},
        {"pg_table_size", "SELECT " OWN_SIZE OF_RELATION},
        {"pg_relation_size", "SELECT iif(coalesce(?2, 'main') = 'main', " OWN_SIZE ", 0)" OF_RELATION},
        {"pg_indexes_size", "SELECT " INDEXES_SIZE OF_RELATION},
        {"pg_total_relation_size", "SELECT " OWN_SIZE " + " INDEXES_SIZE OF_RELATION},
        {"pg_database_size", "SELECT mha_size('" SHADOW_DATABASE_SIZES "', " DATABASE("?1") ") WHERE ?1 IS NOT NULL"},
        {"pg_tablespace_size", "SELECT (SELECT coalesce(sum(mha_size('" SHADOW_DATABASE_SIZES "', datname)), 0)"
                               " FROM pg_catalog.pg_database WHERE dattablespace = t.oid)"
                               " FROM pg_catalog.pg_tablespace t WHERE ?1 IN (oid, spcname)"},
        {"pg_encoding_to_char", "SELECT CASE ?1 WHEN 6 THEN 'UTF8' WHEN 0 THEN 'SQL_ASCII' ELSE '' END"},
        {"getdatabaseencoding", "SELECT 'UTF8'"},
        {"pg_char_to_encoding", "SELECT iif(upper(?1) = 'UTF8', 6, -1)"},
        {"current_schemas", "SELECT iif(?1, '{pg_catalog,public}', '{public}')"},
        {"current_schema", "SELECT 'public'"},
        {"version", "SELECT 'PostgreSQL 15.0 (mha4rdb, SQLite ' || sqlite_version() || ' dialect)'"},
        {"pg_is_in_recovery", "SELECT 0"},
        {"inet_server_addr", "SELECT mha_fact('server_addr')"},
        {"inet_server_port", "SELECT mha_fact('server_port')"},
        {"inet_client_addr", "SELECT mha_fact('client_addr')"},
        {"inet_client_port", "SELECT mha_fact('client_port')"},
        {"has_table_privilege",
         HAS_PRIVILEGE("current_database()") OR_ON_TABLE(USER, OBJECT, "coalesce(?3, ?2)") IF_RELATION("*")},
        {"has_any_column_privilege",
         HAS_PRIVILEGE("current_database()") OR_ON_TABLE(USER, OBJECT, "coalesce(?3, ?2)") IF_RELATION("*")},
        {"has_column_privilege",
         HAS_RIGHT("iif(?4 IS NULL, NULL, ?1)", "current_database()", "coalesce(?4, ?3)")
                 OR_ON_TABLE(ROLE("iif(?4 IS NULL, NULL, ?1)"), "iif(?4 IS NULL, ?1, ?2)", "coalesce(?4, ?3)")
                         IF_FOUND("column", COLUMN,
                                  "pg_attribute WHERE attrelid = regclass(iif(?4 IS NULL, ?1, ?2)) AND " COLUMN
                                  " IN (attname, attnum)")},
        {"has_sequence_privilege",
         HAS_RIGHT("iif(?3 IS NULL, NULL, ?1)", "current_database()", "replace(upper(coalesce(?3, ?2)), 'USAGE', 'UPDATE')")
                 OR_GRANTED(USER, "relid = (SELECT relid FROM pg_catalog.mha_sequence WHERE oid = regclass(" OBJECT "))"
                                  " AND " LISTS("CASE privilege WHEN 'INSERT' THEN 'USAGE' WHEN 'SELECT' THEN 'SELECT' ELSE "
                                                "'NONE' END")) IF_RELATION("S")},
        {"has_schema_privilege", HAS_PRIVILEGE("current_database()") OR_GRANTED(USER, LISTS("'USAGE'"))
                                         IF_FOUND("schema", OBJECT, "pg_namespace WHERE " OBJECT " IN (oid, nspname)")},
        {"has_function_privilege", HAS_PRIVILEGE("current_database()") OR_GRANTED(USER, LISTS("'EXECUTE'"))
                                           IF_FOUND("function", OBJECT, "pg_proc WHERE oid = " OBJECT)},
        {"has_database_privilege",
         HAS_PRIVILEGE(DATABASE(OBJECT)) OR_GRANTED(USER, DATABASE(OBJECT) " = current_database() AND " LISTS("'CONNECT'"))},
        /* No role is a member of another. Whoever may write can change any object, like their owner "mha". */
        {"pg_has_role", "SELECT " IS_USER(ROLE(OBJECT)) " OR mha_right(" USER ", 'config') >= " RIGHT_OF(ROLE(OBJECT))},
        /* Arrays are texts: {a,b}, or "1 2" for the vectors of numbers, whose first element is 0. */
        {"array_to_string", "SELECT group_concat(value, ?2) FROM json_each(mha_array(?1))"},
        {"array_upper", "SELECT nullif(json_array_length(mha_array(?1)), 0)"},
        {"array_lower", "SELECT iif(json_array_length(mha_array(?1)) > 0, 1, NULL)"},
        {"array_length", "SELECT nullif(json_array_length(mha_array(?1)), 0)"},
        {"pg_ts_config_is_visible", "SELECT 1"},
        {"pg_ts_dict_is_visible", "SELECT 1"},
        {"pg_ts_parser_is_visible", "SELECT 1"},
        {"pg_ts_template_is_visible", "SELECT 1"},
        {"pg_opfamily_is_visible", "SELECT 1"},
        {"pg_get_function_sqlbody", "SELECT NULL"},
        {"array_remove", "SELECT ?1"}, /* of options, which there are none of */
        {"mha_element", "SELECT value FROM json_each(mha_array(?1)) WHERE key = ?2 - (substr(?1, 1, 1) = '{')"},
        {"mha_array_of",
         "SELECT '{' || coalesce(group_concat(iif(value GLOB '*[ ,{}\"]*' OR value = '', json_quote(value), value)), '') ||"
         " '}' FROM json_each(?1)"},
        /* A view that refers to what is not there has no columns. */
        {"mha_columns", "SELECT json_group_array(json_array(cid, name, type, \"notnull\", dflt_value, pk, hidden, pk = 1 AND "
                        "upper(type) = 'INTEGER'"
                        " AND NOT EXISTS (SELECT 1 FROM pragma_index_list(?1, 'main') WHERE origin = 'pk')))"
                        " FROM pragma_table_xinfo(?1, 'main') WHERE hidden <> 1"},
};
#define MACRO_COUNT (sizeof(macros) / sizeof(macros[0]))
_Static_assert(MACRO_COUNT <= CATALOG_MACROS_MAX, "a catalogue keeps each of them prepared");

struct macro {
	struct catalog *c;
	size_t index;
};

static void macro_function(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const struct macro *m = sqlite3_user_data(ctx);
	sqlite3_stmt **kept = &m->c->macros[m->index], *stmt = *kept;
	int i, rc = SQLITE_OK;

	*kept = NULL; /* it may be called again by what it runs */
	if (stmt == NULL)
		rc = sqlite3_prepare_v2(m->c->db, macros[m->index].sql, -1, &stmt, NULL);
	for (i = 0; rc == SQLITE_OK && i < n && i < MACRO_ARGS; i++)
		if (i < sqlite3_bind_parameter_count(stmt))
			rc = sqlite3_bind_value(stmt, i + 1, args[i]);
	if (rc == SQLITE_OK && (rc = sqlite3_step(stmt)) == SQLITE_ROW)
		sqlite3_result_value(ctx, sqlite3_column_value(stmt, 0));
	if ((rc & 0xff) == SQLITE_INTERRUPT || (rc & 0xff) == SQLITE_NOMEM)
		sqlite3_result_error_code(ctx, rc);
	else if ((rc & 0xff) == SQLITE_ERROR && m->c->is_attached && strcmp(macros[m->index].name, "mha_columns") != 0)
		sqlite3_result_error(ctx, sqlite3_errmsg(m->c->db), -1);
	if (stmt != NULL) {
		sqlite3_reset(stmt);
		sqlite3_clear_bindings(stmt);
	}
	if (*kept == NULL)
		*kept = stmt;
	else
		sqlite3_finalize(stmt);
}

void catalog_add_macros(struct catalog *c)
{
	size_t i;

	for (i = 0; i < MACRO_COUNT; i++) {
		struct macro *m = mem_alloc(sizeof(*m));

		m->c = c;
		m->index = i;
		sqlite3_create_function_v2(c->db, macros[i].name, -1, SQLITE_UTF8, m, macro_function, NULL, NULL, free);
	}
}

void catalog_end_macros(struct catalog *c)
{
	size_t i;

	for (i = 0; i < MACRO_COUNT; i++) {
		sqlite3_finalize(c->macros[i]);
		c->macros[i] = NULL;
	}
}

static const char *find_macro(const char *name)
{
	for (size_t i = 0; i < MACRO_COUNT; i++)
		if (strcasecmp(name, macros[i].name) == 0)
			return macros[i].sql;
	return NULL;
}

bool catalog_has_macro(const char *name)
{
	return find_macro(name) != NULL;
}

bool catalog_is_read_by(const char *function)
{
	const char *sql = find_macro(function);

	return sql != NULL && (strstr(sql, "pg_catalog.") != NULL || strstr(sql, "regclass(") != NULL);
}

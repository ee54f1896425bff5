/* The definitions whose result can change when the values of a column get another spelling. Used by `store import` and
 * `store normalize`. */
#ifndef SHELL_COLUMN_READERS_H
#define SHELL_COLUMN_READERS_H

#include <jansson.h>

/* Each row is a kind, a title, a table and a text. For a definition, the text is its SQL. For one end of a foreign key, it is
 * the column, and the kind is "link" if the ends have different types, or "action" if a change of this end detaches rows. */
#define READERS_SQL                                                                                                            \
	"WITH k AS (SELECT m.name AS t, c.name AS c, f.\"table\" AS pt, p.name AS pc, upper(c.type) <> upper(p.type) AS "      \
	"differs, f.on_update AS action FROM sqlite_master m, pragma_foreign_key_list(m.name) f, pragma_table_xinfo(m.name) "  \
	"c, pragma_table_xinfo(f.\"table\") p WHERE m.type = 'table' AND c.name = f.\"from\" COLLATE NOCASE AND "              \
	"coalesce(p.name = f.\"to\" COLLATE NOCASE, p.pk = f.seq + 1)), "                                                      \
	"n AS (SELECT *, printf('the foreign key from %s.%s to %s.%s', t, c, pt, pc) AS title FROM k) "                        \
	"SELECT type, type || ' ' || name, tbl_name, sql FROM sqlite_master WHERE sql IS NOT NULL "                            \
	"UNION ALL SELECT 'link', title || ', whose types differ,', t, c FROM n WHERE differs "                                \
	"UNION ALL SELECT 'link', title || ', whose types differ,', pt, pc FROM n WHERE differs "                              \
	"UNION ALL SELECT 'action', title || ', with ON UPDATE ' || action || ',', pt, pc FROM n WHERE action GLOB 'SET *'"

/* Append a row of READERS_SQL to an array. */
void readers_add(json_t *rows, const char *kind, const char *title, const char *table, const char *text);

/* The title of a definition that may depend on the spelling; borrowed. nullptr: none does. Checks and unique keys are left to
 * the store, which tests each new value against them. */
[[nodiscard]] const char *readers_find(const json_t *rows, const char *table, const char *column);

#endif

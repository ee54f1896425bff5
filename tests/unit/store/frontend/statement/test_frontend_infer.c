/* Types that SQLite does not tell: of result columns that are expressions, and of parameters. */
#include "core/base/str.h"
#include "store/frontend/pg/types.h"
#include "store/frontend/statement/statement.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/store/frontend/statement/statement_fixture.h" /* after cmocka */

static int setup(void **state)
{
	struct shadow *sh = shadow_new("config");
	struct shadow_load *l = shadow_load_new();

	shadow_load_add_row(l, 1, "vm",
	                    "CREATE TABLE vm(id INTEGER PRIMARY KEY, name TEXT UNIQUE, up BOOLEAN, seen DATETIME, load REAL, "
	                    "price "
	                    "NUMERIC, "
	                    "disk BLOB, any_thing)");
	shadow_load_add_row(l, 2, "host",
	                    "CREATE TABLE host(id INTEGER PRIMARY KEY, name TEXT, up TEXT, \"odd name\" INTEGER)");
	shadow_load_add_row(l, 3, "v", "CREATE VIEW v AS SELECT id AS number, name FROM vm");
	shadow_load_finish(l, sh);
	*state = sh;
	return 0;
}

static int teardown(void **state)
{
	shadow_free(*state);
	return 0;
}

/* --- columns --- */

static void check_column(struct shadow *sh, const char *sql, size_t i, uint32_t oid)
{
	struct statement st;

	read_ok(sh, sql, &st);
	assert_true(i < st.info.column_count);
	if (st.info.columns[i].oid != oid)
		fail_msg("%s: %u, not %u", sql, (unsigned)st.info.columns[i].oid, (unsigned)oid);
	statement_done(&st);
}

static void expressions_have_types_where_they_can_be_told(void **state)
{
	static const struct {
		const char *item;
		uint32_t oid;
	} cases[] = {
	        {"count(*)", OID_INT8},
	        {"count(*) FILTER (WHERE up) AS n", OID_INT8},
	        {"max(id)", OID_INT8},
	        {"max(name)", OID_TEXT},
	        {"sum(id) AS total", OID_INT8},
	        {"sum(load) \"total\"", OID_FLOAT8},
	        {"sum(price)", OID_NUMERIC},
	        {"sum(name)", OID_NUMERIC},
	        {"avg(id)", OID_FLOAT8},
	        {"coalesce(max(id), 0)", OID_INT8},
	        {"coalesce(max(id), 'none')", OID_TEXT},
	        {"coalesce(max(load), 0)", OID_FLOAT8},
	        {"ifnull(name, 5)", OID_TEXT},
	        {"CAST(name AS INTEGER) x", OID_INT8},
	        {"cast((1 + 2) as real)", OID_FLOAT8},
	        {"CAST(up AS BOOLEAN)", OID_BOOL},
	        {"CAST(name AS DATE)", OID_DATE},
	        {"1", OID_INT8},
	        {"1.5", OID_FLOAT8},
	        {"-1", OID_INT8},
	        {"1 + 1", OID_INT8},
	        {"id * 2 + 1", OID_INT8},
	        {"vm.id / load", OID_FLOAT8},
	        {"price * id", OID_NUMERIC},
	        {"name + 1", OID_NUMERIC},
	        {"any_thing - 1", OID_NUMERIC},
	        {"any_thing", OID_TEXT},
	        {"id = 1", OID_INT8},
	        {"id = 1 AND name LIKE 'x%'", OID_INT8},
	        {"id BETWEEN 1 AND 2", OID_INT8},
	        {"name IS NOT NULL", OID_INT8},
	        {"name NOT IN ('a', 'b')", OID_INT8},
	        {"id << 2 | 1", OID_INT8},
	        {"count(*) || 'x'", OID_TEXT},
	        {"1 + 1 || 'x'", OID_NUMERIC}, /* || binds first */
	        {"name COLLATE nocase", OID_TEXT},
	        {"disk", OID_BYTEA},
	        {"x'00ff'", OID_BYTEA},
	        {"CASE WHEN up THEN 1 ELSE 2 END", OID_INT8},
	        {"CASE up WHEN 1 THEN id ELSE NULL END + 1", OID_INT8},
	        {"CASE WHEN up THEN 1 ELSE 'no' END", OID_TEXT},
	        {"CASE WHEN up THEN seen END", OID_TIMESTAMP},
	        {"(SELECT count(*) FROM vm)", OID_INT8},
	        {"(SELECT h.name FROM host h WHERE h.id = vm.id)", OID_TEXT},
	        {"(SELECT vm.load FROM host)", OID_FLOAT8},
	        {"row_number() OVER (ORDER BY id)", OID_INT8},
	        {"lag(id) OVER w", OID_INT8},
	        {"max(seen)", OID_TIMESTAMP},
	        {"datetime('now')", OID_TEXT},
	        {"'a,b'", OID_TEXT},
	        {"exists (SELECT 1)", OID_BOOL},
	        {"NOT exists (SELECT 1)", OID_BOOL},
	        {"NULL", OID_TEXT},
	        {"TRUE", OID_BOOL},
	        {"9223372036854775808", OID_FLOAT8},
	        {"?1", OID_TEXT},
	        {"name -> 'a'", OID_TEXT},
	};
	char sql[320];
	size_t i;

	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		snprintf(sql, sizeof(sql),
		         "WITH w AS (SELECT 1, 2) SELECT DISTINCT '(,' AS a, %s, id FROM vm GROUP BY id WINDOW w AS ()",
		         cases[i].item);
		check_column(*state, sql, 1, cases[i].oid);
		check_column(*state, sql, 2, OID_INT8);
	}
}

static void types_come_through_subselects_and_stars(void **state)
{
	static const struct {
		const char *sql;
		size_t column;
		uint32_t oid;
	} cases[] = {
	        {"SELECT n FROM (SELECT count(*) AS n FROM vm) s", 0, OID_INT8},
	        {"SELECT s.n + 1 FROM (SELECT count(*) AS n FROM vm) AS s", 0, OID_INT8},
	        {"WITH c AS (SELECT avg(load) AS a FROM vm), d AS (SELECT a * 2 AS b FROM c) SELECT b FROM d", 0, OID_FLOAT8},
	        {"WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT n FROM r LIMIT 3", 0, OID_TEXT},
	        {"SELECT *, count(*) OVER () FROM vm", 8, OID_INT8},
	        {"SELECT 1.5, vm.*, id + 1 AS x, name FROM vm", 0, OID_FLOAT8},
	        {"SELECT 1.5, vm.*, id + 1 AS x, name FROM vm", 9, OID_INT8},
	        {"SELECT 1.5, vm.*, id + 1 AS x, name FROM vm", 10, OID_TEXT},
	        {"SELECT number + 1 FROM v", 0, OID_INT8},
	        {"SELECT max(host.up), 1 FROM vm, host", 0, OID_TEXT},
	        {"INSERT INTO vm(name) VALUES ('a') RETURNING id, length(name), id * 2", 1, OID_INT8},
	        {"INSERT INTO vm(name) VALUES ('a') ON CONFLICT (name) DO UPDATE SET load = 1 RETURNING load + 1", 0,
	         OID_FLOAT8},
	        {"UPDATE vm SET name = 'x' RETURNING *, load * 2", 8, OID_FLOAT8},
	        /* the parts of a UNION may differ, and SQLite tells the first one's type alone */
	        {"SELECT id FROM vm UNION SELECT id FROM host", 0, OID_INT8},
	        {"SELECT id FROM vm UNION ALL SELECT name FROM host", 0, OID_TEXT},
	        {"SELECT id, 1 FROM vm UNION SELECT 1, 2.5 UNION SELECT NULL, NULL", 1, OID_FLOAT8},
	        {"SELECT id FROM vm EXCEPT SELECT name FROM host", 0, OID_INT8},
	};
	size_t i;

	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		check_column(*state, cases[i].sql, cases[i].column, cases[i].oid);
}

/* --- parameters --- */

static void check_params(struct shadow *sh, const char *sql, const uint32_t *oids)
{
	struct statement st;
	unsigned i;

	read_ok(sh, sql, &st);
	assert_non_null(st.param_oids);
	for (i = 0; i < st.info.param_count; i++)
		if (st.param_oids[i] != oids[i])
			fail_msg("%s: ?%u is %u, not %u", sql, i + 1, (unsigned)st.param_oids[i], (unsigned)oids[i]);
	statement_done(&st);
}

static void a_parameter_has_the_type_of_what_it_meets(void **state)
{
	static const struct {
		const char *sql;
		uint32_t oids[6];
	} cases[] = {
	        {"SELECT * FROM vm WHERE id = ?1", {OID_INT8}},
	        {"SELECT * FROM vm WHERE ?1 = id AND name = ?2 OR up = ?3", {OID_INT8, OID_TEXT, OID_BOOL}},
	        {"SELECT * FROM vm WHERE id IN (?1, ?2, 3)", {OID_INT8, OID_INT8}},
	        {"SELECT * FROM vm WHERE id NOT IN (?1)", {OID_INT8}},
	        {"SELECT * FROM vm WHERE ?1 IN (SELECT id FROM host)", {OID_INT8}},
	        {"SELECT * FROM vm WHERE id = ANY(?1) AND name <> ALL (?2)", {1016, 1009}},
	        {"SELECT * FROM vm WHERE id = ANY(?1) OR load = ANY(?1) OR ?1 = 'x'", {1231}},
	        {"SELECT * FROM vm WHERE any_thing = SOME (?1) AND id = ANY(json_array(?2))", {1009}},
	        {"SELECT * FROM vm WHERE id IN (SELECT value FROM json_each(?1))", {0}}, /* JSON, as SQLite has it */
	        {"SELECT * FROM vm WHERE seen BETWEEN ?1 AND ?2 AND load >= ?3", {OID_TIMESTAMP, OID_TIMESTAMP, OID_FLOAT8}},
	        {"SELECT * FROM vm WHERE name LIKE ?1 ESCAPE ?2", {OID_TEXT, OID_TEXT}},
	        {"SELECT * FROM vm WHERE id LIKE ?1", {OID_TEXT}},
	        {"SELECT * FROM vm WHERE name IS NOT ?1 AND id <> ?2", {OID_TEXT, OID_INT8}},
	        {"SELECT * FROM vm LIMIT ?1 OFFSET ?2", {OID_INT8, OID_INT8}},
	        {"SELECT * FROM vm ORDER BY id LIMIT ?2, ?1", {OID_INT8, OID_INT8}},
	        {"SELECT * FROM vm AS x WHERE x.load < ?1 AND \"x\".\"price\" = ?2", {OID_FLOAT8, OID_NUMERIC}},
	        {"SELECT * FROM host WHERE \"odd name\" = ?1", {OID_INT8}},
	        {"SELECT * FROM vm JOIN host ON host.id = vm.id AND vm.id > ?1 WHERE vm.up = ?2", {OID_INT8, OID_BOOL}},
	        {"SELECT * FROM vm WHERE EXISTS (SELECT 1 FROM host WHERE up = ?1) AND up = ?2", {OID_TEXT, OID_BOOL}},
	        {"SELECT * FROM vm WHERE id = (SELECT max(id) FROM host WHERE name = ?1)", {OID_TEXT}},
	        {"SELECT name FROM vm GROUP BY name HAVING count(*) > ?1", {OID_INT8}},
	        {"SELECT * FROM vm WHERE id + 0 = ?1 AND length(name) = ?2", {OID_INT8, OID_INT8}},
	        {"SELECT ?1 + 1", {OID_INT8}},
	        {"SELECT ?1", {0}},
	        {"SELECT coalesce(id, ?1), CASE WHEN id = ?2 THEN 1 END FROM vm", {OID_INT8, OID_INT8}},
	        {"SELECT CAST(?1 AS INTEGER)", {OID_INT8}},
	        {"SELECT * FROM vm WHERE any_thing = ?1", {OID_TEXT}},
	        {"SELECT * FROM v WHERE number = ?1", {OID_INT8}},
	        {"WITH c AS (SELECT count(*) AS id FROM vm) SELECT * FROM c WHERE id = ?1", {OID_INT8}},
	        {"WITH vm AS (SELECT name AS id FROM host) SELECT * FROM vm WHERE id = ?1", {OID_TEXT}},
	        {"SELECT * FROM vm WHERE id = ?1 OR name = ?1", {OID_TEXT}},
	        {"SELECT * FROM vm WHERE id = ?1 OR load = ?1", {OID_NUMERIC}},
	        {"INSERT INTO vm VALUES (?1, ?2, ?3, ?4, ?5, ?6, NULL, NULL)",
	         {OID_INT8, OID_TEXT, OID_BOOL, OID_TIMESTAMP, OID_FLOAT8, OID_NUMERIC}},
	        {"INSERT INTO vm (load, disk) VALUES (?1, ?2), (?3, ?4)", {OID_FLOAT8, OID_BYTEA, OID_FLOAT8, OID_BYTEA}},
	        {"INSERT OR REPLACE INTO main.vm AS x (name, id) VALUES (lower(?1), ?2)", {0, OID_INT8}},
	        {"INSERT INTO vm (id, name) SELECT ?1, name FROM host WHERE up = ?2", {OID_INT8, OID_TEXT}},
	        {"INSERT INTO vm (id, name) VALUES (?1, ?2) ON CONFLICT (id) DO UPDATE SET name = ?3, load = load + ?4 "
	         "WHERE excluded.id > ?5 RETURNING id + ?6",
	         {OID_INT8, OID_TEXT, OID_TEXT, OID_FLOAT8, OID_INT8, OID_INT8}},
	        {"UPDATE vm SET up = ?1, disk = ?2 WHERE id = ?3", {OID_BOOL, OID_BYTEA, OID_INT8}},
	        {"UPDATE OR IGNORE vm SET load = ?1", {OID_FLOAT8}},
	        {"DELETE FROM vm WHERE seen < ?1", {OID_TIMESTAMP}},
	};
	size_t i;

	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		check_params(*state, cases[i].sql, cases[i].oids);
}

/* Time and stack stay bounded whatever SQLite takes. */
static void deep_and_long_statements_are_given_up(void **state)
{
	struct buf sql = {0};
	struct statement st;
	int i;

	buf_puts(&sql, "SELECT ?1");
	for (i = 0; i < 900; i++)
		buf_puts(&sql, " + -1");
	read_ok(*state, sql.data, &st);
	statement_done(&st);
	buf_clear(&sql);
	for (i = 0; i < 4; i++)
		buf_puts(&sql, "SELECT (SELECT id = (");
	buf_puts(&sql, "SELECT ?1");
	for (i = 0; i < 4; i++)
		buf_puts(&sql, ") FROM vm) FROM vm");
	read_ok(*state, sql.data, &st);
	statement_done(&st);
	buf_clear(&sql);
	buf_puts(&sql, "SELECT id = ?1 FROM vm");
	for (i = 0; i < 12; i++) {
		char *inner = mem_strdup(sql.data);

		buf_clear(&sql);
		buf_printf(&sql, "SELECT id + 1 AS id FROM (%s)", i == 0 ? "SELECT id FROM vm WHERE id = ?1" : inner);
		free(inner);
	}
	read_ok(*state, sql.data, &st);
	statement_done(&st);
	buf_done(&sql);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test_setup_teardown(expressions_have_types_where_they_can_be_told, setup, teardown),
	        cmocka_unit_test_setup_teardown(types_come_through_subselects_and_stars, setup, teardown),
	        cmocka_unit_test_setup_teardown(a_parameter_has_the_type_of_what_it_meets, setup, teardown),
	        cmocka_unit_test_setup_teardown(deep_and_long_statements_are_given_up, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

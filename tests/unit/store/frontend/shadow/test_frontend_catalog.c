/* What PostgreSQL's clients ask about the schema, as they ask it: every statement of the capture is run. */
#include "core/base/str.h"
#include "core/sql/token.h"
#include "store/frontend/pg/types.h"
#include "store/frontend/statement/statement.h"
#include "store/frontend/text/rewrite.h"

#include <inttypes.h>
#include <setjmp.h>
#include <sqlite3.h>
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

	shadow_load_add_row(l, 2, "vm",
	                    "CREATE TABLE vm (id INTEGER PRIMARY KEY, name VARCHAR(20) NOT NULL UNIQUE, cpu INTEGER DEFAULT 1 "
	                    "CHECK (cpu > 0),"
	                    " mem NUMERIC(10,2), up BOOLEAN DEFAULT true, seen TIMESTAMP DEFAULT CURRENT_TIMESTAMP, CHECK (cpu "
	                    "< mem))");
	shadow_load_add_row(l, 3, "sqlite_autoindex_vm_1", NULL);
	shadow_load_add_row(
	        l, 7, "disk",
	        "CREATE TABLE disk (vm_id INTEGER, slot INTEGER, size INTEGER, label TEXT, PRIMARY KEY (vm_id, slot),"
	        " CONSTRAINT disk_vm FOREIGN KEY (vm_id) REFERENCES vm ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED,"
	        " UNIQUE (label, size))");
	shadow_load_add_row(l, 8, "sqlite_autoindex_disk_1", NULL);
	shadow_load_add_row(l, 9, "sqlite_autoindex_disk_2", NULL);
	shadow_load_add_row(l, 11, "vm_big", "CREATE INDEX vm_big ON vm (cpu DESC, lower(name)) WHERE up");
	shadow_load_add_row(l, 12, "v", "CREATE VIEW v AS SELECT name FROM vm");
	shadow_load_add_row(l, 13, "lost", "CREATE VIEW lost AS SELECT * FROM gone");
	shadow_load_add_row(l, 14, "vm_log",
	                    "CREATE TRIGGER vm_log AFTER UPDATE ON vm\nBEGIN\n  UPDATE disk SET size = 0;\nEND");
	shadow_load_add_row(l, 15, "My \"Table\"",
	                    "CREATE TABLE \"My \"\"Table\"\"\" (\"a b\" TEXT PRIMARY KEY, double INTEGER AS (1 + 1) STORED)");
	shadow_load_add_row(l, 16, "sqlite_autoindex_My \"Table\"_1", NULL);
	shadow_load_finish(l, sh);
	*state = sh;
	return 0;
}

static int teardown(void **state)
{
	shadow_free(*state);
	return 0;
}

static int row_cb(void *arg, const struct dq_value *values, size_t count, struct sqlerr *e)
{
	struct buf *out = arg;
	size_t i;

	(void)e;
	for (i = 0; i < count; i++) {
		if (i > 0)
			buf_puts(out, "|");
		if (values[i].type == DQ_INTEGER)
			buf_printf(out, "%" PRId64, values[i].u.i);
		else if (values[i].type == DQ_TEXT)
			buf_add(out, values[i].u.s.data, values[i].u.s.len);
		else if (values[i].type == DQ_FLOAT)
			buf_printf(out, "%g", values[i].u.f);
	}
	buf_puts(out, "\n");
	return ERR_OK;
}

/* Rewrites, prepares and runs it as a session does. False with e when it cannot. */
static bool run(struct shadow *sh, const char *sql, const char *param, struct buf *out, struct sqlerr *e)
{
	static struct settings settings;
	struct shadow_session session = {.user = "app", .pid = 4711, .settings = &settings};
	struct dq_value value = {.type = DQ_TEXT,
	                         .u.s = {.data = param != NULL ? param : "", .len = param != NULL ? strlen(param) : 0}};
	struct shadow_call call = {.params = &value,
	                           .param_count = param != NULL ? 1 : 0,
	                           .session = &session,
	                           .budget_ms = 1000};
	struct token_params params;
	struct statement st;
	char *text = mem_strdup(sql);
	bool is_ok = token_rewrite(text, strlen(text), &params, e) == ERR_OK &&
	             read_sqlite(sh, text, &st, e) == ERR_OK;

	free(text);
	if (!is_ok)
		return false;
	if (st.kind == STATEMENT_SQL) {
		call.sql = st.sql;
		call.len = strlen(st.sql);
		if (!st.info.is_local)
			fail_msg("%s does not run on the shadow", sql);
		is_ok = shadow_run(sh, &call, row_cb, out, e) == ERR_OK;
	}
	statement_done(&st);
	return is_ok;
}

static void check(struct shadow *sh, const char *sql, const char *expected)
{
	struct buf out = {0};
	struct sqlerr e = SQLERR_INIT;

	if (!run(sh, sql, NULL, &out, &e))
		fail_msg("%s: %s %s", sql, e.sqlstate, e.text);
	assert_string_equal(out.data != NULL ? out.data : "", expected);
	buf_done(&out);
}

static char *read_file(const char *path)
{
	FILE *f = fopen(path, "r");
	struct buf text = {0};
	char chunk[4096];
	size_t n;

	assert_non_null(f);
	while ((n = fread(chunk, 1, sizeof(chunk), f)) > 0)
		buf_add(&text, chunk, n);
	fclose(f);
	return text.data;
}

/* The capture's numbers of its tables become ours. */
static void use_our_numbers(char *sql)
{
	char *p;

	for (p = sql; (p = strstr(p, "16386")) != NULL; p++)
		memcpy(p, "16386", 5); /* vm: 16384 + 2 */
	for (p = sql; (p = strstr(p, "16395")) != NULL; p++)
		memcpy(p, "16391", 5); /* disk: 16384 + 7 */
}

static void refuse(struct shadow *sh, const char *sql, const char *sqlstate)
{
	struct buf out = {0};
	struct sqlerr e = SQLERR_INIT;

	if (run(sh, sql, NULL, &out, &e))
		fail_msg("%s was answered: %s", sql, out.data != NULL ? out.data : "");
	buf_done(&out);
	if (strcmp(e.sqlstate, sqlstate) != 0)
		fail_msg("%s: %s %s, not %s", sql, e.sqlstate, e.text, sqlstate);
}

static void hide_sqlite_version(struct buf *out)
{
	const char *version = strstr(out->data, sqlite3_libversion());
	struct buf hidden = {0};

	assert_non_null(version);
	buf_printf(&hidden, "%.*sVERSION%s", (int)(version - out->data), out->data, version + strlen(sqlite3_libversion()));
	buf_done(out);
	*out = hidden;
}

/* Answers looked at by people; SHOW_CATALOG=1 prints them as they are now. */
static void every_captured_statement_is_answered_as_before(void **state)
{
	char *all = read_file(DATA "/statements.sql"), *expected = read_file(DATA "/answers.txt"), *at = strstr(all, "\n-- 01"),
	     *stop;
	struct buf out = {0};
	int count = 0;

	for (; at != NULL; at = stop, count++) {
		char *sql = strchr(at + 1, '\n') + 1;
		struct sqlerr e = SQLERR_INIT;

		buf_printf(&out, "%.*s\n", (int)(sql - at - 2), at + 1);
		stop = strstr(sql, ";\n\n--");
		if (stop != NULL) {
			*stop = '\0';
			stop += 2;
		}
		use_our_numbers(sql);
		if (!run(*state, sql, strstr(sql, "$1") != NULL ? "int8" : NULL, &out, &e))
			buf_printf(&out, "%s %s\n", e.sqlstate, e.text);
	}
	assert_int_equal(count, 57);
	hide_sqlite_version(&out);
	if (getenv("SHOW_CATALOG") != NULL)
		fputs(out.data, stdout);
	else
		assert_string_equal(out.data, expected);
	buf_done(&out);
	free(expected);
	free(all);
}

static void names_and_numbers_lead_to_each_other(void **state)
{
	check(*state, "SELECT 'vm'::regclass, 'vm'::regclass::oid", "vm|16386\n");
	check(*state, "SELECT relname, oid::regclass FROM pg_class WHERE oid = '\"My \"\"Table\"\"\"'::regclass",
	      "My \"Table\"|\"My \"\"Table\"\"\"\n");
	check(*state, "SELECT conrelid::regclass::text FROM pg_constraint WHERE conname = 'disk_vm'", "disk\n");
	check(*state, "SELECT format_type('int8'::regtype, NULL), 23::regtype, format_type(1043, 24)",
	      "bigint|integer|character varying(20)\n");
	check(*state, "SELECT to_regclass('nothing') IS NULL", "1\n");
	refuse(*state, "SELECT 'nothing'::regclass", "42P01");
}

static void an_object_keeps_its_number_when_others_come_and_go(void **state)
{
	struct shadow_load *l = shadow_load_new();

	shadow_load_add_row(l, 7, "disk", "CREATE TABLE disk (vm_id INTEGER)");
	shadow_load_add_row(l, 20, "new", "CREATE TABLE new (a)");
	shadow_load_finish(l, *state);
	check(*state, "SELECT relname, oid FROM pg_class WHERE oid >= 16384 ORDER BY 2", "disk|16391\nnew|16404\n");
}

static void information_schema_tells_the_same(void **state)
{
	check(*state,
	      "SELECT column_name, data_type, character_maximum_length, is_nullable FROM information_schema.columns"
	      " WHERE table_name = 'vm' AND ordinal_position < 4",
	      "id|bigint||NO\nname|character varying|20|NO\ncpu|bigint||YES\n");
	check(*state, "SELECT table_name, table_type FROM \"information_schema\".\"tables\" ORDER BY 1",
	      "My \"Table\"|BASE TABLE\ndisk|BASE TABLE\nlost|VIEW\nv|VIEW\nvm|BASE TABLE\n");
	check(*state,
	      "SELECT constraint_name, unique_constraint_name, delete_rule FROM information_schema.referential_constraints",
	      "disk_vm|vm_pkey|CASCADE\n");
	check(*state, "SELECT trigger_name, event_manipulation, action_timing FROM information_schema.triggers",
	      "vm_log|UPDATE|AFTER\n");
	/* A user's table of such a name is a table that is not there. */
	refuse(*state, "SELECT * FROM domains", "42P01");
}

static void the_session_is_seen_by_its_functions(void **state)
{
	struct shadow_role roles[] = {{"app", false, 1}, {"boss", true, 2}};

	check(*state, "SELECT current_user, pg_backend_pid(), current_setting('TimeZone'), current_database()",
	      "app|4711|UTC|config\n");
	check(*state, "SELECT set_config('application_name', 'me', false), current_setting('application_name')", "me|me\n");
	check(*state, "SELECT setting FROM pg_settings WHERE name = 'application_name'", "me\n");
	shadow_set_roles(*state, roles, 2);
	check(*state, "SELECT rolname, rolsuper FROM pg_roles ORDER BY 1", "app|0\nboss|1\nmha|1\n");
	shadow_set_roles(*state, roles, 1);
	check(*state, "SELECT usename FROM pg_user ORDER BY 1", "app\nmha\n");
}

static void the_catalogue_is_read_only_and_apart(void **state)
{
	refuse(*state, "DELETE FROM pg_class", "42501");
	refuse(*state, "DROP TABLE pg_catalog.pg_class", "42501");
	refuse(*state, "CREATE TABLE pg_catalog.mine (a)", "42501");
	refuse(*state, "SELECT vm.name FROM vm, pg_class", "0A000");
	refuse(*state, "INSERT INTO vm (name) SELECT relname FROM pg_class", "0A000");
	refuse(*state, "SELECT count(*) FROM vm WHERE name ~ 'x'", "0A000");
	check(*state, "SELECT EXISTS (SELECT 1 FROM pg_tables WHERE tablename = 'vm')", "1\n");
}

/* What runs here holds up every client. */
static void no_question_takes_long(void **state)
{
	refuse(*state, "SELECT count(*) FROM pg_attribute a, pg_attribute b, pg_attribute c", "57014");
	refuse(*state, "SELECT relname ~ '(a{1,1000}){1,1000}' FROM pg_class", "0A000");
	refuse(*state, "SELECT relname ~ '(a*)*\\1' FROM pg_class", "0A000");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test_setup_teardown(every_captured_statement_is_answered_as_before, setup, teardown),
	        cmocka_unit_test_setup_teardown(names_and_numbers_lead_to_each_other, setup, teardown),
	        cmocka_unit_test_setup_teardown(an_object_keeps_its_number_when_others_come_and_go, setup, teardown),
	        cmocka_unit_test_setup_teardown(information_schema_tells_the_same, setup, teardown),
	        cmocka_unit_test_setup_teardown(the_session_is_seen_by_its_functions, setup, teardown),
	        cmocka_unit_test_setup_teardown(the_catalogue_is_read_only_and_apart, setup, teardown),
	        cmocka_unit_test_setup_teardown(no_question_takes_long, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

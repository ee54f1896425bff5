#include "store/frontend/text/role_parse.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct role_command parse(const char *sql)
{
	struct role_command c;
	struct sqlerr e = SQLERR_INIT;

	if (role_parse(sql, &c, &e) != ERR_OK)
		fail_msg("%s: %s %s", sql, e.sqlstate, e.text);
	return c;
}

static void refused(const char *sql, const char *sqlstate)
{
	struct role_command c;
	struct sqlerr e = SQLERR_INIT;

	if (role_parse(sql, &c, &e) == ERR_OK)
		fail_msg("%s: was taken", sql);
	assert_string_equal(e.sqlstate, sqlstate);
	assert_null(strstr(e.text, "geheim"));
}

static void users_are_made_as_postgresql_makes_them(void **state)
{
	struct role_command c =
	        parse("create user Joe with password 'it''s' valid until '2027-01-31 12:00:00+01' connection limit 5");

	(void)state;
	assert_int_equal(c.verb, ROLE_CREATE);
	assert_string_equal(c.name, "joe");
	assert_string_equal(c.password, "it's");
	assert_true(c.can_login);
	assert_false(c.is_superuser);
	assert_int_equal(c.connection_limit, 5);
	assert_int_equal(c.valid_until_ms, 1801393200000);
	assert_int_equal(c.given, ROLE_PASSWORD | ROLE_UNTIL | ROLE_LIMIT);
	assert_false(parse("CREATE ROLE joe").can_login);
	assert_true(parse("CREATE ROLE joe LOGIN").can_login);
	assert_true(parse("CREATE ROLE IF NOT EXISTS joe SUPERUSER NOCREATEDB INHERIT").is_superuser);
	assert_string_equal(parse("CREATE ROLE \"Joe Doe\"").name, "Joe Doe");
	assert_int_equal(parse("CREATE ROLE joe CONNECTION LIMIT -1").connection_limit, -1);
}

static void an_expiry_is_read_as_a_timestamp_in_utc(void **)
{
	assert_int_equal(parse("ALTER ROLE joe VALID UNTIL '2027-1-31'").valid_until_ms, 1801353600000);
	assert_int_equal(parse("ALTER ROLE joe VALID UNTIL '2027-01-31T11:00Z'").valid_until_ms, 1801393200000);
	assert_int_equal(parse("ALTER ROLE joe VALID UNTIL '2027-01-31 11:00:00 UTC'").valid_until_ms, 1801393200000);
	assert_int_equal(parse("ALTER ROLE joe VALID UNTIL '2027-01-31 05:30:00.25-05:30'").valid_until_ms, 1801393200250);
	refused("ALTER ROLE joe VALID UNTIL '2027-02-30'", "42601");
	refused("ALTER ROLE joe VALID UNTIL '01/02/2027'", "42601");
	refused("ALTER ROLE joe VALID UNTIL 'epoch'", "42601"); /* 0 would mean that it never expires */
	refused("ALTER ROLE joe VALID UNTIL '-infinity'", "42601");
}

static void only_what_is_said_is_altered(void **state)
{
	(void)state;
	assert_int_equal(parse("ALTER USER joe NOLOGIN").given, ROLE_LOGIN);
	assert_int_equal(parse("ALTER ROLE joe ENCRYPTED PASSWORD 'x'").given, ROLE_PASSWORD);
	assert_string_equal(parse("ALTER ROLE joe PASSWORD NULL").password, "");
	assert_string_equal(parse("ALTER USER CURRENT_USER PASSWORD 'x'").name, "");
	assert_int_equal(parse("ALTER ROLE joe VALID UNTIL 'infinity'").valid_until_ms, 0);
	assert_true(parse("DROP ROLE IF EXISTS joe").is_lenient);
}

static void rights_are_given_for_databases(void **state)
{
	struct role_command c = parse("GRANT readwrite ON DATABASE config TO joe");

	(void)state;
	assert_int_equal(c.right, RIGHT_READWRITE);
	assert_string_equal(c.database, "config");
	assert_string_equal(c.name, "joe");
	assert_int_equal(parse("GRANT ALL PRIVILEGES ON DATABASE config TO joe").right, RIGHT_ADMIN);
	assert_int_equal(parse("GRANT CONNECT ON DATABASE config TO joe").right, RIGHT_READONLY);
	assert_int_equal(parse("REVOKE ALL ON DATABASE config FROM joe").right, RIGHT_READONLY);
	assert_int_equal(parse("REVOKE admin ON DATABASE config FROM joe").right, RIGHT_ADMIN);
}

static void what_is_not_meant_is_refused(void **state)
{
	(void)state;
	refused("CREATE USER", "42601");
	refused("CREATE USER joe PASSWORD geheim", "42601");
	refused("CREATE USER joe PASSWORD ''", "42601");
	refused("CREATE USER joe PASSWORD 'geheim' 'geheim'", "42601");
	refused("CREATE USER joe PASSWORD 'geheim' CREATEDB", "0A000");
	refused("CREATE USER joe CONNECTION LIMIT -2", "42601");
	refused("CREATE USER joe VALID UNTIL 'geheim'", "42601");
	refused("CREATE USER joe VALID UNTIL '2027-01-31 12:00 geheim'", "42601");
	refused("DROP USER joe, jim", "42601");
	refused("GRANT boss TO joe", "42601");
	refused("GRANT readonly ON DATABASE config TO joe, jim", "42601");
	refused("GRANT readonly ON DATABASE config TO PUBLIC", "0A000");
}

static bool is_ours(const char *sql)
{
	const char *end = sql + strlen(sql), *tag;
	struct token t = token_next_solid(sql, end);

	return role_is_statement(&t, end, &tag);
}

static void other_statements_stay_sqlites(void **state)
{
	(void)state;
	assert_true(is_ours("create /* a */ user x"));
	assert_true(is_ours("REVOKE x"));
	assert_false(is_ours("CREATE TABLE user(a)"));
	assert_false(is_ours("ALTER TABLE role RENAME TO x"));
	assert_false(is_ours("DROP VIEW role"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(users_are_made_as_postgresql_makes_them), cmocka_unit_test(only_what_is_said_is_altered),
	        cmocka_unit_test(an_expiry_is_read_as_a_timestamp_in_utc),
	        cmocka_unit_test(rights_are_given_for_databases),          cmocka_unit_test(what_is_not_meant_is_refused),
	        cmocka_unit_test(other_statements_stay_sqlites),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

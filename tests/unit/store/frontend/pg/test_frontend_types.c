/* How values pass between clients and SQLite, dates and times apart; and the errors and settings that clients see. */
#include "store/frontend/pg/settings.h"
#include "store/frontend/pg/types.h"
#include "store/frontend/pg/types_array.h"
#include "store/frontend/pg/types_numeric.h"

#include <setjmp.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "store/frontend/value/param.h"
#include "store/frontend/value/result.h"
#include "tests/unit/store/frontend/pg/types_fixture.h"

static void declared_types_have_the_oids_that_clients_know(void **state)
{
	static const struct {
		const char *decltype;
		uint32_t oid;
	} cases[] = {
	        {"INTEGER", OID_INT8},
	        {"bigint", OID_INT8},
	        {"INT", OID_INT8},
	        {"TEXT", OID_TEXT},
	        {"VARCHAR(20)", OID_TEXT},
	        {"BLOB", OID_BYTEA},
	        {"REAL", OID_FLOAT8},
	        {"DOUBLE", OID_FLOAT8},
	        {"BOOLEAN", OID_BOOL},
	        {"DATE", OID_DATE},
	        {"DATETIME", OID_TIMESTAMP},
	        {"TIMESTAMP", OID_TIMESTAMP},
	        {"TIME", OID_TIME},
	        {"NUMERIC(10,2)", OID_NUMERIC},
	        {"decimal", OID_NUMERIC},
	        {"JSON", OID_JSON},
	        {"UUID", OID_UUID},
	        {"ANY", OID_TEXT},
	        {"", OID_TEXT},
	};
	size_t i;

	(void)state;
	assert_int_equal(type_oid_of_decltype(NULL), OID_TEXT);
	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		assert_int_equal(type_oid_of_decltype(cases[i].decltype), cases[i].oid);
}

static void binary_integers_are_signed_and_of_their_size(void **state)
{
	struct buf scratch = {0};
	struct dq_value v;
	struct sqlerr e = SQLERR_INIT;

	(void)state;
	assert_int_equal(decode(OID_INT2, 1, "\xff\xfe", 2, &scratch, &v, &e), ERR_OK);
	assert_int_equal(v.u.i, -2);
	assert_int_equal(decode(OID_INT4, 1, "\x80\0\0\0", 4, &scratch, &v, &e), ERR_OK);
	assert_int_equal(v.u.i, INT32_MIN);
	assert_int_equal(decode(OID_INT8, 1, "\x7f\xff\xff\xff\xff\xff\xff\xff", 8, &scratch, &v, &e), ERR_OK);
	assert_int_equal(v.u.i, INT64_MAX);
	assert_int_not_equal(decode(OID_INT8, 1, "\0\0\0\1", 4, &scratch, &v, &e), ERR_OK);
	assert_string_equal(e.sqlstate, "22P03");
	assert_int_equal(decode(OID_FLOAT8, 1, "\x3f\xf8\0\0\0\0\0\0", 8, &scratch, &v, &e), ERR_OK);
	assert_true(v.type == DQ_FLOAT && v.u.f == 1.5);
	buf_done(&scratch);
}

static void text_parameters_become_what_their_type_says(void **state)
{
	struct buf scratch = {0};
	struct dq_value v;
	struct sqlerr e = SQLERR_INIT;

	(void)state;
	assert_int_equal(decode(OID_INT8, 0, "-12", 3, &scratch, &v, &e), ERR_OK);
	assert_true(v.type == DQ_INTEGER && v.u.i == -12);
	assert_int_equal(decode(OID_BOOL, 0, "TRUE", 4, &scratch, &v, &e), ERR_OK);
	assert_true(v.type == DQ_INTEGER && v.u.i == 1);
	assert_int_equal(decode(OID_NUMERIC, 0, "1.25", 4, &scratch, &v, &e), ERR_OK);
	assert_true(v.type == DQ_FLOAT && v.u.f == 1.25);
	assert_int_equal(decode(OID_NUMERIC, 0, "123456789012345678901234567890", 30, &scratch, &v, &e), ERR_OK);
	assert_int_equal(v.type, DQ_TEXT);
	assert_int_equal(decode(OID_BYTEA, 0, "\\x00Ff", 6, &scratch, &v, &e), ERR_OK);
	assert_true(v.type == DQ_BLOB && v.u.s.len == 2 && memcmp(v.u.s.data, "\0\xff", 2) == 0);
	assert_int_equal(decode(0, 0, "12", 2, &scratch, &v, &e), ERR_OK);
	assert_int_equal(v.type, DQ_TEXT);
	assert_int_equal(decode(OID_UUID, 0, "12345678123456781234567812345678", 32, &scratch, &v, &e), ERR_OK);
	assert_true(v.u.s.len == 36 && memcmp(v.u.s.data, "12345678-1234-5678-1234-567812345678", 36) == 0);
	assert_int_equal(decode(OID_INT4, 0, "x", 1, &scratch, &v, &e), ERR_SQL);
	assert_string_equal(e.sqlstate, "22P02");
	assert_int_equal(decode(OID_BYTEA, 0, "\\x0", 3, &scratch, &v, &e), ERR_SQL);
	assert_int_equal(decode(0, 0, "a\0b", 3, &scratch, &v, &e), ERR_SQL);
	assert_string_equal(e.sqlstate, "22021");
	assert_int_equal(decode(OID_TEXT, 0, NULL, 0, &scratch, &v, &e), ERR_OK);
	assert_int_equal(v.type, DQ_NULL);
	buf_done(&scratch);
}

static void check_tagged(uint32_t oid, struct dq_value v, const char *expected)
{
	struct buf out = {0};
	struct sqlerr e = SQLERR_INIT;

	buf_puts(&out, "before");
	assert_int_equal(type_encode(&out, oid, FORMAT_TAGGED, &v, "c", &e), ERR_OK);
	assert_int_equal(out.len, 6 + 4 + strlen(expected));
	assert_memory_equal(out.data, "before\0\0\0", 9);
	assert_int_equal(out.data[9], strlen(expected));
	assert_string_equal(out.data + 10, expected);
	buf_done(&out);
}

static void a_tagged_value_says_what_sqlite_holds(void **state)
{
	(void)state;
	check_tagged(OID_BOOL, (struct dq_value){.type = DQ_INTEGER, .u.i = 1}, "i1");
	check_tagged(OID_TEXT, (struct dq_value){.type = DQ_FLOAT, .u.f = 2}, "r2.0");
	check_tagged(OID_TIMESTAMPTZ, (struct dq_value){.type = DQ_TEXT, .u.s = {"2024-01-01 12:00:00", 19}},
	             "t2024-01-01 12:00:00");
	check_tagged(OID_INT8, (struct dq_value){.type = DQ_BLOB, .u.s = {"\1\xff", 2}}, "b\\x01ff");
	check_tagged(OID_TEXT, (struct dq_value){.type = DQ_TEXT, .u.s = {"", 0}}, "t");
}

static void refused(uint32_t oid, const char *data, size_t len, const char *sqlstate)
{
	struct buf scratch = {0};
	struct dq_value v = {.type = DQ_NULL};
	struct sqlerr e = SQLERR_INIT;

	if (decode(oid, 0, data, len, &scratch, &v, &e) != ERR_SQL)
		fail_msg("\"%s\" was taken as type %u", data, (unsigned)oid);
	assert_string_equal(e.sqlstate, sqlstate);
	buf_done(&scratch);
}

/* Another number than the client sent must never be stored. */
static void a_number_that_does_not_fit_is_refused(void **state)
{
	(void)state;
	refused(OID_INT8, "9223372036854775808", 19, "22003");
	refused(OID_INT8, "-9223372036854775809", 20, "22003");
	refused(OID_INT4, "2147483648", 10, "22003");
	refused(OID_INT2, "-32769", 6, "22003");
	refused(OID_OID, "-1", 2, "22003");
	refused(OID_NUMERIC, "+9223372036854775808", 20, "22003");
	refused(OID_INT4, "12\0003", 4, "22021");
	refused(OID_INT4, "12.5", 4, "22P02");
	refused(OID_FLOAT8, "", 0, "22P02");
	refused(OID_BOOL, "perhaps", 7, "22P02");
}

static void bytes_are_hexadecimal_digits_and_nothing_that_looks_like_one(void **state)
{
	(void)state;
	refused(OID_BYTEA, "\\x4\x11", 4, "22P02"); /* 0x11 and '1' differ in one bit */
	refused(OID_BYTEA, "\\xg0", 4, "22P02");
	refused(OID_BYTEA, "\\x\xff\xff", 4, "22P02");
}

static void values_are_shown_as_sqlite_and_postgresql_show_them(void **state)
{
	(void)state;
	check_text(OID_INT8, (struct dq_value){.type = DQ_INTEGER, .u.i = INT64_MIN}, "-9223372036854775808");
	check_text(OID_FLOAT8, (struct dq_value){.type = DQ_FLOAT, .u.f = 0.1}, "0.1");
	check_text(OID_FLOAT8, (struct dq_value){.type = DQ_FLOAT, .u.f = 2}, "2.0");
	check_text(OID_FLOAT8, (struct dq_value){.type = DQ_FLOAT, .u.f = 1.0 / 3}, "0.3333333333333333");
	check_text(OID_BOOL, (struct dq_value){.type = DQ_INTEGER, .u.i = 1}, "t");
	check_text(OID_BOOL, (struct dq_value){.type = DQ_INTEGER, .u.i = 7}, "7");
	check_text(OID_BYTEA, (struct dq_value){.type = DQ_BLOB, .u.s = {"\x0a\xff", 2}}, "\\x0aff");
	check_text(OID_INT8, (struct dq_value){.type = DQ_TEXT, .u.s = {"odd", 3}}, "odd");
}

static void a_value_without_a_binary_form_names_its_column(void **state)
{
	struct dq_value v = {.type = DQ_TEXT, .u.s = {"odd", 3}};
	struct buf out = {0};
	struct sqlerr e = SQLERR_INIT;

	(void)state;
	assert_int_equal(type_encode(&out, OID_INT8, 1, &v, "amount", &e), ERR_SQL);
	assert_string_equal(e.sqlstate, "22P02");
	assert_non_null(strstr(e.text, "\"amount\""));
	assert_int_equal(out.len, 0);
	buf_done(&out);
}

static void numerics_have_their_digits_in_both_directions(void **state)
{
	static const char *const numbers[] = {"0",
	                                      "1",
	                                      "-1.5",
	                                      "9999",
	                                      "10000",
	                                      "0.0001",
	                                      "0.00001234",
	                                      "12345678.9012",
	                                      "100000000.00",
	                                      "-0.10",
	                                      "Infinity",
	                                      "-Infinity",
	                                      "NaN",
	                                      "123456789012345678901234567890.123456789"};
	struct dq_value v = {.type = DQ_FLOAT, .u.f = 1e20};
	struct buf binary = {0}, text = {0};
	struct sqlerr e = SQLERR_INIT;
	size_t i;

	(void)state;
	for (i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
		buf_clear(&binary);
		buf_clear(&text);
		assert_true(numeric_put_binary(&binary, numbers[i], strlen(numbers[i])));
		assert_true(numeric_put_text(&text, binary.data + 4, binary.len - 4));
		assert_string_equal(text.data, numbers[i]);
	}
	/* 12345.678 as PostgreSQL sends it */
	buf_clear(&binary);
	assert_true(numeric_put_binary(&binary, "12345.678", 9));
	assert_int_equal(binary.len, 18);
	assert_memory_equal(binary.data, "\0\0\0\x0e\0\3\0\1\0\0\0\3\0\1\x09\x29\x1a\x7c", 18);
	buf_clear(&binary);
	buf_clear(&text);
	assert_int_equal(type_encode(&binary, OID_NUMERIC, 1, &v, "c", &e), ERR_OK);
	assert_true(numeric_put_text(&text, binary.data + 4, binary.len - 4));
	assert_string_equal(text.data, "100000000000000000000");
	assert_int_equal(decode(OID_NUMERIC, 1, binary.data + 4, binary.len - 4, &text, &v, &e), ERR_OK);
	assert_int_equal(v.type, DQ_TEXT); /* more digits than a double surely keeps */
	assert_false(numeric_put_binary(&binary, "1e999999", 8));
	assert_false(numeric_put_binary(&binary, "12x", 3));
	assert_false(numeric_put_binary(&binary, "", 0));
	assert_false(numeric_put_text(&text, "\0\1\0\0\0\0\0\0", 8));
	buf_done(&binary);
	buf_done(&text);
}

static void a_float_that_sqlite_would_lose_is_refused(void **state)
{
	struct buf scratch = {0};
	struct dq_value v;
	struct sqlerr e = SQLERR_INIT;

	(void)state;
	refused(OID_FLOAT8, "NaN", 3, "22023");
	refused(OID_FLOAT8, "1e999", 5, "22003");
	refused(OID_FLOAT8, "0x10", 4, "22P02");
	assert_int_equal(decode(OID_FLOAT8, 1, "\x7f\xf8\0\0\0\0\0\0", 8, &scratch, &v, &e), ERR_SQL);
	assert_int_equal(decode(OID_FLOAT8, 0, "-Infinity", 9, &scratch, &v, &e), ERR_OK);
	assert_true(v.type == DQ_FLOAT && v.u.f < -1e308);
	buf_done(&scratch);
}

/* Where only the column told the type, what does not fit it is the text that SQLite would store there. */
static void an_inferred_type_refuses_nothing(void **state)
{
	static const struct {
		uint32_t oid;
		const char *text;
		enum dq_type type;
	} cases[] = {
	        {OID_INT8, "12", DQ_INTEGER},
	        {OID_INT8, "1234567890123456789", DQ_INTEGER},
	        {OID_INT8, "1.5", DQ_FLOAT},
	        {OID_INT8, "many", DQ_TEXT},
	        {OID_FLOAT8, "12", DQ_INTEGER},
	        {OID_FLOAT8, "NaN", DQ_TEXT},
	        {OID_NUMERIC, "123456789012345678901234567890", DQ_TEXT},
	        {OID_TEXT, "12", DQ_TEXT},
	        {OID_BOOL, "true", DQ_INTEGER},
	        {OID_BOOL, "perhaps", DQ_TEXT},
	        {OID_BYTEA, "\\x00ff", DQ_BLOB},
	        {OID_BYTEA, "\\x0", DQ_TEXT},
	        {OID_BYTEA, "plain", DQ_TEXT},
	};
	size_t i;

	(void)state;
	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct buf scratch = {0};
		struct dq_value v;
		struct sqlerr e = SQLERR_INIT;

		assert_int_equal(type_decode_inferred(cases[i].oid, cases[i].text, strlen(cases[i].text), &scratch, &v, &e),
		                 ERR_OK);
		if (v.type != cases[i].type)
			fail_msg("%s as %u: %d", cases[i].text, (unsigned)cases[i].oid, (int)v.type);
		buf_done(&scratch);
	}
}

static void codes_have_the_sqlstates_that_clients_act_on(void **state)
{
	static const struct {
		int code;
		const char *message, *sqlstate;
	} cases[] = {
	        {SQLITE_CONSTRAINT_UNIQUE, "UNIQUE constraint failed: vm.name", "23505"},
	        {SQLITE_CONSTRAINT_PRIMARYKEY, "", "23505"},
	        {SQLITE_CONSTRAINT_NOTNULL, "", "23502"},
	        {SQLITE_CONSTRAINT_FOREIGNKEY, "", "23503"},
	        {SQLITE_CONSTRAINT_CHECK, "", "23514"},
	        {SQLITE_CONSTRAINT, "", "23000"},
	        {SQLITE_BUSY, "", "55P03"},
	        {SQLITE_BUSY_SNAPSHOT, "", "40001"},
	        {SQLITE_IOERR_WRITE, "", "58030"},
	        {SQLITE_FULL, "", "53100"},
	        {SQLITE_ERROR, "no such table: x", "42P01"},
	        {SQLITE_ERROR, "table t has no column named x", "42703"},
	        {SQLITE_ERROR, "near \"x\": syntax error", "42601"},
	        {SQLITE_ERROR, "something else", "42000"},
	        {DQ_LEADERSHIP_LOST, "", "08007"},
	        {DQ_DISCONNECTED, "", "08007"},
	        {DQ_NOT_LEADER, "", "57P01"},
	};
	struct sqlerr e = SQLERR_INIT;
	size_t i;

	(void)state;
	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		assert_string_equal(sqlstate_of(cases[i].code, cases[i].message), cases[i].sqlstate);
	sqlerr_from_code(&e, SQLITE_CONSTRAINT_UNIQUE, "UNIQUE constraint failed: vm.name, vm.host");
	assert_string_equal(e.table, "vm");
	assert_string_equal(e.column, "name");
	sqlerr_from_code(&e, SQLITE_CONSTRAINT_CHECK, "CHECK constraint failed: size > 0");
	assert_string_equal(e.table, "");
}

static void settings_are_told_and_guarded(void **state)
{
	struct settings s = {0};
	struct sqlerr e = SQLERR_INIT;
	struct buf out = {0};
	bool is_reported;

	(void)state;
	assert_int_equal(settings_set(&s, "TIMEZONE", "Europe/Berlin", &is_reported, &e), ERR_OK);
	assert_true(is_reported);
	assert_string_equal(settings_get(&s, "timezone"), "Europe/Berlin");
	assert_int_equal(settings_set(&s, "client_encoding", "utf-8", &is_reported, &e), ERR_OK);
	assert_int_equal(settings_set(&s, "client_encoding", "'utf-8'", &is_reported, &e), ERR_OK); /* asyncpg's */
	assert_string_equal(settings_get(&s, "client_encoding"), "UTF8");
	assert_int_equal(settings_set(&s, "client_encoding", "LATIN1", &is_reported, &e), ERR_SQL);
	assert_string_equal(e.sqlstate, "22023");
	assert_int_equal(settings_set(&s, "server_version", "16", &is_reported, &e), ERR_SQL);
	assert_string_equal(e.sqlstate, "55P02");
	assert_int_equal(settings_set(&s, "nothing", "1", &is_reported, &e), ERR_SQL);
	assert_string_equal(e.sqlstate, "42704");
	assert_int_equal(settings_set(&s, "default_transaction_read_only", "TRUE", &is_reported, &e), ERR_OK);
	assert_string_equal(settings_get(&s, "default_transaction_read_only"), "on");
	assert_int_equal(settings_set(&s, "default_transaction_read_only", "maybe", &is_reported, &e), ERR_SQL);
	settings_reset_all(&s, &out);
	assert_string_equal(settings_get(&s, "timezone"), "UTC");
	assert_int_equal(settings_set(&s, "timezone", "Asia/Tokyo", &is_reported, &e), ERR_OK);
	settings_begin(&s);
	assert_int_equal(settings_set(&s, "timezone", "UTC", &is_reported, &e), ERR_OK);
	settings_reset_all(&s, &out);
	assert_string_equal(settings_get(&s, "timezone"), "Asia/Tokyo");
	buf_done(&out);
	settings_done(&s);
}

/* The list, or the SQLSTATE. data is copied, so that a read beyond it is seen by valgrind and the sanitizers. */
static void check_array(uint32_t oid, int format, const char *data, size_t len, const char *expected)
{
	char *copy = malloc(len + 1);
	struct buf scratch = {0};
	struct dq_value v = {0};
	struct sqlerr e = SQLERR_INIT;

	assert_non_null(copy);
	memcpy(copy, data, len);
	copy = realloc(copy, len > 0 ? len : 1);
	if (array_decode_param(oid, format, copy, len, &scratch, &v, &e) != ERR_OK)
		assert_string_equal(e.sqlstate, expected);
	else if (v.u.s.len != strlen(expected) || memcmp(v.u.s.data, expected, v.u.s.len) != 0)
		fail_msg("%.*s, not %s", (int)v.u.s.len, v.u.s.data, expected);
	buf_done(&scratch);
	free(copy);
}

static void arrays_become_lists(void **state)
{
	static const struct {
		uint32_t element;
		const char *text, *expected;
	} cases[] = {
	        {OID_INT8, "{}", "[]"},
	        {OID_INT8, "{1, -2 ,NULL}", "[1,-2,null]"},
	        {OID_INT8, "{{1,2},{3,4}}", "[1,2,3,4]"},
	        {OID_INT8, "[1,2]", "[1,2]"},
	        {OID_TEXT, "{a b,\"c,}\",\"\",\"NULL\",\"x\\\"\\\\\"}", "[\"a b\",\"c,}\",\"\",\"NULL\",\"x\\\"\\\\\"]"},
	        {OID_BOOL, "{t,f}", "[1,0]"},
	        {OID_FLOAT8, "{0.1,1e300,-Infinity}", "[0.1,1e+300,-9e999]"},
	        {OID_DATE, "{2024-02-29 +00}", "[\"2024-02-29\"]"},
	        {OID_INT8, "{one}", "22P02"},
	        {OID_INT2, "{70000}", "22003"},
	        {OID_INT8, "", "22P02"},
	        {OID_INT8, "1", "22P02"},
	        {OID_INT8, "{1", "22P02"},
	        {OID_INT8, "{1}}", "22P02"},
	        {OID_TEXT, "{\"a", "22P02"},
	        {OID_TEXT, "{a\\", "22P02"},
	        {OID_TEXT, "{\xff}", "22021"},
	        {OID_BYTEA, "{a}", "0A000"},
	};
	size_t i;

	(void)state;
	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		check_array(array_of(cases[i].element), 0, cases[i].text, strlen(cases[i].text), cases[i].expected);
}

static void binary_arrays_are_read_within_their_bounds(void **state)
{
	static const char two[] = "\0\0\0\1\0\0\0\1\0\0\0\x17\0\0\0\2\0\0\0\1\0\0\0\4\0\0\0\7\xff\xff\xff\xff";
	static const char huge[] = "\0\0\0\2\0\0\0\0\0\0\0\x17\x7f\xff\xff\xff\0\0\0\1\x7f\xff\xff\xff\0\0\0\1";
	size_t len;

	(void)state;
	check_array(array_of(OID_INT4), 1, two, sizeof(two) - 1, "[7,null]");
	check_array(array_of(OID_INT4), 1, "\0\0\0\0\0\0\0\0\0\0\0\x17", 12, "[]");
	for (len = 0; len < sizeof(two) - 1; len++)
		check_array(array_of(OID_INT4), 1, two, len, "22P03");
	check_array(array_of(OID_INT4), 1, huge, sizeof(huge) - 1, "22P03");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(declared_types_have_the_oids_that_clients_know),
	        cmocka_unit_test(binary_integers_are_signed_and_of_their_size),
	        cmocka_unit_test(text_parameters_become_what_their_type_says),
	        cmocka_unit_test(a_tagged_value_says_what_sqlite_holds),
	        cmocka_unit_test(a_number_that_does_not_fit_is_refused),
	        cmocka_unit_test(bytes_are_hexadecimal_digits_and_nothing_that_looks_like_one),
	        cmocka_unit_test(values_are_shown_as_sqlite_and_postgresql_show_them),
	        cmocka_unit_test(a_value_without_a_binary_form_names_its_column),
	        cmocka_unit_test(numerics_have_their_digits_in_both_directions),
	        cmocka_unit_test(a_float_that_sqlite_would_lose_is_refused),
	        cmocka_unit_test(an_inferred_type_refuses_nothing),
	        cmocka_unit_test(codes_have_the_sqlstates_that_clients_act_on),
	        cmocka_unit_test(settings_are_told_and_guarded),
	        cmocka_unit_test(arrays_become_lists),
	        cmocka_unit_test(binary_arrays_are_read_within_their_bounds),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

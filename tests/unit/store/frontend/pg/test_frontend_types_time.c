/* Dates and times, as clients send them and as SQLite's functions write them. */
#include "store/frontend/pg/types.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "store/frontend/value/result.h"
#include "tests/unit/store/frontend/pg/types_fixture.h"

/* A binary parameter becomes this text, and the text under a column of the type is sent back as the same bytes. */
static void check_both_ways(uint32_t oid, const char *bytes, size_t len, const char *text)
{
	struct buf scratch = {0}, out = {0};
	struct dq_value v;
	struct sqlerr e = SQLERR_INIT;

	if (decode(oid, 1, bytes, len, &scratch, &v, &e) != ERR_OK)
		fail_msg("%s: %s", text, e.text);
	assert_int_equal(v.type, DQ_TEXT);
	if (v.u.s.len != strlen(text) || memcmp(v.u.s.data, text, v.u.s.len) != 0)
		fail_msg("\"%.*s\" instead of \"%s\"", (int)v.u.s.len, v.u.s.data, text);
	assert_int_equal(type_encode(&out, oid, 1, &v, "c", &e), ERR_OK);
	assert_int_equal(out.len, 4 + len);
	assert_memory_equal(out.data + 4, bytes, len);
	buf_done(&scratch);
	buf_done(&out);
}

static void big_endian(int64_t i, char *bytes, size_t len)
{
	for (; len > 0; len--, i = (int64_t)((uint64_t)i >> 8))
		bytes[len - 1] = (char)i;
}

#define SECOND INT64_C(1000000)
#define DAY    (86400 * SECOND)

static void binary_dates_are_the_texts_of_sqlites_functions(void **state)
{
	static const struct {
		uint32_t oid;
		int64_t raw;
		const char *text;
	} cases[] = {
	        {OID_DATE, 0, "2000-01-01"},
	        {OID_DATE, -1, "1999-12-31"},
	        {OID_DATE, 8825, "2024-02-29"},
	        {OID_DATE, -730427, "0000-02-28"},
	        {OID_DATE, 2921939, "9999-12-31"},
	        {OID_DATE, -746355, "-0044-07-20"},
	        {OID_DATE, INT32_MAX, "infinity"},
	        {OID_DATE, INT32_MIN, "-infinity"},
	        {OID_TIME, 0, "00:00:00"},
	        {OID_TIME, DAY - 1, "23:59:59.999999"},
	        {OID_TIME, DAY, "24:00:00"},
	        {OID_TIMESTAMP, -1, "1999-12-31 23:59:59.999999"},
	        {OID_TIMESTAMP, 8825 * DAY + 3600 * SECOND + 500000, "2024-02-29 01:00:00.5"},
	        {OID_TIMESTAMP, INT64_MAX, "infinity"},
	        {OID_TIMESTAMPTZ, 8825 * DAY, "2024-02-29 00:00:00+00:00"},
	        {OID_TIMESTAMPTZ, INT64_MIN, "-infinity"},
	};
	size_t i;

	(void)state;
	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		char bytes[8];
		size_t len = cases[i].oid == OID_DATE ? 4 : 8;

		big_endian(cases[i].raw, bytes, len);
		check_both_ways(cases[i].oid, bytes, len, cases[i].text);
	}
}

static void times_beyond_sqlites_functions_are_refused(void **state)
{
	static const struct {
		uint32_t oid;
		int64_t raw;
	} cases[] = {{OID_DATE, 2921940},
	             {OID_DATE, INT32_MAX - 1},
	             {OID_DATE, INT32_MIN + 1},
	             {OID_TIME, -1},
	             {OID_TIME, DAY + 1},
	             {OID_TIMESTAMP, 2921940 * DAY},
	             {OID_TIMESTAMP, INT64_MAX - 1},
	             {OID_TIMESTAMPTZ, INT64_MIN + 1}};
	struct buf scratch = {0};
	struct dq_value v;
	size_t i;

	(void)state;
	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct sqlerr e = SQLERR_INIT;
		char bytes[8];

		big_endian(cases[i].raw, bytes, 8);
		assert_int_equal(decode(cases[i].oid, 1, cases[i].oid == OID_DATE ? bytes + 4 : bytes,
		                        cases[i].oid == OID_DATE ? 4 : 8, &scratch, &v, &e),
		                 ERR_SQL);
		assert_string_equal(e.sqlstate, "22008");
	}
	buf_done(&scratch);
}

static struct dq_value text_value(const char *s)
{
	return (struct dq_value){.type = DQ_TEXT, .u.s = {s, strlen(s)}};
}

/* raw: what is sent; NO_FORM: refused with 22P02. */
#define NO_FORM INT64_C(0x0123456789abcdef)

static void check_time(uint32_t oid, struct dq_value v, int64_t raw)
{
	struct buf out = {0};
	struct sqlerr e = SQLERR_INIT;
	char bytes[8];
	size_t len = oid == OID_DATE ? 4 : 8;
	int rc = type_encode(&out, oid, 1, &v, "c", &e);

	if ((rc == ERR_OK) != (raw != NO_FORM))
		fail_msg("\"%s\" as %u: %s", v.type == DQ_TEXT ? v.u.s.data : "number", (unsigned)oid,
		         rc == ERR_OK ? "taken" : e.text);
	if (rc == ERR_OK) {
		big_endian(raw, bytes, len);
		assert_int_equal(out.len, 4 + len);
		assert_memory_equal(out.data + 4, bytes, len);
	} else {
		assert_string_equal(e.sqlstate, "22P02");
		assert_int_equal(out.len, 0);
	}
	buf_done(&out);
}

static void stored_times_mean_what_sqlites_functions_say(void **state)
{
	(void)state;
	check_time(OID_TIMESTAMP, text_value("2000-01-02T00:00"), DAY);
	check_time(OID_TIMESTAMP, text_value("2000-01-02 00:00:01.5Z"), DAY + SECOND * 3 / 2);
	check_time(OID_TIMESTAMPTZ, text_value("2000-01-02 01:00:00+02:00"), DAY - 3600 * SECOND);
	check_time(OID_TIMESTAMPTZ, text_value("2000-01-02 01:00:00-0130"), DAY + 9000 * SECOND);
	check_time(OID_TIMESTAMPTZ, text_value("2000-01-02 01:00:00+02"), DAY - 3600 * SECOND);
	check_time(OID_TIMESTAMP, text_value("2000-01-02"), DAY);
	check_time(OID_DATE, text_value("2000-01-02 23:00-02:00"), 2);
	check_time(OID_TIME, text_value("2000-01-02 01:00"), 3600 * SECOND);
	check_time(OID_TIME, text_value("01:00+02:00"), 23 * 3600 * SECOND);
	check_time(OID_TIMESTAMP, (struct dq_value){.type = DQ_INTEGER, .u.i = 946684801}, SECOND);
	check_time(OID_TIMESTAMP, (struct dq_value){.type = DQ_INTEGER, .u.i = 0}, -10957 * DAY);
	check_time(OID_TIMESTAMP, (struct dq_value){.type = DQ_FLOAT, .u.f = 2451545.75}, DAY + DAY / 4);
	check_time(OID_TIMESTAMP, (struct dq_value){.type = DQ_FLOAT, .u.f = 946684801.5}, SECOND * 3 / 2);
	check_time(OID_TIMESTAMP, (struct dq_value){.type = DQ_FLOAT, .u.f = 1e300}, NO_FORM);
	check_time(OID_TIMESTAMP, (struct dq_value){.type = DQ_INTEGER, .u.i = INT64_MIN}, NO_FORM);
	check_time(OID_TIMESTAMP, text_value("01:00"), NO_FORM);
	check_time(OID_TIME, text_value("2000-01-02"), NO_FORM);
	check_time(OID_DATE, text_value("2023-02-29"), NO_FORM);
	check_time(OID_DATE, text_value("2023-2-1"), NO_FORM);
	check_time(OID_DATE, text_value("now"), NO_FORM);
	check_time(OID_DATE, text_value(""), NO_FORM);
	check_time(OID_DATE, (struct dq_value){.type = DQ_BLOB, .u.s = {"2000-01-01", 10}}, NO_FORM);
	check_text(OID_TIMESTAMPTZ, text_value("2000-01-02 01:00:00"), "2000-01-02 01:00:00+00:00");
	check_text(OID_TIMESTAMPTZ, text_value("2000-01-02 01:00:00+02"), "2000-01-02 01:00:00+02");
	check_text(OID_TIMESTAMP, text_value("2000-01-02T01:00"), "2000-01-02T01:00");
	check_text(OID_TIMESTAMP, (struct dq_value){.type = DQ_INTEGER, .u.i = 7}, "7");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(binary_dates_are_the_texts_of_sqlites_functions),
	        cmocka_unit_test(times_beyond_sqlites_functions_are_refused),
	        cmocka_unit_test(stored_times_mean_what_sqlites_functions_say),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

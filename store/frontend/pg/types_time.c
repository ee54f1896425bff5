#include "store/frontend/pg/types_time.h"

#include "store/frontend/pg/digits.h"
#include "store/frontend/pg/types.h"

#define FIRST_YEAR    (-4713)
#define LAST_YEAR     9999
#define ERA_DAYS      146097 /* 400 years */
#define MARCH_TO_2000 730425 /* from 0000-03-01 to 2000-01-01 */

/* --- the calendar: years begin in March, so that the leap day is the last --- */

int64_t calendar_days(int64_t year, int month, int day)
{
	int64_t y = month <= 2 ? year - 1 : year, era = floor_div(y, 400), of_era = y - era * 400;
	int64_t of_year = (153 * (month + (month > 2 ? -3 : 9)) + 2) / 5 + day - 1;

	return era * ERA_DAYS + of_era * 365 + of_era / 4 - of_era / 100 + of_year - MARCH_TO_2000;
}

void calendar_date(int64_t days, int64_t *year, int *month, int *day)
{
	int64_t d = days + MARCH_TO_2000, era = floor_div(d, ERA_DAYS), of_era = d - era * ERA_DAYS;
	int64_t y = (of_era - of_era / 1460 + of_era / 36524 - of_era / 146096) / 365;
	int64_t of_year = of_era - (365 * y + y / 4 - y / 100), m = (5 * of_year + 2) / 153;

	*day = (int)(of_year - (153 * m + 2) / 5 + 1);
	*month = (int)(m < 10 ? m + 3 : m - 9);
	*year = y + era * 400 + (*month <= 2);
}

static bool put_date(struct buf *out, int64_t days)
{
	int64_t year;
	int month, day;
	char text[] = "-0000-00-00";

	calendar_date(days, &year, &month, &day);
	if (year < FIRST_YEAR || year > LAST_YEAR)
		return false;
	(void)digits_before(text + 5, digits_magnitude(year), 4);
	(void)digits_before(text + 8, (uint64_t)month, 2);
	(void)digits_before(text + 11, (uint64_t)day, 2);
	buf_puts(out, text + (year >= 0));
	return true;
}

/* The fraction as short as it can be. */
static void put_time(struct buf *out, int64_t us)
{
	uint64_t seconds = (uint64_t)(us / SECOND_US), fraction = (uint64_t)(us % SECOND_US);
	char text[] = "00:00:00.000000";
	size_t len = fraction != 0 ? sizeof(text) - 1 : 8;

	(void)digits_before(text + 2, seconds / 3600, 2);
	(void)digits_before(text + 5, seconds / 60 % 60, 2);
	(void)digits_before(text + 8, seconds % 60, 2);
	(void)digits_before(text + 15, fraction, 6);
	while (fraction != 0 && text[len - 1] == '0')
		len--;
	buf_add(out, text, len);
}

bool time_put_text(struct buf *out, uint32_t oid, int64_t raw)
{
	int64_t days = floor_div(raw, DAY_US);
	bool is_date = oid == OID_DATE;

	if (oid == OID_TIME) {
		if (raw < 0 || raw > DAY_US)
			return false;
		put_time(out, raw);
		return true;
	}
	if (raw == (is_date ? INT32_MAX : INT64_MAX) || raw == (is_date ? INT32_MIN : INT64_MIN)) {
		buf_puts(out, raw > 0 ? "infinity" : "-infinity");
		return true;
	}
	if (!put_date(out, is_date ? raw : days))
		return false;
	if (!is_date) {
		buf_puts(out, " ");
		put_time(out, raw - days * DAY_US);
	}
	if (oid == OID_TIMESTAMPTZ)
		buf_puts(out, "+00:00");
	return true;
}

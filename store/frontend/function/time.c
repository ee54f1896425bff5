/* Dates, times and intervals. */
#include "core/base/try.h"
#include "store/frontend/function/call.h"
#include "store/frontend/value/datetime.h"
#include "store/frontend/value/decimal.h"
#include "store/frontend/value/interval.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define MINUTE_US (60 * SECOND_US)
#define HOUR_US   (60 * MINUTE_US)
#define DAYS_MAX  4000000 /* more than lie between any two dates */

struct civil {
	int64_t days, us, year; /* us: of that day */
	int month, day;
};

static struct civil civil_of(int64_t us)
{
	struct civil t = {.days = floor_div(us, DAY_US)};

	t.us = us - t.days * DAY_US;
	calendar_date(t.days, &t.year, &t.month, &t.day);
	return t;
}

static int get_time(struct call *c, int i, uint32_t oid, int64_t *ret)
{
	return datetime_get(oid, &c->args[i].v, ret, c->e);
}

static int get_interval(struct call *c, int i, struct interval *ret)
{
	return interval_parse(call_text(c, i), ret, c->e);
}

/* --- arithmetic --- */

/* The 31st becomes the last day of a shorter month. */
static int64_t add_months(int64_t us, int64_t months)
{
	struct civil t = civil_of(us);
	int64_t index = t.year * 12 + t.month - 1 + months, year = floor_div(index, 12);
	int month = (int)(index - year * 12) + 1;
	int64_t day = calendar_days(year, month, t.day), last = calendar_days(year, month + 1, 1) - 1;

	return (day < last ? day : last) * DAY_US + t.us;
}

/* add(time, interval, sign, type, zone). Months and days are added in local time, one after the other. */
static int add(struct call *c)
{
	uint32_t oid = (uint32_t)call_int(c, 3);
	int64_t us, sign = call_int(c, 2) < 0 ? -1 : 1;
	struct zone zone = {0};
	struct interval i;

	TRY(get_time(c, 0, oid, &us));
	TRY(get_interval(c, 1, &i));
	if (oid == OID_TIMESTAMPTZ)
		TRY(call_zone(c, 4, &zone));
	if (datetime_is_infinite(us))
		return call_return_arg(c, 0);
	if (oid == OID_TIME)
		return datetime_set(&c->result, oid, ((us + sign * i.us) % DAY_US + DAY_US) % DAY_US, c->e);
	if (llabs(i.days) > DAYS_MAX || llabs(i.months) > DAYS_MAX / 30)
		return sqlerr_set(c->e, "22008", "%s out of range", sqltype_title(oid));
	if (i.months != 0)
		us = datetime_to_utc(add_months(datetime_to_local(us, &zone), sign * i.months), &zone);
	if (i.days != 0)
		us = datetime_to_utc(datetime_to_local(us, &zone) + sign * i.days * DAY_US, &zone);
	return datetime_set(&c->result, oid, us + sign * i.us, c->e);
}

/* difference(a, b, type): days for dates, else an interval. */
static int difference(struct call *c)
{
	uint32_t oid = (uint32_t)call_int(c, 2);
	int64_t a, b;

	TRY(get_time(c, 0, oid, &a));
	TRY(get_time(c, 1, oid, &b));
	if (datetime_is_infinite(a) || datetime_is_infinite(b))
		return sqlerr_set(c->e, "22008", "cannot subtract infinite dates or timestamps");
	int64_t days = oid == OID_TIME ? 0 : (a - b) / DAY_US;
	if (oid == OID_DATE)
		return call_return_int(c, days);
	return interval_set(&c->result, &(struct interval){0, days, a - b - days * DAY_US}, c->e);
}

/* interval_add(a, b, sign) */
static int interval_add(struct call *c)
{
	int64_t sign = call_int(c, 2) < 0 ? -1 : 1;
	struct interval a, b;

	TRY(get_interval(c, 0, &a));
	TRY(get_interval(c, 1, &b));
	return interval_set(&c->result,
	                    &(struct interval){a.months + sign * b.months, a.days + sign * b.days, a.us + sign * b.us}, c->e);
}

static double round_to_millionth(double x)
{
	return rint(x * 1e6) / 1e6;
}

/* interval_scale(interval, factor, divides). Fractions of months go to the days, and fractions of days to the time. */
static int interval_scale(struct call *c)
{
	bool divides = call_int(c, 2) != 0;
	struct interval i;

	TRY(get_interval(c, 0, &i));
	TRY(call_read(c, 1, OID_FLOAT8));
	double f = c->args[1].v.u.f;
	if (divides && f == 0)
		return sqlerr_set(c->e, "22012", "division by zero");
	double months = divides ? (double)i.months / f : (double)i.months * f;
	double days = divides ? (double)i.days / f : (double)i.days * f;
	double us = divides ? (double)i.us / f : (double)i.us * f;
	if (!(fabs(months) <= INT32_MAX && fabs(days) <= INT32_MAX && fabs(us) < 0x1p62))
		return sqlerr_set(c->e, "22008", "interval out of range");
	double carried_days = round_to_millionth((months - trunc(months)) * 30);
	double seconds = round_to_millionth((days - trunc(days) + carried_days - trunc(carried_days)) * 86400);
	i.months = (int64_t)months;
	i.days = (int64_t)days + (int64_t)carried_days + (int64_t)(seconds / 86400);
	i.us = (int64_t)rint(us + (seconds - trunc(seconds / 86400) * 86400) * 1e6);
	return interval_set(&c->result, &i, c->e);
}

/* --- fields --- */

enum field {
	MICROSECOND,
	MILLISECOND,
	SECOND,
	MINUTE,
	HOUR,
	DAY,
	WEEK,
	MONTH,
	QUARTER,
	YEAR,
	DOW,
	ISODOW,
	DOY,
	ISOYEAR,
	EPOCH
};

static int unsupported_field(struct call *c, uint32_t oid)
{
	return sqlerr_set(c->e, "0A000", "unit \"%.32s\" is not supported for type %s", call_text(c, 0), sqltype_title(oid));
}

static int read_field(struct call *c, uint32_t oid, enum field *ret)
{
	static const char *const names[] = {"microsecond", "millisecond", "second", "minute",  "hour",
	                                    "day",         "week",        "month",  "quarter", "year",
	                                    "dow",         "isodow",      "doy",    "isoyear", "epoch"};
	const char *name = call_text(c, 0);
	enum field f;

	for (f = 0; f <= EPOCH; f++) {
		size_t len = (name[0] | 0x20) == names[f][0] ? strlen(names[f]) : 0;

		if (len > 0 && strncasecmp(name, names[f], len) == 0 &&
		    (name[len] == '\0' || (f <= YEAR && f != QUARTER && strcasecmp(name + len, "s") == 0))) {
			*ret = f;
			return ERR_OK;
		}
	}
	return unsupported_field(c, oid);
}

static int64_t days_since_monday(int64_t days)
{
	return ((days + 5) % 7 + 7) % 7;
}

static int64_t date_field(const struct civil *t, enum field f)
{
	struct civil thursday = civil_of((t->days - days_since_monday(t->days) + 3) * DAY_US); /* decides the ISO year */

	switch (f) {
	case DAY:
		return t->day;
	case WEEK:
		return (thursday.days - calendar_days(thursday.year, 1, 1)) / 7 + 1;
	case MONTH:
		return t->month;
	case QUARTER:
		return (t->month + 2) / 3;
	case YEAR:
		return t->year;
	case DOW:
		return (days_since_monday(t->days) + 1) % 7;
	case ISODOW:
		return days_since_monday(t->days) + 1;
	case DOY:
		return t->days - calendar_days(t->year, 1, 1) + 1;
	default:
		return thursday.year;
	}
}

static int return_scaled(struct call *c, int64_t n, int scale)
{
	decimal_put_integer(&c->text, n, scale);
	return ERR_OK;
}

static int return_time_field(struct call *c, int64_t us, enum field f)
{
	if (f <= SECOND)
		return return_scaled(c, us % MINUTE_US, 3 * (int)f);
	return return_scaled(c, f == HOUR ? us / HOUR_US : us % HOUR_US / MINUTE_US, 0);
}

static int extract_from_interval(struct call *c, enum field f)
{
	struct interval i;

	if (get_interval(c, 1, &i) != ERR_OK)
		return ERR_SQL;
	if (f <= HOUR)
		return return_time_field(c, i.us, f);
	if (f == DAY || f == MONTH || f == YEAR)
		return return_scaled(c, f == DAY ? i.days : f == MONTH ? i.months % 12 : i.months / 12, 0);
	if (f != EPOCH || llabs(i.days) > DAYS_MAX || llabs(i.months) > DAYS_MAX / 30)
		return unsupported_field(c, OID_INTERVAL);
	return return_scaled(c, i.us + (i.months / 12 * 1461 + i.months % 12 * 120 + i.days * 4) * (DAY_US / 4), 6);
}

/* extract(field, value, type, zone) */
static int extract(struct call *c)
{
	uint32_t oid = (uint32_t)call_int(c, 2);
	struct zone zone = {0};
	enum field f = EPOCH;
	int64_t us;

	TRY(read_field(c, oid, &f));
	if (oid == OID_TIMESTAMPTZ)
		TRY(call_zone(c, 3, &zone));
	if (oid == OID_INTERVAL)
		return extract_from_interval(c, f);
	TRY(get_time(c, 1, oid, &us));
	if (datetime_is_infinite(us))
		return sqlerr_set(c->e, "0A000", "fields of an infinite date or timestamp are not supported");
	if (f == EPOCH && oid == OID_DATE)
		return return_scaled(c, (us + UNIX_DAYS * DAY_US) / SECOND_US, 0);
	if (f == EPOCH)
		return return_scaled(c, us + (oid == OID_TIME ? 0 : UNIX_DAYS * DAY_US), 6);
	if (oid == (f <= HOUR ? OID_DATE : OID_TIME))
		return unsupported_field(c, oid);
	struct civil t = civil_of(datetime_to_local(us, &zone));
	return f <= HOUR ? return_time_field(c, oid == OID_TIME ? us : t.us, f) : return_scaled(c, date_field(&t, f), 0);
}

/* trunc(field, value, type, zone) */
static int truncate_time(struct call *c)
{
	static const int64_t units[] = {1, 1000, SECOND_US, MINUTE_US, HOUR_US};
	uint32_t oid = (uint32_t)call_int(c, 2);
	struct zone zone = {0};
	enum field f = EPOCH;
	int64_t us;

	TRY(read_field(c, oid, &f));
	TRY(get_time(c, 1, oid, &us));
	if (oid == OID_TIMESTAMPTZ)
		TRY(call_zone(c, 3, &zone));
	if (f > YEAR)
		return unsupported_field(c, oid);
	if (datetime_is_infinite(us))
		return call_return_arg(c, 1);
	struct civil t = civil_of(datetime_to_local(us, &zone));
	if (f <= HOUR)
		return datetime_set(&c->result, oid, us - t.us % units[f], c->e);
	if (f == WEEK)
		t.days -= days_since_monday(t.days);
	else if (f != DAY)
		t.days = calendar_days(t.year, f == MONTH ? t.month : f == QUARTER ? (t.month - 1) / 3 * 3 + 1 : 1, 1);
	return datetime_set(&c->result, oid, datetime_to_utc(t.days * DAY_US, &zone), c->e);
}

/* zone(name): the name as the setting TimeZone would spell it. In AT TIME ZONE a bare number counts westwards, and the
 * abbreviations that are also names of files have no daylight saving time. */
static int zone_argument(struct call *c)
{
	const char *name = call_text(c, 0);

	if (strlen(name) == 3 && strcasecmp(name + 1, "ET") == 0)
		return sqlerr_set(c->e, "0A000", "the abbreviation \"%s\" is not supported: use the name of a time zone", name);
	buf_printf(&c->text, "%s%s", strchr("+-.0123456789", name[0]) != NULL ? "UTC" : "", name);
	return name[0] != '\0' ? ERR_OK : sqlerr_set(c->e, "22023", "time zone \"\" not recognized");
}

static int from_unix_time(struct call *c)
{
	double seconds;

	if (call_read(c, 0, OID_FLOAT8) != ERR_OK)
		return ERR_SQL;
	seconds = c->args[0].v.u.f - UNIX_DAYS * 86400.0;
	if (fabs(seconds) > DAYS_MAX * 86400.0)
		return sqlerr_set(c->e, "22008", "timestamp out of range");
	return datetime_set(&c->result, OID_TIMESTAMPTZ, (int64_t)rint(seconds * 1e6), c->e);
}

static int read_clock(struct call *c)
{
	return datetime_set(&c->result, OID_TIMESTAMPTZ, datetime_now(), c->e);
}

const struct function time_functions[] = {
        {"add", 5, add, 0},
        {"difference", 3, difference, 0},
        {"interval_add", 3, interval_add, 0},
        {"interval_scale", 3, interval_scale, 0},
        {"extract", 4, extract, 0},
        {"trunc", 4, truncate_time, 0},
        {"zone", 1, zone_argument, 0},
        {"from_unix", 1, from_unix_time, 0},
        {"clock", 0, read_clock, FUNCTION_VOLATILE},
        {NULL, 0, NULL, 0},
};

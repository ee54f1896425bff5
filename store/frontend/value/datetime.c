#include "store/frontend/pg/digits.h"
#include "store/frontend/value/datetime.h"

#include <ctype.h>
#include <fnmatch.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#define BLANKS   " \t\r\n"
#define FIRST_US (-730119 * DAY_US) /* 0001-01-01 */
#define END_US   (2921940 * DAY_US) /* 10000-01-01 */

#define JULIAN_MS  INT64_C(211813444800000) /* Julian day 2451544.5 = 2000-01-01 00:00, in milliseconds */
#define JULIAN_MAX 5373484.5                /* SQLite's 'auto': a greater number is no Julian day */
#define UNIX_MIN   INT64_C(-210866760000)   /* SQLite's limits: the years -4713 */
#define UNIX_MAX   INT64_C(253402300799)    /* to 9999 */

struct fields {
	const char *at, *zone_at;
	bool is_sqlite; /* it may have a year before 1, and its fraction is cut off, not rounded */
	enum date_order order;
	int year, month, day, hour, minute, second;
	int64_t fraction_us;
	bool has_date, has_time, has_zone;
	struct zone zone;
};

static bool take(struct fields *f, char c)
{
	if (*f->at != c)
		return false;
	f->at++;
	return true;
}

static void skip_blanks(struct fields *f)
{
	while (*f->at == ' ' || *f->at == '\t' || *f->at == '\r' || *f->at == '\n')
		f->at++;
}

/* At least `least` digits, and as many as there are up to `most`. */
static bool take_number(struct fields *f, int least, int most, int *ret)
{
	int n, value = 0;

	for (n = 0; n < most && f->at[n] >= '0' && f->at[n] <= '9'; n++)
		value = value * 10 + f->at[n] - '0';
	f->at += n;
	*ret = value;
	return n >= least;
}

static bool take_year_last(struct fields *f, int *ret_first, int *ret_second, char separator)
{
	return take_number(f, 1, 2, ret_first) && take(f, separator) && take_number(f, 1, 2, ret_second) &&
	       take(f, separator) && take_number(f, 4, 4, &f->year) && strchr(BLANKS, *f->at) != NULL;
}

/* Y-M-D, Y/M/D, YYYYMMDD, or M/D/YYYY or D/M/YYYY as DateStyle has it. */
static bool take_date(struct fields *f)
{
	size_t first = digits_at(f->at);
	char separator = f->at[first];

	f->has_date = true;
	if (first == 8)
		return take_number(f, 4, 4, &f->year) && take_number(f, 2, 2, &f->month) && take_number(f, 2, 2, &f->day);
	if (separator != '-' && separator != '/')
		return false;
	if (first == 4)
		return take_number(f, 4, 4, &f->year) && take(f, separator) && take_number(f, 1, 2, &f->month) &&
		       take(f, separator) && take_number(f, 1, 2, &f->day) &&
		       (f->is_sqlite || strchr("Tt" BLANKS, *f->at) != NULL);
	if (f->order == DATE_YEAR_FIRST)
		return false;
	if (f->order == DATE_DAY_FIRST)
		return take_year_last(f, &f->day, &f->month, separator);
	return take_year_last(f, &f->month, &f->day, separator);
}

bool datetime_has_year_last(const char *s, size_t len)
{
	char text[32];
	struct fields f = {.at = text};

	snprintf(text, sizeof(text), "%.*s", (int)(len < sizeof(text) ? len : sizeof(text)), s);
	f.at += strspn(text, BLANKS);
	return digits_at(f.at) <= 2 && take_date(&f);
}

int datetime_refuse_year_last(struct sqlerr *e)
{
	sqlerr_set(e, "22007", "with this DateStyle, the sqlite dialect reads only dates that begin with the year");
	sqlerr_hint(e, "Write the date as 2024-02-29, or SET mha.dialect = 'postgresql'.");
	return ERR_SQL;
}

static bool take_time(struct fields *f)
{
	char fraction[32] = "0";
	size_t len;

	f->has_time = true;
	if (!take_number(f, 1, 2, &f->hour) || !take(f, ':') || !take_number(f, 1, 2, &f->minute))
		return false;
	if (!take(f, ':'))
		return true;
	if (!take_number(f, 1, 2, &f->second))
		return false;
	len = *f->at == '.' ? 1 + digits_at(f->at + 1) : 0;
	if (len + 2 > sizeof(fraction))
		return false;
	if (len > 7 && !f->is_sqlite) {
		memcpy(fraction + 1, f->at, len);
		f->fraction_us = (int64_t)rint(strtod(fraction, NULL) * 1e6);
	} else {
		for (size_t i = 1; i <= 6; i++)
			f->fraction_us = f->fraction_us * 10 + (i < len ? f->at[i] - '0' : 0);
	}
	f->at += len;
	return true;
}

/* +8, +08, +0800, +08:00, +08:05:43 */
static bool take_offset(struct fields *f)
{
	int sign = *f->at++ == '-' ? -1 : 1, hours, minutes = 0, seconds = 0;
	size_t len = digits_at(f->at);

	if (len == 3 || !take_number(f, 1, 2, &hours) || ((len == 4 || take(f, ':')) && !take_number(f, 2, 2, &minutes)) ||
	    (len < 4 && take(f, ':') && !take_number(f, 2, 2, &seconds)))
		return false;
	f->zone.offset = sign * (hours * 3600 + minutes * 60 + seconds);
	return hours <= 15 && minutes < 60 && seconds < 60;
}

/* Abbreviations such as CST are ambiguous, and refused. */
static bool take_zone(struct fields *f)
{
	struct sqlerr ignored;
	char name[64];
	size_t len;

	f->has_zone = true;
	if (*f->at == '+' || *f->at == '-')
		return take_offset(f);
	len = strcspn(f->at, BLANKS);
	if (len >= sizeof(name))
		return false;
	memcpy(name, f->at, len);
	name[len] = '\0';
	f->at += len;
	if (strcasecmp(name, "Z") == 0 || strcasecmp(name, "UTC") == 0 || strcasecmp(name, "GMT") == 0)
		return true;
	return f->has_date && strchr(name, '/') != NULL && zone_find(name, &f->zone, &ignored) == ERR_OK;
}

static bool read_fields(struct fields *f)
{
	skip_blanks(f);
	if (f->at[digits_at(f->at)] != ':' && !take_date(f))
		return false;
	skip_blanks(f);
	f->at += (*f->at | 0x20) == 't' && isdigit((unsigned char)f->at[1]);
	if (isdigit((unsigned char)*f->at) && !take_time(f))
		return false;
	f->zone_at = f->at;
	skip_blanks(f);
	if (*f->at != '\0' && !take_zone(f))
		return false;
	skip_blanks(f);
	return *f->at == '\0';
}

static int64_t time_of(const struct fields *f)
{
	return ((f->hour * 60 + f->minute) * INT64_C(60) + f->second) * SECOND_US + f->fraction_us;
}

static bool is_in_range(const struct fields *f)
{
	if (f->minute > 59 || f->second > 60 || time_of(f) > DAY_US)
		return false;
	return !f->has_date ||
	       ((f->year >= 1 || f->is_sqlite) && f->month >= 1 && f->month <= 12 && f->day >= 1 &&
	        (f->day <= 28 || calendar_days(f->year, f->month, f->day) < calendar_days(f->year, f->month + 1, 1)));
}

static bool read_special(const char *s, int64_t *ret)
{
	if (strcasecmp(s + (*s == '-'), "infinity") == 0)
		*ret = *s == '-' ? -DATETIME_INFINITY : DATETIME_INFINITY;
	else if (strcasecmp(s, "epoch") == 0)
		*ret = -UNIX_DAYS * DAY_US;
	else
		return false;
	return true;
}

int datetime_parse(uint32_t oid, const char *s, const struct zone *zone, int64_t *ret, struct sqlerr *e)
{
	struct fields f = {.at = s, .order = zone->date_order};

	if (oid != OID_TIME && digits_at(s) == 0 && read_special(s, ret))
		return ERR_OK;
	if (!read_fields(&f) || !(oid == OID_TIME ? f.has_time && strpbrk(s, "Tt") == NULL : f.has_date)) {
		sqlerr_set(e, "22007", "invalid input syntax for type %s: \"%.64s\"", sqltype_title(oid), s);
		sqlerr_hint(e, "Use ISO 8601 notation, such as 2024-02-29 12:30:00+01.");
		return ERR_SQL;
	}
	if (!is_in_range(&f))
		return sqlerr_set(e, "22008", "date/time field value out of range: \"%.64s\"", s);
	*ret = (oid == OID_TIME ? 0 : calendar_days(f.year, f.month, f.day) * DAY_US) + (oid == OID_DATE ? 0 : time_of(&f));
	if (oid == OID_TIMESTAMPTZ)
		*ret = datetime_to_utc(*ret, f.has_zone ? &f.zone : zone);
	return ERR_OK;
}

int datetime_get(uint32_t oid, const struct dq_value *v, int64_t *ret, struct sqlerr *e)
{
	static const struct zone utc;
	struct moment m;

	if (v->type == DQ_TEXT)
		return datetime_parse(oid, v->u.s.data, &utc, ret, e);
	if (!moment_of_value(v, &m))
		return sqlerr_set(e, "22007", "a stored value is not a valid %s", sqltype_title(oid));
	*ret = (oid == OID_TIME ? 0 : m.days * DAY_US) + (oid == OID_DATE ? 0 : m.us);
	return ERR_OK;
}

int datetime_set(struct value *v, uint32_t oid, int64_t us, struct sqlerr *e)
{
	struct buf text = {0};

	if (datetime_is_infinite(us)) {
		buf_puts(&text, us > 0 ? "infinity" : "-infinity");
	} else if (us < FIRST_US || us >= END_US || !time_put_text(&text, oid, oid == OID_DATE ? floor_div(us, DAY_US) : us)) {
		sqlerr_set(e, "22008", "%s out of range", sqltype_title(oid));
		sqlerr_hint(e, "The supported years are 1 to 9999.");
		return ERR_SQL;
	}
	value_take_text(v, &text);
	return ERR_OK;
}

int64_t datetime_now(void)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	return now.tv_sec * SECOND_US + now.tv_nsec / 1000 - UNIX_DAYS * DAY_US;
}

static int64_t unix_seconds(int64_t us)
{
	return floor_div(us, SECOND_US) + UNIX_DAYS * INT64_C(86400);
}

int64_t datetime_to_local(int64_t us, const struct zone *zone)
{
	return datetime_is_infinite(us) ? us : us + zone_offset_at(zone, unix_seconds(us)) * SECOND_US;
}

int64_t datetime_to_utc(int64_t us, const struct zone *zone)
{
	return datetime_is_infinite(us) ? us : us - zone_offset_of_local(zone, unix_seconds(us)) * SECOND_US;
}

void datetime_put_zoned(struct buf *out, int64_t us, const struct zone *zone, bool is_iso)
{
	int64_t local = datetime_to_local(us, zone);
	size_t start = out->len;
	int offset;

	if (datetime_is_infinite(us)) {
		buf_puts(out, us > 0 ? "infinity" : "-infinity");
		return;
	}
	local = local < FIRST_US || local >= END_US ? us : local; /* the same instant, in a year that can be written */
	offset = (int)((local - us) / SECOND_US);
	if (!time_put_text(out, OID_TIMESTAMP, local))
		return;
	if (is_iso)
		out->data[start + 10] = 'T';
	buf_add(out, offset < 0 ? "-" : "+", 1);
	digits_put(out, abs(offset) / 3600, 2);
	if (is_iso || offset % 3600 != 0) {
		buf_add(out, ":", 1);
		digits_put(out, abs(offset) / 60 % 60, 2);
	}
	if (offset % 60 != 0)
		buf_printf(out, ":%02d", abs(offset) % 60);
}

/* --- as SQLite's date functions read them --- */

#define SQLITE_TEXT_SIZE 96

/* *f points into text. */
static bool read_sqlite_fields(const char *s, size_t len, char text[SQLITE_TEXT_SIZE], struct fields *f)
{
	if (len == 0 || len >= SQLITE_TEXT_SIZE || memchr(s, '\0', len) != NULL)
		return false;
	memcpy(text, s, len);
	text[len] = '\0';
	*f = (struct fields){.at = text + (text[0] == '-'), .is_sqlite = true};
	if (fnmatch("???[0-9]-[0-9][0-9]-[0-9][0-9]*", f->at, 0) != 0 && fnmatch("??:??*", text, 0) != 0)
		return false;
	if (!read_fields(f) || f->zone.rules != NULL)
		return false;
	if (text[0] == '-')
		f->year = -f->year;
	return is_in_range(f);
}

size_t time_kept_len(uint32_t oid, const char *s, size_t len)
{
	char text[SQLITE_TEXT_SIZE];
	struct fields f;

	if ((oid != OID_DATE && oid != OID_TIMESTAMP) || !read_sqlite_fields(s, len, text, &f) || !f.has_date)
		return len;
	if (oid == OID_DATE || !f.has_time)
		return strlen("2024-02-29") + (s[0] == '-');
	return (size_t)(f.zone_at - text);
}

static bool moment_of_text(const char *s, size_t len, struct moment *m)
{
	char text[SQLITE_TEXT_SIZE];
	struct fields f;

	if ((len == 8 && strncasecmp(s, "infinity", 8) == 0) || (len == 9 && strncasecmp(s, "-infinity", 9) == 0)) {
		m->infinity = len == 8 ? 1 : -1;
		return true;
	}
	if (!read_sqlite_fields(s, len, text, &f) || (f.has_zone && !f.has_time))
		return false;
	*m = (struct moment){.has_date = f.has_date, .has_time = f.has_time, .has_zone = f.has_zone};
	m->days = f.has_date ? calendar_days(f.year, f.month, f.day) : 0;
	m->us = time_of(&f) - f.zone.offset * SECOND_US;
	return true;
}

static void set_us(struct moment *m, int64_t us)
{
	m->days = floor_div(us, DAY_US);
	m->us = us - m->days * DAY_US;
}

static bool moment_of_unix(double seconds, int64_t whole, struct moment *m)
{
	if (!(seconds >= (double)UNIX_MIN && seconds <= (double)UNIX_MAX))
		return false;
	set_us(m, (whole - UNIX_DAYS * INT64_C(86400)) * SECOND_US);
	return true;
}

static bool moment_of_real(double r, struct moment *m)
{
	if (r >= 0 && r < JULIAN_MAX) {
		set_us(m, ((int64_t)(r * 86400000.0 + 0.5) - JULIAN_MS) * 1000);
		return true;
	}
	if (!(r >= (double)UNIX_MIN && r <= (double)UNIX_MAX))
		return false;
	set_us(m, (int64_t)(r * 1000.0 + (r < 0 ? -0.5 : 0.5)) * 1000 - UNIX_DAYS * DAY_US);
	return true;
}

bool moment_of_value(const struct dq_value *v, struct moment *ret)
{
	memset(ret, 0, sizeof(*ret));
	switch (v->type) {
	case DQ_INTEGER:
	case DQ_UNIXTIME:
		ret->has_date = ret->has_time = true;
		return moment_of_unix((double)v->u.i, v->u.i, ret);
	case DQ_FLOAT:
		ret->has_date = ret->has_time = true;
		return moment_of_real(v->u.f, ret);
	case DQ_TEXT:
	case DQ_ISO8601:
		if (!moment_of_text(v->u.s.data, v->u.s.len, ret))
			return false;
		if (ret->has_date)
			set_us(ret, ret->days * DAY_US + ret->us);
		else if (ret->has_zone)
			ret->us = (ret->us + DAY_US) % DAY_US;
		return true;
	default:
		return false;
	}
}

/* 2024-02-29 12:30:00, with any fraction, and with an offset such as +01 or +01:00 if the type has one. */
static bool has_usual_layout(const char *s, size_t len, uint32_t oid)
{
	size_t at = strlen("2024-02-29 12:30:00");

	if (len < at || s[4] != '-' || s[10] != ' ' || s[16] != ':')
		return false;
	while (at < len && (s[at] == '.' || isdigit((unsigned char)s[at])))
		at++;
	return at == len || (oid == OID_TIMESTAMPTZ && (s[at] == '+' || s[at] == '-') && (len - at == 3 || len - at == 6));
}

void datetime_make_readable(struct value *v, uint32_t oid, bool is_declared)
{
	const char *s = v->v.u.s.data;
	struct moment m;

	if (v->v.type != DQ_TEXT || !sqltype_is_timestamp(oid) || has_usual_layout(s, v->v.u.s.len, oid))
		return;
	if (!is_declared && oid == OID_TIMESTAMP && memchr(s, '.', v->v.u.s.len) == NULL)
		return;
	if (!moment_of_value(&v->v, &m) || !m.has_date || !m.has_time || value_normalize(v, oid) || s[10] != 'T')
		return;
	value_set_text(v, s, v->v.u.s.len); /* the canonical form would lose its offset or some digits */
	v->bytes.data[10] = ' ';
}

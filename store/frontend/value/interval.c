#include "store/frontend/value/interval.h"

#include "store/frontend/pg/digits.h"
#include "store/frontend/pg/types_time.h"

#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>
#include <stdcountof.h>
#include <strings.h>

#define MINUTE_US    (60 * SECOND_US)
#define HOUR_US      (60 * MINUTE_US)
#define US_MAX       (INT64_MAX / 4) /* the sum of two, or of one and a timestamp, cannot overflow */
#define NAME_SIZE    16
#define FRACTION_MAX 30 /* characters */

enum unit { YEAR, MONTH, WEEK, DAY, HOUR, MINUTE, SECOND, MILLISECOND, MICROSECOND, UNIT_COUNT };

static const struct {
	char names[5][NAME_SIZE]; /* padded with zeros */
	int64_t months, days, us;
} units[] = {
        [YEAR] = {{"y", "yr", "yrs", "year", "years"}, 12, 0, 0},
        [MONTH] = {{"mon", "mons", "month", "months"}, 1, 0, 0},
        [WEEK] = {{"w", "week", "weeks"}, 0, 7, 0},
        [DAY] = {{"d", "day", "days"}, 0, 1, 0},
        [HOUR] = {{"h", "hr", "hrs", "hour", "hours"}, 0, 0, HOUR_US},
        [MINUTE] = {{"m", "min", "mins", "minute", "minutes"}, 0, 0, MINUTE_US},
        [SECOND] = {{"s", "sec", "secs", "second", "seconds"}, 0, 0, SECOND_US},
        [MILLISECOND] = {{"ms", "msec", "msecs", "millisecond", "milliseconds"}, 0, 0, 1000},
        [MICROSECOND] = {{"us", "usec", "usecs", "microsecond", "microseconds"}, 0, 0, 1},
};

struct reader {
	const char *at;
	struct interval sum;
	unsigned seen; /* a bit per unit: none may come twice */
	bool is_too_large;
};

struct amount {
	int64_t whole;
	double fraction; /* with the sign */
};

static bool read_amount(struct reader *r, struct amount *ret)
{
	int sign = *r->at == '-' ? -1 : 1;
	const char *at = r->at + (*r->at == '-' || *r->at == '+');
	size_t whole = digits_at(at), fraction = at[whole] == '.' ? 1 + digits_at(at + whole + 1) : 0;

	if ((whole == 0 && fraction < 2) || whole > 18 || fraction > FRACTION_MAX)
		return false;
	*ret = (struct amount){};
	for (size_t i = 0; i < whole; i++)
		ret->whole = ret->whole * 10 + sign * (at[i] - '0');
	if (fraction > 0) {
		char text[FRACTION_MAX + 2] = "0";

		memcpy(text + 1, at + whole, fraction);
		ret->fraction = sign * strtod(text, NULL);
	}
	r->at = at + whole + fraction;
	return true;
}

static void add_product(struct reader *r, int64_t *sum, int64_t a, int64_t b)
{
	int64_t product;

	if (ckd_mul(&product, a, b) || ckd_add(sum, *sum, product))
		r->is_too_large = true;
}

/* A fraction of a year is rounded to months. Other fractions are carried down to days and microseconds. */
static bool add(struct reader *r, enum unit unit, struct amount a)
{
	unsigned bits = 1u << unit | (unit == SECOND && a.fraction != 0 ? 1u << MILLISECOND | 1u << MICROSECOND : 0);
	double days, us;

	if ((r->seen & bits) != 0)
		return false;
	r->seen |= bits;
	add_product(r, &r->sum.months, a.whole, units[unit].months);
	add_product(r, &r->sum.days, a.whole, units[unit].days);
	add_product(r, &r->sum.us, a.whole, units[unit].us);
	if (a.fraction == 0)
		return true;
	days = a.fraction * (unit == MONTH ? 30 : (double)units[unit].days);
	us = units[unit].us > 0 ? a.fraction * (double)units[unit].us : (days - trunc(days)) * (double)DAY_US;
	add_product(r, &r->sum.months, unit == YEAR ? (int64_t)rint(a.fraction * 12) : 0, 1);
	add_product(r, &r->sum.days, (int64_t)days, 1);
	add_product(r, &r->sum.us, (int64_t)us + (us - trunc(us) > 0.5) - (us - trunc(us) < -0.5), 1);
	return true;
}

static bool ends_field(char c)
{
	return c == '\0' || c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static void skip_blanks(struct reader *r)
{
	while (*r->at != '\0' && ends_field(*r->at))
		r->at++;
}

/* [+-]h:m[:s[.f]] */
static bool read_clock(struct reader *r)
{
	int sign = *r->at == '-' ? -1 : 1;
	struct amount a;
	enum unit unit;

	r->at += *r->at == '-' || *r->at == '+';
	for (unit = HOUR; unit <= SECOND; unit++) {
		a = (struct amount){0};
		r->at += unit > HOUR && *r->at == ':' && isdigit((unsigned char)r->at[1]);
		if (isdigit((unsigned char)*r->at) && !read_amount(r, &a))
			return false;
		if (a.fraction != 0 && unit == SECOND)
			a.fraction = rint(a.fraction * 1e6) / 1e6;
		if ((unit < SECOND && a.fraction != 0) || (unit > HOUR && a.whole > 59) ||
		    !add(r, unit, (struct amount){sign * a.whole, sign * a.fraction}))
			return false;
	}
	r->seen |= 1u << MILLISECOND | 1u << MICROSECOND;
	return ends_field(*r->at);
}

static bool is_clock(const char *s)
{
	s += *s == '-' || *s == '+';
	return isdigit((unsigned char)*s) && s[digits_at(s)] == ':';
}

/* A number without a unit is seconds at the end, and days in front of a time. */
static enum unit read_unit(struct reader *r)
{
	const char *start = r->at;
	char word[NAME_SIZE] = "";
	size_t len = 0;

	skip_blanks(r);
	if (*r->at == '\0' || (r->at > start && is_clock(r->at)))
		return *r->at == '\0' ? SECOND : DAY;
	while ((unsigned)((*r->at | 0x20) - 'a') < 26 && len + 1 < sizeof(word))
		word[len++] = (char)(*r->at++ | 0x20);
	if (len == 0 || !ends_field(*r->at))
		return UNIT_COUNT;
	for (enum unit unit = YEAR; unit < UNIT_COUNT; unit++)
		for (size_t i = 0; i < countof(units[unit].names); i++)
			if (units[unit].names[i][0] == word[0] && memcmp(units[unit].names[i], word, sizeof(word)) == 0)
				return unit;
	return UNIT_COUNT;
}

static bool read_words(struct reader *r)
{
	struct amount a;
	enum unit unit;

	r->at += *r->at == '@';
	for (skip_blanks(r); *r->at != '\0'; skip_blanks(r)) {
		if ((*r->at | 0x20) == 'a' && strcasecmp(r->at, "ago") == 0) {
			r->is_too_large = r->is_too_large || ckd_sub(&r->sum.months, 0, r->sum.months) ||
			                  ckd_sub(&r->sum.days, 0, r->sum.days) || ckd_sub(&r->sum.us, 0, r->sum.us);
			break;
		}
		if (is_clock(r->at) ? !read_clock(r)
		                    : !read_amount(r, &a) || (unit = read_unit(r)) == UNIT_COUNT || !add(r, unit, a))
			return false;
	}
	return r->seen != 0;
}

/* P1Y2M3DT4H5M6S */
static bool read_iso(struct reader *r)
{
	const char *letters = "YMWD", *letter;
	enum unit first = YEAR;
	struct amount a;

	for (r->at++; *r->at != '\0'; r->at++) {
		if (*r->at == 'T' && first == YEAR) {
			letters = "HMS";
			first = HOUR;
		} else if (*r->at == '+' || !read_amount(r, &a) || *r->at == '\0' ||
		           (letter = strchr(letters, *r->at)) == NULL || !add(r, first + (enum unit)(letter - letters), a)) {
			return false;
		}
	}
	return r->seen != 0;
}

/* --- the canonical form, which a sort reads for each comparison --- */

/* Returns the number of digits. It stops at `most`. */
static inline int take_digits(const char **at, int most, int64_t *ret)
{
	const char *s = *at;
	int64_t n = 0;
	int len = 0;

	for (; len < most && s[len] >= '0' && s[len] <= '9'; len++)
		n = n * 10 + s[len] - '0';
	*at = s + len;
	*ret = n;
	return len;
}

/* What follows the hours, up to the end of the text: ":05:06.5". */
static bool read_canonical_clock(const char *s, int64_t *ret_us)
{
	int64_t minutes, seconds, us = 0;

	if (*s++ != ':' || take_digits(&s, 2, &minutes) < 2 || *s++ != ':' || take_digits(&s, 2, &seconds) < 2)
		return false;
	if (*s == '.') {
		s++;
		for (int len = take_digits(&s, 6, &us); len < 6; len++)
			us *= 10;
	}
	*ret_us = minutes * MINUTE_US + seconds * SECOND_US + us;
	return *s == '\0' && s[-1] != '.' && minutes < 60 && seconds < 60;
}

/* False: only read_words() can tell what the text means. Eight digits cannot overflow. */
static bool read_canonical(const char *s, struct interval *ret)
{
	struct interval sum = {};

	for (enum unit next = YEAR;;) {
		int64_t sign = *s == '-' ? -1 : 1, n;

		s += *s == '-' || *s == '+';
		if (take_digits(&s, 8, &n) == 0)
			return false;
		if (*s == ':') {
			if (!read_canonical_clock(s, &sum.us))
				return false;
			sum.us = sign * (n * HOUR_US + sum.us);
			break;
		}
		if (next <= DAY && strncmp(s, " day", 4) == 0) {
			sum.days = sign * n;
			next = HOUR;
		} else if (next <= MONTH && strncmp(s, " mon", 4) == 0) {
			sum.months += sign * n;
			next = DAY;
		} else if (next == YEAR && strncmp(s, " year", 5) == 0) {
			sum.months = sign * n * 12;
			next = MONTH;
		} else {
			return false;
		}
		s += next == MONTH ? 5 : 4;
		s += *s == 's';
		if (*s == '\0')
			break;
		if (*s++ != ' ')
			return false;
	}
	*ret = sum;
	return true;
}

static bool fits(const struct interval *i)
{
	return type_holds(OID_INT4, i->months) && type_holds(OID_INT4, i->days) && i->us <= US_MAX && i->us >= -US_MAX;
}

int interval_parse(const char *s, struct interval *ret, struct sqlerr *e)
{
	struct reader r = {.at = s};

	if (!read_canonical(s, &r.sum) && !(*s == 'P' ? read_iso(&r) : read_words(&r))) {
		sqlerr_set(e, "22007", "invalid input syntax for type interval: \"%.64s\"", s);
		sqlerr_hint(e, "Use a notation such as '1 day 2 hours', '1 day 02:00:00' or 'P1DT2H'.");
		return ERR_SQL;
	}
	if (r.is_too_large || !fits(&r.sum))
		return sqlerr_set(e, "22015", "interval field value out of range: \"%.64s\"", s);
	*ret = r.sum;
	return ERR_OK;
}

/* A positive field that follows a negative one is written with its sign. */
static void put_field(struct buf *out, int64_t n, const char *unit, bool *follows_negative)
{
	if (n == 0)
		return;
	buf_add(out, " ", out->len > 0);
	buf_add(out, "+", *follows_negative && n > 0);
	digits_put(out, n, 1);
	buf_puts(out, unit);
	buf_add(out, "s", n != 1);
	*follows_negative = n < 0;
}

int interval_set(struct value *v, const struct interval *i, struct sqlerr *e)
{
	struct buf out = {0}, clock = {0};
	bool follows_negative = false;

	if (!fits(i))
		return sqlerr_set(e, "22008", "interval out of range");
	put_field(&out, i->months / 12, " year", &follows_negative);
	put_field(&out, i->months % 12, " mon", &follows_negative);
	put_field(&out, i->days, " day", &follows_negative);
	if ((i->us != 0 || out.len == 0) && time_put_text(&clock, OID_TIME, llabs(i->us) % HOUR_US)) {
		buf_add(&out, " ", out.len > 0);
		buf_add(&out, i->us < 0 ? "-" : "+", i->us < 0 || follows_negative);
		digits_put(&out, llabs(i->us) / HOUR_US, 2);
		buf_puts(&out, clock.data + 2);
	}
	buf_done(&clock);
	value_take_text(v, &out);
	return ERR_OK;
}

int interval_compare(const struct interval *a, const struct interval *b)
{
	int64_t us = a->us - b->us, days = (a->months - b->months) * 30 + a->days - b->days + floor_div(us, DAY_US);

	return days < 0 ? -1 : days > 0 || us % DAY_US != 0;
}

static void put_iso_field(struct buf *out, int64_t n, char unit)
{
	if (n != 0)
		buf_printf(out, "%" PRId64 "%c", n, unit);
}

void interval_put_iso(struct buf *out, const struct interval *i)
{
	int64_t minutes = i->us / (60 * SECOND_US), us = i->us % (60 * SECOND_US);

	buf_puts(out, i->months == 0 && i->days == 0 && i->us == 0 ? "PT0S" : "P");
	put_iso_field(out, i->months / 12, 'Y');
	put_iso_field(out, i->months % 12, 'M');
	put_iso_field(out, i->days, 'D');
	if (i->us != 0)
		buf_puts(out, "T");
	put_iso_field(out, minutes / 60, 'H');
	put_iso_field(out, minutes % 60, 'M');
	if (us % SECOND_US == 0) {
		put_iso_field(out, us / SECOND_US, 'S');
		return;
	}
	buf_printf(out, "%s%d.%06d", us < 0 ? "-" : "", (int)(llabs(us) / SECOND_US), (int)(llabs(us) % SECOND_US));
	while (out->data[out->len - 1] == '0')
		out->len--;
	buf_puts(out, "S");
}

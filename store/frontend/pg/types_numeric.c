#include "store/frontend/pg/types_numeric.h"

#include "store/frontend/pg/messages.h"

#include <ctype.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define POSITIVE     0x0000
#define NEGATIVE     0x4000
#define NOT_A_NUMBER 0xc000
#define PLUS_INF     0xd000
#define MINUS_INF    0xf000
#define MAX_BEFORE   131072 /* PostgreSQL's digits before the point */
#define MAX_SCALE    16383  /* and behind it */

static void put_header(struct buf *out, size_t groups, int64_t weight, int sign, int64_t scale)
{
	msg_put_i32(out, (int32_t)(8 + 2 * groups));
	msg_put_i16(out, (int16_t)groups);
	msg_put_i16(out, (int16_t)weight);
	msg_put_i16(out, (int16_t)sign);
	msg_put_i16(out, (int16_t)scale);
}

static bool put_special(struct buf *out, const char *s, size_t len)
{
	static const struct {
		const char *name;
		int sign;
	} specials[] = {{"NaN", NOT_A_NUMBER},
	                {"Infinity", PLUS_INF},
	                {"Inf", PLUS_INF},
	                {"-Infinity", MINUS_INF},
	                {"-Inf", MINUS_INF}};
	size_t i;

	for (i = 0; i < sizeof(specials) / sizeof(specials[0]); i++) {
		if (strlen(specials[i].name) == len && strncasecmp(s, specials[i].name, len) == 0) {
			put_header(out, 0, 0, specials[i].sign, 0);
			return true;
		}
	}
	return false;
}

/* A number as 0.DIGITS * 10^point; neither the first nor the last digit is 0. */
struct decimal {
	struct buf digits;
	int64_t point, scale;
	bool is_negative;
};

static bool read_exponent(const char *p, const char *end, int64_t *ret)
{
	bool is_negative = p < end && *p == '-';
	int64_t n = 0;

	if (p < end && (*p == '-' || *p == '+'))
		p++;
	if (p == end)
		return false;
	for (; p < end; p++) {
		if (!isdigit((unsigned char)*p) || n > MAX_BEFORE)
			return false;
		n = n * 10 + *p - '0';
	}
	*ret = is_negative ? -n : n;
	return true;
}

static bool read_decimal(const char *s, size_t len, struct decimal *d)
{
	const char *p = s, *end = s + len;
	int64_t exponent = 0, behind = 0;
	size_t seen = 0;
	bool has_point = false;

	d->is_negative = p < end && *p == '-';
	if (p < end && (*p == '-' || *p == '+'))
		p++;
	for (; p < end && (isdigit((unsigned char)*p) || (*p == '.' && !has_point)); p++) {
		if (*p == '.') {
			has_point = true;
			continue;
		}
		seen++;
		behind += has_point;
		if (*p != '0' || d->digits.len > 0)
			buf_add(&d->digits, p, 1);
	}
	if (seen == 0 || (p < end && ((*p | 0x20) != 'e' || !read_exponent(p + 1, end, &exponent))))
		return false;
	d->point = (int64_t)d->digits.len - behind + exponent;
	d->scale = behind > exponent ? behind - exponent : 0;
	while (d->digits.len > 0 && d->digits.data[d->digits.len - 1] == '0')
		d->digits.len--;
	return d->scale <= MAX_SCALE && (d->digits.len == 0 || d->point <= MAX_BEFORE);
}

static void put_decimal(struct buf *out, const struct decimal *d)
{
	/* The groups of four stand to both sides of the point: the first may begin with zeros, the last end with them. */
	int64_t last = d->point - 1, weight = last >= 0 ? last / 4 : -((3 - last) / 4), pad = (weight + 1) * 4 - d->point;
	size_t groups, i, k;

	if (d->digits.len == 0) {
		put_header(out, 0, 0, POSITIVE, d->scale);
		return;
	}
	groups = (d->digits.len + (size_t)pad + 3) / 4;
	put_header(out, groups, weight, d->is_negative ? NEGATIVE : POSITIVE, d->scale);
	for (i = 0; i < groups; i++) {
		int group = 0;

		for (k = 0; k < 4; k++) {
			size_t at = i * 4 + k;
			bool is_digit = at >= (size_t)pad && at - (size_t)pad < d->digits.len;

			group = group * 10 + (is_digit ? d->digits.data[at - (size_t)pad] - '0' : 0);
		}
		msg_put_i16(out, (int16_t)group);
	}
}

bool numeric_put_binary(struct buf *out, const char *s, size_t len)
{
	struct decimal d = {0};
	bool is_number;

	if (put_special(out, s, len))
		return true;
	is_number = read_decimal(s, len, &d);
	if (is_number)
		put_decimal(out, &d);
	buf_done(&d.digits);
	return is_number;
}

static int read_u16(const char *p)
{
	return (unsigned char)p[0] << 8 | (unsigned char)p[1];
}

/* The group of that weight; those that are not sent are 0. */
static int group_at(const char *data, int groups, int first, int weight)
{
	int i = first - weight;

	return i < 0 || i >= groups ? 0 : read_u16(data + 8 + 2 * i);
}

bool numeric_put_text(struct buf *out, const char *data, size_t len)
{
	int groups, first, sign, scale, weight, left, i;
	char text[8];

	if (len < 8)
		return false;
	groups = read_u16(data);
	first = (int16_t)read_u16(data + 2);
	sign = read_u16(data + 4);
	scale = read_u16(data + 6);
	if (sign != POSITIVE && sign != NEGATIVE) {
		buf_puts(out, sign == PLUS_INF ? "Infinity" : sign == MINUS_INF ? "-Infinity" : "NaN");
		return sign == PLUS_INF || sign == MINUS_INF || sign == NOT_A_NUMBER;
	}
	if (len != 8 + 2 * (size_t)groups || scale > MAX_SCALE)
		return false;
	for (i = 0; i < groups; i++)
		if (read_u16(data + 8 + 2 * i) > 9999)
			return false;
	buf_puts(out, sign == NEGATIVE ? "-" : "");
	weight = first < 0 ? 0 : first;
	buf_printf(out, "%d", group_at(data, groups, first, weight));
	while (--weight >= 0)
		buf_printf(out, "%04d", group_at(data, groups, first, weight));
	buf_puts(out, scale > 0 ? "." : "");
	for (left = scale, weight = -1; left > 0; left -= 4, weight--) {
		snprintf(text, sizeof(text), "%04d", group_at(data, groups, first, weight));
		buf_add(out, text, left < 4 ? (size_t)left : 4);
	}
	return true;
}

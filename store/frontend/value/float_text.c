#include "store/frontend/value/float_text.h"

#include "store/frontend/pg/digits.h"
#include "store/frontend/value/decimal.h"

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define POWER_MAX 27 /* of five, in 64 bits */

/* |f| rounded to digits * 10^exponent. */
struct rounded {
	uint64_t digits;
	int exponent;
	bool reads_back; /* as f. PostgreSQL does not use digits that lie exactly halfway between f and its neighbor. */
};

static uint64_t power_of_five(int n)
{
	uint64_t power = 1;

	for (uint64_t square = 5; n > 0; n /= 2, square *= square)
		power *= n % 2 == 1 ? square : 1;
	return power;
}

/* Exact, in integers. False: f is too large or too small for 128 bits. */
static bool round_in_integers(double f, bool is_single, int count, struct rounded *ret)
{
	int bits = is_single ? FLT_MANT_DIG : DBL_MANT_DIG, exponent;
	double fraction = frexp(f, &exponent) * (double)(UINT64_C(1) << bits);
	uint64_t mantissa = (uint64_t)fraction, limit = power_of_five(count) << count;

	if (f < 1e-10 || (double)mantissa != fraction)
		return false;
	/* The logarithm is right or one too low, so the first scale may give one digit too many. */
	for (int scale = count - 1 - ((exponent - 1) * 78913 >> 18);; scale--) {
		int shift = bits - exponent - scale;
		unsigned __int128 exact, unit, rest, error;
		uint64_t gap;

		if (scale < 0 || scale > POWER_MAX || shift < 1)
			return false;
		gap = power_of_five(scale); /* between f and the next number, like `exact` in units of 10^-scale * 2^-shift */
		exact = (unsigned __int128)mantissa * gap;
		if (exact >> shift >= limit)
			continue;
		unit = (unsigned __int128)1 << shift;
		rest = exact & (unit - 1);
		*ret = (struct rounded){.digits = (uint64_t)(exact >> shift), .exponent = -scale};
		if (2 * rest > unit || (2 * rest == unit && ret->digits % 2 == 1)) {
			ret->digits++;
			error = unit - rest;
		} else { /* below a power of two, the neighbor is half as far */
			error = mantissa == UINT64_C(1) << (bits - 1) ? 2 * rest : rest;
		}
		ret->reads_back = 2 * error < gap;
		return true;
	}
}

static bool is_halfway(const char *text, double f, bool is_single)
{
	long double exact = strtold(text, nullptr), neighbor;
	double toward = exact > f ? INFINITY : -INFINITY;
	char digits[80];
	size_t len = strcspn(text, "e");

	neighbor = is_single ? nextafterf((float)f, (float)toward) : nextafter(f, toward);
	if (exact != (f + neighbor) / 2)
		return false;
	snprintf(digits, sizeof(digits), "%.60Le", exact); /* strtold may have rounded to it */
	return strncmp(digits, text, len) == 0 && digits[len + strspn(digits + len, ".0")] == 'e';
}

/* f is positive and finite. The C library takes ten times as long. */
static struct rounded round_to(double f, bool is_single, int count)
{
	struct rounded r = {};
	char text[40];
	const char *at;

	if (round_in_integers(f, is_single, count, &r))
		return r;
	snprintf(text, sizeof(text), "%.*e", count - 1, f);
	for (at = text; *at != 'e'; at++)
		if (*at != '.')
			r.digits = r.digits * 10 + (uint64_t)(*at - '0');
	r.exponent = (int)strtol(at + 1, nullptr, 10) - (count - 1);
	r.reads_back = (is_single ? strtof(text, nullptr) : strtod(text, nullptr)) == f && !is_halfway(text, f, is_single);
	return r;
}

static void put_rounded(struct buf *out, bool is_negative, struct rounded r, int plain_max)
{
	char text[DIGITS_MAX], *end = text + sizeof(text), *first;
	int magnitude;

	for (; r.digits % 10000 == 0; r.digits /= 10000)
		r.exponent += 4;
	for (; r.digits % 10 == 0; r.digits /= 10)
		r.exponent++;
	first = digits_before(end, r.digits, 1);
	magnitude = r.exponent + (int)(end - first) - 1;
	if (magnitude >= -4 && magnitude < plain_max) {
		decimal_put_digits(out, is_negative, first, (size_t)(end - first), -r.exponent);
		return;
	}
	decimal_put_digits(out, is_negative, first, (size_t)(end - first), (int)(end - first) - 1);
	buf_puts(out, magnitude < 0 ? "e" : "e+");
	digits_put(out, magnitude, 2);
}

static bool put_special(struct buf *out, double f)
{
	if (isinf(f))
		buf_puts(out, f > 0 ? "Infinity" : "-Infinity");
	else if (isnan(f))
		buf_puts(out, "NaN");
	else if (f == 0)
		buf_puts(out, signbit(f) ? "-0" : "0");
	else
		return false;
	return true;
}

void float_text_put(struct buf *out, double f, bool is_single)
{
	int kept = is_single ? FLT_DIG : DBL_DIG, count = fabs(f) < (is_single ? FLT_MIN : DBL_MIN) ? 1 : kept;
	struct rounded r;

	if (put_special(out, f))
		return;
	do
		r = round_to(fabs(f), is_single, count);
	while (!r.reads_back && ++count <= DBL_DECIMAL_DIG);
	put_rounded(out, f < 0, r, kept);
}

void float_text_put_rounded(struct buf *out, double f, bool is_single)
{
	int kept = is_single ? FLT_DIG : DBL_DIG;

	if (!put_special(out, f))
		put_rounded(out, f < 0, round_to(fabs(f), is_single, kept), kept);
}

#include "store/frontend/value/decimal.h"

#include "store/frontend/pg/digits.h"
#include "store/frontend/pg/types_time.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <assert.h>
#include <stdcountof.h>
#include <strings.h>

#define LIMB_DIGITS     9
#define LIMB_BASE       1000000000
#define QUOTIENT_DIGITS 16 /* significant ones that PostgreSQL gives a quotient at least */

static void put_zeros(struct buf *out, int count)
{
	static const char zeros[] = "00000000000000000000000000000000";

	for (; count > 0; count -= (int)strlen(zeros))
		buf_add(out, zeros, (size_t)count < strlen(zeros) ? (size_t)count : strlen(zeros));
}

/* Returns the place of count more characters. */
static char *extend(struct buf *out, size_t count)
{
	put_zeros(out, (int)count);
	return out->data + out->len - count;
}

void decimal_put_digits(struct buf *out, bool is_negative, const char *digits, size_t len, int scale)
{
	size_t whole_len, fraction_len = scale > 0 ? (size_t)scale : 0, kept;
	char *at;

	for (; len > 0 && *digits == '0'; len--)
		digits++;
	kept = len < fraction_len ? len : fraction_len; /* of the digits, behind the point */
	whole_len = len > kept ? len - kept + (size_t)(scale < 0 ? -scale : 0) : 1;
	is_negative = is_negative && len > 0;
	at = extend(out, is_negative + whole_len + (scale > 0) + fraction_len);
	if (is_negative)
		*at++ = '-';
	for (size_t i = 0; i < whole_len; i++)
		*at++ = i < len - kept ? digits[i] : '0';
	if (scale > 0)
		*at++ = '.';
	for (size_t left = fraction_len; left > 0; left--)
		*at++ = left <= kept ? digits[len - left] : '0';
}

void decimal_put_integer(struct buf *out, int64_t n, int scale)
{
	char text[DIGITS_MAX], *end = text + sizeof(text), *first = digits_before(end, digits_magnitude(n), 1);

	decimal_put_digits(out, n < 0, first, (size_t)(end - first), scale);
}

bool decimal_is_canonical(const char *s, size_t len)
{
	size_t first = len > 0 && s[0] == '-', point = len;
	bool is_zero = true;

	for (size_t i = first; i < len; i++) {
		if (s[i] == '.' && point == len)
			point = i;
		else if (s[i] < '0' || s[i] > '9')
			return false;
		else
			is_zero &= s[i] == '0';
	}
	if (point == first || point + 1 == len || (s[first] == '0' && point > first + 1) || (is_zero && first > 0))
		return false;
	return point - first <= DECIMAL_DIGITS_MAX && len - point <= DECIMAL_DIGITS_MAX + 1;
}

static int overflow(struct sqlerr *e)
{
	return sqlerr_set(e, "22003", "value overflows numeric format: at most %d digits are supported", DECIMAL_DIGITS_MAX);
}

int decimal_parse(const char *s, struct buf *out, struct sqlerr *e)
{
	const char *at = s + strspn(s, " \t\r\n"), *whole = at + (*at == '-' || *at == '+'), *fraction;
	size_t whole_len = digits_at(whole), fraction_len;
	struct buf digits = {0};
	long exponent = 0;
	char *end;

	if (whole_len == 0 &&
	    (strcasecmp(whole, "NaN") == 0 || strcasecmp(whole, "Infinity") == 0 || strcasecmp(whole, "inf") == 0))
		return sqlerr_set(e, "0A000", "the numeric value %s is not supported", at);
	fraction = whole + whole_len + (whole[whole_len] == '.');
	fraction_len = digits_at(fraction);
	end = (char *)fraction + fraction_len;
	if ((*end | 0x20) == 'e' && isdigit((unsigned char)end[1 + (end[1] == '-' || end[1] == '+')]))
		exponent = strtol(end + 1, &end, 10);
	if (whole_len + fraction_len == 0 || end[strspn(end, " \t\r\n")] != '\0')
		return sqlerr_set(e, "22P02", "invalid input syntax for type numeric: \"%.64s\"", s);
	if (exponent > DECIMAL_DIGITS_MAX - (long)whole_len || exponent < (long)fraction_len - DECIMAL_DIGITS_MAX)
		return overflow(e);
	buf_add(&digits, whole, whole_len);
	buf_add(&digits, fraction, fraction_len);
	decimal_put_digits(out, *at == '-', digits.data, digits.len, (int)((long)fraction_len - exponent));
	buf_done(&digits);
	return ERR_OK;
}

int decimal_scale(const char *a)
{
	a += *a == '-';
	a += digits_at(a);
	return *a == '.' ? (int)digits_at(a + 1) : 0;
}

int decimal_integer_digits(const char *a)
{
	a += *a == '-';
	if (a[0] != '0')
		return (int)digits_at(a);
	return a[strspn(a, "0.")] == '\0' ? -DECIMAL_DIGITS_MAX : -(int)strspn(a + 2, "0");
}

static size_t point_of(const char *a, size_t len)
{
	const char *point = memchr(a, '.', len);

	return point != NULL ? (size_t)(point - a) : len;
}

int decimal_compare(const char *a, size_t a_len, const char *b, size_t b_len)
{
	int sign = a_len > 0 && a[0] == '-' ? -1 : 1;
	size_t point = point_of(a, a_len), i;

	if ((sign < 0) != (b_len > 0 && b[0] == '-'))
		return sign;
	if (point != point_of(b, b_len))
		return point > point_of(b, b_len) ? sign : -sign;
	for (i = 0; i < a_len || i < b_len; i++) {
		char x = i < a_len ? a[i] : '0', y = i < b_len ? b[i] : '0';

		if (i != point && x != y)
			return x > y ? sign : -sign;
	}
	return 0;
}

void decimal_round(const char *a, int scale, enum decimal_rounding mode, struct buf *out)
{
	int own = decimal_scale(a), kept;
	bool is_negative = *a == '-', is_away;
	struct buf digits = {};

	if (scale >= own) {
		buf_puts(out, a);
		buf_add(out, ".", own == 0 && scale > 0);
		put_zeros(out, scale - own);
		return;
	}
	a += is_negative;
	put_zeros(&digits, scale < 0 ? 1 - scale : 1); /* for a carry */
	buf_add(&digits, a, digits_at(a));
	buf_add(&digits, a + strlen(a) - own, (size_t)own);
	kept = (int)digits.len - (own - scale);
	if (mode == DECIMAL_NEAREST)
		is_away = digits.data[kept] >= '5';
	else
		is_away = mode == (is_negative ? DECIMAL_FLOOR : DECIMAL_CEILING) &&
		          kept + strspn(digits.data + kept, "0") < digits.len;
	for (int i = kept - 1; is_away; i--) {
		is_away = digits.data[i] == '9';
		digits.data[i] = is_away ? '0' : (char)(digits.data[i] + 1);
	}
	decimal_put_digits(out, is_negative, digits.data, (size_t)kept, scale);
	buf_done(&digits);
}

/* --- arithmetic. A decimal base needs no conversion, which would cost more than the operation. --- */

static void trim(struct decimal *d)
{
	while (d->count > 0 && d->limbs[d->count - 1] == 0)
		d->count--;
}

static uint32_t limb_at(const struct decimal *d, int i)
{
	return i >= 0 && i < d->count ? d->limbs[i] : 0;
}

/* The scale is at least a's. */
static void read_scaled(const char *a, int scale, struct decimal *ret)
{
	uint32_t limb = 0;
	int left, i;

	ret->is_negative = *a == '-';
	ret->scale = scale;
	a += ret->is_negative;
	left = (int)digits_at(a) + scale;
	ret->count = (left + LIMB_DIGITS - 1) / LIMB_DIGITS;
	assert(ret->count < (int)countof(ret->limbs));
	left -= (ret->count - 1) * LIMB_DIGITS;
	for (i = ret->count - 1; i >= 0; i--, left = LIMB_DIGITS) {
		for (limb = 0; left > 0; left--) {
			a += *a == '.';
			limb = limb * 10 + (*a != '\0' ? (uint32_t)(*a++ - '0') : 0);
		}
		ret->limbs[i] = limb;
	}
	trim(ret);
}

void decimal_put(struct buf *out, const struct decimal *d)
{
	char text[countof(d->limbs) * LIMB_DIGITS], *end = text + sizeof(text), *first = end;

	for (int i = 0; i < d->count; i++)
		first = digits_before(first, d->limbs[i], i + 1 < d->count ? LIMB_DIGITS : 1);
	decimal_put_digits(out, d->is_negative, first, (size_t)(end - first), d->scale);
}

static bool has_smaller_limbs(const struct decimal *x, const struct decimal *y)
{
	int i = x->count - 1;

	if (x->count != y->count)
		return x->count < y->count;
	while (i >= 0 && x->limbs[i] == y->limbs[i])
		i--;
	return i >= 0 && x->limbs[i] < y->limbs[i];
}

/* x += y, as integers. They may be the same. */
static void add(struct decimal *x, const struct decimal *y)
{
	const struct decimal *large = has_smaller_limbs(x, y) ? y : x, *small = large == x ? y : x;
	int sign = x->is_negative == y->is_negative ? 1 : -1, count = large->count;
	int64_t carry = 0;

	for (int i = 0; i < count; i++) {
		int64_t sum = large->limbs[i] + sign * (int64_t)limb_at(small, i) + carry;

		carry = (sum >= LIMB_BASE) - (sum < 0);
		x->limbs[i] = (uint32_t)(sum - carry * LIMB_BASE);
	}
	x->limbs[count] = (uint32_t)carry;
	x->is_negative = large->is_negative;
	x->count = count + 1;
	trim(x);
}

/* Add factor * y to the y->count + 1 limbs at `to`. Returns the carry, which is -1 if the result is negative. */
static int64_t add_multiple(uint32_t *to, const struct decimal *y, int64_t factor)
{
	int64_t carry = 0;

	for (int i = 0; i <= y->count; i++) {
		int64_t sum = to[i] + factor * limb_at(y, i) + carry;

		carry = floor_div(sum, LIMB_BASE);
		to[i] = (uint32_t)(sum - carry * LIMB_BASE);
	}
	return carry;
}

static void multiply(const struct decimal *x, const struct decimal *y, struct decimal *ret)
{
	ret->count = x->count + y->count;
	assert(ret->count <= (int)countof(ret->limbs));
	memset(ret->limbs, 0, (size_t)ret->count * sizeof(*ret->limbs));
	for (int i = 0; i < x->count; i++)
		(void)add_multiple(ret->limbs + i, y, x->limbs[i]);
	ret->is_negative = x->is_negative != y->is_negative;
	trim(ret);
}

/* Long division, which leaves the remainder in x. The two leading limbs of y give a limb of the quotient that is right, or
 * slightly too large. */
static void divide(struct decimal *x, const struct decimal *y, struct decimal *ret)
{
	int n = y->count;
	uint64_t divisor = (uint64_t)y->limbs[n - 1] * LIMB_BASE + limb_at(y, n - 2);

	ret->count = x->count >= n ? x->count - n + 1 : 0;
	x->limbs[x->count++] = 0;
	for (int i = ret->count - 1; i >= 0; i--) {
		unsigned __int128 leading = (uint64_t)x->limbs[i + n] * LIMB_BASE + x->limbs[i + n - 1];
		int64_t limb = (int64_t)((leading * LIMB_BASE + limb_at(x, i + n - 2)) / divisor);

		for (int64_t carry = add_multiple(x->limbs + i, y, -limb); carry < 0; limb--)
			carry += add_multiple(x->limbs + i, y, 1);
		ret->limbs[i] = (uint32_t)limb;
	}
	ret->is_negative = x->is_negative != y->is_negative;
	trim(ret);
	trim(x);
}

int decimal_accumulate(struct decimal *total, char op, const char *a, struct sqlerr *e)
{
	int scale = decimal_scale(a);
	struct decimal x;

	if (scale > total->scale || total->count * LIMB_DIGITS - total->scale > DECIMAL_DIGITS_MAX) {
		struct buf text = {};
		bool fits;

		decimal_put(&text, total);
		fits = decimal_integer_digits(text.data) <= DECIMAL_DIGITS_MAX;
		read_scaled(text.data, scale > total->scale ? scale : total->scale, total);
		buf_done(&text);
		if (!fits)
			return overflow(e);
	}
	read_scaled(a, total->scale, &x);
	x.is_negative ^= op == '-';
	add(total, &x);
	return ERR_OK;
}

/* PostgreSQL computes in base 10000, and the scale of a quotient depends on the first such digit and its place. */
static int leading_group(const char *a, int *ret_weight)
{
	const char *at = a + strspn(a, "-0.");
	int digits = decimal_integer_digits(a), group = 0, i;

	*ret_weight = *at == '\0' ? 0 : (int)floor_div(digits - 1, 4);
	for (i = *at == '\0' ? 0 : digits - 4 * *ret_weight; i > 0; i--) {
		at += *at == '.';
		group = group * 10 + (*at != '\0' ? *at++ - '0' : 0);
	}
	return group;
}

static int larger(int a, int b)
{
	return a > b ? a : b;
}

static int quotient_scale(const char *a, const char *b)
{
	int a_weight, b_weight, a_group = leading_group(a, &a_weight), b_group = leading_group(b, &b_weight);
	int scale = QUOTIENT_DIGITS - 4 * (a_weight - b_weight - (a_group <= b_group));

	scale = larger(scale, larger(decimal_scale(a), decimal_scale(b)));
	return scale < DECIMAL_DIGITS_MAX ? scale : DECIMAL_DIGITS_MAX;
}

int decimal_calculate(char op, const char *a, const char *b, struct buf *out, struct sqlerr *e)
{
	int a_scale = decimal_scale(a), b_scale = decimal_scale(b);
	int scale = op == '*' ? a_scale + b_scale : op == '/' ? quotient_scale(a, b) : larger(a_scale, b_scale);
	struct decimal x, y, z, *result = op == '*' || op == '/' ? &z : &x;

	if ((op == '/' || op == '%') && b[strspn(b, "0.")] == '\0')
		return sqlerr_set(e, "22012", "division by zero");
	if (scale > DECIMAL_DIGITS_MAX || larger(decimal_integer_digits(a), decimal_integer_digits(b)) > DECIMAL_DIGITS_MAX)
		return overflow(e);
	read_scaled(a, op == '*' ? a_scale : op == '/' ? scale + b_scale : scale, &x);
	read_scaled(b, op == '*' || op == '/' ? b_scale : scale, &y);
	y.is_negative ^= op == '-';
	if (op == '+' || op == '-')
		add(&x, &y);
	else if (op == '*')
		multiply(&x, &y, &z);
	else
		divide(&x, &y, &z);
	if (op == '/') {
		add(&x, &x); /* half the divisor or more rounds away from zero */
		if (!has_smaller_limbs(&x, &y)) {
			read_scaled(z.is_negative ? "-1" : "1", 0, &y);
			add(&z, &y);
		}
	}
	result->scale = scale;
	decimal_put(out, result);
	return ERR_OK;
}

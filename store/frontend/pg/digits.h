/* Decimal digits in text. printf() and strspn() cost more than the rest of most functions that a statement calls for each row.
 */
#ifndef STORE_FRONTEND_DIGITS_H
#define STORE_FRONTEND_DIGITS_H

#include "core/base/str.h"

#include <stdint.h>

#define DIGITS_MAX 20 /* of a 64-bit number */

/* The number of digits at the start of s. */
static inline size_t digits_at(const char *s)
{
	size_t len = 0;

	while (s[len] >= '0' && s[len] <= '9')
		len++;
	return len;
}

/* Write n in front of `end`, padded with zeros to the width. Returns its start. */
static inline char *digits_before(char *end, uint64_t n, int width)
{
	do
		*--end = (char)('0' + n % 10);
	while (((n /= 10) > 0) | (--width > 0));
	return end;
}

static inline uint64_t digits_magnitude(int64_t n)
{
	return n < 0 ? -(uint64_t)n : (uint64_t)n;
}

static inline char *digits_signed_before(char *end, int64_t n, int width)
{
	char *first = digits_before(end, digits_magnitude(n), width);

	if (n < 0)
		*--first = '-';
	return first;
}

/* Append n with at least `width` digits, which is at most DIGITS_MAX. */
static inline void digits_put(struct buf *out, int64_t n, int width)
{
	char text[DIGITS_MAX + 1], *end = text + sizeof(text), *first = digits_signed_before(end, n, width);

	buf_add(out, first, (size_t)(end - first));
}

#endif

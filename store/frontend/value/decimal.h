/* Exact decimal numbers as text: "-12.50". The digits behind the point are the number's scale, as in PostgreSQL's numeric. */
#ifndef STORE_FRONTEND_DECIMAL_H
#define STORE_FRONTEND_DECIMAL_H

#include "core/base/str.h"
#include "store/frontend/pg/sqlstate.h"

#define DECIMAL_DIGITS_MAX 1000 /* on each side of the point */

/* Append the canonical text of " +1.5e3 ". Errors: 22P02, 22003, and 0A000 for NaN and infinities. */
[[nodiscard]] int decimal_parse(const char *s, struct buf *out, struct sqlerr *e);

bool decimal_is_canonical(const char *s, size_t len);

/* Append the canonical text of digits * 10^-scale, and of n * 10^-scale. */
void decimal_put_digits(struct buf *out, bool is_negative, const char *digits, size_t len, int scale);
void decimal_put_integer(struct buf *out, int64_t n, int scale);

/* The others take canonical texts. */

int decimal_scale(const char *a);
int decimal_integer_digits(const char *a); /* 0 for 0.5; -1 for 0.05 */
int decimal_compare(const char *a, size_t a_len, const char *b, size_t b_len);

/* op is one of + - * / %. Errors: 22012, 22003. */
[[nodiscard]] int decimal_calculate(char op, const char *a, const char *b, struct buf *out, struct sqlerr *e);

/* A number in base 10^9, with room for the product or the dividend of two canonical ones. Zero-initialised is 0. */
struct decimal {
	int count, scale; /* the value is limbs * 10^-scale */
	bool is_negative;
	uint32_t limbs[3 * DECIMAL_DIGITS_MAX / 9 + 4]; /* the lowest first; the highest is not 0 */
};

/* For sums. op is + or -. Errors: 22003. */
[[nodiscard]] int decimal_accumulate(struct decimal *total, char op, const char *a, struct sqlerr *e);
void decimal_put(struct buf *out, const struct decimal *d);

enum decimal_rounding { DECIMAL_NEAREST, DECIMAL_TRUNCATE, DECIMAL_FLOOR, DECIMAL_CEILING };

/* Append a with that scale, which may be negative. Halves round away from zero. */
void decimal_round(const char *a, int scale, enum decimal_rounding mode, struct buf *out);

#endif

/* Dates and times between SQLite, which has none (texts and numbers that its date functions understand), and PostgreSQL's
 * binary forms: microseconds and days since 2000-01-01. */
#ifndef STORE_FRONTEND_TYPES_TIME_H
#define STORE_FRONTEND_TYPES_TIME_H

#include "core/base/str.h"
#include "store/dq/dq.h"

#include <stdbool.h>
#include <stdint.h>

#define DAY_US    INT64_C(86400000000)
#define SECOND_US INT64_C(1000000)
#define UNIX_DAYS 10957 /* from 1970-01-01 to 2000-01-01 */

/* Days since 2000-01-01 in the Gregorian calendar, and back. */
int64_t calendar_days(int64_t year, int month, int day);
void calendar_date(int64_t days, int64_t *year, int *month, int *day);

/* b > 0. Inline, so that a constant needs no division. */
static inline int64_t floor_div(int64_t a, int64_t b)
{
	return a / b - (a % b < 0);
}

/* Append the text for a binary one: "2024-02-29", "12:30:00.5", "2024-02-29 12:30:00", and with "+00:00" for timestamptz, which
 * both SQLite and the clients read (many clients know no "Z"). False: outside the years -4713 to 9999 that SQLite's functions
 * know. raw is the number as it came. */
bool time_put_text(struct buf *out, uint32_t oid, int64_t raw);

#endif

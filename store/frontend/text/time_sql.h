/* Comparisons of timestamps in SQLite's own functions. A column may hold values that were stored before it had a canonical
 * form, or by a trigger or CURRENT_TIMESTAMP, and they have to compare as instants too. */
#ifndef STORE_FRONTEND_TIME_SQL_H
#define STORE_FRONTEND_TIME_SQL_H

#include "core/base/str.h"

struct time_comparison {
	uint32_t oid;                    /* timestamp or timestamptz */
	const char *column, *op, *value; /* the operands are repeated, and must not need parentheses */
	bool is_value_canonical;
};

/* Append the comparison, in parentheses. An index on the column stays usable. Values that are not ISO 8601 compare as they are.
 */
void time_sql_compare(struct buf *out, const struct time_comparison *c);

/* Append the canonical form of a date, time or timestamp. The operand is repeated, and stays as it is unless it is ISO 8601. */
void time_sql_canonical(struct buf *out, uint32_t oid, const char *operand);

/* Append conditions that follow from the comparison in every time zone, and that an index can serve. Each ends with AND. */
void time_sql_bounds(struct buf *out, const struct time_comparison *c);

/* The operator for the operands in the other order. */
const char *time_sql_mirror(const char *op);

#endif

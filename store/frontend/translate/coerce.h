/* Which conversions PostgreSQL makes where, and their SQL. Literals are converted at once. */
#ifndef STORE_FRONTEND_COERCE_H
#define STORE_FRONTEND_COERCE_H

#include "store/frontend/translate/translator.h"

enum coercion { COERCE_IMPLICIT, COERCE_ASSIGNMENT, COERCE_EXPLICIT };

bool coerce_is_allowed(uint32_t from, uint32_t to, enum coercion how);
struct expr coerce(struct translator *t, struct expr x, struct sqltype to, enum coercion how);
struct expr coerce_to(struct translator *t, struct expr x, uint32_t oid); /* implicitly */

/* What is still of unknown type becomes text. */
struct expr coerce_known(struct translator *t, struct expr x);

/* The same, and a regclass or one of its relatives becomes its name. */
struct expr coerce_shown(struct translator *t, struct expr x);

/* The SQL of the text that a client would get for x. */
const char *coerce_to_output(struct translator *t, struct expr x);

/* The type that both a and b become in CASE, UNION and so on; either may be OID_UNKNOWN. */
uint32_t coerce_common(struct translator *t, uint32_t a, uint32_t b, const char *construct);

/* Convert all to their common type, which is returned. */
uint32_t coerce_all(struct translator *t, struct expr *items, size_t count, const char *construct);

/* The SQL of x as a column of the type stores it. */
const char *coerce_for_column(struct translator *t, struct expr x, struct sqltype type, const char *column);

/* Between a value and the text that stands for it in an array. */
const char *coerce_to_element(struct translator *t, struct expr x);
struct expr coerce_from_element(struct translator *t, const char *sql, uint32_t oid);

const char *coerce_to_json(struct translator *t, struct expr x);

/* The time zone, with IntervalStyle, in which a value of the type is shown, as SQL. It is the session's only where that
 * matters, so that a schema can store the expression, and every session's query matches an index on it. */
const char *coerce_zone(const struct translator *t, uint32_t oid);

/* An array as a JSON list for json_each(), and the element in the current row of that table. */
const char *coerce_to_list(struct translator *t, const char *array, uint32_t element);
struct expr coerce_from_list(struct translator *t, const char *alias, uint32_t element);

#endif

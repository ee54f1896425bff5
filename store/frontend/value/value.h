/* Values of PostgreSQL's types in SQLite's storage classes (docs/sql-types.md).
 *
 * Each value has one canonical form. Booleans and integers are INTEGER, floats are REAL, bytea is BLOB, and all others are
 * TEXT. A numeric is exact TEXT in expressions and a number in a column: value_store() converts it. All functions work in
 * place. */
#ifndef STORE_FRONTEND_VALUE_H
#define STORE_FRONTEND_VALUE_H

#include "core/base/str.h"
#include "store/dq/dq.h"
#include "store/frontend/pg/sqltype.h"
#include "store/frontend/value/zone.h"

/* Make room for one more behind the count items of an array that starts as NULL. Returned: free with mem_free. */
static inline void *mem_grow(void *items, size_t count, size_t item_bytes)
{
	if (count != 0 && (count < 8 || (count & (count - 1)) != 0))
		return items;
	return mem_resize(items, (count == 0 ? 8 : 2 * count) * item_bytes);
}

/* Zero-initialise it, and end it with value_done. */
struct value {
	struct dq_value v; /* its bytes are borrowed, or those of `bytes`; TEXT is terminated */
	struct buf bytes;
};

static inline void value_done(struct value *v)
{
	if (v->bytes.data != nullptr)
		buf_done(&v->bytes);
	v->v.type = DQ_NULL;
}

void value_set_null(struct value *v);
void value_set_int(struct value *v, int64_t i);
void value_set_float(struct value *v, double f);
void value_set_text(struct value *v, const char *s, size_t len); /* copied */
void value_take_text(struct value *v, struct buf *text);         /* taken: *text is empty afterwards */

/* The value as TEXT: a number gets its digits. NULL is "". */
const char *value_text(struct value *v);

struct cast {
	struct sqltype to;
	struct zone zone; /* of the session; zero-initialised: UTC */
	bool is_explicit; /* CAST truncates a long string; an assignment refuses it */
};

/* Convert from the type `from` as PostgreSQL does. OID_UNKNOWN reads a text (a literal, a parameter, a COPY field) with the
 * type's input rules. NULL stays NULL. Errors: class 22, and 0A000 for a valid value that the store cannot represent. */
[[nodiscard]] int value_cast(struct value *v, uint32_t from, const struct cast *c, struct sqlerr *e);

/* The form in which a column of the type holds it. 0A000: a numeric that SQLite would round. */
[[nodiscard]] int value_store(struct value *v, uint32_t oid, struct sqlerr *e);

/* For the sqlite dialect, whose columns accept anything: a TEXT that is a valid boolean, date, time, timestamp, uuid, jsonb or
 * bytea gets its canonical form, and everything else stays. Returns whether it changed. */
bool value_normalize(struct value *v, uint32_t oid);
bool value_has_canonical_form(uint32_t oid); /* one of those types */

/* PostgreSQL's input drops the time of a date, an offset where the type has no zone, and digits past microseconds. */
bool value_loses_information(const char *text, uint32_t oid);

/* The text that PostgreSQL sends for it. A value that is not of the type is shown as it is stored. */
void value_output(struct value *v, uint32_t oid, const struct zone *zone);

/* The order of two values of the type, neither of them NULL. Of jsonb and arrays only equality is PostgreSQL's. */
int value_compare(uint32_t oid, const struct dq_value *a, const struct dq_value *b);

#endif

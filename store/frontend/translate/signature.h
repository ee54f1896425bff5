/* The functions and operators that are one line of SQL each. */
#ifndef STORE_FRONTEND_SIGNATURE_H
#define STORE_FRONTEND_SIGNATURE_H

#include "store/frontend/translate/translator.h"

/* Types are letters:
 *   b boolean   s smallint  i integer  l bigint  n numeric  f real  d double precision  t text  c character  y bytea
 *   D date  T time  S timestamp  Z timestamptz  I interval  u uuid  j json  J jsonb  A text[]  N inet  C cidr
 *   a any array  e its element, as text  v anything but an array, cast to text  X anything, as JSON text
 * In the SQL, $1 to $9 are the arguments, $z is the time zone, $e the element's type, and @ the prefix of our functions. */
struct signature {
	const char *name, *args;
	char result;
	const char *sql;        /* NULL: PostgreSQL has it, and it must not be mistaken for another */
	const char *stored_sql; /* for a schema, with SQLite's own functions; NULL: the same */
};

/* Among variants that fit equally well, the first is preferred. NULL ends the table. */
extern const struct signature signatures[];

/* Choose the variant as PostgreSQL does, and call it. False: none fits. */
bool signature_call(struct translator *t, const char *name, const struct expr *args, size_t count, struct expr *ret);

/* 42883, with the types of the arguments. */
struct expr signature_fail(struct translator *t, const char *name, const struct expr *args, size_t count);

#endif

/* Type names in SQL text, as PostgreSQL spells them. */
#ifndef STORE_FRONTEND_TYPE_NAME_H
#define STORE_FRONTEND_TYPE_NAME_H

#include "core/sql/token.h"
#include "store/frontend/pg/enum_type.h"
#include "store/frontend/pg/sqltype.h"

/* Read "pg_catalog.varchar(10)[]", "timestamp(3) with time zone" and so on; *t moves behind it. False, with *t unchanged: it is
 * not a supported type, or its modifier is invalid. */
bool type_name_read(struct token *t, const char *end, struct sqltype *ret);
/* The same where it may also be one of these enums. */
bool type_name_read_in(const json_t *enums, struct token *t, const char *end, struct sqltype *ret);

/* The type of a column in the postgresql dialect. SQLite's own names map as in type_oid_of_decltype(). oid 0: it has none. */
struct sqltype type_name_of_decltype(const char *decltype);

/* The type behind the AS at `at`, in a CAST. *ret_is_marked: it is the one in an annotation. oid 0: not one of PostgreSQL's. */
struct sqltype type_name_of_cast(const char *at, const char *end, bool *ret_is_marked);

#endif

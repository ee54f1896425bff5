/* Expressions that become part of the schema (docs/adr/0095-stored-expressions-call-our-functions.md). They have SQLite's own
 * functions where those are exact, and otherwise the store's. */
#ifndef STORE_FRONTEND_STORED_H
#define STORE_FRONTEND_STORED_H

#include "store/frontend/translate/translator.h"

/* SQLite evaluates these in UTC and with the statement's time, so a default needs stored_put_default. */
#define STORED_ZONE           "'UTC'/*session*/"
#define STORED_STATEMENT_TIME STORED_NOW " /*statement*/ || '+00:00'"
#define STORED_UTC            "rtrim(rtrim(" STORED_CLOCK "), '0'), '.')"

/* Fails t if the translation sql would not have PostgreSQL's result in that place. */
void stored_check(struct translator *t, const char *sql, enum stored_place place);

/* The table has a unique index that SQLite finds for ON CONFLICT (keys) where. */
[[nodiscard]] bool stored_has_index(struct translator *t, const struct relation *table, const char *keys, const char *where);

/* sql (may be NULL), the default of a column of type oid, depends on the time or on the session's time zone. */
[[nodiscard]] bool stored_default_needs_session(const char *sql, uint32_t oid);

/* Each is an operand in SQL: two values of type timestamptz, and the name of a zone. */
struct stored_session {
	const char *transaction_start, *statement_start, *zone;
};

/* Append that default as the session evaluates it. */
void stored_put_default(struct buf *out, const char *sql, struct sqltype type, const struct stored_session *session);

#endif

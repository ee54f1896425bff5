/* A transaction of the controller: txn_begin, statements by sql_add (each ends with ";"), then txn_commit or txn_submit, which
 * free the buffer. */
#ifndef RECORDS_TXN_H
#define RECORDS_TXN_H

#include "core/records/records.h"
#include "core/records/sql.h"
#include "core/records/store_session.h"

#define TXN_GUARD_FAILED "23514" /* SQLSTATE: decision_guard has CHECK (ok = 1) */

/* The transaction fails unless this node's generation is still the latest. */
void txn_begin(struct buf *b);
/* The transaction fails unless the condition holds. */
#define txn_require(b, condition, ...)                                                                                         \
	sql_add(b, "INSERT OR REPLACE INTO decision_guard (id, ok) SELECT 1, " condition ";", __VA_ARGS__)
/* severity: "info", "warning" or "critical". group is "" if the event concerns the whole cluster. */
void txn_event(struct buf *b, const char *severity, const char *group, const char *text);
void txn_commit(struct buf *b, int limit_ms, store_cb cb, void *arg);

/* e->code is ERR_REFUSED if the generation or a condition does not hold, and ERR_AMBIGUOUS if it may have been committed. */
typedef void (*txn_cb)(void *arg, const struct err *e, const char *result);
/* Commits with an event of the group. select (NULL: none) is the last statement; its one value is the result. */
void txn_submit(struct buf *b, const char *group, const char *event, const char *select, txn_cb cb, void *arg);

/* A transaction of one event. Nobody waits for its outcome. */
void txn_note(const char *severity, const char *group, const char *text, int limit_ms);

#endif

/* A whole group in one request: BEGIN IMMEDIATE, its statements, COMMIT. A request costs two wake-ups of other threads each
 * way, several times what a small statement costs. Identical INSERTs become one with many rows (writer_merge.h).
 * What the one answer does not tell, SQLite does (interrupt.h): how many rows each statement changed, and whether the COMMIT
 * was reached. Which statement failed, nobody tells: then the group starts over with less in common. Inside writer. */
#ifndef STORE_WRITER_JOIN_H
#define STORE_WRITER_JOIN_H

#include "store/db/writer_internal.h"

/* Room for one group. */
#define JOIN_MAX_PARAMS 16000
#define JOIN_MAX_BYTES  ((size_t)512 << 10)

/* Send the group; with w->tables logged under w->revision when somebody watches. True when some of its statements became one.
 */
bool writer_join_send(struct writer *w, bool may_merge, dq_cb cb);

enum join_outcome {
	JOIN_COMMITTED, /* every unit has its answer */
	JOIN_FAILED,    /* the transaction may still be open; nobody has an answer */
	JOIN_LOST,      /* nothing is or will be applied, because of the leadership or the connection */
	JOIN_AMBIGUOUS
};
enum join_outcome writer_join_settle(struct writer *w, const struct dq_result *r);

#endif

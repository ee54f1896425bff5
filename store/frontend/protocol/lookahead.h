/* The statements of one message or pipeline are one transaction, which a BEGIN among them continues. Beginning it on the leader
 * costs round trips and can wait for writers, so a read does that only if a write or BEGIN may follow. */
#ifndef STORE_FRONTEND_LOOKAHEAD_H
#define STORE_FRONTEND_LOOKAHEAD_H

#include "store/frontend/session/session.h"

/* st may be the first read of such a transaction. */
bool lookahead_is_needed(const struct session *s, const struct statement *st);

enum session_ahead lookahead_text(const char *sql, size_t len); /* the rest of a Query message */
enum session_ahead lookahead_pipeline(const struct session *s); /* the messages that have arrived and are not handled yet */

/* Counts the executions of the running Execute's statement that follow it directly, up to max, and appends their bound
 * parameters to ret (work_frame_put_values). It stops before one that would fail or take long. */
size_t lookahead_repeats(struct session *s, size_t max, struct buf *ret);

#endif

/* A pipeline that executes one write many times, as executemany() does, would wait for the leader after each execution. So the
 * parameters of the executions that have already arrived travel with the first, and their outcomes wait here until the session
 * gets to their messages (docs/adr/0116-repeated-writes-travel-together.md). */
#ifndef STORE_FRONTEND_REPEAT_H
#define STORE_FRONTEND_REPEAT_H

#include "store/frontend/work/work.h"

struct session;

/* Zero-initialized is empty. */
struct repeats {
	struct work_outcome *outcomes; /* of executions that have run; the session has been told of those before `at` */
	size_t count, at;
	struct sqlerr *error; /* of the execution after them; nullptr: it has not run */
};

/* Adds the repeats of the session's operation to st, if it has any. They point into `values`. */
void repeat_gather(struct session *s, struct work_stmt *st, struct buf *values);

/* r is the last answer to a statement with repeats. Keeps their outcomes, and returns that of the statement itself. */
[[nodiscard]] struct work_result repeat_keep(struct session *s, const struct work_result *r);

/* True: the session's operation has already run, with this result. Its error, if it has one, is put into e. */
[[nodiscard]] bool repeat_take(struct repeats *all, struct work_result *ret, struct sqlerr *e);

/* After an error, which skips their messages and undoes what they wrote. */
void repeat_forget(struct repeats *all);

#endif

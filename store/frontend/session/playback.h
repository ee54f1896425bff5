/* Sends a result that is already in memory: within the session's slices of the loop, and no faster than its client reads. */
#ifndef STORE_FRONTEND_PLAYBACK_H
#define STORE_FRONTEND_PLAYBACK_H

#include "store/dq/dq.h"

#include <stddef.h>
#include <stdint.h>

struct session;

struct playback {
	/* Each row is asked for once, in order, and borrowed until the next call. nullptr: nothing is being sent. */
	const struct dq_value *(*get_row)(void *arg, uint64_t row);
	void *arg;
	uint64_t row_count;
	size_t column_count;
};

/* Runs the session's operation, which has no rows yet, to its end. That may come before this returns. */
void playback_start(struct session *s, const struct playback *r);

/* For exec.c: the client has caught up; the operation is ending. */
void playback_resume(struct session *s);
void playback_stop(struct session *s);

#endif

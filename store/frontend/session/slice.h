/* The clients' share of the event loop, which the controller needs too. In each iteration, sessions start new work for a few
 * milliseconds, and the rest wait in a queue. If one step overruns that slice, they all pause for as long as it did, or
 * longer after a long one. */
#ifndef STORE_FRONTEND_SLICE_H
#define STORE_FRONTEND_SLICE_H

#include <stdint.h>
#include <sys/queue.h>
#include <uv.h>

struct session;

struct slice_waiter {
	TAILQ_ENTRY(slice_waiter) link;
	struct session *session;
	void (*cb)(struct session *s); /* nullptr: it does not wait */
};

struct slices {
	uv_idle_t next;   /* serves the queue in the next iteration */
	uv_timer_t timer; /* likewise, after a pause */
	TAILQ_HEAD(, slice_waiter) waiting;
	int64_t paused_until_ms;
	int64_t sampled_ms, sampled_cpu_ms;
};

void slices_init(struct slices *all, uv_loop_t *loop);
void slices_close(struct slices *all, uv_close_cb cb); /* after the last session; cb gets the timer */

/* True: the session must wait before its next step. Also call it after a step, which accounts for an overrun. */
bool slice_is_over(struct session *s);

/* True: the slice is over by far, or a long pause has begun. For a costly step that follows a wait for something else: many
 * sessions can end that wait at the same moment, such as when a leader has been elected. */
[[nodiscard]] bool slice_is_late(struct session *s);

/* cb comes once, in a later iteration, unless the session leaves the queue first. */
void slice_wait(struct session *s, void (*cb)(struct session *s));
void slice_leave(struct session *s);

#endif

/* Moves a session's work from the event loop to a worker thread. Each kind of work has a queue, which limits how many of its
 * jobs run at a time on a node. */
#ifndef STORE_FRONTEND_OFFLOAD_H
#define STORE_FRONTEND_OFFLOAD_H

#include <stdatomic.h>
#include <stdint.h>
#include <uv.h>

struct session;
struct offload;

struct offload_kind {
	unsigned running_max;   /* less than 32 */
	void (*run)(void *arg); /* on a worker thread */
	/* Comes once on the loop, also for an abandoned job, and may free it. The session exists, but is closed or doing
	 * something else if the job is abandoned. */
	void (*end)(void *arg);
};

/* Zero-initialized is empty. */
struct offload_queue {
	struct offload *waiting;
	uint32_t busy_lanes; /* one bit each */
};

/* A member of the caller's own struct for the job. */
struct offload {
	struct session *session;
	unsigned lane; /* below running_max; no other job of the queue has it from `run` to the return of `end` */
	atomic_bool is_abandoned;

	/* Private. */
	struct offload *prev, *next;
	struct offload_queue *queue;
	const struct offload_kind *kind;
	void *arg;
	bool is_running;
	uv_work_t work;
};

/* Jobs start in order. `end` never comes from inside this call. */
void offload_start(struct offload *job, struct offload_queue *queue, const struct offload_kind *kind, struct session *s,
                   void *arg);

/* Before `end` only, and at the latest when the session closes. True: the job is running, and ends later. False: it was
 * waiting, and has ended inside this call, without `run`. */
bool offload_abandon(struct offload *job);

/* On any thread. It can be the should_stop of a budget, with the struct offload as its argument. */
[[nodiscard]] bool offload_is_abandoned(void *job);

#endif

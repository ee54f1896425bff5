/* Does the store process of this node still answer? Knocks at its SQL socket every second with the eight bytes that ask a
 * PostgreSQL server whether it speaks TLS: answered by its loop before anybody logs in, whatever the cluster's state.
 * Independent of the control session, whose statements may rightly wait for a quorum. */
#ifndef RUN_STORE_WATCH_H
#define RUN_STORE_WATCH_H

#include "core/config/config.h"
#include "core/host/system/process_state.h"

#include <stdint.h>

struct store_watch {
	int fd; /* of a knock that is not answered yet, -1: none */
	int64_t asked_ms, next_ms;
	int peer_pid;
	int64_t looked_ms, cpu_ms; /* at the last look at the process; cpu_ms -1: none yet */
	double used;               /* share of the time allowed for the answer */
};
#define STORE_WATCH_INIT                                                                                                       \
	{                                                                                                                      \
		.fd = -1                                                                                                       \
	}

/* Never blocks. Has the store replaced (restart_ask) when it does not answer in time. A store that does not listen is being
 * started, or is gone; both are the supervisor's business. */
void store_watch_tick(struct store_watch *w, const struct config *c, int64_t now_ms);
/* Part of store_watch_tick: adds the time since the last look to `used`, according to what the process is doing. */
void store_watch_charge(struct store_watch *w, const struct process_state *p, int64_t now_ms);
/* How long the current question has been waiting for an answer; 0: none is. */
int64_t store_watch_silent_ms(const struct store_watch *w, int64_t now_ms);
void store_watch_done(struct store_watch *w);

#endif

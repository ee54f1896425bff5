/* Whether each node's store runs, answers, is caught up and votes. A node combines what its store says
 * (store/raft/raft_status.h) with what it observes of the process, and reports the result in its heartbeats. The controller
 * writes an event for every change. */
#ifndef RUN_STORE_STATE_H
#define RUN_STORE_STATE_H

#include <sys/types.h>

void store_state_tick(void);

void store_state_watch(void);               /* has a frozen store replaced (store_watch.h) */
void store_state_exited(const char *cause); /* as the supervisor reports it */
pid_t store_state_pid(void);                /* 0: not known */

#endif

/* Turns the supervisor's reports of exited processes (core/ipc/restart_msg.h) into events. */
#ifndef RUN_CHILD_EXITS_H
#define RUN_CHILD_EXITS_H

void child_exits_tick(void);

#endif

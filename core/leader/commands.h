/* Commands that wait for the controller's reply: switchover, failover, pause and resume. */
#ifndef LEADER_COMMANDS_H
#define LEADER_COMMANDS_H

#include "core/control/control.h"

/* reply is NULL if the controller has ended first; lost then says why. */
typedef void (*command_cb)(void *arg, const struct action *reply, const char *lost, int64_t took_ms);
/* e: an EVENT_COMMAND without its request_id. cb comes once, possibly before this returns. False: too many are waiting. */
bool commands_give(struct event *e, command_cb cb, void *arg);

void commands_reply(const struct action *a);
void commands_fail(const char *why);

#endif

/* Carries out the agent's watchdog actions on the configured device. */
#ifndef HOST_WATCHDOG_RUN_H
#define HOST_WATCHDOG_RUN_H

#include "core/agent/agent.h"

void watchdog_run_start(void);
void watchdog_run_action(const struct agent_action *x);
/* The agent hears the outcome of arming in the next tick, never from inside a step. */
bool watchdog_run_is_due(void);
void watchdog_run_tick(void);

#endif

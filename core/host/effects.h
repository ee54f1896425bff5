/* Feeds the agent and carries out its actions. */
#ifndef HOST_EFFECTS_H
#define HOST_EFFECTS_H

#include "core/agent/agent.h"

void effects_agent(const struct agent_event *e);
void effects_heartbeat(const struct heartbeat *hb); /* to every node */

#endif

/* Virtual machines that are paused with their clocks. SCENARIO_PAUSES has two kinds of runs. In one, single hosts are paused
 * within failover_delay, and nothing may change. In the other, pauses of any length are mixed with the general faults. */
#ifndef SIM_PAUSES_H
#define SIM_PAUSES_H

#include "tests/sim/world.h"

#define PAUSES_REACTION (10 * MS) /* from mha-vipd's yield to that of the guards and the store */

bool pauses_is_in(uint64_t seed);
/* False if the run is to have the general faults too. */
bool pauses_start(struct world *w);

/* With is_queued, the hypervisor delivers a successor's announcements when the host resumes. */
void pauses_stop_host(struct world *w, int node, int64_t length, bool is_queued);

/* The host is paused, or has resumed and cannot know yet that its leases have ended. This is the window that the manual states,
 * so the checks of exclusiveness leave the host out. Those of acknowledged commits do not. */
static inline bool pauses_is_unaware(const struct world *w, int node)
{
	return w->q.now_us < w->hosts[node].unaware_until_us;
}

#endif

/* SCENARIO_STALLS: all disks stall together, all hosts are paused together, or the switch forwards nothing. Nothing else goes
 * wrong. So no primary changes, no session ends, and a synchronous group acknowledges no unreplicated commit. With a watchdog
 * the primary may be restarted in place, but its host is not reset. */
#ifndef SIM_STALLS_H
#define SIM_STALLS_H

#include "tests/sim/world.h"

bool stalls_is_in(uint64_t seed);
void stalls_start(struct world *w);
/* Pauses the hosts for so long; they return within `stagger` of each other. */
void stalls_pause_hosts(struct world *w, node_set nodes, int64_t length, int64_t stagger);

/* The node has done something that a shared disturbance must not cause. */
void stalls_check_harm(struct world *w, int node, const char *what);
void stalls_check_commit(struct world *w, const struct commit *c);

/* The guard's report of the time since its last synchronous write. */
int32_t stalls_disk_age_ms(const struct world *w, int node);
/* And of how long the present one has been waiting. */
uint32_t stalls_disk_wait_ms(const struct world *w, int node);

#endif

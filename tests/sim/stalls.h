/* SCENARIO_STALLS: all disks stall together, or all hosts are paused together. Nothing else goes wrong, so no failover
 * may begin. */
#ifndef SIM_STALLS_H
#define SIM_STALLS_H

#include "tests/sim/world.h"

void stalls_start(struct world *w);
void stalls_check_commit(struct world *w, const struct commit *c);

/* The guard's report of the time since its last synchronous write. */
int32_t stalls_disk_age_ms(const struct world *w, int node);

#endif

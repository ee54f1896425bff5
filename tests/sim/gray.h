/* SCENARIO_GRAY: one fault at a time that lasts for minutes without being clean. A node or a link flaps with some rhythm, two
 * nodes are separated, or a disk stutters or fails, and a host may die meanwhile. After failover_delay plus GRAY_BOUND, and
 * while the fault goes on, every group serves most of the time. Disks that stutter together move nothing. */
#ifndef SIM_GRAY_H
#define SIM_GRAY_H

#include "tests/sim/world.h"

#define GRAY_BOUND (45 * SECOND)

bool gray_is_in(uint64_t seed);
void gray_start(struct world *w);

#endif

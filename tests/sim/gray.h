/* SCENARIO_GRAY: one fault at a time that lasts for minutes without being clean. A node or a link flaps with some rhythm, two
 * nodes are separated, or a disk stutters or fails, and a host may die meanwhile. The sick part is down for at least half of
 * the time, and for at least a second at once (a disk for 1.5 s). After GRAY_BOUND plus four times failover_delay, and while
 * the fault goes on, every group that has a safe primary serves most of the time. Disks that stutter together move nothing.
 * Even an asynchronous group loses no acknowledged commit of a primary that held its lease and served. */
#ifndef SIM_GRAY_H
#define SIM_GRAY_H

#include "tests/sim/world.h"

#define GRAY_BOUND (60 * SECOND)

bool gray_is_in(uint64_t seed);
void gray_start(struct world *w);
void gray_stall_disk(struct world *w, int node, int64_t length);

/* Call before the store takes the commit of the leader's controller. */
void gray_note_commit(struct world *w, int leader, int group, const struct commit *c);
/* Clients reach this primary for the first time. */
void gray_check_served(struct world *w, int node, int group);

#endif

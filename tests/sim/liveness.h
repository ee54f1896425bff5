/* Liveness: if a majority and a safe candidate are up, a primary serves within a bounded time. The other hosts may stay down
 * and hooks may go on refusing. */
#ifndef SIM_LIVENESS_H
#define SIM_LIVENESS_H

#include "tests/sim/world.h"

#define LIVENESS_BOUND (60 * SECOND)

/* A client has committed within the last second. */
bool liveness_is_served(const struct world *w, int group);

/* A replica could take over without the loss of an acknowledged commit. */
bool liveness_has_successor(const struct world *w, int group);

/* Call when nothing has changed for LIVENESS_BOUND. */
void liveness_check(struct world *w, int group);

/* In some runs, the faults end early and some hosts stay down for LIVENESS_BOUND. Call before any fault is planned. */
void liveness_start(struct world *w);

/* The host crashes and stays down until liveness_repair(). */
void liveness_lose_host(struct world *w, int node);

/* Boots the hosts that stayed down, and ends the lasting faults of hooks and operations. */
void liveness_repair(struct world *w);

/* A running host has a data directory that starts. */
bool liveness_has_data(const struct world *w, int group);

#endif

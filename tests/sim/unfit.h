/* Servers that replicate but fail a fitness check. They can still serve, so liveness demands their promotion as a last resort.
 */
#ifndef SIM_UNFIT_H
#define SIM_UNFIT_H

#include "tests/sim/world.h"

/* Watches the verdict. In a third of the runs with random faults, flaws come and go until w->calm_us. */
void unfit_start(struct world *w);

void unfit_set_flaw(struct world *w, int node, enum flaw flaw);
void unfit_repair(struct world *w);

/* Adds what the node's checks and port probes would find. */
void unfit_fill(struct world *w, int node, struct heartbeat *hb);

#endif

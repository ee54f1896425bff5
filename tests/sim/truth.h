/* Truth: the health verdict does not say that clients are served when they are not. */
#ifndef SIM_TRUTH_H
#define SIM_TRUTH_H

#include "core/control/health/health_shutdown.h"
#include "tests/sim/world.h"

struct verdict {
	enum health_level level; /* `down` without a controller that holds its lease */
	int tolerance;
};

/* What the status says now about the group, or with HEALTH_NO_INDEX about the leader's VIP. */
struct verdict truth_verdict(const struct world *w, int group);
/* Whether the leader would let the node's host go down. */
struct shutdown truth_shutdown(const struct world *w, int node);

/* Begins to compare the verdict with what clients experience. */
void truth_start(struct world *w);

#endif

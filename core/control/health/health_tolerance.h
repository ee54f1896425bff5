/* How many host failures a group with a serving primary tolerates, given a store that keeps its quorum. It asks the code that
 * decides a failover: rank.h for the candidates and sync_plan.h for the replicas that must be heard. */
#ifndef CONTROL_HEALTH_TOLERANCE_H
#define CONTROL_HEALTH_TOLERANCE_H

#include "core/control/state.h"

struct tolerance {
	int failures;
	char why[256]; /* it is not higher */
};

void health_group_tolerance(const struct ctl *c, const struct group *g, struct tolerance *ret);

/* Why the replica does not receive what the primary writes, such as "is not responding"; nullptr if it does. */
const char *health_stream_failure(const struct ctl *c, const struct group *g, int node);

/* Whether the replica could confirm commits without the other node, which may be NODE_NONE, and how many could. */
bool health_is_confirming(const struct ctl *c, const struct group *g, int node, int without);
int health_count_confirming(const struct ctl *c, const struct group *g, int without);

/* How many of the working voters a quorum does not need; negative if there is no quorum. */
int health_spare_voters(node_set voters, node_set working);

#endif

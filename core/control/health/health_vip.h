/* The health verdict on VIPs; for core/control's health files only. */
#ifndef CONTROL_HEALTH_VIP_H
#define CONTROL_HEALTH_VIP_H

#include "core/control/health/health.h"

/* Judges the VIPs of a group whose primary works, or the leader's if group is HEALTH_NO_INDEX. Returns whether clients reach
 * all of them. */
bool health_judge_vips(const struct ctl *c, int group, struct health *h);

/* Reports the online nodes among `nodes` that could not serve those VIPs; returns the others. */
node_set health_judge_vip_successors(const struct ctl *c, int group, node_set nodes, struct health *h);

/* Call after the group's tolerance is known. */
void health_judge_read_vips(const struct ctl *c, int group, struct health *h);

#endif

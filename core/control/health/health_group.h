/* The health verdict on one group; for health.c only. */
#ifndef CONTROL_HEALTH_GROUP_H
#define CONTROL_HEALTH_GROUP_H

#include "core/control/health/health.h"

/* Adds the group's findings and sets its tolerance, which h->store_tolerance limits. */
void health_judge_group(const struct ctl *c, int group, const struct health_input *in, struct health *h);

#endif

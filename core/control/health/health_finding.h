/* Adds findings to a health verdict; for core/control's health files only. */
#ifndef CONTROL_HEALTH_FINDING_H
#define CONTROL_HEALTH_FINDING_H

#include "core/control/health/health.h"

/* Returns the new finding, borrowed until the next call. It names no VIP. */
struct health_finding *health_add(struct health *h, enum health_reason reason, int group, int node, const char *format, ...)
        __attribute__((format(printf, 5, 6)));

/* Adds what a node has reported about itself, or about its instance of a group. */
void health_add_reported(struct health *h, const struct finding_list *found, int group, int node, const char *node_name);

/* Restores the order of the findings. */
void health_sort(struct health *h);

#endif

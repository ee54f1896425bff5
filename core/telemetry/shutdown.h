/* Whether a host may go down now: the controller's judgement (health_shutdown.h) and the running jobs. On the leader. */
#ifndef TELEMETRY_SHUTDOWN_H
#define TELEMETRY_SHUTDOWN_H

#include "core/control/health/health_shutdown.h"

#include <jansson.h>

/* h: the verdict on leader_view(). */
void shutdown_judge(const struct health *h, int node, struct shutdown *ret);

/* {ready, refusal, outage, pending}; returned. */
json_t *shutdown_json(const struct health *h, int node);

#endif

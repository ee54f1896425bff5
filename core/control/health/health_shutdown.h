/* Whether one host may go down now (ADR 0130). Nodes in maintenance count as down. Pure, like the verdict that it builds on. */
#ifndef CONTROL_HEALTH_SHUTDOWN_H
#define CONTROL_HEALTH_SHUTDOWN_H

#include "core/control/health/health.h"

#define SHUTDOWN_TEXT_SIZE 768

/* Each member has sentences that are separated by "; ", and is "" if there is none. */
struct shutdown {
	char refusal[SHUTDOWN_TEXT_SIZE]; /* why the cluster could not serve without the host now */
	char outage[SHUTDOWN_TEXT_SIZE];  /* what stops with the host even in a healthy cluster */
	char pending[SHUTDOWN_TEXT_SIZE]; /* what maintenance will move, and has not moved yet */
};

/* h: the verdict on c. Overwrites *ret. */
void health_judge_shutdown(const struct ctl *c, const struct health *h, int node, struct shutdown *ret);

/* A server that has just hung counts as working for some seconds. True once each other server of the node's groups has either
 * shown since that time that it works, or counts as failed. */
[[nodiscard]] bool health_are_others_proven(const struct ctl *c, int node, int64_t since_ms);

/* Appends a sentence to one of the members. */
void shutdown_add(char text[SHUTDOWN_TEXT_SIZE], const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif

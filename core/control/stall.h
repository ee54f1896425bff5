/* Recognizes stalls that the primary shares with its replicas: shared storage, or virtual machines that were paused together.
 * A failover would not help then (docs/adr/0034). Pure: reads the view. */
#ifndef CONTROL_STALL_H
#define CONTROL_STALL_H

#include "core/control/state.h"

/* The disks of the primary and of every candidate are stalled, or were a moment ago. */
bool stall_is_shared(const struct ctl *c, const struct group *g);

/* Another host was paused a moment ago, and the primary's was too or has not been heard since. */
bool stall_is_resuming(const struct ctl *c, const struct group *g);

#endif

/* When a primary's failure happened, as opposed to when it was detected. */
#ifndef CONTROL_OUTAGE_H
#define CONTROL_OUTAGE_H

#include "core/control/state.h"

/* Call with a new report before it replaces the node's previous one. */
void outage_note(const struct ctl *c, struct group *g, int node, const struct instance_report *r);

/* Since when clients have not been served, by the controller's clock. 0: they are served, or the time is unknown. For a host
 * that is unreachable this is its last heartbeat, so the outage can be overstated by one heartbeat interval. */
int64_t outage_since_ms(const struct ctl *c, const struct group *g);

#endif

/* Tests whether this node reaches the database ports of the other nodes of its groups. A replica connects outwards, so
 * streaming does not prove that anything could connect to it. */
#ifndef HOST_PORT_PROBE_H
#define HOST_PORT_PROBE_H

#include "core/control/model/report.h"

void port_probe_tick(void);

/* Sets ports_reached and ports_missed. */
void port_probe_fill(struct instance_report *r);

#endif

/* What only a series of probes shows about a replica's applier. No I/O; time is an input. */
#ifndef DRIVERS_APPLIER_H
#define DRIVERS_APPLIER_H

#include "core/ipc/dbd_msg.h"

#include <stdint.h>

#define APPLIER_STUCK_MS 30000
#define APPLIER_RETRY_MS 2000 /* an applier that is restarted looks healthy until it fails again */

/* Zero-initialized for each start of the server. */
struct applier {
	uint64_t applied;
	int64_t moved_ms;   /* when it last applied something, or had nothing to apply */
	int64_t stopped_ms; /* when it was last seen stopped; 0: never */
	char stopped_text[192];
};

/* Complete the replication fields of a successful probe's report. applied: in the unit of r->position; 0 if it is unknown or
 * the replica is delayed on purpose. With DBD_REPLICATION_OK, r->replication_text may say what the applier waits for. */
void applier_judge(struct applier *a, uint64_t applied, int64_t now_ms, struct dbd_report *r);

#endif

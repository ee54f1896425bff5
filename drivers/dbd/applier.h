/* What a series of probes shows about a replica's replication. No I/O; time is an input. */
#ifndef DRIVERS_APPLIER_H
#define DRIVERS_APPLIER_H

#include "core/ipc/dbd_msg.h"
#include "drivers/common/observed.h"

#include <stdint.h>

#define APPLIER_STUCK_MS 30000
#define APPLIER_RETRY_MS 2000 /* an applier that is restarted looks healthy until it fails again */
#define APPLIER_ARRIVALS 64

/* Zero-initialized for each start of the server. */
struct applier {
	uint64_t applied;
	int64_t moved_ms;   /* when it last applied something, or had nothing to apply */
	int64_t stopped_ms; /* when it was last seen stopped; 0: never */
	char stopped_text[192];
	struct {
		uint64_t position;
		int64_t at_ms;
	} arrivals[APPLIER_ARRIVALS]; /* of positions that are not applied yet, the oldest first */
	size_t arrival_count;
};

/* Complete the replication fields and the apply delay in a successful probe's report. */
void applier_judge(struct applier *a, const struct observed_replica *seen, int64_t now_ms, struct dbd_report *r);

#endif

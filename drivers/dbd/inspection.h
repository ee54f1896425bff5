/* Runs the driver's background checks (drivers/check/inspect.h), a few in each round of the maintenance worker. */
#ifndef DRIVERS_INSPECTION_H
#define DRIVERS_INSPECTION_H

#include "drivers/common/driver.h"

/* Starts as zeros. */
struct inspection {
	pid_t pid;            /* of the server that all this is about */
	struct scope *scopes; /* the server and its databases, by name */
	struct defects announced;
	bool owns_port, is_complete;
};

/* Run the checks that are due, and fill in ret's defects and is_inspected. */
void inspection_run(struct inspection *in, struct driver_ctx *ctx, int64_t now_ms, struct dbd_report *ret);

void inspection_done(struct inspection *in);

#endif

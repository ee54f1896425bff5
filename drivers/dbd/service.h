/* Whether a server that answers our probes also serves its clients. No I/O. */
#ifndef DRIVERS_SERVICE_H
#define DRIVERS_SERVICE_H

#include "core/ipc/dbd_msg.h"
#include "drivers/common/observed.h"

/* Zero-initialized. */
struct service {
	bool was_full;
};

/* Fill in r's commits, and its failure if this is a primary on which a new client cannot write. */
void service_judge(struct service *s, const struct observed_service *seen, struct dbd_report *r);

#endif

/* Whether a server that answers our probes also serves its clients. No I/O. */
#ifndef DRIVERS_SERVICE_H
#define DRIVERS_SERVICE_H

#include "drivers/common/observed.h"

#include <stddef.h>

/* Zero-initialized. */
struct service {
	bool was_full;
};

/* Writes the reason to ret_error if this is a primary on which a new client cannot write. */
void service_judge(struct service *s, const struct observed_service *seen, char *ret_error, size_t size);

#endif

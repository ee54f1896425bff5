/* `mha-dbd --doctor`: look at a server with everything of its driver that changes nothing, and write a report that can be sent
 * to whoever looks after the driver. */
#ifndef DRIVERS_DOCTOR_H
#define DRIVERS_DOCTOR_H

#include "core/config/config.h"

/* The exit code: 0 all is well, 1 something is not, 2 it could not look. */
int doctor_run(const struct config *cfg, const char *group) MUST_USE;

/* `mha-dbd --effective`: prints the running server's settings and access rules as one line of JSON. Returns the exit status. */
int doctor_print_effective(const struct config *cfg, const char *group);

#endif

/* A trial start: the server runs in a directory that has a control file and no data, up to the point where it would read the
 * WAL. By then it has loaded its libraries, certificates and access rules, and has its shared memory and its log. */
#ifndef DRIVERS_POSTGRESQL_TRIAL_H
#define DRIVERS_POSTGRESQL_TRIAL_H

#include "drivers/common/driver.h"

/* conf: a file in the state directory. ERR_CONFIG: the server does not start with it, and e has the server's reason. Any other
 * error: there was no trial. */
int pg_trial(struct driver_ctx *ctx, const char *conf, struct err *e) MUST_USE;

/* e says why the server has exited. Its code becomes ERR_CONFIG if the same happens without the data. Returns the code. */
int pg_trial_classify(struct driver_ctx *ctx, struct err *e);

#endif

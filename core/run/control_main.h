/* The control process: agent, controller and API on one loop. Started by the supervisor as `mhad --control`. */
#ifndef RUN_CONTROL_MAIN_H
#define RUN_CONTROL_MAIN_H

#include "core/config/config.h"

#include <stdbool.h>

/* Runs until SIGTERM or SIGINT; returns the process' exit code (78: the configuration is wrong, do not restart). c is borrowed;
 * nodes that join are added to it. has_vipd: false when the supervisor may not start one. */
int control_main(struct config *c, bool has_vipd);

#endif

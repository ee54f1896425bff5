/* A trial start: the server runs with the instance's options in an empty directory, without a network. */
#ifndef DRIVERS_MYSQL_TRIAL_H
#define DRIVERS_MYSQL_TRIAL_H

#include "drivers/common/driver.h"

#include <jansson.h>
#include <mysql.h>

/* settings: those of a document for this node. server: asked for its installed plugins. Both may be NULL. ERR_INVAL: the server
 * does not start, and e has its reason. Any other error: there was no trial. */
int my_trial(struct driver_ctx *ctx, MYSQL *server, json_t *settings, struct err *e) MUST_USE;

#endif

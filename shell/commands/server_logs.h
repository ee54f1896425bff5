/* Finds the log files that a database server writes itself, besides the server.log that receives its standard error. */
#ifndef SHELL_SERVER_LOGS_H
#define SHELL_SERVER_LOGS_H

#include "core/base/str.h"
#include "core/config/config.h"

/* Append the paths of the newest ones, each followed by a NUL. The database's user controls these paths and the files that name
 * them, so call this, and read them, with that user's privileges. state_dir: the instance's. */
void server_logs_find(const struct config_instance *inst, const char *state_dir, struct buf *paths);

#endif

/* Tells the operator beforehand that a command leaves no replica to confirm commits. The warning is also printed with --yes. */
#ifndef SHELL_COMMIT_WAIT_H
#define SHELL_COMMIT_WAIT_H

#include "shell/client/shell.h"

#include <jansson.h>

/* group: as in the status. The server on `node` stops; nullptr: on some node. If that is the primary, a replica takes its
 * place. until: such as "until it has restarted". */
void commit_wait_warn(const json_t *group, const char *node, const char *until);

/* The same for a group's name. If the status cannot be read, the command itself will report why. */
void commit_wait_warn_of_stop(struct shell *sh, const char *group, const char *node, const char *until);

/* Every replica of the group is reinitialized. */
void commit_wait_warn_of_copy(struct shell *sh, const char *group);

#endif

/* Where an engine's clients look for their server when they are given no host. */
#ifndef CONFIG_USUAL_SOCKET_H
#define CONFIG_USUAL_SOCKET_H

#include "core/config/config.h"

#include <limits.h>

/* The places of the packaged server's socket, static, for a group on its engine's usual port: the one after `previous`, or the
 * first after NULL. ret_own gets the group's own socket. NULL after the last one, for other groups, and for a node with its own
 * run_dir, which may be one of several on the host. */
const struct usual_socket *usual_socket_next(const struct usual_socket *previous, const struct config *c, const char *group,
                                             const char *engine, unsigned port, char ret_own[PATH_MAX]);

/* Whether the host's packaged server is set up to run beside that group. MariaDB has one socket whatever its port, and does not
 * start while that socket answers. */
bool usual_socket_is_reserved(const char *engine, unsigned port);

#endif

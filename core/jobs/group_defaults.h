/* What the configuration of a group begins with if its database is new. In the document these reach every instance, copy and
 * release, and no existing group. They would override node.yaml, so a value there prevents them. */
#ifndef JOBS_GROUP_DEFAULTS_H
#define JOBS_GROUP_DEFAULTS_H

#include "core/config/config.h"

#include <jansson.h>

/* inst: the group's instance on this node, or NULL. is_first: the group has had no document. Returns whether doc was changed.
 */
bool group_defaults_add(json_t *doc, const char *engine, const struct config_instance *inst, bool is_first);

#endif

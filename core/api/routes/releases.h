/* The releases of mha4rdb that the nodes run, and whether they can be downgraded. */
#ifndef API_RELEASES_H
#define API_RELEASES_H

#include "core/control/control.h"

#include <jansson.h>

/* As of the node's last heartbeat; empty if there was none. An old peer does not say which it runs, and gets "<0.5.0". */
json_t *releases_of_node(int node);

json_t *releases_downgrade(const struct ctl *ctl);
/* Updates that object for a schema version that has just been read from the store. */
void releases_note_schema(json_t *downgrade, int64_t version);

#endif

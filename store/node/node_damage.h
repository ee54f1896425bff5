/* Sets damaged Raft files aside, so that the next start copies the store from the other nodes (docs/adr/0034). */
#ifndef STORE_NODE_DAMAGE_H
#define STORE_NODE_DAMAGE_H

#include "core/base/err.h"
#include "store/node/node_disk.h"

/* After dqlite has failed to load d's data; e holds its error. If the files are at fault and another node has a copy, renames
 * the directory. Either way e then says what happened and what to do. Returns e's code: this process must still exit, because
 * dqlite does not clean up after a failed start. */
int node_damage_set_aside(const struct node_disk *d, struct err *e);

/* True if both of Raft's metadata files are gone. Looks up names only, so a stalled disk does not block it. */
bool node_damage_is_deleted(const struct node_disk *d);

#endif

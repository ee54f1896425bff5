/* What the commands for a stopped node share: `mhad recover` and `mhad renew`. */
#ifndef STORE_OFFLINE_H
#define STORE_OFFLINE_H

#include "core/config/config.h"
#include "core/base/err.h"
#include "store/node/node_disk.h"

/* Make sure that mhad does not run here nor starts meanwhile, become the node's user, to whom the files belong, and open the
 * store's. ERR_REFUSED: it runs. After a failure node_disk_close is still due. */
int offline_open(struct node_disk *d, struct config *c, struct err *e) MUST_USE;

/* A copy of the store, started as a cluster of one that only this process reaches. */
struct offline_store {
	struct node_dqlite *node;
	struct dq_sync *sync; /* of the database mha */
};

/* dir: from node_disk_copy_data. On success offline_stop is due. */
int offline_start(const struct identity *id, const char *dir, struct offline_store *ret, struct err *e) MUST_USE;
void offline_stop(struct offline_store *s);

/* Say what went wrong; returns the exit code: 0 done, 1 failed, 5 refused. */
int offline_end(int rc, const struct err *e);

#endif

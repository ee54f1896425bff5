/* A backup into a store of one voter that nobody else reaches yet (node_init_begin). Blocks: for a worker thread. */
#ifndef STORE_RESTORE_H
#define STORE_RESTORE_H

#include "core/base/err.h"
#include "core/config/config.h"
#include "store/backup/restore_load.h"

#include <limits.h>
#include <stdint.h>

struct restore {
	char path[PATH_MAX];         /* of the backup */
	char dir[PATH_MAX];          /* from node_init_begin */
	const struct config *config; /* borrowed */
	uint64_t id;
	char address[64], node[33];
	struct restore_progress progress;
	struct err e; /* the outcome */
};

/* The database config is taken whole and compared with the backup afterwards. Of mha stay: the users' accounts and policies,
 * revocations and the history of events; the members, tokens, other certificates, voters and groups of the old cluster go.
 * Numbers that hosts may have seen go on from NUMBER_STEP above those of the backup (table number_floor, controller.generation,
 * roster_number), so that they never go backwards. */
void restore_run(struct restore *r);

/* After restore_load. ERR_INVAL: the store's database of this name is corrupt, or differs from `from`. */
int restore_compare(struct dqlite_node *n, const struct backup_db *from, const char *name, struct err *e) MUST_USE;

/* Above everything that the old cluster can have counted since the backup. */
#define NUMBER_STEP "1000000"

/* Tells the watchers of a database that was loaded from another one to reread. */
[[nodiscard]] int restore_interrupt_histories(struct dq_sync *config, struct err *e);

#endif

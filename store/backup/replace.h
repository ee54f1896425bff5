/* Replaces the contents of the running database config with those of a backup, in one transaction. Every function blocks. */
#ifndef STORE_REPLACE_H
#define STORE_REPLACE_H

#include "core/base/str.h"
#include "store/backup/restore_load.h"
#include "store/shim/memory_limit.h"

/* The transaction creates this table with its id, so that the next leader can tell whether it has committed. */
#define REPLACE_RECEIPT      "mha_restore"
#define REPLACE_DROP_RECEIPT "DROP TABLE IF EXISTS " REPLACE_RECEIPT

/* The caller sets `address`, `node`, `tightest_peer` and `keep_grants`, and zeroes the rest. After an error, only replace_done
 * may follow. */
struct replace {
	const char *address; /* of the leader in this process; borrowed */
	struct dqlite_node *node;
	struct memory_of_node tightest_peer;
	restore_keep_grants *keep_grants;
	struct dq_sync *to;
	struct restore_progress progress;
	struct buf tables;     /* the users' tables and views, old and new (store/dq/names.h) */
	bool stores_functions; /* the backup's schema needs STORED_FUNCTIONS_SCHEMA */
	bool has_history;      /* likewise HISTORY_SCHEMA */

	struct buf removed_granted; /* the tables that have privileges, and that the backup lacks */
	struct buf returned_bare;   /* those that come back without the privileges that they have in the backup */
};

/* ERR_EXISTS: the transaction earlier_id has committed. After ERR_OK it never will. */
[[nodiscard]] int replace_begin(struct replace *r, const char *earlier_id, struct err *e);
/* ERR_REFUSED: a node lacks the memory to load or to commit it. */
[[nodiscard]] int replace_load(struct replace *r, const char *path, struct err *e);
/* After an error the outcome is unknown. */
[[nodiscard]] int replace_commit(struct replace *r, const char *id, struct err *e);
/* Rolls back what was not committed. */
void replace_done(struct replace *r);

#endif

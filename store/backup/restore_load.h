/* One database of a backup into an empty database of a running store, through SQL. Blocks. */
#ifndef STORE_RESTORE_LOAD_H
#define STORE_RESTORE_LOAD_H

#include "store/backup/backup_check.h"
#include "store/dq/dq_sync.h"
#include "store/node/node_integrity.h"

#include <stdatomic.h>

/* Read by other threads while it goes on. */
struct restore_progress {
	_Atomic int64_t rows, rows_total;
	atomic_bool is_cancelled; /* set by another thread */
};

/* Schema and rows exactly: rowids, types of every value, sequences, indexes, views, triggers, virtual tables by way of their
 * content tables; foreign keys are not enforced meanwhile. In transactions of some MB. ERR_SQL and ERR_INVAL name the table. */
int restore_load(const struct backup_db *from, struct dq_sync *to, struct restore_progress *p, struct err *e) MUST_USE;

/* Appends the definition of a table or view with the privileges of the definition `present`, which may be NULL, in the place of
 * its own. */
typedef void restore_keep_grants(struct buf *out, const char *sql, const char *present);

/* The tables that were not dropped before restore_load_over, as sets (store/dq/names.h). They keep their indexes. */
struct restore_kept {
	const struct backup_db *present; /* a copy of the store's database */
	const char *compared;            /* rowid tables that are defined as in the backup: only rows that differ are written */
	const char *ignored;
	restore_keep_grants *keep_grants;
	bool returns_grants; /* a table that does not exist at present keeps those of the backup */
};

/* restore_load inside the caller's transaction, which must have begun after RESTORE_LOAD_PRAGMAS. */
#define RESTORE_LOAD_PRAGMAS "PRAGMA foreign_keys = OFF; " NODE_INTEGRITY_VERBATIM
int restore_load_over(const struct backup_db *from, const struct restore_kept *kept, struct dq_sync *to,
                      struct restore_progress *p, struct err *e) MUST_USE;

#endif

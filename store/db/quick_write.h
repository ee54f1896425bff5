/* Short writes on the loop (docs/adr/0060). They change only SQLite's cache. An interrupt rolls the whole transaction back, so
 * in a client's transaction only a statement whose program has no loop is tried. If it fails, it is undone, and dqlite runs it.
 */
#ifndef STORE_QUICK_WRITE_H
#define STORE_QUICK_WRITE_H

#include "store/db/quick.h"
#include "store/db/writer.h"

struct quick_written {
	int code; /* not 0: it failed, and the transaction cannot go on */
	char message[1024];
	uint64_t changes;
	struct effect effect;
};

/* db is from writer_borrow; schema_version differs after every change of the schema. False: nothing has changed; ask dqlite. */
bool quick_write(struct quick_history *h, sqlite3 *db, uint64_t schema_version, const struct writer_stmt *stmt,
                 struct quick_written *ret);

/* For a transaction that can be repeated, between quick_limit and quick_unlimit: any write, until it has taken too many steps.
 * The caller watches its effect under id. If it fails, the transaction may be gone. */
void quick_write_any(sqlite3 *db, const struct writer_stmt *stmt, uint64_t id, struct kept_rows *rows,
                     struct quick_written *ret);

/* One of the store's own statements. False: it failed; ret keeps the first error. */
bool quick_execute(sqlite3 *db, const char *sql, const struct dq_value *params, size_t param_count, struct quick_written *ret);

#endif

/* SQLite's integrity check on a running node's own copy of a database (docs/adr/0053). */
#ifndef STORE_NODE_INTEGRITY_H
#define STORE_NODE_INTEGRITY_H

#include "core/base/err.h"

#include <sqlite3.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define NODE_INTEGRITY_CORRUPT ERR_PROTOCOL

/* Makes a connection read, write and check rows as they are stored, even if an INSERT would refuse them (docs/adr/0078). */
#define NODE_INTEGRITY_VERBATIM "PRAGMA ignore_check_constraints = ON; PRAGMA verbatim_rows = ON"

struct dqlite_node;

/* Blocks. NODE_INTEGRITY_CORRUPT: e has the first finding. Any other error says nothing about the database: for example, the
 * node has not applied min_index yet, or *is_canceled was set. After ERR_OK, *ret_warning has the first finding that is not
 * corruption, or the code ERR_OK. is_canceled and ret_warning may be NULL. */
int node_integrity_check(struct dqlite_node *n, const char *database, uint64_t min_index, const atomic_bool *is_canceled,
                         struct err *ret_warning, struct err *e) MUST_USE;

/* Runs the pragmas on db, then SQLite's check. Errors as above. */
int node_integrity_run(sqlite3 *db, const char *pragmas, struct err *e) MUST_USE;

#endif

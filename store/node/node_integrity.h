/* SQLite's integrity check on a running node's own copy of a database (docs/adr/0053). */
#ifndef STORE_NODE_INTEGRITY_H
#define STORE_NODE_INTEGRITY_H

#include "core/base/err.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define NODE_INTEGRITY_CORRUPT ERR_PROTOCOL

struct dqlite_node;

/* Blocks. NODE_INTEGRITY_CORRUPT: e has the first finding. Any other error says nothing about the database: for example, the
 * node has not applied min_index yet, or *is_canceled was set. is_canceled may be NULL. */
int node_integrity_check(struct dqlite_node *n, const char *database, uint64_t min_index, const atomic_bool *is_canceled,
                         struct err *e) MUST_USE;

/* The query of the check, and whether one of its rows shows corruption. */
#define NODE_INTEGRITY_QUERY "PRAGMA integrity_check(2147483647)"
bool node_integrity_is_finding(const char *row);

#endif

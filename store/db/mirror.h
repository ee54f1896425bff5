/* The node's own copy of a database, for readers who would rather have an old answer than none: it needs no leader and no
 * lease. dqlite answers SQL on the leader only, so the copy is taken whole and kept in memory for a second, or for as
 * long as copying is a small part of the time. Statements run in worker threads. All calls on the one loop. */
#ifndef STORE_MIRROR_H
#define STORE_MIRROR_H

#include "store/dq/dq.h"
#include "store/node/node.h"

#include <uv.h>

struct mirror;
struct mirror_job;

enum mirror_age {
	MIRROR_MONOTONIC, /* nothing older than the node has shown, also before a restart; otherwise MIRROR_NOT_AVAILABLE */
	MIRROR_ANY_AGE
};

#define MIRROR_NOT_AVAILABLE 5 /* the code of a result; SQLITE_BUSY */

struct mirror *mirror_new(uv_loop_t *loop, const struct node *node, const char *database, enum mirror_age age);
void mirror_close(struct mirror *m, void (*done_cb)(void *arg), void *arg); /* nobody may wait any more; waits for what runs */

/* Run a SELECT. sql and params are borrowed until the last answer. The rows come in batches, one in each
 * iteration of the loop. */
struct mirror_job *mirror_run(struct mirror *m, uint32_t schema, const char *sql, const struct dq_value *params,
                              size_t param_count, dq_cb cb, void *arg);
void mirror_pause(struct mirror_job *j, bool is_paused); /* after its first batch: holds the others back */
void mirror_abandon(struct mirror_job *j); /* cb will not come, and what runs is stopped */

#endif

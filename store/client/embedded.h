/* The store in a thread of this process: what mha-stored runs as a program, without its port to other nodes. */
#ifndef CLIENT_EMBEDDED_H
#define CLIENT_EMBEDDED_H

#include "core/config/config.h"
#include "core/base/err.h"
#include "store/raft/raft_status.h"

struct embedded;

/* c: taken, also on failure. Returns when the store answers at the unix socket in c->run_dir and may write. ERR_EXISTS: another
 * process has the directory open; ERR_INVAL: it belongs to a cluster of several nodes. *ret: returned, embedded_stop. */
int embedded_start(struct config *c, struct embedded **ret, struct err *e) MUST_USE;

/* Blocking: when it returns, everything acknowledged is on the disk and the directory is free. NULL is fine. */
void embedded_stop(struct embedded *e);

struct raft_status embedded_status(const struct embedded *m); /* any thread */

/* Both block. A backup's path is absolute; a restore creates the store of c->state_dir. */
int embedded_backup(struct embedded *m, const char *path, struct err *e) MUST_USE;
int embedded_restore(const struct config *c, const char *path, struct err *e) MUST_USE;

/* rebuild_repair for the store of c->state_dir. */
struct buf;
int embedded_repair(const struct config *c, bool is_applied, struct buf *report, struct err *e) MUST_USE;

#endif

/* Row watches (docs/adr/0127-history-and-row-watches.md): CALL mha_watch and mha_unwatch. A node reads each commit's changes
 * from the table's history and encodes them once, for all of its watchers. A watcher is only a place in that history, so a slow
 * one costs no memory. */
#ifndef STORE_FRONTEND_WATCH_H
#define STORE_FRONTEND_WATCH_H

#include "core/base/str.h"

#include <sys/queue.h>

#define WATCH_CHANNEL "mha_rows"

struct change;
struct frontend;
struct session;
struct watch_call;

LIST_HEAD(watch_streams, watch_stream); /* of a node: one for each watched table */
LIST_HEAD(watchers, watcher);           /* of a session */

/* Of the CALL that runs. */
struct watch_request {
	struct watch_call *call; /* allocated with the session's first */
	struct buf query;
};

/* Runs the session's CALL. False: it is none of these procedures. */
[[nodiscard]] bool watch_run(struct session *s);

void watch_end_all(struct session *s);

/* The session may be able to take more: it has written its output, or has finished a statement. */
void watch_resume(struct session *s);

/* A commit, or the loss of some. */
void watch_tell(struct frontend *f, const struct change *c);

#endif

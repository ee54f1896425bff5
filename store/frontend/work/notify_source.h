/* Where changes come from while this node leads: its writers tell every commit. They are passed on once they may be
 * acknowledged (the controller's lease was seen), after what an earlier leader committed and this node has not heard of. */
#ifndef STORE_FRONTEND_NOTIFY_SOURCE_H
#define STORE_FRONTEND_NOTIFY_SOURCE_H

#include "store/frontend/work/database.h"

struct notify_source;

/* The databases are open. */
struct notify_source *notify_source_new(struct works *ws);
void notify_source_stop(struct notify_source *n); /* before the readers close */
void notify_source_free(struct notify_source *n); /* after the writers have closed */

/* The leader or the lease has changed. */
void notify_source_poll(struct notify_source *n);

/* This node leads, and every event that it commits from now on is told. */
bool notify_tells_events(const struct works *ws);

/* --- for the link between nodes --- */

/* Tell the sessions of this node. What they know already (a replay may overlap) is left out. */
void notify_change(struct works *ws, const struct change *c);

/* The last revision and the last event that this node has heard of; 0: none. A link that is made again asks from there on. */
uint64_t notify_last(const struct works *ws);
uint64_t notify_last_event(const struct works *ws);

/* What was told before a watch began counts as told. */
void notify_set_base(struct works *ws, uint64_t revision, uint64_t event);

/* --- for other nodes (feed.h) --- */

typedef void (*notify_tap)(void *arg, const struct change *c);

/* A feed waits to be started. */
void notify_feed_waits(struct works *ws);

/* What was committed after `since`, from the change log, in order; then done. When the log does not reach back that far, the
 * one change is_lost. Not while another one runs for the same arg. */
void notify_replay(struct works *ws, uint64_t since, notify_tap tap, void (*done)(void *arg), void *arg);
void notify_forget_replay(struct works *ws, const void *arg); /* nothing comes any more */

/* Somebody listens to tables: switches the change log on, if this node leads. done (may be NULL) comes
 * when it is on, or cannot be switched on now. */
void notify_watched(struct works *ws, void (*done)(void *arg), void *arg);

#endif

/* LISTEN: who is told of what, on this node. Channels:
 *   "table:<name>", "table:*"  {"rev":N,"table":"vm"} for each commit that wrote the table (docs/watch.md)
 *   mha_event                  each new row of the cluster's events, as JSON
 *   mha_leader                 each change of the leader
 *   mha_rows                   the changed rows of the tables that the session watches (watch.h)
 *   mha_control                the control process of this node alone: what cluster.c wants from it
 * Told as soon as the protocol allows: never inside a transaction, in the order of the revisions. Who takes nothing in is told
 * {"rev":N,"lost":true} in the end: read everything again.
 *
 * The changes come from the writers while this node leads (notify_source.h), else from the leader over a link between nodes. */
#ifndef STORE_FRONTEND_NOTIFY_H
#define STORE_FRONTEND_NOTIFY_H

#include "core/base/str.h"
#include "store/frontend/pg/sqlstate.h"
#include "store/frontend/session/watch.h"

#include <stdbool.h>
#include <stdint.h>

struct change;
struct frontend;
struct session;

#define NOTIFY_LEADER  "mha_leader"
#define NOTIFY_EVENT   "mha_event"
#define NOTIFY_TABLE   "table:"
#define NOTIFY_CONTROL "mha_control"

/* --- the callbacks of struct works_listeners; arg is the front end --- */

void notify_tell(void *arg, const struct change *c);
bool notify_is_watching(const void *arg);
bool notify_has_listeners(const void *arg);

/* --- a session's side --- */

struct listening {
	struct buf channels; /* a set of names */
	struct buf pending;  /* messages that wait for the protocol */
	struct buf sent;     /* the same for notifications of sessions */
	struct buf held;     /* changes that wait for the user's privileges: a revision and a table's name, in turn */
	bool has_leader_news, is_lost;
	struct watchers watchers;
	struct watch_request request;
};

/* Only the store notifies it; the others are channel.h's. */
bool notify_is_reserved(const char *channel);

/* Queue a notification of channel.h. False: the session has too many unread ones. */
bool notify_add(struct session *s, int32_t pid, const char *channel, const char *payload);

/* False with e: there is no such channel. */
bool notify_listen(struct session *s, const char *channel, struct sqlerr *e);
void notify_unlisten(struct session *s, const char *channel); /* NULL: all */

/* Put what the session has not been told yet into its out buffer, unless it is in a transaction. */
void notify_deliver(struct session *s);

/* The session waits for nothing, or has taken in what it was sent: now is the time. */
void notify_idle(struct session *s);

/* Tell the control process. False: it does not listen. */
bool notify_control(struct frontend *f, const char *payload);

/* The privileges on tables have been read: delivers what waited for them, and closes the sessions that listen to a table which
 * they may no longer read. */
void notify_recheck(struct frontend *f);

/* The leader has changed: tell all that listen. */
void notify_leader(struct frontend *f);

#endif

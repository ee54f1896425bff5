/* The way of work to the node that leads, and the leader's side of it. One stream for each pair of nodes, through the front on
 * the raft port, which knows the other node by its certificate; what stands in the frames is in work_frame.h. */
#ifndef STORE_FRONTEND_LINK_H
#define STORE_FRONTEND_LINK_H

#include <stdbool.h>
#include <uv.h>

struct works;
struct database;
struct watch_ask;

/* --- on a node that does not lead --- */

/* Links to who leads no more get a moment to answer, then they are cut: their work is done elsewhere, or its outcome is
 * unknown. */
void link_leader_changed(struct works *ws);
void link_close_all(struct works *ws);

/* The one watch (feed.h): ask the leader for changes. False: there is no way to it now. */
bool link_watch(struct works *ws, const struct watch_ask *a);
bool link_is_watching(const struct works *ws); /* has who leads now been asked? */
void link_ignore(struct works *ws);

/* --- on the node that leads --- */

/* A connection that waits on the listening stream behind the front. */
void guest_accept(struct works *ws, uv_stream_t *server);
void guest_close_all(struct works *ws);

/* The schema of db has changed: nodes that prepare statements for it have to read it again. */
void guest_tell_schema(struct works *ws, const struct database *db);

#endif

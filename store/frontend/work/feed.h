/* The leader's side of a watch: the changes for one other node, whose sessions LISTEN. First what it missed, from the change
 * log, then each one as it is told here; after a change of the leadership the log is read again from the last one that was
 * sent. */
#ifndef STORE_FRONTEND_FEED_H
#define STORE_FRONTEND_FEED_H

#include "store/frontend/work/database.h"

#include <stdbool.h>

struct works;
struct feed;
struct watch_ask;
struct wire;

struct feed *feed_new(struct works *ws, struct wire *wire, const struct watch_ask *a);   /* wire is borrowed */
void feed_free(struct feed *fd);                                                         /* NULL is fine */

/* What was on the wire has been written, and what waited for that is under way. */
void feed_written(struct feed *fd);

/* --- for all of them, from notify_source --- */

bool feed_has_tables(const struct works *ws); /* does a node listen to tables? */
void feed_start(struct works *ws);            /* this node is up to date and its change log is on: who waits may begin */
void feed_start_events(struct works *ws);     /* those who want nothing but events may */
void feed_begin_again(struct works *ws);      /* others may have led meanwhile */
void feed_tell(struct works *ws, const struct change *c);

#endif

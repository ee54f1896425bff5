/* One stream between the front ends of two nodes, behind the raft port's front (front.h): frames of a type, a length and a
 * body. What is put in while a write is under way goes out together with the next. */
#ifndef STORE_FRONTEND_WIRE_H
#define STORE_FRONTEND_WIRE_H

#include "core/base/str.h"
#include "store/frontend/pg/messages.h"

#include <uv.h>

struct wire;

struct wire_events {
	void (*on_frame)(void *arg, struct msg_in *m); /* m is borrowed for the call */
	void (*on_broken)(void *arg);                  /* once, never from inside a call; only wire_close is left */
	void (*on_written)(void *arg);                 /* some of what was queued has left; NULL: nobody wants to know */
};

/* Returned: wire_close. fd is a connected unix socket and is taken. */
struct wire *wire_new(uv_loop_t *loop, int fd, const struct wire_events *events, void *arg);

/* The same for a connection that waits on the listening stream. */
struct wire *wire_accept(uv_loop_t *loop, uv_stream_t *server, const struct wire_events *events, void *arg);

/* Frames go to the end of this buffer (messages.h), then wire_flush. */
struct buf *wire_out(struct wire *w);
void wire_flush(struct wire *w);

size_t wire_queued(const struct wire *w); /* bytes that the other side has not taken yet */
bool wire_is_own(struct wire *w);         /* the other end of the socket is this very process */

void wire_close(struct wire *w); /* frees itself when libuv lets go; NULL is fine */

#endif

/* Frames for other nodes and for this one. A peer that cannot be reached misses the frame; the next heartbeat repeats it. This
 * node receives its own frames in the same order as its peers do, and never from inside a step: outbox_drain delivers them. */
#ifndef NODE_OUTBOX_H
#define NODE_OUTBOX_H

#include "core/link/codec.h"

/* take owns the frame's lists. */
void outbox_start(void (*take)(int node, struct frame *f), void (*take_text)(int node, const char *json, size_t len));
void outbox_send(int node, char *json);                  /* json is taken */
void outbox_send_object(int node, json_t *o);            /* o is taken; one that is not UTF-8 is dropped */
void outbox_send_frame(int node, const struct frame *f); /* a frame for this node hands over its lists */
void outbox_send_peers(const char *json);
void outbox_drain(void);

#endif

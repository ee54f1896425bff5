/* Frames from a peer or from this node itself. */
#ifndef RUN_DELIVER_H
#define RUN_DELIVER_H

#include <stddef.h>

void deliver_start(void);
void deliver(void *arg, const char *peer, const char *json, size_t len); /* a link handler */

#endif

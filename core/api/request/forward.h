/* Requests that another node has to answer. */
#ifndef API_REQUEST_FORWARD_H
#define API_REQUEST_FORWARD_H

#include "core/link/link.h"

#include <jansson.h>

void forward_request(struct http_request *r, int node); /* r is taken: to that node */
void forward_link_down(int node);
void forward_frame(int node, const char *type, const json_t *o); /* a peer's request */
/* Takes any frame of an old peer. If it is a request, its sender is told to upgrade. */
void forward_refuse_old(int node, const json_t *o);

#endif

/* After a revocation is committed, the leader asks every node whether it enforces it, and responds with the ports that have
 * not confirmed that. */
#ifndef API_REVOCATION_H
#define API_REVOCATION_H

#include "core/link/link.h"

#include <jansson.h>

void revocation_frame(int node, const char *type, const json_t *question);

/* Answers r within a few seconds with `response` (taken), to which it adds "unconfirmed" and "warnings". serial is that of the
 * revoked certificate, or "" for an API token. */
void revocation_confirm(struct http_request *r, const char *serial, json_t *response);

/* Appends to the "warnings" of a response. */
void revocation_warn(json_t *response, const char *text);

#endif

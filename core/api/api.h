/* The HTTP API. Functions that take arg are link handlers. */
#ifndef API_API_H
#define API_API_H

#include "core/link/link.h"

void api_start(void); /* before anybody can ask */
void api_request(void *arg, struct http_request *r);
void api_answered(void *arg, const struct http_request *r, int status, const char *body);

#endif

/* A query of the catalog that is too slow for the event loop runs again in a worker thread, on a copy of the shadow. */
#ifndef STORE_FRONTEND_SLOW_QUERY_H
#define STORE_FRONTEND_SLOW_QUERY_H

#include "store/frontend/shadow/shadow.h"

struct session;
struct slow_query;

/* Run the session's operation to its end. facts is copied. */
void slow_query_start(struct session *s, const struct shadow_session *facts);

/* The operation has ended, and no longer wants the result. Harmless for NULL. */
void slow_query_abandon(struct slow_query *q);

#endif

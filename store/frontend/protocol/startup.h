/* From the first byte to ReadyForQuery: encryption requests, the startup packet, who it is. */
#ifndef STORE_FRONTEND_STARTUP_H
#define STORE_FRONTEND_STARTUP_H

#include "store/frontend/pg/messages.h"

struct session;

/* A message before the session is ready. */
void startup_handle(struct session *s, struct msg_in *m);

#endif

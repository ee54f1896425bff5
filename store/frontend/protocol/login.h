/* Who may come in: by the unix socket, by password (SCRAM), or everybody. */
#ifndef STORE_FRONTEND_LOGIN_H
#define STORE_FRONTEND_LOGIN_H

#include "store/frontend/pg/messages.h"

struct session;

/* Find out whether s->user is who is there. welcome comes once when it is, maybe at once; else the session ends. */
void login_start(struct session *s, void (*welcome)(struct session *s));

/* A message of a session in SESSION_LOGIN. */
void login_message(struct session *s, struct msg_in *m);

void login_drop(struct session *s); /* the session ends */

#endif

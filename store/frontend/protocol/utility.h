/* Statements that the session answers itself: SET, SHOW, LISTEN, CALL and their like. */
#ifndef STORE_FRONTEND_UTILITY_H
#define STORE_FRONTEND_UTILITY_H

struct session;

/* Run s->op.in.st (any kind but SQL and the transaction statements); s->op.done ends it. */
void utility_start(struct session *s);

#endif

/* Runs CREATE, ALTER, DROP ROLE, GRANT and REVOKE. */
#ifndef STORE_FRONTEND_ROLE_RUN_H
#define STORE_FRONTEND_ROLE_RUN_H

struct session;

/* Run s->op.in.st; s->op.done ends it. Not part of any transaction: it counts at once. */
void role_run(struct session *s);

#endif

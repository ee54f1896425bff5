/* SET and RESET. */
#ifndef STORE_FRONTEND_SET_H
#define STORE_FRONTEND_SET_H

struct session;

/* Run s->op.in.st, a SET or RESET. */
void set_run(struct session *s);

#endif

/* The simple query protocol: one message, any number of statements, one implicit transaction. */
#ifndef STORE_FRONTEND_SIMPLE_H
#define STORE_FRONTEND_SIMPLE_H

#include "store/frontend/pg/messages.h"
#include "store/frontend/statement/statement.h"

#include <stdbool.h>
#include <stddef.h>

struct session;
struct simple;

void simple_query(struct session *s, struct msg_in *m); /* message Q */
void simple_next(struct session *s);                    /* the next statement of an active query, or its end */
void simple_abort(struct session *s);                   /* after an error: no further statement */
void simple_done(struct simple *q);

/* The statement fails before it has begun, in the call that began it: its RowDescription is taken back. */
void simple_undescribe(struct session *s);

#endif

/* COPY between a table and the client. TO is a query whose rows become lines; FROM becomes INSERTs of many rows each, all in
 * one transaction. */
#ifndef STORE_FRONTEND_COPY_H
#define STORE_FRONTEND_COPY_H

#include <stdbool.h>

struct session;
struct msg_in;

void copy_start(struct session *s);

/* The client's messages belong to a COPY FROM STDIN. */
bool copy_is_reading(const struct session *s);
void copy_take(struct session *s, struct msg_in *m);
void copy_cancel(struct session *s); /* while it reads */

void copy_free(struct session *s);

#endif

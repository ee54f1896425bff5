/* Converts a client's values within a budget: on the event loop, or on a worker thread if they are large. */
#ifndef STORE_FRONTEND_CONVERT_H
#define STORE_FRONTEND_CONVERT_H

#include "store/frontend/pg/sqlstate.h"

#include <stddef.h>

struct session;

/* The session must be busy. `work` reads about so many bytes, touches only the statement's own data, and ends early when the
 * budget is spent. `done` comes once on the loop, maybe immediately; e is nullptr after success. */
void convert_start(struct session *s, size_t bytes, int (*work)(struct session *s, struct sqlerr *e),
                   void (*done)(struct session *s, const struct sqlerr *e));

/* Both wait until `work` has noticed. Canceling calls `done` with 57014, and returns false if nothing is being converted. */
bool convert_cancel(struct session *s);
void convert_drop(struct session *s);

#endif

/* Statements that are told to stop: by statement_timeout, by a CancelRequest. */
#ifndef STORE_FRONTEND_LIMIT_H
#define STORE_FRONTEND_LIMIT_H

#include "store/frontend/pg/sqlstate.h"

struct session;

/* statement_timeout counts from here, unless it counts already; and no more. */
void limit_start(struct session *s);
void limit_stop(struct session *s);

/* Stop what the session is doing for its client, if it is: that fails with 57014 and the text (static). */
void limit_cancel(struct session *s, const char *text);

/* What the client is told when its statement was stopped: not what the stop looked like from inside. Returns e or own. */
const struct sqlerr *limit_explain(const struct session *s, const struct sqlerr *e, struct sqlerr *own);

#endif

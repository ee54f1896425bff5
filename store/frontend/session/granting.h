/* The session's part of GRANT and REVOKE on tables: it looks the users up, and records the first use and the audit entry. */
#ifndef STORE_FRONTEND_GRANTING_H
#define STORE_FRONTEND_GRANTING_H

#include "store/frontend/pg/sqlstate.h"

struct session;

/* For the session's operation, which has passed right_check(). Unless the operation fails or ends first, `run` comes once and
 * later, with op.sql set. */
void granting_start(struct session *s, void (*run)(struct session *s, const struct sqlerr *e));

#endif

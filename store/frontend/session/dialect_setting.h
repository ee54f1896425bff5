/* The settings mha.dialect, mha.protect_tables and default_transaction_isolation: a session's own value, else its role's, else
 * the database's. The last two are stored in the system database and read once, when the session first needs them. */
#ifndef STORE_FRONTEND_DIALECT_SETTING_H
#define STORE_FRONTEND_DIALECT_SETTING_H

#include "store/frontend/pg/sqlstate.h"

struct session;

bool dialect_is_postgresql(const struct session *s);

/* False: dialect_load() has to run first. */
bool dialect_is_known(const struct session *s);

/* cb comes once, later. The session must be busy. */
void dialect_load(struct session *s, void (*cb)(struct session *s, const struct sqlerr *e));

/* Run ALTER DATABASE or ALTER ROLE with SET or RESET. */
void dialect_alter(struct session *s);

#endif

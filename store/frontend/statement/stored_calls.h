/* Triggers and defaults run on the leader, without a session. SQLite compiles them only with the write that uses them, so one
 * that asks for the session would be accepted, and then break every such write. */
#ifndef STORE_FRONTEND_STORED_CALLS_H
#define STORE_FRONTEND_STORED_CALLS_H

#include "store/frontend/statement/statement.h"

/* 0A000: st, a schema change in SQLite's notation, would store such a trigger or default. */
[[nodiscard]] int stored_calls_check(struct shadow *sh, const struct statement *st, struct sqlerr *e);

#endif

/* ALTER TABLE ... ENABLE HISTORY and DISABLE HISTORY. The leader keeps a history in step with other changes of its table
 * (store/shim/history.h). */
#ifndef STORE_FRONTEND_HISTORY_SWITCH_H
#define STORE_FRONTEND_HISTORY_SWITCH_H

#include "store/frontend/ddl/planner.h"

/* The planner is behind these words. */
[[nodiscard]] int history_switch_enable(struct planner *p, json_t *table);
[[nodiscard]] int history_switch_disable(struct planner *p, json_t *table);

/* A statement that writes these tables (store/dq/names.h) needs an author: one of them has a history, or is one. */
[[nodiscard]] bool history_switch_is_on(const struct shadow *sh, const char *tables);

/* Lets histories show values by their PostgreSQL types; more than once is harmless. */
void history_switch_install(void);

#endif

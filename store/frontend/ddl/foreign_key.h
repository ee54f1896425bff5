/* Foreign keys that a statement adds, and the checks of those whose rows it touches. */
#ifndef STORE_FRONTEND_FOREIGN_KEY_H
#define STORE_FRONTEND_FOREIGN_KEY_H

#include "store/frontend/ddl/planner.h"

/* Check what SQLite would notice only at the first write, and write the part's text. */
[[nodiscard]] int foreign_key_define(struct planner *p, json_t *table, json_t *part);

/* The column has a new type and new values: the foreign keys on both of its sides are checked again. */
void foreign_key_note_changed(struct planner *p, json_t *table, const char *column);

/* SET DEFAULT needs a constant default, and two foreign keys of a column must not act differently. Only new foreign keys and
 * defaults ("is_new") are checked. */
[[nodiscard]] int foreign_key_check_actions(struct planner *p, const json_t *table);

/* Add the steps that check the table's new and changed foreign keys. They follow all other steps. An error if a
 * changed column can no longer be compared with the other side. */
[[nodiscard]] int foreign_key_add_checks(struct planner *p, const json_t *table);

#endif

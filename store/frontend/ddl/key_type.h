/* The types that a primary, unique or foreign key can have. SQLite compares the stored forms, so two values that PostgreSQL
 * takes for equal must be stored alike: "1 day" and "24:00:00" are not. Only the postgresql dialect asks for that, and only
 * of a key that is new or changes its type. */
#ifndef STORE_FRONTEND_KEY_TYPE_H
#define STORE_FRONTEND_KEY_TYPE_H

#include "store/frontend/ddl/planner.h"

[[nodiscard]] int key_type_check_column(struct planner *p, const json_t *column);

/* expr is in PostgreSQL's notation, and the table exists. */
[[nodiscard]] int key_type_check_expression(struct planner *p, const json_t *table, const char *expr);

#endif

/* A stored translation holds for the types that it was made for. When they change, it is made again or the change is refused.
 */
#ifndef STORE_FRONTEND_RETYPE_H
#define STORE_FRONTEND_RETYPE_H

#include "store/frontend/ddl/planner.h"

[[nodiscard]] bool retype_is_same(struct sqltype a, struct sqltype b); /* with their modifiers */

/* Columns of the table have other types than in `before`. An index that changes is dropped, and its new text is added to the
 * table's member "new_indexes". */
[[nodiscard]] int retype_table(struct planner *p, json_t *table, const json_t *before);

/* sql is about to replace the view. */
[[nodiscard]] int retype_check_view(struct planner *p, const char *view, const char *sql);

#endif

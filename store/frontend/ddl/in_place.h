/* Changes that may leave every stored row as it is. Whether they do depends on the rows, so the leader decides (script.h). */
#ifndef STORE_FRONTEND_IN_PLACE_H
#define STORE_FRONTEND_IN_PLACE_H

#include "store/frontend/ddl/planner.h"

/* The shortcut around the rebuild of a changed table, without "skip"; borrowed. NULL: the table has to be rebuilt. object is
 * the planner's, and unsettled a copy of its definition from before identity_settle(). */
json_t *in_place_shortcut(struct planner *p, const json_t *object, json_t *unsettled);

#endif

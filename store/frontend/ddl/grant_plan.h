/* GRANT and REVOKE on tables. The plan has no steps, since only the session can look up the users. Its member `grant` is the
 * argument of mha_grant (script.h), with "users", their names, in the place of "ids". */
#ifndef STORE_FRONTEND_GRANT_PLAN_H
#define STORE_FRONTEND_GRANT_PLAN_H

#include "store/frontend/ddl/planner.h"

/* The name of CURRENT_USER among the users. */
#define GRANT_PLAN_SELF ""

[[nodiscard]] int grant_plan_grant(struct planner *p);
[[nodiscard]] int grant_plan_revoke(struct planner *p);

#endif

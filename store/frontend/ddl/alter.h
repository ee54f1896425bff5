/* ALTER. Each function starts behind the statement's first words. */
#ifndef STORE_FRONTEND_ALTER_H
#define STORE_FRONTEND_ALTER_H

#include "store/frontend/ddl/planner.h"

int alter_table(struct planner *p) MUST_USE;
int alter_index(struct planner *p) MUST_USE;
int alter_view(struct planner *p) MUST_USE;
int alter_schema(struct planner *p) MUST_USE;

#endif

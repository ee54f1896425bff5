/* CREATE, ALTER and DROP TYPE, for enums (pg/enum_type.h). */
#ifndef STORE_FRONTEND_ENUMS_H
#define STORE_FRONTEND_ENUMS_H

#include "store/frontend/ddl/planner.h"

int enums_create(struct planner *p) MUST_USE;
int enums_alter(struct planner *p) MUST_USE;
int enums_drop(struct planner *p) MUST_USE;

#endif

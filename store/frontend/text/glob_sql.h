/* The store's GLOB can be interrupted (shim/like.h), but SQLite's planner derives a range only from its own. */
#ifndef STORE_FRONTEND_GLOB_SQL_H
#define STORE_FRONTEND_GLOB_SQL_H

#include "core/base/str.h"

/* Append "(column GLOB pattern)" in a form that an index can answer. Both are SQL that may be repeated. The column must have
 * text affinity, so that the range leaves out no match. */
void glob_sql_put(struct buf *out, const char *column, const char *pattern);

#endif

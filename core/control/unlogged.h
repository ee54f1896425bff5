/* A primary that has lost its log may have acknowledged commits that exist nowhere else (ADR 0089). The group's record says so
 * from the first report on, because that host may fail next. */
#ifndef CONTROL_UNLOGGED_H
#define CONTROL_UNLOGGED_H

#include "core/control/facts.h"

/* F_UNLOGGED and F_ONLY_COPY. */
fact_set unlogged_facts(const struct ctl *c, const struct group *g);

/* The primary reports a loss that the record does not have yet. */
bool unlogged_is_new(const struct group *g);

/* The replica has not been reinitialized since the primary lost its log. */
bool unlogged_is_missing_on(const struct group *g, int node);

#endif

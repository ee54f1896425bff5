/* Operators restore, upgrade, stop, start, remove and create groups, beside each other, the other commands and the faults.
 * Invariant: a group serves its old data or the requested data, and the job's result says which. */
#ifndef SIM_LIFECYCLE_H
#define SIM_LIFECYCLE_H

#include "core/jobs/data/repo_state.h"
#include "tests/sim/world.h"

/* Whether the run with this seed generates these commands. */
bool lifecycle_is_in(uint64_t seed);
void lifecycle_start(struct world *w);

/* To the latest state; node: NODE_NONE for any. These need backups_start, and do nothing if no controller accepts them. */
void lifecycle_restore(struct world *w, int group, int node);
void lifecycle_upgrade(struct world *w, int group);
void lifecycle_cancel(struct world *w, int group);
/* Of the last restore or upgrade, as stored. */
enum job_result lifecycle_result(int group);

/* Pursues the goal under any controller. A removed group is created again. */
void lifecycle_ask(struct world *w, int group, enum goal_kind kind);
bool lifecycle_is_asking(int group);
/* It has neither its data nor a backup. */
bool lifecycle_is_lost(struct world *w, int group);

/* The state of the group's jobs has been stored. */
void lifecycle_saved(struct world *w, int group, const struct repo_state *state);
/* The store is about to apply the decision. */
void lifecycle_committed(struct world *w, int group, const struct commit *c);
void lifecycle_check(struct world *w, int group);

#endif

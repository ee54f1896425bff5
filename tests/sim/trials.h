/* Lasting faults, one set at a time on a healthy cluster: hosts that stay down, hooks that go on refusing, operations that
 * never end. Each trial has an outcome that must be reached before anything is repaired. */
#ifndef SIM_TRIALS_H
#define SIM_TRIALS_H

#include "tests/sim/world.h"

void trials_start(struct world *w);

/* The store has committed this decision for the first group. */
void trials_committed(struct world *w, const struct commit *c);

/* The controller has answered an operator's command. */
void trials_answered(struct world *w, const struct action *reply);

/* The controller on node has made a decision, which is not committed yet. */
void trials_decided(struct world *w, int node, const struct commit *c);

#endif

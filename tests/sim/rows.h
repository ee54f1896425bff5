/* The groups' rows in the store, as the product writes and reads them (core/leader/state_rows.h). w->store.rec is what they
 * say, together with the operators' settings. Other transactions than decisions are modelled as changes of w->store.rec. */
#ifndef SIM_ROWS_H
#define SIM_ROWS_H

#include "tests/sim/world.h"

/* A run begins with an empty store. */
void rows_start(const struct world *w);

/* Writes the rows of a commit and reads w->store.rec from them. before: the record that its controller had. It is a violation
 * if the next controller would read anything other than k->record. */
void rows_commit(struct world *w, int group, const struct group_record *before, const struct commit *k);

/* Reads w->store.rec for a new controller. */
void rows_load(struct world *w, int group);

#endif

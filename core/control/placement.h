/* Decides on which node the leader should run. */
#ifndef CONTROL_PLACEMENT_H
#define CONTROL_PLACEMENT_H

#include "core/control/state.h"

/* Adds ACTION_TRANSFER if another node is the better place. */
void placement_emit(struct ctl *c, struct update *u);

#endif

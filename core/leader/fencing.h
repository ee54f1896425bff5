/* The command that ends another host. */
#ifndef LEADER_FENCING_H
#define LEADER_FENCING_H

#include "core/control/control.h"

enum fence_mode fencing_mode(int node);
void fencing_begin(int node); /* the controller hears how it ended */
void fencing_tick(void);
void fencing_stop(void);

#endif

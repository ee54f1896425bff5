/* The first group's primary loses its log, as MariaDB can, and acknowledges a commit that no replica receives. */
#ifndef SIM_LOST_LOG_H
#define SIM_LOST_LOG_H

#include "tests/sim/world.h"

enum log_loss_kind {
	LOSS_WHILE_PAUSED,
	LOSS_IN_CHECKPOINT,  /* its host then fails while its server is being stopped */
	LOSS_WHILE_STOPPING, /* its host then fails during its promotion */
	LOSS_IN_PROMOTION,
	LOSS_KINDS
};

/* The group must be healthy. All faults end within 15 s. */
void lost_log_begin(struct world *w, enum log_loss_kind kind);

#endif

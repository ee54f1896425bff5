/* High-water marks: the furthest durable position that each instance has reported. An instance that has replayed its whole log
 * and is still behind its mark runs on a disk that was rolled back, usually by restoring a snapshot (ADR 0029). */
#ifndef CONTROL_MARKS_H
#define CONTROL_MARKS_H

#include "core/control/state.h"

/* Raises the marks from the latest reports and detects rolled-back instances. Call before the group's rules are evaluated. */
void marks_update(const struct ctl *c, struct group *g);

/* Forgets the positions of all instances: an operator has accepted the loss of data, or the group is created. */
void marks_reset(struct mark marks[MAX_NODES]);

/* True while the instance lacks data that it once had on disk. It may still be replaying its log. */
bool marks_is_behind(const struct group *g, int node);

/* The position that the primary must have reached before it is promoted. */
struct log_position marks_floor(const struct group *g);

/* Adds an event for each newly detected rollback. */
void marks_emit(const struct ctl *c, struct group *g, struct update *u);

#endif

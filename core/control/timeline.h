/* Chooses the timeline that a promotion begins. Two promotions must never begin the same one, and backup tools expect
 * consecutive numbers. A number is skipped only if a primary may have begun it and the new primary has not followed it there.
 */
#ifndef CONTROL_TIMELINE_H
#define CONTROL_TIMELINE_H

#include "core/control/state.h"

/* The highest timeline that any instance has reported. */
uint32_t timeline_newest(const struct ctl *c, const struct group *g);

/* Sets next->timeline for the promotion of next->primary, and notes whether that skips a number. */
void timeline_assign(const struct ctl *c, const struct group *g, struct group_record *next);

/* The primary is up: records a skip, or takes back the number that a direct restart did not use. */
void timeline_confirm(const struct ctl *c, const struct group *g, struct group_record *next);

/* Adds the event for a skipped number, once its commit is done. */
void timeline_emit(const struct ctl *c, struct group *g, struct update *u);

#endif

/* A group's history id changes whenever its data may have gone back. Positions of different histories cannot be compared
 * (ADR 0057). */
#ifndef CONTROL_HISTORY_ID_H
#define CONTROL_HISTORY_ID_H

#include "core/control/state.h"

/* Higher than every id that the group or one of its copies has had. */
uint64_t history_id_next(const struct ctl *c, const struct group *g);

/* The same for a restored copy, whose id the group's record lacks until the switch. Only these ids are odd, so that a history
 * that begins meanwhile has another. */
uint64_t history_id_for_copy(const struct ctl *c, const struct group *g);

/* Begins a new history with the data of next->primary. The same commit must reset the marks. */
void history_id_begin(const struct group *g, uint64_t id, struct group_record *next);

/* False if the group or the instance has no id, as with an earlier release. */
bool history_id_is_other(const struct group *g, int node);

/* Data that a restore has replaced is not a candidate, and can be copied for an undo only while its server is stopped. So it is
 * not started to report its position, and nothing may wait for that. */
bool history_id_stays_stopped(const struct group *g, int node);

/* Whether a restore has followed the instance's history, even if the group has been created again since. */
bool history_id_precedes_restore(const struct group *g, int node);

/* Finds replicas that are ahead of their running primary. Whatever their id, they have another history until they rejoin. */
void history_id_watch(struct ctl *c, struct group *g);

#endif

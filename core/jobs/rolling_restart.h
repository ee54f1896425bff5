/* Rolling restarts of groups, carried out: core/control/model/rolling.c decides, the store keeps what is left for the next
 * controller. */
#ifndef RUN_ROLLING_RESTART_H
#define RUN_ROLLING_RESTART_H

#include "core/base/str.h"
#include "core/control/model/names.h"

#include <jansson.h>
#include <stdbool.h>

void restarts_tick(void);

/* This node has become the controller. */
void restarts_begin(const json_t *records);

/* A restart of these nodes has been committed to the store. It begins at this time of the wall clock, which may be yet to come.
 */
void restarts_add(const char *group, int64_t started_at, node_set nodes);
bool restarts_is_running(const char *group);
int64_t restarts_planned_ms(const char *group); /* one whose time is yet to come; 0: none */

/* The group in this place of the controller is steady, and every instance runs and receives. */
bool restarts_is_whole(size_t index);

/* Forget a planned one; b gets the statement that tells the store. */
void restarts_cancel(const char *group, struct buf *b);

/* The last one of a group: {"started_at", "left", "result", "text"}, or null. result: "", "ok", or why it failed. */
json_t *restarts_json(const char *group);

#endif

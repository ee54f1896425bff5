/* Rolling restarts of groups, carried out: core/control/rolling.c decides, the store keeps what is left for the next
 * controller. */
#ifndef RUN_ROLLING_RESTART_H
#define RUN_ROLLING_RESTART_H

#include "core/base/str.h"
#include "core/control/control.h"

#include <jansson.h>
#include <stdbool.h>

struct control;
struct restarts;

struct restarts *restarts_new(struct control *c);
void restarts_free(struct restarts *s);
void restarts_tick(struct control *c);

/* This node has become the controller. */
void restarts_begin(struct control *c);

/* A restart of these nodes has been committed to the store. It begins at this time of the wall clock, which may be yet to come.
 */
void restarts_add(struct control *c, const char *group, int64_t started_at, node_set nodes);
bool restarts_is_running(const struct control *c, const char *group);
int64_t restarts_planned_ms(const struct control *c, const char *group); /* one whose time is yet to come; 0: none */

/* The group in this place of the controller is steady, and every instance runs and receives. */
bool restarts_is_whole(const struct control *c, size_t index);

/* Forget a planned one; b gets the statement that tells the store. */
void restarts_cancel(struct control *c, const char *group, struct buf *b);

/* An answer of the machine's; false: it was not ours. */
bool restarts_reply(struct control *c, const struct action *a);

/* The last one of a group: {"started_at", "left", "result", "text"}, or null. result: "", "ok", or why it failed. */
json_t *restarts_json(const struct control *c, const char *group);

#endif

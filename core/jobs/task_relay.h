/* Connects this node's task workers (core/ipc/task_msg.h) with the controller and with each other. Every frame has "group",
 * "lane" and the task's "id". The group "" is the store, which has only backups.
 *
 *   task-run     controller: start a worker, or keep it; repeated, because the worker is ended without it
 *   task-end     controller: end the worker
 *   task-send    any node: "body" is for the worker
 *   worker       to the controller: the "state" is "up" or "lost"; "body" is from the worker
 *
 * A group's worker in LANE_BACKUP_JOB needs nothing after its order. Its last report is repeated for each task-run, even after
 * its end, so it outlasts a broken link, and the next controller can adopt it. */
#ifndef HOST_TASK_RELAY_H
#define HOST_TASK_RELAY_H

#include "core/jobs/runner/lanes.h"

#include <jansson.h>

void task_relay_frame(int node, const char *type, const json_t *frame);
/* Frames to or from this node may have been lost, so the workers that talk to it are ended. */
void task_relay_link_down(int node);
void task_relay_tick(void);

#endif

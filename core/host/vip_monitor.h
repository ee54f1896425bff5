/* Keeps this node's VIP reports (core/control/vip_report.h) from what mha-vipd says and what the probes find, and records an
 * event when the node's ability to serve a VIP changes. */
#ifndef RUN_VIP_MONITOR_H
#define RUN_VIP_MONITOR_H

#include "core/ipc/vip_msg.h"
#include "core/control/vip_report.h"

struct control;
struct vip_monitor;

/* c is borrowed. */
struct vip_monitor *vip_monitor_new(struct control *c);
void vip_monitor_free(struct vip_monitor *m);
void vip_monitor_tick(struct vip_monitor *m);

/* For the next heartbeat. Borrowed; NULL while mha-vipd has not reported yet. */
const struct vip_reports *vip_monitor_reports(const struct vip_monitor *m);

void vip_monitor_connected(struct vip_monitor *m);
void vip_monitor_exited(struct vip_monitor *m, const char *cause); /* as the supervisor reports it */

/* Pass every message from mha-vipd. True if it concerns the monitor only. */
bool vip_monitor_take(struct vip_monitor *m, const struct vip_msg *msg);

#endif

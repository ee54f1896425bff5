/* Keeps this node's VIP reports (core/control/model/vip_report.h) from what mha-vipd says and what the probes find, and records
 * an event when the node's ability to serve a VIP changes. */
#ifndef RUN_VIP_MONITOR_H
#define RUN_VIP_MONITOR_H

#include "core/control/model/vip_report.h"
#include "core/ipc/vip_msg.h"

void vip_monitor_start(void);
void vip_monitor_tick(void);

/* For the next heartbeat. Borrowed; NULL while mha-vipd has not reported yet. */
const struct vip_reports *vip_monitor_reports(void);

/* Sets `unchecked` for the addresses of a lease request that this node is not taking over from a member. */
void vip_monitor_mark_unchecked(struct vip_msg *lease);

void vip_monitor_connected(void);
void vip_monitor_exited(const char *cause); /* as the supervisor reports it */

/* Pass every message from mha-vipd. True if it concerns the monitor only. */
bool vip_monitor_take(const struct vip_msg *msg);

#endif

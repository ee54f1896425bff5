/* This node's probes of one VIP, in rounds. A round sends a TCP SYN to the holder's port. After a failure the next round also
 * asks for the address by ARP and probes the other nodes' own addresses on the client network, to find out where the fault is.
 */
#ifndef RUN_VIP_PROBE_H
#define RUN_VIP_PROBE_H

#include "core/control/model/vip_report.h"
#include "core/ipc/vip_msg.h"

/* Starts as zeros. */
struct vip_probe {
	struct syn_probe *port, *links[MAX_NODES];
	bool has_failed; /* the round before this one */
	uint32_t arp_seq;
	enum { ARP_UNKNOWN, ARP_ANSWERED, ARP_UNANSWERED } arp;
};

/* Put the results of the last round into the report, and start the next round. */
void vip_probe_round(struct vip_probe *p, struct vip_report *report);

/* True if the message from mha-vipd was the answer to this probe's ARP request. */
bool vip_probe_take_reply(struct vip_probe *p, const struct vip_msg *m);

/* Cancel the round in progress. */
void vip_probe_done(struct vip_probe *p);

#endif

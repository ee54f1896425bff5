/* Tells the control process the state of each VIP and its interface whenever it changes (VIP_WATCH, VIP_STATE). */
#ifndef VIPD_WATCH_H
#define VIPD_WATCH_H

#include "vipd/lease.h"
#include "vipd/netlink.h"
#include "vipd/protocol.h"

struct watch {
	const struct lease_table *leases; /* all three are borrowed */
	const struct netlink *net;
	struct protocol *protocol;
	uint32_t addresses[ALLOW_MAX_VIPS]; /* set by the caller: VIP_F_HELD, VIP_F_FAILED, or 0 if it is not leased */
	uint32_t subscriber;                /* the connection's number; 0: none */
	uint32_t sent[ALLOW_MAX_VIPS];
};

/* The current connection gets every state with the next watch_send_changes. */
void watch_subscribe(struct watch *w);
/* The same for the existing subscriber, after an interface's name has changed. */
void watch_resend(struct watch *w);

/* Call before the VIP's slot is given up. */
void watch_forget(struct watch *w, unsigned vip);

/* A message that cannot be sent is tried again with the next call. */
void watch_send_changes(struct watch *w);

#endif

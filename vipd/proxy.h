/* Recognizes proxy ARP. A proxy answers for any address, so it also answers for decoys: addresses far from the VIP. */
#ifndef VIPD_PROXY_H
#define VIPD_PROXY_H

#include "vipd/allow.h"

#define PROXY_DECOYS   3
#define PROXY_SUSPECTS 8

/* The machines that have answered for one VIP. Starts as zeros. */
struct proxy_test {
	struct proxy_suspect {
		uint8_t mac[6];
		uint8_t decoys; /* bit i: it has answered for decoy i */
	} suspects[PROXY_SUSPECTS];
	unsigned next;
};

/* Decoy i of an IPv4 VIP. */
struct vip_addr proxy_decoy(const struct allow *a, unsigned vip, unsigned i);

/* Records that mac has answered for addr, if that is the VIP or one of its decoys. */
void proxy_hear(struct proxy_test *t, const struct allow *a, unsigned vip, struct vip_addr addr, const uint8_t mac[6]);

/* Whether mac has answered for most decoys, or is listed in vip.allow. */
bool proxy_is_known(const struct proxy_test *t, const struct allow *a, const uint8_t mac[6]);

#endif

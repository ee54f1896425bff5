/* What this host does about other machines that claim its VIPs. It yields to a successor, defends a VIP against all others, and
 * refuses traffic for one that has left until it hears the next holder (docs/adr/0094-a-resumed-guest-yields.md). */
#ifndef VIPD_RIVALS_H
#define VIPD_RIVALS_H

#include "vipd/conflict.h"
#include "vipd/nft.h"

struct rivals {
	struct lease_table *leases; /* all four are borrowed */
	struct nft *nft;
	struct announce *announce;
	struct conflict *conflict;
	/* Logs the text, and sends it to the control process. */
	void (*tell)(const struct lease *l, int vip, uint32_t flags, const uint8_t *mac, const char *text);
	int64_t refusing_until_ns[ALLOW_MAX_VIPS]; /* it was leased here, and no other holder has been heard since */
	int64_t reported_ns[ALLOW_MAX_VIPS];       /* the last conflict */
	int64_t probed_ns;                         /* for the held VIPs */
};

/* The fence has been opened for these VIPs until the deadline. */
void rivals_note_lease(struct rivals *r, uint32_t vips, int64_t deadline_ns);

/* May block leases and reset their clients. */
void rivals_hear_claim(struct rivals *r, unsigned vip, const uint8_t mac[6], struct vip_tenure claim);
void rivals_hear_probe(struct rivals *r, unsigned vip, struct vip_tenure tenure);

/* Call it every second. The answers arrive as claims. */
void rivals_probe(struct rivals *r);

#endif

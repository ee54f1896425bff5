/* Who else answers for one of our addresses: a watch on ARP packets whose sender address is a VIP and whose MAC is not ours
 * (filtered in the kernel), the same for IPv6 neighbor discovery, and probes that ask actively. */
#ifndef VIPD_CONFLICT_H
#define VIPD_CONFLICT_H

#include "core/ipc/vip_msg.h"
#include "vipd/announce.h"
#include "vipd/proxy.h"

#define CONFLICT_MAX_PROBES 8 /* of CONFLICT_ANYBODY */
#define CONFLICT_SLOTS      (CONFLICT_MAX_PROBES + ALLOW_MAX_VIPS)

/* Whose answer a probe looks for. */
enum conflict_kind {
	CONFLICT_ANYBODY,
	CONFLICT_OWNER /* a machine that has the address: neither a proxy nor another interface of this host */
};

/* mac is NULL when nobody answered. */
typedef void (*conflict_probe_cb)(void *ctx, uint64_t tag, unsigned vip, const uint8_t *mac);

struct conflict_probe {
	struct conflict *owner;
	enum conflict_kind kind;
	bool is_running, is_answered;
	uint8_t mac[6]; /* the most suspicious answer so far */
	unsigned vip;
	unsigned sent;
	uint64_t tag;
	struct loop_timer timer;
};

struct conflict_port {
	struct conflict *owner;
	const struct netlink_link *link;
	struct loop_io arp, discovery;
};

struct conflict {
	const struct allow *allow;
	struct announce *announce;
	struct netlink *net;
	/* Called for each packet in which a MAC that is not a known proxy claims the address. May be NULL. */
	void (*seen)(void *ctx, unsigned vip, const uint8_t mac[6], struct vip_tenure tenure);
	/* Called for each probe of a former or present holder. May be NULL. */
	void (*asked)(void *ctx, unsigned vip, struct vip_tenure tenure);
	conflict_probe_cb probed;
	void *ctx;
	struct conflict_port ports[ALLOW_MAX_VIPS];
	unsigned port_count;
	struct conflict_probe probes[CONFLICT_SLOTS];
	struct proxy_test proxies[ALLOW_MAX_VIPS];
	unsigned own_mac_checks; /* the caller resets it every second */
};

/* announce and net are borrowed; the callbacks and ctx are to be set by the caller. */
int conflict_open(struct conflict *c, struct announce *announce, struct netlink *net, struct loop *loop,
                  struct err *e) MUST_USE;
void conflict_close(struct conflict *c);

/* The interface has another index or MAC now. */
int conflict_rebind(struct conflict *c, const struct netlink_link *link, struct err *e) MUST_USE;

/* Linux answers ARP on every interface that is on the network, and clients reach this host by any of them. */
bool conflict_is_own_mac(struct conflict *c, const uint8_t mac[6]);

/* Ask three times, 50 ms apart; probed() is called once with the tag, 50 ms after the last question. The first answer ends a
 * probe for anybody, and makes one for the owner ask three more times, together with the decoys. */
int conflict_probe(struct conflict *c, unsigned vip, enum conflict_kind kind, uint64_t tag, struct err *e) MUST_USE;

#endif

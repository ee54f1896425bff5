#include "vipd/conflict.h"

#include "core/base/clock.h"
#include "vipd/packet.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <netinet/icmp6.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define PROBES        3
#define PROBE_WAIT_MS 50
/* Packets per round: a flood of ARP must not keep the loop from its timers. */
#define MAX_READS 64
#define OWN_MAC_CHECKS 64

#define OFF_SENDER_MAC  8
#define OFF_SENDER_ADDR 14
#define OFF_TARGET_ADDR 24

#define ACCEPT BPF_STMT(BPF_RET | BPF_K, 0xffff)
#define IGNORE BPF_STMT(BPF_RET | BPF_K, 0)

static bool is_on_link(const struct allow_vip *vip, const struct conflict_port *p, int family)
{
	return &p->owner->ports[vip->link] == p && vip_addr_family(vip->addr) == family;
}

/* "it is a probe, answers one, or its sender address is a VIP of this interface, and the sender's MAC is not ours" as a socket
 * filter. Returns its length. */
static unsigned short build_filter(const struct allow *a, const struct conflict_port *p, struct sock_filter *f)
{
	const struct netlink_link *link = p->link;
	uint32_t mac_high =
	        (uint32_t)link->mac[0] << 24 | (uint32_t)link->mac[1] << 16 | (uint32_t)link->mac[2] << 8 | link->mac[3];
	uint32_t mac_low = (uint32_t)link->mac[4] << 8 | link->mac[5];
	unsigned short n = 0;
	unsigned i;

	f[n++] = (struct sock_filter)BPF_STMT(BPF_LD | BPF_W | BPF_ABS, OFF_TARGET_ADDR);
	f[n++] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 0, 0, 1);
	f[n++] = (struct sock_filter)BPF_STMT(BPF_JMP | BPF_JA, 0);
	f[n++] = (struct sock_filter)BPF_STMT(BPF_LD | BPF_W | BPF_ABS, OFF_SENDER_ADDR);
	f[n++] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 0, 0, 1);
	f[n++] = (struct sock_filter)BPF_STMT(BPF_JMP | BPF_JA, 0);
	for (i = 0; i < a->vip_count; i++) {
		uint32_t v4;

		if (!is_on_link(&a->vips[i], p, AF_INET))
			continue;
		memcpy(&v4, vip_addr_bytes(&a->vips[i].addr), sizeof v4);
		/* Equal: on to the JA, which leaves the list; else over it to the next comparison. */
		f[n++] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ntohl(v4), 0, 1);
		f[n++] = (struct sock_filter)BPF_STMT(BPF_JMP | BPF_JA, 0);
	}
	f[n++] = (struct sock_filter)IGNORE;
	/* Every JA above jumps here, over the rest of the list. */
	for (i = 1; i < n; i++)
		if (f[i].code == (BPF_JMP | BPF_JA))
			f[i].k = n - i - 1;
	f[n++] = (struct sock_filter)BPF_STMT(BPF_LD | BPF_W | BPF_ABS, OFF_SENDER_MAC);
	f[n++] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, mac_high, 0, 3);
	f[n++] = (struct sock_filter)BPF_STMT(BPF_LD | BPF_H | BPF_ABS, OFF_SENDER_MAC + 4);
	f[n++] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, mac_low, 0, 1);
	f[n++] = (struct sock_filter)IGNORE;
	f[n++] = (struct sock_filter)ACCEPT;
	return n;
}

/* False with errno set. */
static bool bind_socket(int fd, const struct netlink_link *link, uint16_t protocol, const struct sock_fprog *program)
{
	struct sockaddr_ll at = {.sll_family = AF_PACKET, .sll_protocol = htons(protocol), .sll_ifindex = link->index};

	/* Without the interface the socket hears nothing until conflict_rebind. */
	return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, program, sizeof *program) == 0 &&
	       (link->index == 0 || bind(fd, (struct sockaddr *)&at, sizeof at) == 0);
}

static int bind_port(struct conflict_port *p, struct err *e)
{
	const struct allow *a = p->owner->allow;
	struct sock_filter arp[2 * ALLOW_MAX_VIPS + 13];
	struct sock_filter discovery[] = {
	        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, PACKET_OFF_NEXT),
	        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, IPPROTO_ICMPV6, 0, 4),
	        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, PACKET_OFF_PAYLOAD),
	        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ND_NEIGHBOR_ADVERT, 1, 0),
	        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ND_NEIGHBOR_SOLICIT, 0, 1),
	        ACCEPT,
	        IGNORE,
	};
	struct sock_fprog program = {sizeof discovery / sizeof discovery[0], discovery};
	bool has_ipv6 = false;

	if (!bind_socket(p->arp.fd, p->link, ETH_P_ARP, &(struct sock_fprog){build_filter(a, p, arp), arp}))
		return err_sys(e, errno, "could not monitor ARP on %s", p->link->name);
	for (unsigned i = 0; i < a->vip_count; i++)
		has_ipv6 |= is_on_link(&a->vips[i], p, AF_INET6);
	if (has_ipv6 && !bind_socket(p->discovery.fd, p->link, ETH_P_IPV6, &program))
		return err_sys(e, errno, "could not monitor neighbor discovery on %s", p->link->name);
	return ERR_OK;
}

int conflict_rebind(struct conflict *c, const struct netlink_link *link, struct err *e)
{
	unsigned i;

	for (i = 0; i < c->port_count; i++)
		if (c->ports[i].link == link)
			return bind_port(&c->ports[i], e);
	return ERR_OK;
}

static void end_probe(struct conflict_probe *p, const uint8_t *mac)
{
	p->is_running = false;
	loop_clear_timer(&p->timer);
	p->owner->probed(p->owner->ctx, p->tag, p->vip, mac);
}

bool conflict_is_own_mac(struct conflict *c, const uint8_t mac[6])
{
	return c->own_mac_checks++ < OWN_MAC_CHECKS && netlink_has_mac(c->net, mac);
}

static bool has_found_owner(const struct conflict_probe *p)
{
	return p->is_answered && !proxy_is_known(&p->owner->proxies[p->vip], p->owner->allow, p->mac);
}

static void take_answer(struct conflict_probe *p, const uint8_t mac[6], bool is_proxy)
{
	if (p->kind == CONFLICT_ANYBODY) {
		end_probe(p, mac);
	} else if (!is_proxy && !has_found_owner(p) && !conflict_is_own_mac(p->owner, mac)) {
		if (!p->is_answered)
			p->sent = 0;
		p->is_answered = true;
		memcpy(p->mac, mac, sizeof p->mac);
	}
}

static void hear(struct conflict_port *p, struct vip_addr addr, const uint8_t mac[6], bool is_proxy, struct vip_tenure tenure)
{
	struct conflict *c = p->owner;
	int vip = allow_find_vip(c->allow, addr);

	for (unsigned i = 0; i < c->allow->vip_count; i++)
		if (is_on_link(&c->allow->vips[i], p, AF_INET))
			proxy_hear(&c->proxies[i], c->allow, i, addr, mac);
	if (vip < 0 || !is_on_link(&c->allow->vips[vip], p, vip_addr_family(addr)) || memcmp(mac, p->link->mac, 6) == 0)
		return;
	is_proxy = is_proxy || proxy_is_known(&c->proxies[vip], c->allow, mac);
	for (unsigned i = 0; i < CONFLICT_SLOTS; i++)
		if (c->probes[i].is_running && c->probes[i].vip == (unsigned)vip)
			take_answer(&c->probes[i], mac, is_proxy);
	if ((!is_proxy || tenure.tag != 0) && c->seen != NULL) /* a member's host may be a proxy for its guests */
		c->seen(c->ctx, (unsigned)vip, mac, tenure);
}

static void hear_probe(struct conflict_port *p, struct vip_addr addr, const uint8_t mac[6], struct vip_tenure tenure)
{
	struct conflict *c = p->owner;
	int vip = allow_find_vip(c->allow, addr);

	if (tenure.tag != 0 && vip >= 0 && c->asked != NULL && is_on_link(&c->allow->vips[vip], p, vip_addr_family(addr)) &&
	    memcmp(mac, p->link->mac, 6) != 0)
		c->asked(c->ctx, (unsigned)vip, tenure);
}

static void hear_arp(struct conflict_port *p, const uint8_t *packet, size_t size)
{
	const uint8_t *mac = packet + OFF_SENDER_MAC;
	struct vip_tenure tenure = {0};

	if (size >= ARP_PACKET_SIZE + PACKET_TENURE_SIZE)
		tenure = packet_get_tenure(packet + ARP_PACKET_SIZE);
	if (memcmp(packet + OFF_SENDER_ADDR, &in6addr_any, 4) == 0)
		hear_probe(p, vip_addr_from(AF_INET, packet + OFF_TARGET_ADDR), mac, tenure);
	else
		hear(p, vip_addr_from(AF_INET, packet + OFF_SENDER_ADDR), mac, false, tenure);
}

static void hear_discovery(struct conflict_port *p, const uint8_t *packet, size_t size, const uint8_t mac[6])
{
	struct vip_addr claimed = packet_claimed_address(packet, size), target = {{0}};
	struct vip_tenure tenure = packet_find_tenure(packet, size, &target);

	if (vip_addr_is_set(claimed))
		hear(p, claimed, mac, packet_is_proxied(packet, size), tenure);
	else
		hear_probe(p, target, mac, tenure);
}

static void port_cb(struct loop_io *io)
{
	struct conflict_port *p = io->ctx;
	uint8_t packet[PACKET_MAX_SIZE];
	int i;

	for (i = 0; i < MAX_READS; i++) {
		struct sockaddr_ll from = {0};
		ssize_t n = recvfrom(io->fd, packet, sizeof packet, MSG_DONTWAIT, (struct sockaddr *)&from,
		                     &(socklen_t){sizeof from});

		/* ENETDOWN: the interface went down; anything else: nothing more waits. */
		if (n < 0 && errno != ENETDOWN)
			return;
		if (io == &p->arp && n >= ARP_PACKET_SIZE)
			hear_arp(p, packet, (size_t)n);
		else if (io == &p->discovery && n > 0)
			hear_discovery(p, packet, (size_t)n, from.sll_addr);
	}
}

static void probe_cb(struct loop_timer *t)
{
	struct conflict_probe *p = t->ctx;

	if (p->sent == PROBES) {
		end_probe(p, has_found_owner(p) ? p->mac : NULL);
		return;
	}
	if (has_found_owner(p))
		announce_probe_decoys(p->owner->announce, p->vip);
	/* A question that could not be sent counts as asked: the first one could (see conflict_probe). */
	(void)!announce_probe(p->owner->announce, p->vip, NULL);
	p->sent++;
	loop_set_timer(t, clock_now_ns() + PROBE_WAIT_MS * CLOCK_NS_PER_MS);
}

int conflict_probe(struct conflict *c, unsigned vip, enum conflict_kind kind, uint64_t tag, struct err *e)
{
	unsigned slots = kind == CONFLICT_ANYBODY ? CONFLICT_MAX_PROBES : CONFLICT_SLOTS;
	struct conflict_probe *p = NULL;
	unsigned i;
	int rc;

	for (i = slots; p == NULL && i-- > 0;)
		if (!c->probes[i].is_running)
			p = &c->probes[i];
	if (p == NULL)
		return err_set(e, ERR_REFUSED, "%u probes are already in progress; wait for their replies", slots);
	rc = announce_probe(c->announce, vip, e);
	if (rc != ERR_OK)
		return rc;
	if (kind == CONFLICT_OWNER)
		c->proxies[vip] = (struct proxy_test){0};
	p->kind = kind;
	p->is_running = true;
	p->is_answered = false;
	p->vip = vip;
	p->tag = tag;
	p->sent = 1;
	loop_set_timer(&p->timer, clock_now_ns() + PROBE_WAIT_MS * CLOCK_NS_PER_MS);
	return ERR_OK;
}

/* Protocol 0 until the filter is in place: nothing unfiltered is ever received. */
static int open_socket(struct conflict_port *p, struct loop_io *io, struct loop *loop, struct err *e)
{
	*io = (struct loop_io){.fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), .cb = port_cb, .ctx = p};
	return io->fd >= 0 ? loop_add_io(loop, io, e) : err_sys(e, errno, "could not create a packet socket");
}

static int open_port(struct conflict *c, const struct netlink_link *link, struct loop *loop, struct err *e)
{
	struct conflict_port *p = &c->ports[c->port_count++];
	int rc;

	*p = (struct conflict_port){.owner = c, .link = link, .discovery.fd = -1};
	rc = open_socket(p, &p->arp, loop, e);
	if (rc == ERR_OK)
		rc = open_socket(p, &p->discovery, loop, e);
	return rc == ERR_OK ? bind_port(p, e) : rc;
}

int conflict_open(struct conflict *c, struct announce *announce, struct netlink *net, struct loop *loop, struct err *e)
{
	unsigned i;
	int rc = ERR_OK;

	memset(c, 0, sizeof *c);
	c->allow = announce->allow;
	c->announce = announce;
	c->net = net;
	for (i = 0; i < CONFLICT_SLOTS; i++) {
		c->probes[i].owner = c;
		c->probes[i].timer.cb = probe_cb;
		c->probes[i].timer.ctx = &c->probes[i];
		loop_add_timer(loop, &c->probes[i].timer);
	}
	for (i = 0; i < net->link_count && rc == ERR_OK; i++)
		rc = open_port(c, &net->links[i], loop, e);
	if (rc != ERR_OK)
		conflict_close(c);
	return rc;
}

void conflict_close(struct conflict *c)
{
	unsigned i;

	for (i = 0; i < c->port_count; i++) {
		close(c->ports[i].arp.fd);
		close(c->ports[i].discovery.fd);
	}
	c->port_count = 0;
}

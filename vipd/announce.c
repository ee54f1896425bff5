#include "vipd/announce.h"

#include "core/base/clock.h"
#include "vipd/packet.h"
#include "vipd/proxy.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_arp.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define PAIRS_AT_ONCE  3
#define REPEAT_MS      15000
#define BURST_SPACE_MS 100

/* Pauses after the first three pairs; then REPEAT_MS for ever. Together: 0.1, 0.5, 1.1 and 5 s. */
static const int pauses_ms[] = {100, 400, 600, 3900};
#define PAUSES (sizeof pauses_ms / sizeof pauses_ms[0])

void announce_build(enum arp_kind kind, const uint8_t mac[6], struct vip_addr addr, uint8_t out[ARP_PACKET_SIZE])
{
	static const uint8_t head[] = {0, ARPHRD_ETHER, ETH_P_IP >> 8, ETH_P_IP & 0xff, 6, 4, 0};

	memset(out, 0, ARP_PACKET_SIZE);
	memcpy(out, head, sizeof head);
	out[7] = kind == ARP_ANNOUNCE_REPLY ? ARPOP_REPLY : ARPOP_REQUEST;
	memcpy(out + 8, mac, 6);
	if (kind != ARP_PROBE)
		memcpy(out + 14, vip_addr_bytes(&addr), 4);
	if (kind == ARP_ANNOUNCE_REPLY)
		memcpy(out + 18, mac, 6);
	memcpy(out + 24, vip_addr_bytes(&addr), 4);
}

static int send_packet(struct announce *a, unsigned vip, struct vip_addr addr, enum arp_kind kind, struct err *e)
{
	const struct allow_vip *v = &a->allow->vips[vip];
	const struct netlink_link *link = &a->net->links[v->link];
	struct sockaddr_ll to = {.sll_family = AF_PACKET, .sll_halen = 6};
	bool is_v4 = vip_addr_family(addr) == AF_INET;
	struct vip_tenure tenure = a->slots[vip].tenure;
	struct packet p = {.size = ARP_PACKET_SIZE + (tenure.tag != 0 ? PACKET_TENURE_SIZE : 0)};

	if (link->name[0] == '\0')
		return netlink_check_link(a->net, v, e);
	if (link->index == 0 || !link->is_ethernet)
		return err_set(e, ERR_NOTFOUND, "%s: Ethernet interface %s does not exist on this host", v->text, link->name);
	to.sll_ifindex = link->index;
	to.sll_protocol = htons(is_v4 ? ETH_P_ARP : ETH_P_IPV6);
	if (is_v4) {
		memset(to.sll_addr, 0xff, 6);
		announce_build(kind, link->mac, addr, p.data);
		packet_put_tenure(p.data + ARP_PACKET_SIZE, tenure);
	} else {
		/* Whoever answers the holder is another owner, whose answer must not reach the clients. */
		bool is_holder = a->slots[vip].is_on && a->is_ours(a->ctx, vip);

		p = kind == ARP_PROBE ? packet_solicitation(addr, is_holder ? link->mac : NULL, tenure)
		                      : packet_advertisement(addr, link->mac, tenure);
		packet_multicast_mac(&p, to.sll_addr);
	}
	if (sendto(a->fd, p.data, p.size, MSG_DONTWAIT, (struct sockaddr *)&to, sizeof to) < 0)
		return err_sys(e, errno, "%s: could not send %s on %s", v->text, is_v4 ? "ARP" : "neighbor discovery",
		               link->name);
	return ERR_OK;
}

int announce_probe(struct announce *a, unsigned vip, struct err *e)
{
	return send_packet(a, vip, a->allow->vips[vip].addr, ARP_PROBE, e);
}

void announce_probe_decoys(struct announce *a, unsigned vip)
{
	for (unsigned i = 0; i < PROXY_DECOYS && vip_addr_family(a->allow->vips[vip].addr) == AF_INET; i++)
		(void)send_packet(a, vip, proxy_decoy(a->allow, vip, i), ARP_PROBE, NULL);
}

static void send_pairs(struct announce *a, unsigned vip, unsigned count)
{
	struct vip_addr addr = a->allow->vips[vip].addr;
	bool is_v4 = vip_addr_family(addr) == AF_INET;
	unsigned i;

	for (i = 0; i < count; i++) {
		/* A packet that is lost (link down, queue full) is made up for by the schedule. */
		if (!a->is_ours(a->ctx, vip))
			return;
		if (send_packet(a, vip, addr, ARP_ANNOUNCE_REQUEST, NULL) != ERR_OK)
			return;
		if (is_v4 && send_packet(a, vip, addr, ARP_ANNOUNCE_REPLY, NULL) != ERR_OK)
			return;
	}
}

static void schedule_next(struct announce_slot *s)
{
	int pause_ms = s->step < PAUSES ? pauses_ms[s->step] : REPEAT_MS;

	s->step++;
	loop_set_timer(&s->timer, clock_now_ns() + pause_ms * CLOCK_NS_PER_MS);
}

static void timer_cb(struct loop_timer *t)
{
	struct announce_slot *s = t->ctx;

	send_pairs(s->owner, s->vip, 1);
	schedule_next(s);
}

int announce_open(struct announce *a, const struct allow *allow, const struct netlink *net, struct loop *loop, struct err *e)
{
	unsigned i;

	memset(a, 0, sizeof *a);
	a->allow = allow;
	a->net = net;
	/* Protocol 0: this socket sends only; it never has to be emptied. */
	a->fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (a->fd < 0)
		return err_sys(e, errno, "could not create a packet socket");
	for (i = 0; i < ALLOW_MAX_VIPS; i++) {
		a->slots[i].owner = a;
		a->slots[i].vip = i;
		a->slots[i].timer.cb = timer_cb;
		a->slots[i].timer.ctx = &a->slots[i];
		loop_add_timer(loop, &a->slots[i].timer);
	}
	return ERR_OK;
}

void announce_close(struct announce *a)
{
	close(a->fd);
}

void announce_start(struct announce *a, unsigned vip)
{
	struct announce_slot *s = &a->slots[vip];

	s->is_on = true;
	s->step = 0;
	s->last_burst_ns = clock_now_ns();
	send_pairs(a, vip, PAIRS_AT_ONCE);
	schedule_next(s);
}

void announce_stop(struct announce *a, unsigned vip)
{
	a->slots[vip].is_on = false;
	loop_clear_timer(&a->slots[vip].timer);
}

void announce_later(struct announce *a, unsigned vip, int64_t at_ns)
{
	struct announce_slot *s = &a->slots[vip];

	if (!s->is_on)
		return;
	s->step = 0;
	loop_set_timer(&s->timer, at_ns);
}

bool announce_again(struct announce *a, unsigned vip)
{
	struct announce_slot *s = &a->slots[vip];

	if (!s->is_on || clock_now_ns() - s->last_burst_ns < BURST_SPACE_MS * CLOCK_NS_PER_MS)
		return false;
	announce_start(a, vip);
	return true;
}

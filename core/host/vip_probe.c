#include "core/host/vip_probe.h"

#include "core/base/clock.h"
#include "core/base/listen.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "core/host/helpers.h"
#include "core/host/system/syn_probe.h"
#include "core/node/child_sock.h"
#include "core/node/heartbeats.h"

#include <sys/socket.h>
#include <unistd.h>

/* NULL unless the node was heard recently. */
static const struct vip_report *report_of(int node, const char *address)
{
	const struct last_heartbeat *l = heartbeats_of(node);

	if (!l->is_heard || clock_now_ms() - l->at_ms > this_node->member.profile->silence_ms)
		return NULL;
	return vip_report_find(l->heartbeat.vips, address);
}

static int find_holder(const char *address, uint16_t *ret_port)
{
	int holder = NODE_NONE;

	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct vip_report *r = report_of(node, address);

		if (r == NULL || !r->is_held || r->port == 0 ||
		    (holder != NODE_NONE && heartbeats_of(node)->at_ms < heartbeats_of(holder)->at_ms))
			continue;
		holder = node;
		*ret_port = r->port;
	}
	return holder;
}

static enum vip_reach reach_of(enum syn_result result, const struct vip_probe *p)
{
	if (result != SYN_NO_ANSWER)
		return result == SYN_OPEN ? VIP_REACH_OPEN : result == SYN_REFUSED ? VIP_REACH_REFUSED : VIP_REACH_UNKNOWN;
	return p->arp == ARP_ANSWERED ? VIP_REACH_FILTERED : p->arp == ARP_UNANSWERED ? VIP_REACH_NO_ARP : VIP_REACH_NO_TCP;
}

/* Tells a port without a listener from a local firewall that rejects the probe. With SO_REUSEADDR only a listening socket
 * makes bind() fail, and this socket does not keep a server that is starting from binding. */
static bool is_unbound(const struct vip_report *report)
{
	struct sockaddr_storage at;
	const int on = 1;
	AUTO(close_local)
	int fd = listen_fill(report->address, report->port, &at) ? socket(at.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0) : -1;

	if (fd < 0)
		return false;
	return setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
	       bind(fd, (struct sockaddr *)&at, sizeof at) == 0;
}

static void end_link_probes(struct vip_probe *p, struct vip_report *report)
{
	report->links = report->missed_links = 0;
	for (int node = 0; node < MAX_NODES; node++) {
		enum syn_result result = syn_probe_finish(&p->links[node]);

		if (result == SYN_NO_ANSWER)
			report->missed_links |= node_bit(node);
		else if (result != SYN_NOT_SENT)
			report->links |= node_bit(node);
	}
}

/* A single failure is not reported: it may be a lost packet, or the VIP may be moving. */
static void end_round(struct vip_probe *p, struct vip_report *report)
{
	enum vip_reach reach = reach_of(syn_probe_finish(&p->port), p);
	bool is_failure = reach > VIP_REACH_OPEN;

	if (reach == VIP_REACH_REFUSED && report->probed == this_node->self && !is_unbound(report))
		reach = VIP_REACH_FILTERED;
	end_link_probes(p, report);
	if (is_failure && p->has_failed && report->reach == VIP_REACH_OPEN)
		log_warn("vip", "%s on %s is no longer reachable from this node", report->address, node_name(report->probed));
	else if (reach == VIP_REACH_OPEN && report->reach > VIP_REACH_OPEN)
		log_info("vip", "%s on %s is reachable from this node", report->address, node_name(report->probed));
	if (!is_failure || p->has_failed)
		report->reach = reach;
	if (reach == VIP_REACH_OPEN && report->probed != this_node->self)
		report->was_open = true;
	p->has_failed = is_failure;
}

static void ask_by_arp(struct vip_probe *p, const struct vip_report *report)
{
	struct vip_msg m = {.version = VIP_MSG_VERSION, .type = VIP_PROBE, .addr_count = 1};

	if (helpers_vipd() == NULL || report->interface[0] == '\0')
		return;
	m.seq = p->arp_seq = helpers_next_seq();
	vip_addr_fill(&m.addrs[0], report->address);
	(void)child_sock_send(helpers_vipd(), &m); /* without an answer the result stays unknown */
}

static void probe_links(struct vip_probe *p, const struct vip_report *report, uint16_t port)
{
	bool is_silent = p->has_failed && report->reach != VIP_REACH_FILTERED && report->reach != VIP_REACH_REFUSED;

	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct vip_report *other = report_of(node, report->address);

		if (node != this_node->self && node != report->probed && other != NULL && other->link_address[0] != '\0' &&
		    (is_silent || other->reach == VIP_REACH_NO_ARP))
			p->links[node] = syn_probe_start(this_node->loop, other->link_address, port);
	}
}

void vip_probe_round(struct vip_probe *p, struct vip_report *report)
{
	uint16_t port = 0;
	int holder = find_holder(report->address, &port);

	if (holder != report->probed) {
		vip_probe_done(p);
		report->probed = holder;
		report->reach = VIP_REACH_UNKNOWN;
	}
	end_round(p, report);
	p->arp = ARP_UNKNOWN;
	if (holder == NODE_NONE)
		return;
	p->port = syn_probe_start(this_node->loop, report->address, port);
	if (holder == this_node->self)
		return;
	if (p->has_failed)
		ask_by_arp(p, report);
	probe_links(p, report, port);
}

bool vip_probe_take_reply(struct vip_probe *p, const struct vip_msg *m)
{
	if (m->type != VIP_REPLY || p->arp_seq == 0 || m->seq != p->arp_seq)
		return false;
	if (m->rc == ERR_OK)
		p->arp = (m->flags & VIP_F_CONFLICT) != 0 ? ARP_ANSWERED : ARP_UNANSWERED;
	return true;
}

void vip_probe_done(struct vip_probe *p)
{
	(void)syn_probe_finish(&p->port);
	for (int node = 0; node < MAX_NODES; node++)
		(void)syn_probe_finish(&p->links[node]);
	p->has_failed = false;
}

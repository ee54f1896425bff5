#include "vipd/daemon.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "vipd/announce.h"
#include "vipd/claims.h"
#include "vipd/conflict.h"
#include "vipd/cut.h"
#include "vipd/lease.h"
#include "vipd/nft.h"
#include "vipd/owners.h"
#include "vipd/peers.h"
#include "vipd/protocol.h"
#include "vipd/rivals.h"
#include "vipd/sandbox.h"
#include "vipd/tickle.h"
#include "vipd/watch.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

#define OBJ             "vipd"
#define ADDRESS_TICK_MS 1000
#define ADDRESS_EXTRA_S 2 /* covers the rounding to seconds, and the renewals until the next tick */
#define OWN_PROBE       0 /* the tag of a probe that answers no request */
#define RECHECK_MS      1000
#define VACANT_MS       5000 /* an address that was in use must stay silent for so long: its owner may be failing over */

/* An unchecked VIP is leased like any other, but is raised only once no other machine answers for it (docs/adr/0086). */
struct vacancy {
	bool is_unchecked; /* according to the last lease request */
	bool is_cleared;   /* it has been raised, and its connections are still kept */
	bool is_probing;
	int64_t probe_ns, vacant_ns; /* the earliest times for the next probe, and for raising it */
};

static struct {
	struct allow allow;
	struct loop loop;
	struct netlink net;
	struct nft nft;
	struct cut cut;
	struct tickle tickle;
	struct announce announce;
	struct conflict conflict;
	struct lease_table leases;
	struct protocol protocol;
	struct watch watch;
	struct claims claims;
	struct rivals rivals;
	struct loop_io net_io, nft_io, signal_io;
	struct loop_timer deadline, tick;
	uint32_t arriving; /* IPv6 VIPs that come from another host and are not raised yet */
	struct vacancy vacancies[ALLOW_MAX_VIPS];
	int owners_fd;
	pid_t supervisor;
	bool is_node_stopping;
} d;

static const struct netlink_link *link_of(unsigned vip)
{
	return &d.net.links[d.allow.vips[vip].link];
}

static bool is_withheld(unsigned vip)
{
	return d.vacancies[vip].is_unchecked && !d.vacancies[vip].is_cleared && link_of(vip)->is_ethernet;
}

/* --- saying it: the log and the control process hear the same words --- */

static uint32_t flags_of(const struct lease *l)
{
	uint32_t flags = 0;

	if (l != NULL && l->is_held && l->deadline_ns > clock_now_ns())
		flags |= VIP_F_HELD;
	if (nft_is_active(&d.nft))
		flags |= VIP_F_FENCE_ACTIVE;
	return flags;
}

static void tell(const struct lease *l, int vip, uint32_t more_flags, const uint8_t *mac, const char *text)
{
	struct vip_msg m = {0};

	log_warn(l != NULL ? l->owner : OBJ, "%s", text);
	m.flags = flags_of(l) | more_flags;
	if (l != NULL) {
		m.epoch = l->epoch;
		m.deadline_ns = l->deadline_ns;
		str_copy(m.owner, sizeof m.owner, l->owner);
	}
	if (vip >= 0) {
		m.addr_count = 1;
		m.addrs[0] = d.allow.vips[vip].addr;
	}
	if (mac != NULL)
		memcpy(m.mac, mac, sizeof m.mac);
	str_copy(m.text, sizeof m.text, text);
	protocol_event(&d.protocol, &m);
}

/* --- what a lease does to the kernel (struct lease_ops) --- */

static int64_t op_now_ns(void *ctx)
{
	(void)ctx;
	return clock_now_ns();
}

static int op_fence_open(void *ctx, const struct vip_set *what, int64_t deadline_ns, struct err *e)
{
	(void)ctx;
	rivals_note_lease(&d.rivals, what->vips, deadline_ns);
	return nft_open_lease(&d.nft, what, deadline_ns, e);
}

static int op_fence_close(void *ctx, const struct vip_set *what, struct err *e)
{
	(void)ctx;
	return nft_close_lease(&d.nft, what, e);
}

/* The address outlasts the lease, so that a stalled or restarting mha-vipd interrupts nobody. */
static int op_address_set(void *ctx, unsigned vip, struct err *e)
{
	const struct lease *l = lease_of_vip(&d.leases, vip);
	int64_t left_ms = l != NULL ? (l->deadline_ns - clock_now_ns()) / CLOCK_NS_PER_MS : 0;
	unsigned lifetime_s = ADDRESS_EXTRA_S + (left_ms > 0 ? (unsigned)(left_ms / 1000) : 0);
	int rc;

	(void)ctx;
	if (!nft_is_active(&d.nft))
		return err_set(e, ERR_IO, "could not add %s: the firewall rules were removed", d.allow.vips[vip].text);
	if (is_withheld(vip)) {
		d.watch.addresses[vip] = 0;
		return ERR_OK;
	}
	rc = netlink_set_address(&d.net, &d.allow.vips[vip], lifetime_s, e);
	d.vacancies[vip].is_cleared |= rc == ERR_OK;
	d.watch.addresses[vip] = rc == ERR_OK ? VIP_F_HELD : VIP_F_FAILED;
	return rc;
}

static int op_address_remove(void *ctx, unsigned vip, struct err *e)
{
	(void)ctx;
	d.watch.addresses[vip] = 0;
	return netlink_remove_address(&d.net, &d.allow.vips[vip], NULL, e);
}

static void op_cut_clients(void *ctx, const struct vip_set *what)
{
	struct err e = ERR_INIT;
	unsigned count = 0;

	(void)ctx;
	for (unsigned vip = 0; vip < d.allow.vip_count; vip++)
		if ((what->vips >> vip & 1) != 0)
			d.vacancies[vip].is_cleared = false;
	if (nft_begin_reset(&d.nft, what->ports, &e) != ERR_OK)
		log_warn(OBJ, "%s", e.text);
	if (cut_clients(&d.cut, &d.allow, what, &count, &e) != ERR_OK)
		log_warn(OBJ, "%s", e.text);
	if (nft_end_reset(&d.nft, what->ports, &e) != ERR_OK)
		log_warn(OBJ, "%s", e.text);
	if (count > 0)
		log_info(OBJ, "%u client connections reset", count);
}

static void op_announce(void *ctx, unsigned vip, bool is_on)
{
	(void)ctx;
	if (is_on)
		announce_start(&d.announce, vip);
	else
		announce_stop(&d.announce, vip);
}

static void op_complain(void *ctx, const char *owner, const struct err *e)
{
	(void)ctx;
	tell(lease_find(&d.leases, owner), -1, VIP_F_FAILED, NULL, e->text);
}

static void op_lapsed(void *ctx, const struct lease *l)
{
	char text[256];

	(void)ctx;
	snprintf(text, sizeof text, "the lease of epoch %" PRIu64 " expired; VIP removed and port blocked", l->epoch);
	tell(l, -1, 0, NULL, text);
}

static void op_save(void *ctx, const struct lease *l)
{
	(void)ctx;
	owners_save(d.owners_fd, &d.leases, l);
}

static const struct lease_ops lease_ops = {
        .now_ns = op_now_ns,
        .fence_open = op_fence_open,
        .fence_close = op_fence_close,
        .address_set = op_address_set,
        .address_remove = op_address_remove,
        .cut_clients = op_cut_clients,
        .announce = op_announce,
        .complain = op_complain,
        .lapsed = op_lapsed,
        .save = op_save,
};

static bool is_ours(void *ctx, unsigned vip)
{
	(void)ctx;
	return lease_of_vip(&d.leases, vip) != NULL && !is_withheld(vip);
}

/* Silence means nothing without a carrier. */
static bool should_probe(unsigned vip)
{
	return is_withheld(vip) && link_of(vip)->is_running && lease_of_vip(&d.leases, vip) != NULL;
}

static void probe_withheld(void)
{
	for (unsigned vip = 0; vip < d.allow.vip_count; vip++) {
		struct vacancy *v = &d.vacancies[vip];

		if (!v->is_probing && should_probe(vip) && clock_now_ns() >= v->probe_ns)
			v->is_probing = conflict_probe(&d.conflict, vip, CONFLICT_OWNER, OWN_PROBE, NULL) == ERR_OK;
	}
}

static void finish_arrivals(void)
{
	struct err e = ERR_INIT;
	uint32_t raised = 0;

	for (unsigned vip = 0; vip < d.allow.vip_count; vip++)
		if ((d.arriving >> vip & 1) != 0 && is_ours(NULL, vip))
			raised |= UINT32_C(1) << vip;
	d.arriving &= ~raised;
	if (raised != 0 && cut_outgoing(&d.cut, &d.allow, raised, &e) != ERR_OK)
		log_warn(OBJ, "%s", e.text);
}

/* --- what comes in --- */

/* To be called at the end of every callback that may have changed a lease or the fence. */
static void settle(void)
{
	int64_t next = lease_next_deadline(&d.leases);

	if (next > 0)
		loop_set_timer(&d.deadline, next);
	else
		loop_clear_timer(&d.deadline);
	if (d.nft.is_lost)
		loop_stop(&d.loop);
	probe_withheld();
	finish_arrivals();
	claims_sweep(&d.claims);
	watch_send_changes(&d.watch);
}

static void fill_reply(struct vip_msg *reply, const char *owner, int rc, const struct err *e)
{
	const struct lease *l = lease_find(&d.leases, owner);

	reply->rc = rc;
	reply->flags = flags_of(l);
	if (rc != ERR_OK)
		str_copy(reply->text, sizeof reply->text, e->text);
	if (l != NULL) {
		reply->epoch = l->epoch;
		reply->deadline_ns = l->deadline_ns;
	}
}

static void take(const struct vip_msg *m, const struct vip_set *what, struct vip_msg *reply)
{
	struct lease_request r = {.owner = m->owner, .epoch = m->epoch, .deadline_ns = m->deadline_ns, .what = *what};
	const struct lease *l = lease_find(&d.leases, m->owner);
	bool was_held = l != NULL && l->is_held && l->deadline_ns > clock_now_ns();
	struct err e = ERR_INIT;
	char text[200];
	int rc;

	r.tenure = m->lease.tenure;
	r.term_ms = m->lease.term_ms;
	for (unsigned i = 0; i < m->addr_count; i++) {
		int vip = allow_find_vip(&d.allow, m->addrs[i]);

		d.vacancies[vip].is_unchecked = (m->unchecked >> i & 1) != 0;
		d.announce.slots[vip].tenure = r.tenure;
		if (vip_addr_family(m->addrs[i]) == AF_INET6 && (lease_kept(&d.leases).vips >> vip & 1) == 0)
			d.arriving |= UINT32_C(1) << vip;
	}
	rc = lease_take(&d.leases, &r, &e);
	if (rc != ERR_OK)
		log_warn(m->owner, "could not acquire the lease of epoch %" PRIu64 ": %s", m->epoch, e.text);
	else if (!was_held)
		log_info(m->owner, "lease of epoch %" PRIu64 " acquired for %" PRId64 " ms: %s", m->epoch,
		         (m->deadline_ns - clock_now_ns()) / CLOCK_NS_PER_MS,
		         allow_describe(&d.allow, what, text, sizeof text));
	fill_reply(reply, m->owner, rc, &e);
}

static void release(const struct vip_msg *m, struct vip_msg *reply)
{
	const struct lease *l = lease_find(&d.leases, m->owner);
	bool was_held = l != NULL && l->is_held;
	struct err e = ERR_INIT;
	int rc = lease_release(&d.leases, m->owner, m->epoch, &e);

	if (rc != ERR_OK)
		log_warn(m->owner, "could not release the lease: %s", e.text);
	else if (was_held)
		log_info(m->owner, "lease of epoch %" PRIu64 " released", m->epoch);
	fill_reply(reply, m->owner, rc, &e);
}

static void report(const struct vip_msg *m, struct vip_msg *reply)
{
	const struct lease *l = lease_find(&d.leases, m->owner);

	reply->epoch = 0;
	reply->deadline_ns = 0;
	reply->addr_count = reply->port_count = 0;
	if (l != NULL)
		protocol_put_set(reply, &d.allow, &l->what);
	fill_reply(reply, m->owner, ERR_OK, NULL);
}

static void name_peers(const struct vip_msg *m, struct vip_msg *reply)
{
	struct err e = ERR_INIT;

	reply->rc = peers_take(&d.allow, &d.nft, m, &e);
	reply->flags = flags_of(NULL);
	str_copy(reply->text, sizeof reply->text, e.text);
}

static int tickle_clients(const struct vip_msg *m, unsigned vip, struct err *e)
{
	if (!is_ours(NULL, vip))
		return err_set(e, ERR_REFUSED, "VIP %s is not leased on this host", d.allow.vips[vip].text);
	return tickle_send(&d.tickle, m, e);
}

static bool handle_request(void *ctx, const struct vip_msg *m, const struct vip_set *what, uint64_t tag, struct vip_msg *reply)
{
	struct err e = ERR_INIT;

	(void)ctx;
	switch (m->type) {
	case VIP_LEASE:
		take(m, what, reply);
		break;
	case VIP_RELEASE:
		release(m, reply);
		break;
	case VIP_PEERS:
		name_peers(m, reply);
		break;
	case VIP_CLAIM:
		reply->rc = claims_take(&d.claims, m, &e);
		if (m->port_count == 1)
			reply->ports[0] = allow_next_port(&d.allow, m->ports[0]);
		str_copy(reply->text, sizeof reply->text, e.text);
		break;
	case VIP_TICKLE:
		reply->rc = tickle_clients(m, (unsigned)__builtin_ctz(what->vips), &e);
		str_copy(reply->text, sizeof reply->text, e.text);
		return true;
	case VIP_RESERVE:
		reply->rc = nft_reserve(&d.nft, m->ports[0], m->reserve.uid, m->reserve.pause_ms, &e);
		STR_COPY(reply->text, e.text);
		return true;
	case VIP_WATCH:
		watch_subscribe(&d.watch);
		reply->flags = flags_of(NULL);
		break;
	case VIP_STATUS:
		lease_expire(&d.leases);
		report(m, reply);
		break;
	default: /* VIP_PROBE */
		reply->rc = conflict_probe(&d.conflict, (unsigned)__builtin_ctz(what->vips),
		                           m->unchecked != 0 ? CONFLICT_OWNER : CONFLICT_ANYBODY, tag, &e);
		str_copy(reply->text, sizeof reply->text, e.text);
		return reply->rc != ERR_OK;
	}
	settle();
	return true;
}

static const struct protocol_ops protocol_ops = {.request = handle_request};

static void raise_if_vacant(unsigned vip, const uint8_t *mac)
{
	const struct lease *l = lease_of_vip(&d.leases, vip);
	struct vacancy *v = &d.vacancies[vip];
	int64_t now = clock_now_ns();
	struct err e = ERR_INIT;
	char text[200];

	v->is_probing = false;
	if (l == NULL || !should_probe(vip))
		return;
	if (mac != NULL) {
		v->vacant_ns = now + VACANT_MS * CLOCK_NS_PER_MS;
		snprintf(text, sizeof text, "VIP %s is not raised while another machine (" VIP_MAC_FORMAT ") answers for it",
		         d.allow.vips[vip].text, VIP_MAC_ARGS(mac));
		tell(l, (int)vip, VIP_F_CONFLICT, mac, text);
	}
	if (now < v->vacant_ns) {
		v->probe_ns = now + RECHECK_MS * CLOCK_NS_PER_MS;
		return;
	}
	v->is_cleared = true;
	if (op_address_set(NULL, vip, &e) == ERR_OK)
		announce_start(&d.announce, vip);
	else
		op_complain(NULL, l->owner, &e);
}

static void probed(void *ctx, uint64_t tag, unsigned vip, const uint8_t *mac)
{
	struct vip_msg reply = {.addr_count = 1};

	(void)ctx;
	if (tag == OWN_PROBE) {
		raise_if_vacant(vip, mac);
		settle();
		return;
	}
	reply.addrs[0] = d.allow.vips[vip].addr;
	reply.flags = flags_of(lease_of_vip(&d.leases, vip));
	if (mac != NULL) {
		reply.flags |= VIP_F_CONFLICT;
		memcpy(reply.mac, mac, sizeof reply.mac);
		snprintf(reply.text, sizeof reply.text, "address conflict: " VIP_MAC_FORMAT " answers for %s",
		         VIP_MAC_ARGS(mac), d.allow.vips[vip].text);
	}
	protocol_answer(&d.protocol, tag, &reply);
}

static void claim_cb(void *ctx, unsigned vip, const uint8_t mac[6], struct vip_tenure tenure)
{
	(void)ctx;
	rivals_hear_claim(&d.rivals, vip, mac, tenure);
	settle();
}

static void asked_cb(void *ctx, unsigned vip, struct vip_tenure tenure)
{
	(void)ctx;
	rivals_hear_probe(&d.rivals, vip, tenure);
}

static void refresh_macs(void)
{
	struct err e = ERR_INIT;

	if (nft_set_macs(&d.nft, &d.net, &e) != ERR_OK)
		log_warn(OBJ, "%s", e.text);
}

static void link_changed(void *ctx, const struct netlink_link *link, const struct netlink_link *was)
{
	bool is_other = link->index != was->index || memcmp(link->mac, was->mac, sizeof link->mac) != 0;
	struct err e = ERR_INIT;
	unsigned i;

	(void)ctx;
	if (strcmp(link->name, was->name) != 0) /* a VIP on the previous interface is left to its lifetime */
		watch_resend(&d.watch);
	if (is_other)
		refresh_macs();
	if (is_other && conflict_rebind(&d.conflict, link, &e) != ERR_OK)
		log_warn(link->name, "%s", e.text);
	if (link->index != 0 && (link->index != was->index || (link->is_up && !was->is_up))) /* addresses are missing */
		lease_refresh_addresses(&d.leases);
	if (link->lacks_uplink && !was->lacks_uplink)
		log_warn(link->name, "the uplink of the bridge has no carrier");
	if (!link->is_running || (was->is_running && !is_other))
		return;
	log_info(link->name, "the link is up");
	for (i = 0; i < d.allow.vip_count; i++)
		if (link_of(i) == link)
			announce_again(&d.announce, i);
}

static void address_removed(void *ctx, const struct netlink_link *link, struct vip_addr addr)
{
	int vip = allow_find_vip(&d.allow, addr);
	const struct lease *l = vip >= 0 ? lease_of_vip(&d.leases, (unsigned)vip) : NULL;
	struct err e = ERR_INIT;
	char text[700];

	(void)ctx;
	/* An interface that is down is being reconfigured. Its addresses are added again when it comes up. */
	if (l == NULL || is_withheld((unsigned)vip) || link_of((unsigned)vip) != link || !link->is_up)
		return;
	if (op_address_set(NULL, (unsigned)vip, &e) == ERR_OK)
		snprintf(text, sizeof text, "%s was removed from %s by another process: added again", d.allow.vips[vip].text,
		         link->name);
	else
		snprintf(text, sizeof text, "%s was removed from %s and cannot be added again: %s", d.allow.vips[vip].text,
		         link->name, e.text);
	announce_again(&d.announce, (unsigned)vip);
	tell(l, vip, 0, NULL, text);
}

static int add_again(unsigned vip, struct err *e)
{
	TRY(op_address_remove(NULL, vip, e));
	return op_address_set(NULL, vip, e);
}

/* The kernel appends an IPv4 address, so a VIP that was added again before the host's own address has become the first. Scripts
 * and masquerading use the first one, and ifupdown2 would delete all addresses at every reload. */
static void address_added(void *ctx, const struct netlink_link *link, struct vip_addr addr)
{
	struct err e = ERR_INIT;

	(void)ctx;
	if (vip_addr_family(addr) != AF_INET || allow_find_vip(&d.allow, addr) >= 0 ||
	    allow_find_vip(&d.allow, netlink_first_address(&d.net, link)) < 0)
		return;
	for (unsigned vip = 0; vip < d.allow.vip_count; vip++) {
		if (link_of(vip)->index != link->index || !is_ours(NULL, vip) ||
		    vip_addr_family(d.allow.vips[vip].addr) != AF_INET)
			continue;
		if (add_again(vip, &e) != ERR_OK)
			log_warn(link->name, "%s", e.text);
	}
}

static void net_overrun(void *ctx)
{
	(void)ctx;
	lease_refresh_addresses(&d.leases);
}

static const struct netlink_events net_events = {
        .link_changed = link_changed,
        .address_removed = address_removed,
        .address_added = address_added,
        .overrun = net_overrun,
};

static void deadline_cb(struct loop_timer *t)
{
	(void)t;
	lease_expire(&d.leases);
	settle();
}

static void tick_cb(struct loop_timer *t)
{
	d.conflict.own_mac_checks = 0;
	rivals_probe(&d.rivals);
	lease_refresh_addresses(&d.leases);
	loop_set_timer(t, clock_now_ns() + ADDRESS_TICK_MS * CLOCK_NS_PER_MS);
	settle();
}

static void net_cb(struct loop_io *io)
{
	(void)io;
	netlink_read(&d.net);
	settle();
}

static void nft_cb(struct loop_io *io)
{
	(void)io;
	nft_read(&d.nft);
	settle();
}

static void signal_cb(struct loop_io *io)
{
	struct signalfd_siginfo info;

	if (read(io->fd, &info, sizeof info) != (ssize_t)sizeof info)
		return;
	/* After a SIGTERM from anybody else, the supervisor starts this process again. */
	d.is_node_stopping = info.ssi_signo == SIGINT || (pid_t)info.ssi_pid == d.supervisor;
	loop_stop(&d.loop);
}

/* --- start and end --- */

/* Closes what an earlier mha-vipd has left without a known owner, because no release would ever close it. */
static int remove_leftovers(struct err *e)
{
	struct vip_set unowned = vip_set_minus(allow_all(&d.allow), lease_kept(&d.leases));
	bool was_there;
	unsigned i;
	int rc = nft_close_lease(&d.nft, &unowned, e);

	if (rc != ERR_OK)
		return rc;
	op_cut_clients(NULL, &unowned);
	for (i = 0; i < d.allow.vip_count; i++) {
		if ((unowned.vips >> i & 1) == 0)
			continue;
		rc = netlink_remove_address(&d.net, &d.allow.vips[i], &was_there, e);
		if (rc != ERR_OK)
			return rc;
		if (was_there)
			log_warn(OBJ, "removed stale VIP %s from %s", d.allow.vips[i].text, link_of(i)->name);
	}
	return ERR_OK;
}

static int open_signals(struct err *e)
{
	sigset_t set;

	d.supervisor = getppid();
	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigprocmask(SIG_BLOCK, &set, NULL);
	signal(SIGPIPE, SIG_IGN);
	signal(SIGHUP, SIG_IGN);
	d.signal_io = (struct loop_io){.fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC), .cb = signal_cb};
	if (d.signal_io.fd < 0)
		return err_sys(e, errno, "signalfd");
	return loop_add_io(&d.loop, &d.signal_io, e);
}

static int open_network(struct err *e)
{
	int rc = cut_open(&d.cut, e);

	if (rc == ERR_OK)
		rc = tickle_open(&d.tickle, e);
	if (rc == ERR_OK)
		rc = netlink_open(&d.net, &d.allow, e);
	if (rc == ERR_OK)
		rc = remove_leftovers(e);
	if (rc == ERR_OK)
		rc = announce_open(&d.announce, &d.allow, &d.net, &d.loop, e);
	if (rc == ERR_OK)
		rc = conflict_open(&d.conflict, &d.announce, &d.net, &d.loop, e);
	if (rc != ERR_OK)
		return rc;
	refresh_macs();
	d.announce.is_ours = is_ours;
	d.conflict.seen = claim_cb;
	d.conflict.asked = asked_cb;
	d.conflict.probed = probed;
	d.net.events = &net_events;
	d.net_io = (struct loop_io){.fd = netlink_fd(&d.net), .cb = net_cb};
	rc = loop_add_io(&d.loop, &d.net_io, e);
	if (rc != ERR_OK)
		return rc;
	d.nft_io = (struct loop_io){.fd = nft_fd(&d.nft), .cb = nft_cb};
	return loop_add_io(&d.loop, &d.nft_io, e);
}

int daemon_start(const struct daemon_options *o, bool *ret_is_unfit, struct err *e)
{
	int rc = sandbox_check_capabilities(e);

	d.allow = *o->allow;
	if (rc == ERR_OK)
		rc = loop_init(&d.loop, e);
	if (rc != ERR_OK)
		return rc;
	lease_init(&d.leases, &d.allow, &lease_ops, NULL);
	/* First of all timers: what has lapsed is closed before anything else happens. */
	d.deadline.cb = deadline_cb;
	loop_add_timer(&d.loop, &d.deadline);
	d.tick.cb = tick_cb;
	loop_add_timer(&d.loop, &d.tick);
	loop_set_timer(&d.tick, clock_now_ns());
	d.protocol = (struct protocol){.allow = &d.allow, .ops = &protocol_ops};
	d.watch = (struct watch){.leases = &d.leases, .net = &d.net, .protocol = &d.protocol};
	d.claims = (struct claims){.allow = &d.allow, .nft = &d.nft, .conflict = &d.conflict, .watch = &d.watch};
	d.rivals = (struct rivals){.leases = &d.leases, .nft = &d.nft, .announce = &d.announce, .conflict = &d.conflict};
	d.rivals.tell = tell;
	peers_start(&d.allow, o->peers, o->peer_count);
	d.owners_fd = owners_open(o->owners_path, &d.leases);
	rc = nft_open(&d.nft, &d.allow, o->table, !vip_set_is_empty(lease_kept(&d.leases)), e);
	*ret_is_unfit = rc == ERR_REFUSED;
	if (!vip_set_is_empty(lease_kept(&d.leases))) /* the kernel may still refuse any VIP */
		rivals_note_lease(&d.rivals, UINT32_MAX, clock_now_ns() + LEASE_MAX_MS * CLOCK_NS_PER_MS);
	if (rc == ERR_OK)
		rc = open_network(e);
	if (rc == ERR_OK)
		rc = open_signals(e);
	if (rc == ERR_OK)
		rc = protocol_open(&d.protocol, o->socket_path, &d.loop, e);
	if (rc == ERR_OK)
		rc = sandbox_enter(e);
	if (rc != ERR_OK)
		return rc;
	log_info(OBJ, "sandbox: %s", sandbox_describe());
	log_info(OBJ, "ready: %u VIPs, %u ports, %u peers; the fence is active", d.allow.vip_count, d.allow.port_count,
	         d.allow.peer_count + d.allow.named_count);
	return ERR_OK;
}

int daemon_run(struct err *e)
{
	int rc = loop_run(&d.loop, e);

	if (rc == ERR_OK && d.nft.is_lost) {
		rc = err_set(e, ERR_IO,
		             "another process removed the firewall rules of tables %s: exiting so that a restart reloads them",
		             d.nft.name);
		tell(NULL, -1, 0, NULL, e->text);
	}
	if (d.is_node_stopping)
		lease_release_all(&d.leases);
	else if (d.nft.is_lost) /* the kernel no longer enforces the deadlines */
		lease_block_all(&d.leases);
	return rc;
}

void daemon_stop(void)
{
	protocol_close(&d.protocol);
	conflict_close(&d.conflict);
	announce_close(&d.announce);
	netlink_close(&d.net);
	nft_close(&d.nft);
	tickle_close(&d.tickle);
	cut_close(&d.cut);
	if (d.owners_fd >= 0)
		close(d.owners_fd);
	loop_done(&d.loop);
}

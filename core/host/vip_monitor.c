#include "core/host/vip_monitor.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/str.h"
#include "core/config/vip_owner.h"
#include "core/config/catalog.h"
#include "core/host/effects.h"
#include "core/host/helpers.h"
#include "core/host/member.h"
#include "core/host/own_catalog.h"
#include "core/host/vip_clients.h"
#include "core/host/vip_probe.h"
#include "core/node/child_sock.h"
#include "core/node/heartbeats.h"
#include "core/node/notes.h"

#include <ifaddrs.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#define ROUND_MS        700
#define VIPD_START_MS   3000 /* until a mha-vipd that has never reported counts as down */
#define VIPD_RESTART_MS 1000
#define RECOVERY_MS     5000
#define REFUSAL_MS      10000 /* a refused lease counts as a fault for so long, unless a later one succeeds */
#define ADDRESSES_MS    10000
#define TAKEOVER_MS     30000 /* a VIP that no member has held for longer may have been given to another machine */
#define REPEAT_MS       60000 /* between events of the same text */

/* The previous holder may answer briefly after a move if it has no firewall fence. A conflict outlasts two lost probes. */
#define CONFLICT_BEGIN_MS 3000
#define CONFLICT_END_MS   (3 * VIP_CONFLICT_PROBE_MS + 1000)

struct watched {
	struct vip_probe probe;
	enum vip_fault fault; /* as mha-vipd reports it */
	int64_t refused_until_ms, recovered_ms;
	enum vip_fault announced;
	int64_t held_ms, halted_ms; /* when a member last held it, and when its group was last seen stopped; 0: never */
	int64_t first_claim_ms, last_claim_ms; /* by another machine; first_claim_ms is 0 if there is none */
};

static struct {
	struct vip_reports reports;
	struct watched vips[MAX_VIP_REPORTS]; /* parallel to reports.list */
	uint32_t watch_seq;
	bool is_listed;     /* the list of this connection is complete */
	bool is_known;      /* there is something to report */
	int64_t down_at_ms; /* mha-vipd counts as down from then on, unless it is connected; 0: not a member yet */
	int64_t round_ms, addresses_ms, event_ms;
	char event[NOTE_SIZE];
} monitor;

void vip_monitor_start(void)
{
	monitor.is_known = !this_node->has_vipd;
	monitor.reports.vipd = this_node->has_vipd ? VIPD_RUNNING : VIPD_OFF;
}

/* -1 if the list is full. */
static int find_or_add(const char *address)
{
	const struct vip_report *found = vip_report_find(&monitor.reports, address);
	size_t i = monitor.reports.count;

	if (found != NULL || i == MAX_VIP_REPORTS)
		return found != NULL ? (int)(found - monitor.reports.list) : -1;
	monitor.reports.count++;
	monitor.reports.list[i] = (struct vip_report){.probed = NODE_NONE, .fault = VIP_FAULT_NOT_ALLOWED};
	monitor.vips[i].fault = VIP_FAULT_NOT_ALLOWED;
	str_copy(monitor.reports.list[i].address, VIP_ADDRESS_SIZE, address);
	return (int)i;
}

static int index_of(const struct vip_addr *address)
{
	char text[VIP_ADDRESS_SIZE];

	return find_or_add(vip_addr_text(*address, text));
}

/* The event of a recovery waits until the link has been stable, so a flapping link causes two events. */
static void announce(int i)
{
	const struct vip_report *r = &monitor.reports.list[i];
	const char *node = this_node->config->node;
	char cause[176], text[NOTE_SIZE];

	if (r->fault == monitor.vips[i].announced || r->fault == VIP_FAULT_NOT_ALLOWED || r->is_recovering)
		return;
	monitor.vips[i].announced = r->fault;
	if (r->fault == VIP_FAULT_NONE) {
		snprintf(text, sizeof text, "%.39s can serve VIP %s again", node, r->address);
		log_info("vip", "%s", text);
	} else {
		snprintf(text, sizeof text, "%.39s cannot serve VIP %s: %s", node, r->address,
		         vip_report_describe(&monitor.reports, r, r->fault, cause, sizeof cause));
		log_warn("vip", "%s", text);
	}
	notes_say_about_vip(r->address, text, r->fault != VIP_FAULT_NONE);
}

static void update_fault(int i)
{
	struct vip_report *r = &monitor.reports.list[i];
	struct watched *w = &monitor.vips[i];
	int64_t now_ms = clock_now_ms();

	if (r->fault != VIP_FAULT_NONE && r->fault <= VIP_FAULT_NO_INTERFACE)
		w->recovered_ms = now_ms + RECOVERY_MS;
	r->fault = w->fault == VIP_FAULT_NONE && now_ms < w->refused_until_ms ? VIP_FAULT_NOT_CONFIGURED : w->fault;
	r->is_recovering = r->fault == VIP_FAULT_NONE && now_ms < w->recovered_ms;
	announce(i);
}

/* 0 if the store does not listen at this address. */
static uint16_t store_port(const struct config *config, const char *address)
{
	const char *listen = config->sql.listen;
	bool is_bound = strcmp(listen, "0.0.0.0") == 0 || strcmp(listen, "::") == 0 || strcmp(listen, address) == 0;

	return is_bound && config->sql.auth != SQL_AUTH_OFF ? config->ports.sql : 0;
}

/* NULL if the VIP belongs to no group of this node. */
static const struct config_instance *owner_instance(const struct config *config, const char *address)
{
	const struct config_vip *vip = catalog_find_vip(config->vips, config->vips_count, address);
	const char *group = vip != NULL ? strchr(vip->owner, ':') : NULL;

	return group != NULL ? config_find_instance(config, group + 1) : NULL;
}

static void update_history(size_t i)
{
	const struct config *c = this_node->config;
	const struct vip_report *own = &monitor.reports.list[i];
	const struct config_instance *instance = owner_instance(c, own->address);
	struct watched *w = &monitor.vips[i];

	for (int node = 0; node < (int)c->nodes_count; node++) {
		const struct vip_report *r = vip_report_find(heartbeats_of(node)->heartbeat.vips, own->address);

		if (r != NULL && r->is_held)
			w->held_ms = MAX(w->held_ms, heartbeats_of(node)->at_ms);
	}
	if (instance != NULL && host_agent() != NULL && agent_is_halted(host_agent(), (int)(instance - c->instances)))
		w->halted_ms = clock_now_ms();
}

/* A tick could miss a short stop, but the stop is not complete without this node's heartbeat. */
const struct vip_reports *vip_monitor_reports(void)
{
	for (size_t i = 0; i < monitor.reports.count; i++)
		update_history(i);
	return monitor.is_known ? &monitor.reports : NULL;
}

void vip_monitor_mark_unchecked(struct vip_msg *lease)
{
	for (unsigned k = 0; k < lease->addr_count; k++) {
		char text[VIP_ADDRESS_SIZE];
		const struct vip_report *r = vip_report_find(&monitor.reports, vip_addr_text(lease->addrs[k], text));
		const struct watched *w = r != NULL ? &monitor.vips[r - monitor.reports.list] : NULL;

		if (w == NULL || w->held_ms <= w->halted_ms || clock_now_ms() - w->held_ms > TAKEOVER_MS)
			lease->unchecked |= (uint16_t)(1U << k);
	}
}

/* Where clients connect through a VIP whose lease names no port. */
static uint16_t owner_port(const struct config *config, const char *address)
{
	const struct config_instance *instance = owner_instance(config, address);

	return instance != NULL ? instance->port : store_port(config, address);
}

static enum vip_fault fault_of(uint32_t flags)
{
	if ((flags & VIP_F_LINK_EXISTS) == 0)
		return VIP_FAULT_NO_INTERFACE;
	if ((flags & VIP_F_LINK_UP) == 0)
		return VIP_FAULT_LINK_DOWN;
	if ((flags & VIP_F_CARRIER) == 0)
		return VIP_FAULT_NO_CARRIER;
	return (flags & VIP_F_FAILED) != 0 ? VIP_FAULT_NOT_CONFIGURED : VIP_FAULT_NONE;
}

static void end_conflict(size_t i)
{
	monitor.vips[i].first_claim_ms = 0;
	monitor.reports.list[i].conflict[0] = '\0';
}

static void take_state(const struct vip_msg *msg)
{
	int i = index_of(&msg->addrs[0]);
	struct vip_report *r;

	if (i < 0)
		return;
	r = &monitor.reports.list[i];
	STR_COPY(r->interface, msg->text);
	if (r->is_held != ((msg->flags & VIP_F_HELD) != 0))
		end_conflict((size_t)i);
	r->is_held = (msg->flags & VIP_F_HELD) != 0;
	r->port = !r->is_held ? 0 : msg->port_count > 0 ? msg->ports[0] : owner_port(this_node->config, r->address);
	monitor.vips[i].fault = fault_of(msg->flags);
	if ((msg->flags & VIP_F_UNCLAIMED) != 0) {
		monitor.vips[i].fault = VIP_FAULT_NOT_ALLOWED;
		r->interface[0] = '\0';
	}
	monitor.addresses_ms = 0;
	update_fault(i);
	if (monitor.is_listed)
		effects_agent(&(struct agent_event){.type = AGENT_NEWS, .now_ms = clock_now_ms()});
}

static void record_event(const struct vip_msg *msg, const char *what)
{
	char text[NOTE_SIZE], address[VIP_ADDRESS_SIZE];

	snprintf(text, sizeof text, "mha-vipd on %.39s: %.200s", this_node->config->node, what);
	if (strcmp(text, monitor.event) == 0 && clock_now_ms() - monitor.event_ms < REPEAT_MS)
		return;
	STR_COPY(monitor.event, text);
	monitor.event_ms = clock_now_ms();
	if (msg->addr_count > 0)
		notes_say_about_vip(vip_addr_text(msg->addrs[0], address), text, true);
	else
		notes_say_about(vip_owner_event_group(msg->owner), text, true);
}

/* Returns whether it is the first of a series. */
static bool take_claim(const struct vip_msg *msg)
{
	int i = index_of(&msg->addrs[0]);
	const uint8_t *mac = msg->mac;
	struct watched *w;

	if (i < 0)
		return true;
	w = &monitor.vips[i];
	w->last_claim_ms = clock_now_ms();
	if (w->first_claim_ms == 0)
		w->first_claim_ms = w->last_claim_ms;
	if (!monitor.reports.list[i].is_held || w->last_claim_ms - w->first_claim_ms >= CONFLICT_BEGIN_MS)
		snprintf(monitor.reports.list[i].conflict, sizeof monitor.reports.list[i].conflict, VIP_MAC_FORMAT,
		         VIP_MAC_ARGS(mac));
	return w->first_claim_ms == w->last_claim_ms;
}

static void take_list_end(const struct vip_msg *msg)
{
	monitor.is_known = monitor.is_listed = true;
	monitor.reports.vipd = VIPD_RUNNING;
	monitor.reports.error[0] = '\0';
	if ((msg->flags & VIP_F_FENCE_ACTIVE) == 0)
		record_event(msg, "firewall fencing is unavailable; see its log");
}

/* Only a lease request names both an owner and addresses. One that came too late says nothing about this host. */
static void take_lease_reply(const struct vip_msg *msg)
{
	if (msg->rc != ERR_OK && msg->rc != ERR_TIMEOUT) {
		STR_COPY(monitor.reports.error, msg->text);
		if (msg->addr_count == 0)
			record_event(msg, msg->text);
	}
	for (int k = 0; k < msg->addr_count && k < VIP_MSG_ADDRS && msg->rc != ERR_TIMEOUT; k++) {
		int i = index_of(&msg->addrs[k]);

		/* A missing interface is a fault of its own, which ends as soon as the interface is back. */
		if (i >= 0)
			monitor.vips[i].refused_until_ms =
			        msg->rc == ERR_OK || msg->rc == ERR_NOTFOUND ? 0 : clock_now_ms() + REFUSAL_MS;
	}
}

bool vip_monitor_take(const struct vip_msg *msg)
{
	if (msg->type == VIP_STATE) {
		take_state(msg);
		return true;
	}
	if (msg->type == VIP_EVENT) {
		if ((msg->flags & VIP_F_CONFLICT) != 0 && !take_claim(msg))
			return true;
		if ((msg->flags & VIP_F_FAILED) != 0)
			STR_COPY(monitor.reports.error, msg->text);
		if ((msg->flags & VIP_F_FAILED) != 0 || msg->addr_count > 0)
			record_event(msg, msg->text);
		return false;
	}
	if (msg->seq == monitor.watch_seq) {
		take_list_end(msg);
		return true;
	}
	for (size_t i = 0; i < monitor.reports.count; i++)
		if (vip_probe_take_reply(&monitor.vips[i].probe, msg))
			return true;
	if (msg->owner[0] != '\0')
		take_lease_reply(msg);
	return false;
}

/* vip.allow may have changed with a restart: an address that is no longer listed must not keep its old state. */
void vip_monitor_connected(void)
{
	struct vip_msg msg = {.version = VIP_MSG_VERSION, .type = VIP_WATCH};

	monitor.is_listed = false;
	monitor.is_known = monitor.reports.vipd == VIPD_DOWN;
	for (size_t i = 0; i < monitor.reports.count; i++) {
		monitor.vips[i].fault = VIP_FAULT_NOT_ALLOWED;
		monitor.reports.list[i].is_held = false;
		monitor.reports.list[i].interface[0] = '\0';
	}
	msg.seq = monitor.watch_seq = helpers_next_seq();
	(void)child_sock_send(helpers_vipd(), &msg); /* if it fails, the socket connects again */
}

void vip_monitor_exited(const char *cause)
{
	STR_COPY(monitor.reports.error, cause);
}

static void watch_vipd(int64_t now_ms)
{
	if (monitor.down_at_ms == 0)
		monitor.down_at_ms = now_ms + VIPD_START_MS;
	if (child_sock_is_up(helpers_vipd()))
		monitor.down_at_ms = now_ms + VIPD_RESTART_MS;
	if (now_ms < monitor.down_at_ms)
		return;
	monitor.is_known = true;
	monitor.reports.vipd = VIPD_DOWN;
	for (size_t i = 0; i < monitor.reports.count; i++)
		monitor.reports.list[i].is_held = false;
}

/* sa is an AF_INET or AF_INET6 address. */
static struct vip_addr address_of(const struct sockaddr *sa, int family)
{
	size_t offset = family == AF_INET ? offsetof(struct sockaddr_in, sin_addr) : offsetof(struct sockaddr_in6, sin6_addr);

	return vip_addr_from(family, (const char *)sa + offset);
}

static unsigned prefix_bits(struct vip_addr mask)
{
	unsigned bits = VIP_ADDR_BITS - 8 * vip_addr_size(mask);

	for (unsigned i = 0; i < vip_addr_size(mask); i++)
		bits += (unsigned)__builtin_popcount(vip_addr_bytes(&mask)[i]);
	return bits;
}

/* An address in the VIP's subnet is preferred. VIPs themselves are /32 or /128. */
static void find_link_address(const struct ifaddrs *list, struct vip_report *r)
{
	struct vip_addr vip;

	vip_addr_fill(&vip, r->address);
	r->link_address[0] = '\0';
	for (const struct ifaddrs *a = list; a != NULL; a = a->ifa_next) {
		int family = vip_addr_family(vip);
		struct vip_addr own;
		unsigned bits;

		if (a->ifa_addr == NULL || a->ifa_addr->sa_family != family || strcmp(a->ifa_name, r->interface) != 0)
			continue;
		own = address_of(a->ifa_addr, family);
		bits = prefix_bits(address_of(a->ifa_netmask, family));
		if (bits < VIP_ADDR_BITS && vip_addr_is_host(own) &&
		    (r->link_address[0] == '\0' || vip_addr_is_equal(vip_addr_network(own, bits), vip_addr_network(vip, bits))))
			vip_addr_text(own, r->link_address);
	}
}

static void find_link_addresses(int64_t now_ms)
{
	struct ifaddrs *list;

	if (!monitor.is_listed || monitor.reports.count == 0 || now_ms < monitor.addresses_ms || getifaddrs(&list) != 0)
		return;
	monitor.addresses_ms = now_ms + ADDRESSES_MS;
	for (size_t i = 0; i < monitor.reports.count; i++)
		find_link_address(list, &monitor.reports.list[i]);
	freeifaddrs(list);
}

/* An arbiter has no vip.allow: it learns the VIPs from their holders. */
static void add_held_elsewhere(void)
{
	for (unsigned node = 0; node < this_node->config->nodes_count; node++) {
		const struct vip_reports *theirs = heartbeats_of(node)->heartbeat.vips;

		for (size_t i = 0; theirs != NULL && i < theirs->count; i++)
			if (theirs->list[i].is_held)
				(void)find_or_add(theirs->list[i].address);
	}
}

/* Makes room for new VIPs. */
static void forget_removed(void)
{
	const struct config *c = this_node->config;

	for (size_t i = monitor.reports.count; own_catalog() != NULL && i-- > 0;) {
		size_t last = monitor.reports.count - 1;

		if (monitor.vips[i].fault != VIP_FAULT_NOT_ALLOWED ||
		    catalog_find_vip(c->vips, c->vips_count, monitor.reports.list[i].address) != NULL)
			continue;
		vip_probe_done(&monitor.vips[i].probe);
		monitor.reports.list[i] = monitor.reports.list[last];
		monitor.vips[i] = monitor.vips[last];
		monitor.vips[last] = (struct watched){0};
		monitor.reports.count--;
	}
}

void vip_monitor_tick(void)
{
	int64_t now_ms = clock_now_ms();

	if (!this_node->member.is_member || this_node->is_stopping)
		return;
	if (helpers_vipd() != NULL)
		watch_vipd(now_ms);
	for (size_t i = 0; i < monitor.reports.count; i++) {
		update_fault((int)i);
		if (now_ms - monitor.vips[i].last_claim_ms >= CONFLICT_END_MS)
			end_conflict(i);
		monitor.reports.list[i].untracked = vip_clients_untracked(monitor.reports.list[i].address);
	}
	if (now_ms - monitor.round_ms < ROUND_MS)
		return;
	monitor.round_ms = now_ms;
	find_link_addresses(now_ms);
	add_held_elsewhere();
	forget_removed();
	for (size_t i = 0; i < monitor.reports.count; i++)
		vip_probe_round(&monitor.vips[i].probe, &monitor.reports.list[i]);
}

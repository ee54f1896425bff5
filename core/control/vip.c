#include "core/control/vip.h"

#include "core/control/stall.h"

#include <stdio.h>
#include <string.h>

#define VIPD_RESTART_MS    3000 /* the supervisor restarts mha-vipd sooner than a switchover would help */
#define UNREACHABLE_MS     2000 /* the nodes' probe results arrive up to a round apart */
#define HOLD_DOWN_MS       15000
#define HOLD_DOWN_STEPS    5      /* each doubles it */
#define HOLD_DOWN_RESET_MS 600000 /* without a move */

static int address_count(const struct ctl *c, const struct group *g)
{
	if (g == NULL)
		return c->leader_vip_count;
	return g->rec.vip_count > 0 ? g->rec.vip_count : 1;
}

static const char *address_at(const struct ctl *c, const struct group *g, int i)
{
	if (g == NULL)
		return c->leader_vips[i];
	return g->rec.vip_count > 0 ? g->rec.vips[i] : VIP_PORT_ONLY;
}

static int holder_of(const struct ctl *c, const struct group *g)
{
	return g != NULL ? g->rec.primary : c->self;
}

/* NULL if the node is offline or sends no reports. */
static const struct vip_reports *reports_of(const struct ctl *c, int node)
{
	return view_is_online(c, node) && c->nodes[node].has_vips ? &c->nodes[node].vips : NULL;
}

static const struct vip_report *report_of(const struct ctl *c, int node, const char *address)
{
	return address[0] != '\0' ? vip_report_find(reports_of(c, node), address) : NULL;
}

static enum vip_fault fault_of(const struct ctl *c, int node, const char *address)
{
	const struct vip_reports *reports = reports_of(c, node);
	const struct vip_report *report;

	if (reports != NULL && reports->vipd == VIPD_DOWN)
		return VIP_FAULT_VIPD_DOWN;
	if (reports == NULL || address[0] == '\0')
		return VIP_FAULT_NONE;
	if (reports->vipd == VIPD_OFF)
		return VIP_FAULT_VIPD_OFF;
	report = vip_report_find(reports, address);
	return report != NULL ? report->fault : VIP_FAULT_NOT_ALLOWED;
}

static void describe_fault(const struct ctl *c, int node, const char *address, char *buf, size_t size)
{
	char cause[240];

	vip_report_describe(reports_of(c, node), report_of(c, node, address), fault_of(c, node, address), cause, sizeof cause);
	if (address[0] == '\0')
		snprintf(buf, size, "%s cannot open the database port: %s", view_node_name(c, node), cause);
	else
		snprintf(buf, size, "%s cannot serve VIP %s: %s", view_node_name(c, node), address, cause);
}

/* The other nodes' probes of one holder. */
struct probes {
	node_set open, answered, failed; /* answered: by TCP or ARP */
	node_set no_arp;
	node_set lost; /* failed in a way that a permanent firewall does not explain */
};

static struct probes collect_probes(const struct ctl *c, const char *address, int holder)
{
	struct probes p = {0};

	for (int node = 0; node < c->node_count; node++) {
		const struct vip_report *r = report_of(c, node, address);

		if (node == holder || r == NULL || r->probed != holder || r->reach == VIP_REACH_UNKNOWN)
			continue;
		if (r->fault != VIP_FAULT_NONE && r->fault <= VIP_FAULT_NO_INTERFACE && r->reach != VIP_REACH_OPEN)
			continue; /* its own link explains the failure */
		if (r->reach <= VIP_REACH_FILTERED)
			p.answered |= node_bit(node);
		if (r->reach == VIP_REACH_OPEN) {
			p.open |= node_bit(node);
			continue;
		}
		p.failed |= node_bit(node);
		p.no_arp |= r->reach == VIP_REACH_NO_ARP ? node_bit(node) : 0;
		p.lost |= r->was_open || r->reach == VIP_REACH_NO_ARP ? node_bit(node) : 0;
	}
	return p;
}

/* When two nodes do not reach each other, either may be cut off. A third node that exchanges packets with one of them on the
 * client network, and does not reach the VIP either, decides it. */
static bool is_witnessed(const struct ctl *c, const char *address, int node, const struct probes *p)
{
	if (p->answered != 0 || (p->no_arp & node_bit(node)) == 0)
		return false;
	for (int other = 0; other < c->node_count; other++) {
		if (other == node || (p->failed & node_bit(other)) == 0)
			continue;
		if ((report_of(c, other, address)->links & node_bit(node)) != 0 ||
		    (report_of(c, node, address)->links & node_bit(other)) != 0)
			return true;
	}
	return false;
}

static enum vip_state state_of(const struct ctl *c, const char *address, int holder, const struct probes *p)
{
	const struct vip_report *own = report_of(c, holder, address);

	if (fault_of(c, holder, address) != VIP_FAULT_NONE)
		return VIP_STATE_FAULTY;
	if (!view_is_online(c, holder) || (own != NULL && !own->is_held))
		return VIP_STATE_UNHELD;
	if (p->open != 0)
		return VIP_STATE_REACHABLE;
	if (own != NULL && own->probed == holder && own->reach == VIP_REACH_REFUSED)
		return VIP_STATE_CLOSED;
	for (int node = 0; node < c->node_count; node++)
		if (is_witnessed(c, address, node, p))
			return VIP_STATE_UNREACHABLE;
	return p->lost != 0 ? VIP_STATE_SUSPECT : VIP_STATE_UNVERIFIED;
}

const char *vip_state_name(enum vip_state state)
{
	static const char *const names[] = {"reachable", "unverified", "suspect", "unheld", "faulty", "closed", "unreachable"};

	return names[state];
}

void vip_status(const struct ctl *c, const char *address, int holder, struct vip_status *ret)
{
	struct probes p = collect_probes(c, address, holder);
	const struct vip_report *own = report_of(c, holder, address);
	const char *name = view_node_name(c, holder), *interface = own != NULL ? own->interface : "unknown";
	char others[96];

	*ret = (struct vip_status){.state = state_of(c, address, holder, &p), .reached_by = p.open, .missed_by = p.failed};
	switch (ret->state) {
	case VIP_STATE_REACHABLE:
		break;
	case VIP_STATE_UNVERIFIED:
		snprintf(ret->text, sizeof ret->text, "no other node has confirmed that VIP %s on %s is reachable", address,
		         name);
		break;
	case VIP_STATE_UNHELD:
		if (own != NULL && own->conflict[0] != '\0')
			snprintf(ret->text, sizeof ret->text,
			         "another machine (%s) answers for VIP %s: %s raises the VIP once the address is free",
			         own->conflict, address, name);
		else
			snprintf(ret->text, sizeof ret->text, "VIP %s is not configured on any node", address);
		break;
	case VIP_STATE_FAULTY:
		describe_fault(c, holder, address, ret->text, sizeof ret->text);
		break;
	case VIP_STATE_CLOSED:
		snprintf(ret->text, sizeof ret->text, "port %u refuses connections to VIP %s on %s: check the listen address",
		         own != NULL ? own->port : 0, address, name);
		break;
	case VIP_STATE_SUSPECT:
	case VIP_STATE_UNREACHABLE:
		snprintf(ret->text, sizeof ret->text, "VIP %s on %s (interface %s) is not reachable from %s", address, name,
		         interface, view_set_names(c, p.failed, others, sizeof others));
		break;
	}
}

const char *vip_conflict(const struct ctl *c, const char *address, int holder)
{
	const struct vip_report *own = report_of(c, holder, address);

	if (own == NULL || !own->is_held || own->conflict[0] == '\0')
		return NULL;
	return own->conflict;
}

/* Its ARP requests go unanswered while the VIP answers another node. Switch ports that are isolated from each other look the
 * same if that node is an arbiter behind a router, but then the arbiter reaches this node too. */
static bool is_cut_off(const struct ctl *c, const char *address, int node)
{
	const struct vip_report *r = report_of(c, node, address);
	struct probes p;

	/* A fault of the holder explains the failure. A probe that succeeded is then older than that fault. */
	if (r == NULL || r->reach != VIP_REACH_NO_ARP || fault_of(c, r->probed, address) != VIP_FAULT_NONE)
		return false;
	p = collect_probes(c, address, r->probed);
	for (int other = 0; other < c->node_count; other++)
		if ((p.open & node_bit(other)) != 0 && (r->was_open || !c->nodes[other].id.is_arbiter ||
		                                        (report_of(c, other, address)->missed_links & node_bit(node)) != 0))
			return true;
	return false;
}

static bool can_serve_address(const struct ctl *c, const char *address, int node, char *why, size_t size)
{
	bool has_fault = fault_of(c, node, address) != VIP_FAULT_NONE;

	if (!has_fault && !is_cut_off(c, address, node))
		return true;
	if (why != NULL && has_fault)
		describe_fault(c, node, address, why, size);
	else if (why != NULL)
		snprintf(why, size, "%s cannot serve VIP %s: interface %s does not reach the client network",
		         view_node_name(c, node), address, report_of(c, node, address)->interface);
	return false;
}

bool vip_can_serve(const struct ctl *c, const struct group *g, int node, char *why, size_t size)
{
	for (int i = 0; i < address_count(c, g); i++)
		if (!can_serve_address(c, address_at(c, g, i), node, why, size))
			return false;
	return true;
}

bool vip_can_take(const struct ctl *c, const char *address, int node, char *why, size_t size)
{
	const struct vip_report *r = report_of(c, node, address);

	if (r != NULL && r->is_recovering) {
		snprintf(why, size, "%s cannot serve VIP %s: interface %s has only just come up", view_node_name(c, node),
		         address, r->interface);
		return false;
	}
	/* The nodes notice a dead holder up to a round apart. The first to notice is not cut off. */
	if (r != NULL && !view_is_online(c, r->probed) && fault_of(c, node, address) == VIP_FAULT_NONE)
		return true;
	return can_serve_address(c, address, node, why, size);
}

static bool is_doubtful(const struct ctl *c, const char *address, int node)
{
	const struct vip_report *r = report_of(c, node, address);
	struct probes p;

	if (r == NULL || r->is_recovering || r->reach != VIP_REACH_NO_ARP)
		return r != NULL && r->is_recovering;
	p = collect_probes(c, address, r->probed);
	return !is_witnessed(c, address, node, &p);
}

enum vip_placement vip_placement(const struct ctl *c, const struct group *g, int node)
{
	if (!vip_can_serve(c, g, node, NULL, 0))
		return VIP_PLACED_BADLY;
	for (int i = 0; i < address_count(c, g); i++)
		if (is_doubtful(c, address_at(c, g, i), node))
			return VIP_PLACED_DOUBTFULLY;
	return VIP_PLACED_WELL;
}

static bool is_off(const struct ctl *c, int node)
{
	return reports_of(c, node) != NULL && reports_of(c, node)->vipd == VIPD_OFF;
}

/* Clients of a cluster that runs without VIP support use the nodes' own addresses. */
bool vip_bars_switchover(const struct ctl *c, const struct group *g, int node)
{
	return !vip_can_serve(c, g, node, NULL, 0) && !(is_off(c, node) && is_off(c, g->rec.primary));
}

/* The first address that another holder might serve better; NULL: none. */
static const char *find_outage(const struct ctl *c, const struct group *g)
{
	int holder = holder_of(c, g);

	for (int i = 0; i < address_count(c, g); i++) {
		struct probes p = collect_probes(c, address_at(c, g, i), holder);
		enum vip_state state = state_of(c, address_at(c, g, i), holder, &p);

		if (state == VIP_STATE_FAULTY || state == VIP_STATE_UNREACHABLE)
			return address_at(c, g, i);
	}
	return NULL;
}

static void watch_doubt(const struct ctl *c, const struct group *g, struct vip_doubt *doubt)
{
	bool is_suspect = false;

	for (int i = 0; i < address_count(c, g) && !is_suspect; i++) {
		struct probes p = collect_probes(c, address_at(c, g, i), holder_of(c, g));

		is_suspect = state_of(c, address_at(c, g, i), holder_of(c, g), &p) == VIP_STATE_SUSPECT;
	}
	if (!is_suspect)
		doubt->since_ms = 0;
	else if (doubt->since_ms == 0)
		doubt->since_ms = c->now_ms;
	else /* a fault of the holder alone looks the same until all probe results have arrived */
		disturbance_note(&doubt->disturbance, c->profile, c->now_ms, c->now_ms - doubt->since_ms - UNREACHABLE_MS);
}

void vip_watch(struct ctl *c, struct group *g)
{
	int64_t *since_ms = g != NULL ? &g->vip_outage_ms : &c->vip_outage_ms;

	watch_doubt(c, g, g != NULL ? &g->vip_doubt : &c->vip_doubt);
	if ((g != NULL && g->rec.state != STATE_STEADY) || stall_is_settling(c) || find_outage(c, g) == NULL)
		*since_ms = 0;
	else if (*since_ms == 0)
		*since_ms = c->now_ms;
}

/* Some node runs mha-vipd for the address. */
static bool is_supported(const struct ctl *c, const char *address)
{
	for (int node = 0; node < c->node_count; node++)
		if (reports_of(c, node) != NULL && fault_of(c, node, address) == VIP_FAULT_NONE)
			return true;
	return false;
}

/* Half a lease outlasts a short link flap, and lets the other nodes report a fault that they share. */
bool vip_is_out(const struct ctl *c, const struct group *g)
{
	int64_t since_ms = g != NULL ? g->vip_outage_ms : c->vip_outage_ms, wait_ms = c->profile->lease_ms / 2;
	const char *address = since_ms != 0 ? find_outage(c, g) : NULL;
	const struct vip_doubt *doubt = g != NULL ? &g->vip_doubt : &c->vip_doubt;
	enum vip_fault fault;

	if (address == NULL)
		return false;
	fault = fault_of(c, holder_of(c, g), address);
	if (fault == VIP_FAULT_NONE)
		wait_ms = UNREACHABLE_MS + ms_max(doubt->disturbance.settled_ms - since_ms, 0);
	else if (fault == VIP_FAULT_VIPD_DOWN)
		wait_ms = VIPD_RESTART_MS;
	return c->now_ms - since_ms >= wait_ms && (fault != VIP_FAULT_VIPD_OFF || is_supported(c, address));
}

void vip_explain_outage(const struct ctl *c, const struct group *g, char *buf, size_t size)
{
	const char *address = find_outage(c, g);
	struct vip_status status = {0};

	if (address != NULL)
		vip_status(c, address, holder_of(c, g), &status);
	snprintf(buf, size, "%s", status.text);
}

/* A move in the future (the clock was set back) does not count. */
static int recent_moves(const struct ctl *c, const struct group_record *rec)
{
	int64_t age_ms = c->now_ms + c->wall_ahead_ms - rec->vip_moved_ms;

	if (age_ms < 0 || age_ms >= HOLD_DOWN_RESET_MS || rec->vip_moves < 0)
		return 0;
	return rec->vip_moves < HOLD_DOWN_STEPS ? rec->vip_moves : HOLD_DOWN_STEPS;
}

/* By the wall clock. The leader keeps no record of earlier moves, so its hold-down counts from its election. A move for a local
 * fault needs none: it cannot repeat unless the other node recovers and this one's successor fails. */
static int64_t hold_down_end_ms(const struct ctl *c, const struct group *g)
{
	int moves = g != NULL ? recent_moves(c, &g->rec) : 0;

	if (g == NULL)
		return vip_can_serve(c, NULL, c->self, NULL, 0) ? c->start_ms + c->wall_ahead_ms + HOLD_DOWN_MS : 0;
	return moves > 0 ? g->rec.vip_moved_ms + ((int64_t)HOLD_DOWN_MS << (moves - 1)) : 0;
}

void vip_note_move(const struct ctl *c, struct group_record *next)
{
	next->vip_moves = recent_moves(c, next) + 1;
	next->vip_moved_ms = c->now_ms + c->wall_ahead_ms;
}

static bool is_better_placed(const struct ctl *c, const struct group *g, int node)
{
	const char *address = find_outage(c, g);
	int holder = holder_of(c, g);
	struct probes p;

	if (address == NULL || !vip_can_serve(c, g, node, NULL, 0))
		return false;
	for (int i = 0; i < address_count(c, g); i++) {
		const struct vip_report *r = report_of(c, node, address_at(c, g, i));

		if (r != NULL && r->is_recovering)
			return false;
	}
	p = collect_probes(c, address, holder);
	return fault_of(c, holder, address) != VIP_FAULT_NONE || is_witnessed(c, address, node, &p);
}

bool vip_may_move(const struct ctl *c, const struct group *g, int node, char *why, size_t size)
{
	bool is_better = is_better_placed(c, g, node);
	int64_t end_ms = hold_down_end_ms(c, g);
	char when[32];

	if (is_better && c->now_ms + c->wall_ahead_ms >= end_ms)
		return true;
	if (why != NULL && is_better)
		snprintf(why, size, "the hold-down after the last move lasts until %s",
		         limit_time_text(end_ms, when, sizeof when));
	else if (why != NULL && vip_can_serve(c, g, node, why, size))
		snprintf(why, size, "%s is not known to be better placed yet", view_node_name(c, node));
	return false;
}

static int find_next_leader(const struct ctl *c)
{
	if (!vip_is_out(c, NULL))
		return NODE_NONE;
	for (int node = 0; node < c->node_count; node++) {
		const struct view_node *n = &c->nodes[node];

		if (node != c->self && view_is_linked(c, node) && !n->id.is_arbiter && !n->id.is_maintenance &&
		    !n->is_leaving && n->is_store_voting && vip_may_move(c, NULL, node, NULL, 0))
			return node;
	}
	return NODE_NONE;
}

void vip_emit_transfer(struct ctl *c, struct update *u)
{
	int node = find_next_leader(c);
	struct action *warn, *transfer;
	char outage[192];

	/* A transfer that fails starts a new generation on this node, so the pause also spaces the attempts. */
	if (node == NODE_NONE || c->now_ms - c->transfer_ms < c->profile->lease_ms || u->action_count + 2 > UPDATE_MAX_ACTIONS)
		return;
	c->transfer_ms = c->now_ms;
	vip_explain_outage(c, NULL, outage, sizeof outage);
	warn = update_add(u, ACTION_WARN, c->self, "");
	snprintf(warn->text, sizeof warn->text, "%s -> leadership moves to %.39s", outage, view_node_name(c, node));
	transfer = update_add(u, ACTION_TRANSFER, node, "");
	snprintf(transfer->text, sizeof transfer->text, "%s", outage);
}

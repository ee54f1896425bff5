/* From Raft leadership (a hint) to a generation (a fact), and back. */
#include "core/leader/leadership.h"

#include "core/agent/relay.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/str.h"
#include "core/host/effects.h"
#include "core/host/leader_lease.h"
#include "core/host/member.h"
#include "core/host/release.h"
#include "core/leader/commands.h"
#include "core/leader/decisions.h"
#include "core/leader/fencing.h"
#include "core/leader/majority.h"
#include "core/leader/migration.h"
#include "core/leader/persist.h"
#include "core/leader/readdressed.h"
#include "core/node/detour.h"
#include "core/node/heartbeats.h"
#include "core/node/outbox.h"
#include "core/records/txn.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define WIN_MS           3000
#define SHOW_MS          3000
#define REWRITE_MS       500 /* for a migration or new addresses */
#define WIN_RETRY_MS     50
#define ARBITER_RETRY_MS 100

static struct {
	struct ctl *ctl;
	struct ctl *previous; /* during a refresh: the controller whose commands are still pending */
	struct update update;
	struct leader_steps steps;
	int64_t retry_ms;  /* no attempt to win before */
	uint64_t attempt;  /* the one whose answer counts; a later one makes the generation of an earlier one out of date */
	uint64_t unknowns; /* records_unknowns() when the generation was won */
	struct {
		uint64_t incarnation, number;
	} replaced_at[MAX_NODES]; /* each node's last heartbeat when the controller began */
	void (*begin)(const json_t *records);
	void (*end)(void);
	bool (*is_busy)(void);
	int last_leader;  /* whose heartbeat last had a generation */
	char raft_id[24]; /* of the store that leads, by the last notification */
} leader;

static void seek_generation(void);

void leader_start(void (*begin)(const json_t *records), void (*end)(void), bool (*is_busy)(void))
{
	leader.begin = begin;
	leader.end = end;
	leader.is_busy = is_busy;
}

struct ctl *leader_view(void)
{
	return leader.ctl;
}

struct leader_steps leader_steps(void)
{
	return leader.steps;
}

bool leader_is_known(void)
{
	if (node_has_generation())
		return agent_lease_is_valid(host_agent(), "controller", clock_now_ms());
	return heartbeats_controller() != NODE_NONE;
}

/* A transfer ends this generation, and the next one would wait behind a large commit while no node sends commands. Moving to
 * the primary's node is optional, and the controller asks for it again. */
static void follow_primary_cb(void *arg, const struct store_answer *got)
{
	struct action *transfer = arg;
	const struct group_record *g = leader.ctl != NULL ? ctl_group(leader.ctl, 0) : NULL;
	bool is_wanted = g != NULL && g->state == STATE_STEADY && g->primary == transfer->node;

	if (is_wanted && store_has_row(got) && strcmp(records_column(got->res, "is_busy"), "t") != 0 && !leader.is_busy())
		leadership_transfer(transfer->node, transfer->text);
	free(transfer);
}

static void send_order(int node, const struct order *o)
{
	int via = relay_next_hop(host_agent(), node, clock_now_ms());

	if (via == node)
		outbox_send_frame(node, &(struct frame){.type = FRAME_ORDER, .order = *o});
	else
		detour_send_order(via, node, o);
}

static void controller_effect(const struct action *a)
{
	switch (a->type) {
	case ACTION_ORDER:
		send_order(a->node, &a->order);
		break;
	case ACTION_REPLY:
		commands_reply(a);
		break;
	case ACTION_FENCE:
		fencing_begin(a->node);
		break;
	case ACTION_WARN:
		decisions_warn(a->group, a->text);
		break;
	case ACTION_TRANSFER:
		if (a->group[0] == '\0')
			leadership_transfer(a->node, a->text);
		else
			records_query("SHOW mha.node", SHOW_MS, follow_primary_cb, memcpy(mem_alloc(sizeof *a), a, sizeof *a));
		break;
	}
}

void leader_step(const struct event *e)
{
	const struct update *u = &leader.update;
	int64_t begun_ns = clock_now_ns();
	size_t i;

	if (leader.ctl == NULL)
		return;
	ctl_set_wall(leader.ctl, clock_wall_ms() - clock_now_ms());
	ctl_step(leader.ctl, e, &leader.update);
	leader.steps.count++;
	leader.steps.ns += clock_now_ns() - begun_ns;
	do {
		for (i = 0; i < u->commit_count; i++)
			decisions_add(&u->commits[i]);
		for (i = 0; i < u->action_count && leader.ctl != NULL; i++)
			controller_effect(&u->actions[i]);
	} while (leader.ctl != NULL && ctl_continue(leader.ctl, &leader.update));
	outbox_drain();
	node_wake();
}

/* The controller trusts some reports only if they answer one of its own orders, and tells that by their generation. After a
 * refresh its predecessor had the same one, so reports that answer the predecessor's orders get another. Valid until the next
 * call. */
static const struct heartbeat *mark_earlier(const struct heartbeat *hb)
{
	static struct instance_report *reports;
	static struct heartbeat marked;
	const struct heartbeat *ret = hb;

	for (size_t i = 0; hb->incarnation == leader.replaced_at[hb->node].incarnation && i < hb->report_count; i++) {
		if (hb->reports[i].generation != this_node->generation ||
		    hb->reports[i].answers > leader.replaced_at[hb->node].number)
			continue;
		if (ret == hb) {
			reports = memcpy(mem_resize(reports, hb->report_count * sizeof *reports), hb->reports,
			                 hb->report_count * sizeof *reports);
			marked = *hb;
			marked.reports = reports;
			ret = &marked;
		}
		reports[i].generation = UINT64_MAX;
	}
	return ret;
}

void leader_heard(const struct heartbeat *hb, int64_t now_ms)
{
	if (!node_has_generation() && hb->generation > this_node->generation)
		(void)leader_vips_release(); /* another node has taken over */
	if (hb->generation != 0)
		leader.last_leader = hb->node;
	if (leader.ctl != NULL)
		leader_step(&(struct event){.type = EVENT_HEARTBEAT, .now_ms = now_ms, .u.heartbeat = mark_earlier(hb)});
}

void leadership_tell_heard(struct ctl *ctl)
{
	unsigned i;

	/* What this node heard before it became controller counts from when it was heard. */
	for (i = 0; i < this_node->config->nodes_count; i++) {
		const struct last_heartbeat *l = heartbeats_of(i);

		if (l->extra.cluster_uuid[0] != '\0' && !heartbeats_has_other_profile((int)i))
			ctl_heard(ctl, mark_earlier(&l->heartbeat), l->heartbeat.is_relayed ? l->relayed_ms : l->at_ms);
	}
}

static void become_controller(const json_t *records, uint64_t generation)
{
	struct agent_event ae = {.type = AGENT_GENERATION, .now_ms = clock_now_ms()};
	struct event tick = {.type = EVENT_TICK, .now_ms = ae.now_ms};
	struct ctl *ctl = ctl_new(this_node->member.profile, this_node->self, generation, ae.now_ms);
	struct err e = ERR_INIT;
	bool is_refresh = this_node->leadership == LEADERSHIP_REFRESHING;

	ctl_set_wall(ctl, clock_wall_ms() - clock_now_ms());
	if (persist_load(records, ctl, &e) != ERR_OK) {
		log_error("controller", "cannot start: %s", e.text);
		ctl_free(ctl);
		if (is_refresh)
			leadership_lost(e.text);
		leader.retry_ms = ae.now_ms + 1000;
		return;
	}
	leader.begin(records);
	for (int i = 0; i < MAX_NODES; i++) {
		leader.replaced_at[i].incarnation = heartbeats_of(i)->heartbeat.incarnation;
		leader.replaced_at[i].number = is_refresh ? heartbeats_of(i)->heartbeat.number : 0;
	}
	node_set_term(LEADERSHIP_ACTIVE, generation);
	leadership_tell_heard(ctl);
	leader.ctl = ctl;
	if (leader.previous != NULL)
		ctl_inherit(ctl, leader.previous);
	ctl_free(leader.previous);
	leader.previous = NULL;
	if (!is_refresh) {
		log_info("controller", "generation %" PRIu64 " is committed -> this node is the leader", generation);
		leader.unknowns = records_unknowns();
		ae.u.generation = generation;
		effects_agent(&ae);
	}
	tick.now_ms = clock_now_ms();
	leader_step(&tick);
}

static void won(void *arg, const struct store_answer *got)
{
	bool is_current = *(uint64_t *)arg == leader.attempt && this_node->leadership == LEADERSHIP_WINNING;

	free(arg);
	if (!is_current)
		return;
	node_set_term(LEADERSHIP_NONE, this_node->generation);
	if (!store_has_row(got)) {
		/* Unknown is harmless here: the next attempt takes the next generation. */
		log_debug("controller", "could not commit the generation: %s %s", got->sqlstate, got->message);
		leader.retry_ms = clock_now_ms() + WIN_RETRY_MS;
		node_wake();
		return;
	}
	if (!this_node->is_leader)
		return;

	json_auto_t *o = records_value(got);

	if (migration_update(o) || readdressed_update(o))
		leader.retry_ms = clock_now_ms() + REWRITE_MS;
	else
		become_controller(o, (uint64_t)object_number(o, "generation"));
}

/* Ends the transaction in b with the read of everything that a controller starts from. */
static void read_records(struct buf *b, store_cb cb)
{
	uint64_t *attempt = mem_alloc(sizeof *attempt);

	*attempt = ++leader.attempt;
	buf_puts(b, persist_load_sql());
	records_query(b->data, WIN_MS, cb, attempt);
	buf_done(b);
}

/* The generation and everything a controller starts from come from one transaction: nothing can have changed in between. */
static void try_to_win(void)
{
	struct buf b = {0};

	node_set_term(LEADERSHIP_WINNING, this_node->generation);
	sql_add(&b, "UPDATE controller SET generation = generation + 1, node = ?, since = ?;", this_node->config->node,
	        clock_wall_ms());
	read_records(&b, won);
}

static void end_controller(enum leadership next, const char *why)
{
	decisions_flush(); /* they still count if they arrive before the next generation */
	node_set_term(next, this_node->generation);
	if (leader.ctl != NULL)
		leader.previous = leader.ctl;
	leader.ctl = NULL;
	leader.end();
	if (next == LEADERSHIP_REFRESHING)
		return;
	ctl_free(leader.previous);
	leader.previous = NULL;
	commands_fail(why);
}

static void stop_deciding(const char *why)
{
	if (node_has_generation())
		log_info("controller", "generation %" PRIu64 " ended: %s", this_node->generation, why);
	end_controller(LEADERSHIP_NONE, why);
	effects_agent(&(struct agent_event){.type = AGENT_GENERATION, .now_ms = clock_now_ms()});
}

void leadership_lost(const char *why)
{
	bool was_active = node_has_generation();
	uint64_t generation = this_node->generation;

	stop_deciding(why);
	if (was_active)
		release_begin(generation, NODE_NONE);
	leader.retry_ms = 0;
	seek_generation(); /* it may still lead: then it reads everything again and goes on */
	node_wake();
}

/* Everything that was sent before has been answered by now. Only a new generation keeps a statement with an unknown outcome
 * from being applied later. */
static void refreshed(void *arg, const struct store_answer *got)
{
	bool is_current = *(uint64_t *)arg == leader.attempt && this_node->leadership == LEADERSHIP_REFRESHING;
	json_auto_t *records = records_value(got);

	free(arg);
	if (is_current && records != NULL && records_unknowns() == leader.unknowns)
		become_controller(records, this_node->generation);
	else if (is_current)
		leadership_lost("the cluster state could not be read again");
}

void leader_refresh(const char *why)
{
	struct buf b = {0};

	if (!node_has_generation())
		return;
	end_controller(LEADERSHIP_REFRESHING, why);
	txn_begin(&b);
	read_records(&b, refreshed);
}

/* A transfer to a store that is down or behind would end this generation in vain. */
static bool can_lead(int node)
{
	const struct hb_extra *x = &heartbeats_of(node)->extra;

	return x->raft_id[0] != '\0' && !heartbeats_has_other_profile(node) && x->store.is_voting;
}

void leader_reload(const char *why)
{
	if (this_node->leadership != LEADERSHIP_NONE)
		leadership_lost(why);
}

void leadership_transfer(int node, const char *why)
{
	uint64_t generation = this_node->generation;

	if (!can_lead(node))
		return;
	log_info("controller", "transferring leadership to %s: %s", node_name(node), why);
	stop_deciding("leadership is being transferred");
	/* Long enough for the other node to take over; if it does not, this one decides again. */
	leader.retry_ms = clock_now_ms() + 1000;
	release_begin(generation, node);
}

void leadership_store_lost(void)
{
	node_set_raft_leader(false, 0);
	leader_reload("the store session was lost");
}

void leadership_notified(const char *payload)
{
	json_auto_t *o = json_loads(payload, 0, NULL);
	bool is_self = json_is_true(json_object_get(o, "self"));
	uint64_t change = (uint64_t)object_number(o, "change");
	bool is_news = change != this_node->leader_change;

	node_set_raft_leader(is_self, change);
	STR_COPY(leader.raft_id, object_text(o, "id"));
	if (this_node->leadership != LEADERSHIP_NONE && (!is_self || is_news))
		leadership_lost(is_self ? "leadership was lost and regained" : "this node no longer leads the store");
	if (is_self)
		leader.retry_ms = 0;
	seek_generation();
}

/* Only a controller knows which nodes are in maintenance. */
static bool is_better_successor(int node, int best)
{
	if (leader.ctl != NULL && ctl_is_maintenance(leader.ctl, node) != ctl_is_maintenance(leader.ctl, best))
		return ctl_is_maintenance(leader.ctl, best);
	return heartbeats_of(node)->at_ms > heartbeats_of(best)->at_ms;
}

/* The data node that was heard last, and is not about to stop itself; NODE_NONE: there is none. */
static int find_successor(int64_t now)
{
	unsigned i;
	int best = NODE_NONE;

	for (i = 0; i < this_node->config->nodes_count; i++) {
		const struct last_heartbeat *l = heartbeats_of(i);

		if ((int)i == this_node->self || this_node->config->nodes[i].role == NODE_ARBITER || l->heartbeat.is_leaving ||
		    now - l->at_ms > this_node->member.profile->silence_ms)
			continue;
		/* The last leader sends the leadership through the arbiter if it cannot reach the primary's node. Raft brings
		 * that node's store up to date before it hands over. */
		if (config_is_arbiter(this_node->config) && !relay_hears(host_agent(), leader.last_leader, (int)i) &&
		    (can_lead((int)i) || l->heartbeat.is_store_cut_off))
			return (int)i;
		if (!can_lead((int)i))
			continue;
		if (best == NODE_NONE || is_better_successor((int)i, best))
			best = (int)i;
	}
	return best;
}

void leadership_resign(const char *why)
{
	int to = node_has_generation() ? find_successor(clock_now_ms()) : NODE_NONE;

	if (to != NODE_NONE)
		leadership_transfer(to, why);
	else
		leadership_lost(why);
}

/* An arbiter decides nothing: it hands leadership to a data node that it hears. */
static void arbiter_hands_over(void)
{
	int64_t now = clock_now_ms();
	int best = find_successor(now);

	leader.retry_ms = now + ARBITER_RETRY_MS;
	if (best == NODE_NONE)
		return;
	log_info("controller", "an arbiter cannot be the leader: transferring leadership to %s", node_name(best));
	leader_lease_hand_to(best);
	leader.retry_ms = now + 500;
}

static void seek_generation(void)
{
	leader_lease_tick();
	if (!this_node->member.is_member || this_node->is_stopping || this_node->leadership != LEADERSHIP_NONE ||
	    !records_is_connected())
		return;
	majority_steer(leader.raft_id, clock_now_ms());
	if (!this_node->is_leader || clock_now_ms() < leader.retry_ms || migration_is_running() ||
	    majority_is_old(clock_now_ms()))
		return;
	if (config_is_arbiter(this_node->config))
		arbiter_hands_over();
	else
		try_to_win();
}

void leader_tick(void)
{
	if (node_has_generation() && majority_is_old(clock_now_ms()))
		leadership_lost("too many voters run an old release");
	leader_step(&(struct event){.type = EVENT_TICK, .now_ms = clock_now_ms()});
	seek_generation();
}

int64_t leader_deadline(int64_t now_ms)
{
	if (leader.ctl != NULL)
		return ctl_deadline(leader.ctl);
	return this_node->is_leader && this_node->leadership == LEADERSHIP_NONE && leader.retry_ms > now_ms ? leader.retry_ms
	                                                                                                    : INT64_MAX;
}

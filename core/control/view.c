/* What the controller sees: who was heard when, what each instance reported last. */
#include "core/control/stall.h"
#include "core/control/state.h"

#include "core/control/unserved.h"
#include "core/control/upstream.h"

#include <stdio.h>
#include <string.h>

bool view_is_ordered_boot(const struct ctl *c, const struct group *g, int node)
{
	return g->rec.ordered_boot != 0 && c->nodes[node].boot == g->rec.ordered_boot;
}

bool view_is_online(const struct ctl *c, int node)
{
	return node >= 0 && ctl_is_heard(c, node, c->now_ms);
}

bool view_is_linked(const struct ctl *c, int node)
{
	return node >= 0 && ctl_is_online(c, node, c->now_ms);
}

bool view_is_fresh(const struct ctl *c, const struct group *g, int node)
{
	return node >= 0 && c->now_ms - g->inst[node].seen_ms <= c->profile->silence_ms;
}

static bool is_serving(const struct instance_report *r)
{
	return r->process == DBD_PROC_RUNNING && r->role == DBD_ROLE_PRIMARY && r->is_leased;
}

/* Tracks when a primary's failure happened, as opposed to when it was detected. Call with a new report before it replaces the
 * node's previous one. */
static void outage_note(const struct ctl *c, struct group *g, int node, const struct instance_report *r)
{
	struct view_instance *v = &g->inst[node];
	/* The exit of a server is reported at once. */
	bool has_just_exited =
	        is_serving(&v->r) && view_is_fresh(c, g, node) && r->process == DBD_PROC_STOPPED && !r->is_lease_expired;

	if (is_serving(r) && r->probe_age_ms > STUCK_PROBE_MS)
		v->working_ms = c->now_ms - r->probe_age_ms;
	else if (is_serving(r) || has_just_exited)
		v->working_ms = c->now_ms;
}

int64_t outage_since_ms(const struct ctl *c, const struct group *g)
{
	const struct view_instance *v = &g->inst[g->rec.primary];

	if (v->r.is_restarting) /* a planned stop is not a failure */
		return 0;
	if (view_is_fresh(c, g, g->rec.primary) && is_serving(&v->r) && v->r.probe_age_ms <= STUCK_PROBE_MS)
		return g->vip_outage_ms;
	return v->working_ms;
}

static int64_t wall_ms(const struct ctl *c)
{
	return c->now_ms + c->wall_ahead_ms;
}

/* Every other restart belongs to an operation. */
bool view_is_switching_back(const struct group *g)
{
	return g->rec.state == STATE_RESTARTING && g->rec.op == OP_NONE;
}

bool view_is_paused_restart(const struct group *g)
{
	return g->rec.is_paused && g->rec.state == STATE_RESTARTING && g->rec.op == OP_RESTART;
}

bool view_is_blocked(const struct ctl *c, const struct group *g)
{
	bool is_begun = g->rec.state != STATE_STEADY && (g->rec.state != STATE_RESTARTING || g->rec.op != OP_RESTART);

	return !is_begun && g->cmd.request_id == 0 &&
	       (view_is_paused_restart(g) || limit_until(&g->rec.failovers, wall_ms(c)) != 0);
}

void view_explain_block(const struct ctl *c, const struct group *g, char *buf, size_t size)
{
	char when[32], limit[48];

	if (view_is_paused_restart(g)) {
		snprintf(buf, size, "automatic failover is disabled until the group is resumed");
		return;
	}
	snprintf(buf, size, "automatic failover is blocked until %s because the failover limit (%s) was reached",
	         limit_time_text(limit_until(&g->rec.failovers, wall_ms(c)), when, sizeof when),
	         limit_text(&g->rec.failovers, limit, sizeof limit));
}

bool view_is_detached(const struct ctl *c, const struct group *g, int node)
{
	const struct instance_report *r = &g->inst[node].r;

	return view_is_fresh(c, g, node) && r->step == g->rec.step && r->is_detached && r->detach_epoch == g->rec.epoch &&
	       r->process == DBD_PROC_RUNNING && r->role == DBD_ROLE_REPLICA;
}

const char *view_node_name(const struct ctl *c, int node)
{
	return node < 0 || node >= c->node_count ? "none" : c->nodes[node].id.name;
}

char *view_set_names(const struct ctl *c, node_set s, char *buf, size_t size)
{
	size_t len = 0;
	int node;

	snprintf(buf, size, "none");
	for (node = 0; node < c->node_count && len < size; node++)
		if ((s & node_bit(node)) != 0)
			len += (size_t)snprintf(buf + len, size - len, "%s%s", len > 0 ? "," : "", c->nodes[node].id.name);
	return buf;
}

struct group *view_group(const struct ctl *c, const char *name)
{
	return name_index_find(&c->by_name, name, c->groups, sizeof *c->groups, offsetof(struct group, rec.name));
}

static void note_streaming(struct group *g, const struct instance_report *r, int64_t now_ms)
{
	int i;

	for (i = 0; i < r->standby_count; i++) {
		const struct standby_report *s = &r->standbys[i];
		struct view_instance *v;

		if (!s->is_streaming || s->node < 0 || s->node >= MAX_NODES)
			continue;
		v = &g->inst[s->node];
		stall_note_standby(g, s, now_ms);
		v->streamed_ms = now_ms;
		if (s->flushed != v->flushed || s->flushed >= r->position)
			v->moved_ms = now_ms;
		v->flushed = s->flushed;
	}
}

/* A server that has ended tells less from its files than it had written, and so does one that recovers from a crash. */
void view_note_written(struct group *g, const struct instance_report *r)
{
	if (r->process != DBD_PROC_RUNNING || r->timeline < g->written_timeline ||
	    (r->timeline == g->written_timeline && r->position <= g->written))
		return;
	g->written = r->position;
	g->written_timeline = r->timeline;
}

/* A PostgreSQL replica that has started connects only when it has replayed the WAL that it has. */
static bool has_advanced(const struct instance_report *old, const struct instance_report *r)
{
	if (r->is_progressing) /* an attempt that follows a failed one may be one of an endless series */
		return r->error[0] == '\0' || r->backlog > 0 || r->process == DBD_PROC_STARTING;
	if (old->role != DBD_ROLE_REPLICA || r->role != DBD_ROLE_REPLICA || r->is_receiving)
		return false;
	return r->position > old->position || r->backlog < old->backlog;
}

static void take_report(struct ctl *c, int node, const struct instance_report *r)
{
	struct group *g = view_group(c, r->group);
	struct local_data local;

	if (g == NULL)
		return;
	local = local_data_merge(&g->inst[node].r.local, &r->local);
	outage_note(c, g, node, r);
	if (g->inst[node].is_known && !view_is_fresh(c, g, node))
		g->inst[node].returned_ms = c->now_ms;
	if (g->inst[node].is_known && r->local.checks != g->inst[node].r.local.checks) {
		g->inst[node].prior_check_ms = g->inst[node].checked_ms;
		g->inst[node].checked_ms = c->now_ms;
	}
	g->inst[node].is_known = true;
	g->inst[node].seen_ms = c->now_ms;
	if (r->backlog < g->inst[node].r.backlog)
		g->inst[node].replayed_ms = c->now_ms;
	if (has_advanced(&g->inst[node].r, r))
		g->inst[node].progress_ms = c->now_ms;
	if (r->disk_wait_ms > DISK_WAIT_MS)
		g->inst[node].waited_ms = c->now_ms;
	if (r->disk == DBD_DISK_FULL && g->inst[node].r.disk != DBD_DISK_FULL)
		g->inst[node].full_ms = c->now_ms;
	g->inst[node].r = *r;
	g->inst[node].r.local = local;
#ifndef VIEW_BREAK_ABSENCE /* the simulator's self-test must notice */
	/* A host whose clock was stopped does not know that it was paused. */
	if (c->now_ms < c->nodes[node].absence.settled_ms)
		g->inst[node].r.was_paused = true;
#endif
	upstream_note(&g->inst[node], r, g->rec.primary, c->now_ms);
	if (!r->is_inspected || r->defects.count > 0)
		g->inst[node].sound_ms = 0;
	else if (g->inst[node].sound_ms == 0)
		g->inst[node].sound_ms = c->now_ms;
	if (r->is_leased || r->tenure != 0 || r->promoted_epoch != g->rec.epoch)
		g->inst[node].leased_ms = c->now_ms;
	if (node == g->rec.primary) {
		note_streaming(g, r, c->now_ms);
		view_note_written(g, r);
	}
}

/* The primary has not taken the order yet that makes its synchronous set certain (fsm.c, has_obeyed). */
static bool waits_for_sync(const struct ctl *c, const struct group *g, int node)
{
	const struct instance_report *r = &g->inst[node].r;

	return group_is_sync(g) && node == g->rec.primary && (r->generation != c->generation || r->answers <= g->sync_beat);
}

/* An order answers a heartbeat; it is repeated only when it says something that the node has not taken yet, or once a second.
 */
static void mark_due(struct ctl *c, int node)
{
	size_t i;

	for (i = 0; i < c->group_count; i++) {
		struct group *g = &c->groups[i];

		if ((g->rec.instances & node_bit(node)) == 0)
			continue;
		if (g->inst[node].r.step != g->rec.step || waits_for_sync(c, g, node) ||
		    c->now_ms - g->ordered_ms[node] >= ORDER_REPEAT_MS)
			g->due |= node_bit(node);
	}
}

void view_heartbeat(struct ctl *c, const struct heartbeat *hb)
{
	struct view_node *n;
	size_t i;

	if (hb->node < 0 || hb->node >= c->node_count)
		return;
	n = &c->nodes[hb->node];
	for (i = 0; i < c->group_count && n->incarnation != hb->incarnation; i++) {
		unserved_note_restart(&c->groups[i], hb->node);
		c->groups[i].inst[hb->node].is_rolled_back = false;
		c->groups[i].inst[hb->node].r.answers = 0; /* each run of an agent numbers its heartbeats from a random start */
	}
	if (hb->node == c->self) {
		c->voters = hb->voters.members;
		disturbance_merge(&c->disturbance, &hb->disturbance);
		stall_note_unheard(c, hb);
	}
	disturbance_note(&n->absence, c->profile, c->now_ms, c->now_ms - (n->is_heard ? n->heard_ms : c->start_ms));
	n->is_heard = true;
	n->boot = hb->boot;
	n->heard_ms = c->now_ms;
	if (!hb->is_relayed)
		n->direct_ms = c->now_ms;
	n->hears = heartbeat_hears(hb, c->profile->silence_ms);
	for (i = 0; i < hb->sighting_count; i++)
		n->sighted_ms[hb->sightings[i].node] =
		        ms_max(n->sighted_ms[hb->sightings[i].node], c->now_ms - hb->sightings[i].age_ms);
	/* A node that has been silent for long is not listed. For a new leader, that silence begins now. */
	for (int node = 0; node < c->node_count && hb->sighting_count > 0; node++)
		if (n->sighted_ms[node] == 0 && c->nodes[node].boot != 0)
			n->sighted_ms[node] = c->now_ms;
	n->is_store_cut_off = hb->is_store_cut_off;
	n->is_disturbed = hb->is_disturbed;
	n->heartbeat = hb->number;
	n->incarnation = hb->incarnation;
	n->is_leaving = hb->is_leaving;
	n->is_stopping = hb->is_stopping;
	n->is_store_voting = hb->is_store_voting;
	n->is_store_diverged = hb->is_store_diverged;
	n->lacks_watchdog = hb->lacks_watchdog;
	n->has_vips = hb->vips != NULL;
	if (n->has_vips)
		memcpy(&n->vips, hb->vips, offsetof(struct vip_reports, list) + hb->vips->count * sizeof hb->vips->list[0]);
	n->fence.is_confirmed = false; /* whoever talks is on */
	n->subscriber_count = hb->subscriber_count < MAX_SUBSCRIBERS ? hb->subscriber_count : MAX_SUBSCRIBERS;
	for (i = 0; i < n->subscriber_count; i++)
		n->subscribers[i] = hb->subscribers[i];
	for (i = 0; i < hb->report_count; i++)
		take_report(c, hb->node, &hb->reports[i]);
	mark_due(c, hb->node);
}

bool id_list_has(const struct id_list *list, uint64_t id)
{
	for (int i = 0; i < MAX_NODES; i++)
		if (list->ids[i] == id)
			return true;
	return false;
}

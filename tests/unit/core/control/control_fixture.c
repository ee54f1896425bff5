#include "tests/unit/core/control/control_fixture.h"

#include <stdio.h>
#include <string.h>

static void take_update(struct bench *b);

void bench_feed(struct bench *b, struct event *e)
{
	e->now_ms = b->now_ms;
	ctl_step(b->ctl, e, &b->u);
	take_update(b);
}

static void take_update(struct bench *b)
{
	struct update u = b->u;
	size_t i;

	for (i = 0; i < u.action_count; i++) {
		if (u.actions[i].type == ACTION_ORDER)
			b->orders[u.actions[i].node] = u.actions[i].order;
		if (u.actions[i].type == ACTION_TRANSFER)
			b->transfers[u.actions[i].node]++;
		b->fences += u.actions[i].type == ACTION_FENCE;
		if (u.actions[i].type == ACTION_REPLY) {
			b->reply_code = u.actions[i].code;
			memcpy(b->reply, u.actions[i].text, sizeof b->reply);
		}
	}
	for (i = 0; i < u.commit_count; i++) {
		struct event e = {.type = EVENT_COMMITTED};

		b->commits++;
		e.u.committed.commit_id = u.commits[i].id;
		e.u.committed.outcome = COMMIT_DONE;
		if (u.commits[i].is_op_begin)
			b->last_op++;
		e.u.committed.op_id = b->last_op;
		e.u.committed.event_id = b->last_event += u.commits[i].is_event;
		if (u.commits[i].record.state == STATE_STOPPING && u.commits[i].record.rule < 800)
			memcpy(b->stopping, u.commits[i].event_text, sizeof b->stopping);
		if (u.commits[i].notice != NOTICE_OTHER) {
			memmove(b->notices + 1, b->notices, sizeof b->notices - sizeof b->notices[0]);
			b->notices[0] = u.commits[i].notice;
		}
		bench_feed(b, &e);
	}
}

const struct group_record *bench_record(const struct bench *b)
{
	return ctl_group(b->ctl, 0);
}

void bench_beat(struct bench *b, int node)
{
	struct heartbeat hb = {.node = node, .number = ++b->number[node], .incarnation = 1 + b->restarts[node]};
	struct event e = {.type = EVENT_HEARTBEAT};

	if (b->orders[node].group[0] != '\0' && !b->is_deaf[node]) {
		b->reports[node].generation = b->orders[node].generation;
		b->reports[node].answers = b->orders[node].answers;
	}
	hb.is_leaving = b->is_leaving[node];
	hb.boot = b->boots[node];
	hb.reports = &b->reports[node];
	hb.report_count = !b->is_unknown[node];
	hb.vips = b->vips[node];
	hb.is_store_diverged = b->is_store_diverged[node];
	hb.lacks_watchdog = b->lacks_watchdog[node];
	hb.is_store_voting = !hb.is_store_diverged;
	hb.subscribers = &b->programs[node];
	hb.subscriber_count = b->programs[node].name[0] != '\0';
	e.u.heartbeat = &hb;
	bench_feed(b, &e);
}

void bench_restart_agent(struct bench *b, int node)
{
	b->restarts[node]++;
	b->number[node] = 0;
	b->is_unknown[node] = true;
	bench_beat(b, node);
}

void bench_run(struct bench *b, int64_t ms)
{
	int64_t until = b->now_ms + ms;
	int node;

	while (b->now_ms < until) {
		struct event tick = {.type = EVENT_TICK};

		b->now_ms += 20;
		bench_feed(b, &tick);
		if (b->now_ms % 200 != 0)
			continue;
		for (node = 0; node < NODES; node++)
			if (!b->is_cut[node])
				bench_beat(b, node);
	}
}

static void be_replica(struct bench *b, int node, int upstream)
{
	struct instance_report *r = &b->reports[node];

	r->process = DBD_PROC_RUNNING;
	r->role = DBD_ROLE_REPLICA;
	r->is_receiving = true;
	r->upstream = upstream;
	r->received_age_ms = 10;
	r->timeline = 1;
	r->position = 1000;
}

int bench_setup(void **state)
{
	static struct bench b;
	struct group_record g = {.name = "main",
	                         .engine = "postgresql",
	                         .state = STATE_STEADY,
	                         .epoch = 1,
	                         .step = 5,
	                         .primary = N1,
	                         .target = NODE_NONE,
	                         .planned_target = NODE_NONE,
	                         .sync_set = 6,
	                         .sync_need = 1,
	                         .is_sync = true,
	                         .instances = 7,
	                         .rule = 370};
	int node;

	memset(&b, 0, sizeof b);
	b.now_ms = 100000;
	b.profile = "fast";
	b.ctl = ctl_new(profile_find(b.profile), N1, 9, b.now_ms);
	for (node = 0; node < NODES; node++) {
		struct ctl_node n = {.is_arbiter = false};

		snprintf(n.name, sizeof n.name, "n%d", node + 1);
		ctl_add_node(b.ctl, &n);
		snprintf(b.reports[node].group, NAME_SIZE, "main");
		b.reports[node].step = 5;
		b.reports[node].upstream = NODE_NONE;
		b.reports[node].probe_age_ms = 10;
	}
	ctl_add_group(b.ctl, &g);
	b.reports[N1].process = DBD_PROC_RUNNING;
	b.reports[N1].role = DBD_ROLE_PRIMARY;
	b.reports[N1].promoted_epoch = b.reports[N1].lease_epoch = 1;
	b.reports[N1].is_leased = true;
	b.reports[N1].timeline = 1;
	b.reports[N1].position = 1000;
	b.reports[N1].sync_members = 6;
	b.reports[N1].sync_count = 1;
	b.reports[N1].sync_since = 500;
	b.reports[N1].standby_count = 2;
	b.reports[N1].standbys[0] = (struct standby_report){N2, true, 1000};
	b.reports[N1].standbys[1] = (struct standby_report){N3, true, 1000};
	be_replica(&b, N2, N1);
	be_replica(&b, N3, N1);
	*state = &b;
	bench_run(&b, 2000);
	return 0;
}

int bench_teardown(void **state)
{
	struct bench *b = *state;

	ctl_free(b->ctl);
	return 0;
}

void bench_detach(struct bench *b, int node, uint64_t position)
{
	struct instance_report *r = &b->reports[node];

	r->step = bench_record(b)->step;
	r->is_detached = true;
	r->is_receiving = false;
	r->detach_epoch = bench_record(b)->epoch;
	r->position = position;
}

void bench_lose_primary(struct bench *b)
{
	b->is_cut[N1] = true;
	b->reports[N2].received_age_ms = b->reports[N3].received_age_ms = 900;
}

void bench_begin_again(struct bench *b, node_set maintenance, const struct group_record *given)
{
	struct group_record r = given != NULL ? *given : *bench_record(b);
	int node;

	ctl_free(b->ctl);
	b->ctl = ctl_new(profile_find(b->profile), N1, 10, b->now_ms);
	for (node = 0; node < NODES; node++) {
		struct ctl_node n = {.is_maintenance = (maintenance & node_bit(node)) != 0, .fence = b->fence};

		snprintf(n.name, sizeof n.name, "n%d", node + 1);
		ctl_add_node(b->ctl, &n);
	}
	ctl_add_group(b->ctl, &r);
}

/* The life of hosts and of their control processes: they start, crash and come back. */
#include "tests/sim/world.h"

#include "core/base/str.h"

#include <stdio.h>
#include <string.h>

void control_start(struct world *w, int node)
{
	struct host *h = &w->hosts[node];
	struct agent_node nodes[SIM_NODES];
	struct agent_instance instances[SIM_GROUPS];
	struct agent_setup setup = {.profile = w->profile,
	                            .self = h->node,
	                            .boot = h->boot,
	                            .node_count = w->node_count,
	                            .nodes = nodes,
	                            .instances = instances,
	                            .has_vipd = w->has_vipd,
	                            .watchdog = w->watchdog};
	int64_t now_ms = local_ms(w, node);

	memset(nodes, 0, sizeof nodes);
	memset(instances, 0, sizeof instances);
	for (int i = 0; i < w->node_count; i++) {
		str_copy(nodes[i].name, sizeof nodes[i].name, w->hosts[i].name);
		snprintf(nodes[i].host, sizeof nodes[i].host, "10.0.1.%d", i + 1);
		nodes[i].is_arbiter = w->hosts[i].is_arbiter;
	}
	for (int g = 0; g < w->group_count && !h->is_arbiter; g++) {
		snprintf(instances[g].group, sizeof instances[g].group, "g%d", g + 1);
		instances[g].port = (uint16_t)(5432 + g);
		instances[g].failsafe = h->disk_failsafe[g];
		setup.instance_count++;
	}
	setup.incarnation = rng_next(&w->rng);
	h->control = (struct proc){.is_up = true, .run = ++w->last_run};
	h->started_us = w->q.now_us;
	h->started_local_us = local_us(w, node);
	h->dog_until_us = 0; /* what the run before left counting */
	h->stall_us = h->marks_us = 0;
	h->is_winning = h->is_leaving = h->is_stopping = h->is_changing = false;
	h->agent_wake.at_us = h->ctl_wake.at_us = 0;
	h->agent = agent_new(&setup, (w->broken & BROKEN_STARTING) != 0 ? now_ms - w->profile->lease_ms : now_ms);
	agent_set_voters(h->agent, &h->disk_voters);
	LOG(w, node, "control process starts, clock %+lld ppm", (long long)h->clock.ppm);
	control_wake(w, node, false, now_ms + 1);
	for (int g = 0; g < setup.instance_count; g++)
		guard_connect(w, node, g);
	if (w->has_vipd && h->vipd.is_up)
		vip_connect(w, node);
}

static void on_control_return(void *world, const struct sim_event *e)
{
	struct world *w = world;
	struct host *h = &w->hosts[e->a];

	if (h->is_up && h->boot == e->u && !h->control.is_up && !put_back(w, e, h->frozen_until))
		control_start(w, e->a);
}

static void forget_control(struct world *w, struct host *h)
{
	for (int i = 0; i < w->node_count; i++) {
		if (h->last[i].beat != NULL)
			msg_drop(w, h->last[i].beat);
		h->last[i].beat = NULL;
	}
	ctl_free(h->ctl);
	agent_free(h->agent);
	h->ctl = NULL;
	h->agent = NULL;
	h->generation = 0;
	h->control.is_up = false;
}

void control_crash(struct world *w, int node)
{
	struct host *h = &w->hosts[node];

	if (!h->control.is_up)
		return;
	forget_control(w, h);
	for (int g = 0; g < w->group_count; g++)
		h->guards[g].control_run = 0;
	sim_post(&w->q, w->q.now_us + rng_long_tail(&w->rng, 20 * MS, 3 * SECOND),
	         (struct sim_event){.fn = on_control_return, .a = node, .u = h->boot});
	w->dirty = 1;
}

void host_boot(struct world *w, int node)
{
	struct host *h = &w->hosts[node];

	h->is_up = true;
	h->booted_us = w->q.now_us;
	h->boot = ++w->last_run;
	h->frozen_until = 0;
	h->is_leader = false;
	h->stored_until_ms = 0;
	if (w->has_vipd && !h->is_arbiter)
		vip_start(w, node);
	for (int g = 0; g < w->group_count && !h->is_arbiter; g++)
		guard_start(w, node, g);
	control_start(w, node);
}

static void on_host_return(void *world, const struct sim_event *e)
{
	struct world *w = world;

	if (!w->hosts[e->a].is_up && e->a < w->node_count && (w->staying_down & node_bit(e->a)) == 0)
		host_boot(w, e->a);
}

void host_crash(struct world *w, int node)
{
	struct host *h = &w->hosts[node];

	if (!h->is_up)
		return;
	for (int g = 0; g < w->group_count; g++) {
		struct guard *gu = &h->guards[g];

		if (h->servers[g].run != 0)
			server_end(w, node, g, false);
		/* Only what reached the disk is known after a boot. */
		gu->proc.is_up = false;
		gu->seen_epoch = gu->disk_epoch > gu->promoted_epoch ? gu->disk_epoch : gu->promoted_epoch;
		gu->expires_us = 0;
		gu->may_write = false;
		h->vip_until_us[g] = h->vip_until_us[SIM_GROUPS + g] = 0;
	}
	if (h->control.is_up)
		forget_control(w, h);
	h->vipd.is_up = false;
	h->is_up = false;
	h->dog_until_us = 0;
	raft_node_died(w, node);
	h->frozen_until = 0;
	w->dirty = 1;
	sim_post(&w->q, w->q.now_us + rng_long_tail(&w->rng, 300 * MS, 20 * SECOND),
	         (struct sim_event){.fn = on_host_return, .a = node});
}

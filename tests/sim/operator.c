/* What an operator asks the controller for. In drawn-out runs also what he does when something hangs: he pauses groups, forces
 * failovers, and has replicas copied anew. */
#include "tests/sim/world.h"

#include <stdio.h>

/* The controller that hears operators now, NODE_NONE: there is none. */
static int find_controller(const struct world *w)
{
	int leader = w->store.leader;

	if (leader == NODE_NONE || w->hosts[leader].ctl == NULL || w->hosts[leader].control.frozen_until > w->q.now_us)
		return NODE_NONE;
	return leader;
}

static void ask(struct world *w, int controller, int group, struct event *c)
{
	static const char *const names[] = {"switchover", "failover", "pause", "end of the pause"};

	c->type = EVENT_COMMAND;
	c->u.command.request_id = ++w->last_run;
	snprintf(c->u.command.group, sizeof c->u.command.group, "g%d", group + 1);
	LOG(w, controller, "the operator asks for a %s%s of %s", c->u.command.is_forced ? "forced " : "",
	    names[c->u.command.kind], c->u.command.group);
	control_ctl_event(w, controller, c);
}

static void on_command(void *world, const struct sim_event *e)
{
	struct world *w = world;
	struct event c = {0};
	int controller = find_controller(w), group;

	if (w->is_calm)
		return;
	sim_post(&w->q, w->q.now_us + rng_range(&w->rng, 5 * SECOND, 90 * SECOND), *e);
	if (controller == NODE_NONE)
		return;
	group = (int)rng_range(&w->rng, 0, w->group_count - 1);
	c.u.command.target = rng_one_in(&w->rng, 2) ? NODE_NONE : (int)rng_range(&w->rng, 0, w->node_count - 1);
	c.u.command.kind = rng_one_in(&w->rng, 4) ? COMMAND_FAILOVER : COMMAND_SWITCHOVER;
	ask(w, controller, group, &c);
}

/* Whoever sees that a primary is silent or hangs while nobody takes over tries a switchover, and seldom the right command. */
static void on_trouble(void *world, const struct sim_event *e)
{
	struct world *w = world;
	struct event c = {.u.command = {.target = NODE_NONE}};
	int controller = find_controller(w), group;

	if (w->is_calm)
		return;
	sim_post(&w->q, w->q.now_us + 3 * SECOND, *e);
	c.u.command.kind = w->last_run % 8 == 0 ? COMMAND_FAILOVER : COMMAND_SWITCHOVER;
	for (group = 0; group < w->group_count && controller != NODE_NONE; group++)
		if (w->store.rec[group].rule == 322 || w->store.rec[group].rule == 332)
			ask(w, controller, group, &c);
}

/* Whoever pauses a group ends the pause, and asks until it has ended. */
static void on_resume(void *world, const struct sim_event *e)
{
	struct world *w = world;
	struct event c = {.u.command = {.kind = COMMAND_RESUME, .target = NODE_NONE}};
	int controller = find_controller(w);

	if (!w->store.rec[e->a].is_paused)
		return;
	if (controller != NODE_NONE)
		ask(w, controller, e->a, &c);
	sim_post(&w->q, w->q.now_us + 2 * SECOND, *e);
}

void operator_switch_over(struct world *w, int group, int target)
{
	struct event c = {.u.command = {.kind = COMMAND_SWITCHOVER, .target = target}};

	if (find_controller(w) != NODE_NONE)
		ask(w, find_controller(w), group, &c);
}

void operator_pause(struct world *w, int group)
{
	struct event c = {.u.command = {.kind = COMMAND_PAUSE, .target = NODE_NONE}};

	if (find_controller(w) != NODE_NONE)
		ask(w, find_controller(w), group, &c);
	w->pause_end_us[group] = w->q.now_us + rng_long_tail(&w->rng, 2 * SECOND, 60 * SECOND);
	sim_post(&w->q, w->pause_end_us[group], (struct sim_event){.fn = on_resume, .a = group});
}

/* A pause that has waited for a failover can begin after the time at which it was to end. */
void operator_paused(struct world *w, int group)
{
	if (w->q.now_us >= w->pause_end_us[group])
		sim_post(&w->q, w->q.now_us + 2 * SECOND, (struct sim_event){.fn = on_resume, .a = group});
}

static void force_failover(struct world *w, int controller, int group)
{
	struct event c = {.u.command = {.kind = COMMAND_FAILOVER, .is_forced = true}};

	c.u.command.target = rng_one_in(&w->rng, 2) ? NODE_NONE : (int)rng_range(&w->rng, 0, w->node_count - 1);
	ask(w, controller, group, &c);
}

void operator_force(struct world *w, int group)
{
	struct event c = {.u.command = {.kind = COMMAND_FAILOVER, .is_forced = true, .target = NODE_NONE}};

	if (find_controller(w) != NODE_NONE)
		ask(w, find_controller(w), group, &c);
}

bool operator_reinit(struct world *w, int group, int node)
{
	int controller = find_controller(w);
	struct err e = ERR_INIT;

	if (controller == NODE_NONE)
		return false;
	if (ctl_reinit(w->hosts[controller].ctl, w->store.rec[group].name, node, local_ms(w, controller), &e) != ERR_OK) {
		LOG(w, controller, "%s", e.text);
		return false;
	}
	LOG(w, node, "the operator wants a fresh copy of g%d", group + 1);
	return true;
}

static void on_intervention(void *world, const struct sim_event *e)
{
	struct world *w = world;
	int controller = find_controller(w), group = (int)rng_range(&w->rng, 0, w->group_count - 1);

	if (w->is_calm)
		return;
	sim_post(&w->q, w->q.now_us + rng_range(&w->rng, 1 * SECOND, 60 * SECOND), *e);
	if (controller == NODE_NONE)
		return;
	switch (rng_range(&w->rng, 0, 3)) {
	case 0:
		operator_pause(w, group);
		break;
	case 1:
		(void)operator_reinit(w, group, (int)rng_range(&w->rng, 0, w->node_count - 1));
		break;
	default:
		force_failover(w, controller, group);
	}
}

void operator_start(struct world *w)
{
	sim_post(&w->q, 20 * SECOND, (struct sim_event){.fn = on_command});
	sim_post(&w->q, 20 * SECOND, (struct sim_event){.fn = on_trouble});
	if (w->is_drawn_out)
		sim_post(&w->q, 20 * SECOND, (struct sim_event){.fn = on_intervention});
}

int64_t work_length(struct world *w, int64_t min, int64_t max, int64_t slow)
{
	if (w->is_drawn_out && w->q.now_us + slow + 15 * SECOND < w->calm_us && rng_one_in(&w->rng, 6))
		return rng_range(&w->rng, slow, slow + 15 * SECOND);
	return rng_long_tail(&w->rng, min, max);
}

#include "tests/sim/lifecycle.h"

#include "core/base/str.h"
#include "core/jobs/data/restore_job.h"

#include <string.h>

#define TICK (100 * MS)

/* A group's restore in the memory of one control process. */
struct runner {
	struct world *w;
	int host, group;
	uint64_t generation;
	struct job job;
	struct job_saving saving;
	struct restore_job restore;
	int64_t staged_us; /* when its worker finishes; 0: it hangs */
};

static struct life {
	struct runner runners[SIM_NODES];
	struct job_record record; /* as stored, like `restore` */
	struct restore_job restore;
	int64_t switched_job;
	uint64_t copy_of[SIM_EPOCHS]; /* the copy from which each epoch's data must descend; 0: the first database */
	uint64_t served_copy;
	struct goal goal;
	bool is_asking;
} lives[SIM_GROUPS];

bool lifecycle_is_in(uint64_t seed)
{
	return seed >= SIM_SCENARIO_SEED && seed % 7 < 2;
}

/* --- the job --- */

static struct ctl *ctl_of(const struct runner *r)
{
	return r->w->hosts[r->host].ctl;
}

static struct job_time time_of(const struct runner *r)
{
	return (struct job_time){local_ms(r->w, r->host), SIM_WALL_MS + r->w->q.now_us / MS};
}

static enum step_outcome check(void *owner, struct err *e)
{
	struct runner *r = owner;

	return restore_job_check(&r->restore, &r->job, ctl_of(r), e);
}

static enum step_outcome choose(void *owner, struct err *e)
{
	struct runner *r = owner;

	return restore_job_choose(&r->restore, &r->job, ctl_of(r), e);
}

/* The copy forks from what some instance has, so replicas of the old data could often stream from it. */
static void make_copy(struct world *w, int node, int group, uint64_t id)
{
	struct content from = w->hosts[rng_range(&w->rng, 0, w->node_count - 1)].servers[group].has;
	struct timeline copy = {.parent = from.tl, .group = group, .fork = 100, .number = 1, .copy = id};

	if (from.tl >= 0) {
		copy.number = w->timelines[from.tl].number + 1;
		copy.fork = rng_one_in(&w->rng, 2) ? from.pos : w->timelines[from.tl].fork + 1;
	}
	w->hosts[node].servers[group].staged = (struct content){w->timeline_count, copy.fork + 1};
	w->timelines[w->timeline_count++] = copy;
}

static enum step_outcome stage(void *owner, struct err *e)
{
	struct runner *r = owner;
	struct world *w = r->w;

	(void)e;
	if (r->job.is_first_call) {
		r->staged_us = w->q.now_us + rng_long_tail(&w->rng, 100 * MS, 3 * SECOND);
		if (!w->is_calm && rng_one_in(&w->rng, 20))
			r->staged_us = 0;
	}
	if (r->staged_us == 0 || w->q.now_us < r->staged_us || !w->hosts[r->restore.node].is_up)
		return STEP_WAITING;
	make_copy(w, r->restore.node, r->group, r->restore.copy);
	return STEP_DONE;
}

static enum step_outcome store(void *owner, struct err *e)
{
	struct runner *r = owner;

	(void)e;
	return restore_job_store(&r->restore, &r->job);
}

static enum step_outcome switch_data(void *owner, struct err *e)
{
	struct runner *r = owner;

	return restore_job_switch(&r->restore, &r->job, ctl_of(r), e);
}

static void release(void *owner)
{
	struct runner *r = owner;

	restore_job_release(&r->restore, &r->job, ctl_of(r));
}

static void retry(void *owner, const char *why)
{
	(void)why;
	release(owner);
}

static const struct job_step steps[] = {{choose, "waiting", 0, 0},
                                        {stage, "restoring", 0, 0},
                                        {store, "switching", 0, 0},
                                        {switch_data, "switching", RESTORE_SWITCH_MS, STEP_CHECKPOINT},
                                        {0}};
static const struct job_type restore_type = {.steps = steps, .check = check, .retry = retry, .end = release};

/* NULL unless the host runs a controller. A new one continues the stored job. */
static struct runner *runner_on(struct world *w, int host, int group)
{
	struct life *l = &lives[group];
	struct runner *r;

	if (host == NODE_NONE || w->hosts[host].ctl == NULL || w->hosts[host].control.frozen_until > w->q.now_us)
		return NULL;
	r = &l->runners[host];
	if (r->generation == w->hosts[host].generation)
		return r;
	*r = (struct runner){.w = w, .host = host, .group = group, .generation = w->hosts[host].generation};
	r->job = (struct job){.owner = r, .saving = &r->saving, .stall_ms = 10000, .record = l->record};
	r->restore = l->restore;
	if (job_is_running(&r->job))
		job_resume(&r->job, &restore_type, r->restore.is_staged, time_of(r));
	return r;
}

static void save(struct runner *r)
{
	struct world *w = r->w;
	struct life *l = &lives[r->group];
	bool is_committed = raft_can_commit(w, r->host) && !rng_one_in(&w->rng, 3);

	if (!job_begin_save(&r->saving))
		return;
	job_end_save(&r->saving, is_committed);
	if (!is_committed)
		return;
	l->record = r->job.record;
	l->restore = r->restore;
	if (job_is_running(&r->job))
		return;
	LOG(w, r->host, "restore of %s: %s %s", r->restore.group, job_result_name(l->record.result), l->record.error);
	if ((l->switched_job == l->record.id) != (l->record.result == JOB_OK || l->restore.is_switched))
		violate(w, "the result of a restore of %s is untrue: %s", r->restore.group, job_result_name(l->record.result));
}

/* --- commands --- */

void lifecycle_restore(struct world *w, int group, int node)
{
	struct runner *r = runner_on(w, w->store.leader, group);

	if (r == NULL || job_is_running(&r->job) || !job_is_saved(&r->saving))
		return;
	r->restore = (struct restore_job){.wanted_node = node, .node = NODE_NONE};
	str_copy(r->restore.group, sizeof r->restore.group, w->store.rec[group].name);
	LOG(w, r->host, "the operator asks for a restore of %s", r->restore.group);
	job_start(&r->job, &restore_type, r->job.record.id + 1, false, time_of(r));
}

void lifecycle_cancel(struct world *w, int group)
{
	struct runner *r = runner_on(w, w->store.leader, group);

	if (r != NULL && job_is_running(&r->job) && restore_job_can_cancel(&r->restore, ctl_of(r)))
		job_end(&r->job, JOB_CANCELLED, "", time_of(r));
}

enum job_result lifecycle_result(int group)
{
	return lives[group].record.result;
}

void lifecycle_ask(struct world *w, int group, enum goal_kind kind)
{
	trace_line(&w->trace, "world", "the operator asks for goal %d of g%d", kind, group + 1);
	lives[group].goal.kind = kind;
	lives[group].is_asking = true;
}

bool lifecycle_is_asking(int group)
{
	return lives[group].is_asking;
}

/* On the last primary's data, or else from a backup. The step goes on, because the simulated agents keep their instances. */
static void create_again(struct world *w, int group)
{
	struct group_record *rec = &w->store.rec[group];
	const struct server *s = &w->hosts[rec->primary].servers[group];
	const struct guard *gu = &w->hosts[rec->primary].guards[group];

	if (!w->hosts[rec->primary].is_up || gu->verb != 0)
		return;
	trace_line(&w->trace, "world", "%s is removed and created again", rec->name);
	rec->is_paused = s->has.tl < 0 || s->history != rec->history;
	rec->state = STATE_NEW;
	rec->step++;
	rec->goal.kind = GOAL_SERVE;
	rec->sync_set = 0;
	lives[group].is_asking = false;
	lives[group].record.result = JOB_NONE;
	w->store.generation++;
	w->store.wishes++;
}

static void pursue(struct world *w, int group)
{
	const struct runner *r = runner_on(w, w->store.leader, group);
	const struct group_record *rec = &w->store.rec[group];
	struct life *l = &lives[group];
	enum goal_outcome outcome;

	if (rec->state == STATE_REMOVING) {
		l->goal.kind = GOAL_REMOVE;
		l->is_asking = true;
	}
	if (r == NULL || !l->is_asking)
		return;
	outcome = ctl_pursue(ctl_of(r), rec->name, &l->goal, NULL);
	l->is_asking = outcome == GOAL_PENDING;
	if (outcome == GOAL_REACHED && rec->state == STATE_REMOVING && raft_can_commit(w, r->host))
		create_again(w, group);
}

static void on_tick(void *world, const struct sim_event *e)
{
	struct world *w = world;

	for (int host = 0; host < w->node_count; host++) {
		struct runner *r = runner_on(w, host, e->a);

		if (r == NULL)
			continue;
		save(r);
		job_tick(&r->job, time_of(r));
	}
	pursue(w, e->a);
	sim_post(&w->q, w->q.now_us + TICK, *e);
}

/* Only what the status asks for: a stopped group is started, and one without its data is restored. */
static void on_attention(void *world, const struct sim_event *e)
{
	struct world *w = world;
	const struct group_record *rec = &w->store.rec[e->a];
	bool has_lost_copy = rec->source == SOURCE_STAGED && w->hosts[rec->primary].servers[e->a].history != rec->history;

	if (rec->state == STATE_STOPPED && !lives[e->a].is_asking)
		lifecycle_ask(w, e->a, GOAL_SERVE);
	else if (group_awaits_restore(rec) || (rec->state == STATE_CREATING && has_lost_copy))
		lifecycle_restore(w, e->a, NODE_NONE);
	sim_post(&w->q, w->q.now_us + (w->is_calm ? SECOND : rng_range(&w->rng, SECOND, 15 * SECOND)), *e);
}

static void give_command(struct world *w, int group)
{
	int64_t choice = rng_range(&w->rng, 0, 9);

	if (choice <= GOAL_REMOVE)
		lifecycle_ask(w, group, (enum goal_kind)choice);
	else if (choice == 4)
		lifecycle_cancel(w, group);
	else if (choice < 7)
		lifecycle_restore(w, group, (int)rng_range(&w->rng, 0, w->node_count - 1));
	else
		lifecycle_restore(w, group, NODE_NONE);
}

/* b: it recurs. */
static void on_command(void *world, const struct sim_event *e)
{
	struct world *w = world;

	if (w->is_calm)
		return;
	give_command(w, e->a);
	if (e->b)
		sim_post(&w->q, w->q.now_us + rng_range(&w->rng, SECOND, 60 * SECOND), *e);
}

/* Random faults and commands would seldom hit these short states. */
static void on_strike(void *world, const struct sim_event *e)
{
	struct world *w = world;
	int64_t choice = rng_range(&w->rng, 0, 4);

	if (w->is_calm)
		return;
	LOG(w, e->b, "is struck by fault %d", (int)choice);
	if (choice == 0)
		host_crash(w, e->b);
	else if (choice == 1)
		control_crash(w, e->b);
	else if (choice == 2)
		lifecycle_cancel(w, e->a);
	else if (choice == 3)
		give_command(w, e->a);
	for (int other = 0; choice == 4 && other < w->node_count; other++)
		fault_cut(w, e->b, other, rng_range(&w->rng, SECOND, 8 * SECOND));
}

void lifecycle_start(struct world *w)
{
	memset(lives, 0, sizeof lives);
	for (int g = 0; g < w->group_count; g++) {
		if (w->is_calm || lifecycle_is_in(w->seed))
			sim_post(&w->q, TICK, (struct sim_event){.fn = on_tick, .a = g});
		if (!lifecycle_is_in(w->seed))
			continue;
		sim_post(&w->q, SECOND, (struct sim_event){.fn = on_attention, .a = g});
		sim_post(&w->q, rng_range(&w->rng, 0, 30 * SECOND), (struct sim_event){.fn = on_command, .a = g, .b = true});
		/* This one meets the loss of a host that stays down (liveness.h). */
		sim_post(&w->q, w->calm_us - rng_range(&w->rng, 1, 3 * SECOND), (struct sim_event){.fn = on_command, .a = g});
	}
}

/* --- the invariant --- */

void lifecycle_committed(struct world *w, int group, const struct commit *c)
{
	const struct group_record *before = &w->store.rec[group], *next = &c->record;
	struct life *l = &lives[group];

	if (next->state != before->state && (group_is_halted(before) || group_is_halted(next)) && rng_one_in(&w->rng, 4)) {
		int victims[] = {next->goal.node, next->primary, (int)rng_range(&w->rng, 0, w->node_count - 1)};

		sim_post(&w->q, w->q.now_us + rng_long_tail(&w->rng, MS, 2 * SECOND),
		         (struct sim_event){.fn = on_strike, .a = group, .b = victims[rng_range(&w->rng, 0, 2)]});
	}
	if (next->epoch == before->epoch || next->epoch >= SIM_EPOCHS)
		return;
	l->copy_of[next->epoch] = l->copy_of[before->epoch];
	if (before->state != STATE_RESTORING)
		return;
	if (l->record.result != JOB_RUNNING || l->restore.copy != next->history || l->switched_job == l->record.id)
		violate(w, "%s switches to a copy that no job asks for", next->name);
	l->switched_job = l->record.id;
	l->copy_of[next->epoch] = l->restore.copy;
	w->store.forced[group] = next->epoch;
	check_forget(w, group, &(struct content){.tl = -1});
}

void lifecycle_check(struct world *w, int group)
{
	struct life *l = &lives[group];

	for (int node = 0; node < w->node_count; node++) {
		const struct server *s = &w->hosts[node].servers[group];
		uint64_t copy;

		if (s->run == 0 || s->order_epoch >= SIM_EPOCHS)
			continue;
		copy = w->timelines[s->has.tl].copy;
		if (copy > l->copy_of[w->store.rec[group].epoch] && s->on_trial == 0)
			violate(w, "%s has received data of g%d from a copy on trial", w->hosts[node].name, group + 1);
		if (!s->is_writable || !port_is_open(w, node, group))
			continue;
		if (copy != l->copy_of[s->order_epoch] || copy < l->served_copy)
			violate(w, "%s serves neither the old nor the requested data of g%d", w->hosts[node].name, group + 1);
		l->served_copy = copy;
	}
}

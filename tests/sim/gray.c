#include "tests/sim/gray.h"

#include "tests/sim/liveness.h"
#include "tests/sim/stalls.h"

#include <sys/param.h>

#define ROUND        (110 * SECOND)
#define PAUSE        (75 * SECOND)
#define SAMPLE       (250 * MS)
#define SERVED_SHARE 75 /* percent */

enum gray_fault { NODE_FLAPS, NODE_PAUSES, LINK_FLAPS, LINK_BREAKS, DISK_STUTTERS, DISK_FAILS, ALL_DISKS_STUTTER, FAULT_COUNT };

static const char *const fault_names[FAULT_COUNT] = {"a node flaps",     "a node is paused again and again",
                                                     "a link flaps",     "a link is broken",
                                                     "a disk stutters",  "a disk fails",
                                                     "all disks stutter"};

/* A process runs one world at a time. */
static struct round {
	enum gray_fault fault;
	int sick, peer;
	int64_t down_us, up_us; /* the rhythm */
	int64_t end_us;
	int64_t down_until_us;
	int samples, served[SIM_GROUPS], store_served;
} round;

static void stall_disk(struct world *w, int node, int64_t length)
{
	w->hosts[node].disk_before_us = w->hosts[node].disk_until_us;
	w->hosts[node].disk_since_us = w->q.now_us;
	w->hosts[node].disk_until_us = w->q.now_us + length;
}

static void cut_pair(struct world *w, int a, int b, int64_t length)
{
	fault_cut(w, a, b, length);
	fault_cut(w, b, a, length);
}

static void on_down(void *world, const struct sim_event *e)
{
	struct world *w = world;
	int64_t length = MIN(round.down_us + rng_range(&w->rng, 0, round.down_us / 10), round.end_us - w->q.now_us);

	if (length <= 0)
		return;
	w->faults++;
	round.down_until_us = w->q.now_us + length;
	for (int node = 0; node < w->node_count; node++) {
		bool is_link = round.fault == LINK_FLAPS || round.fault == LINK_BREAKS;

		if (round.fault == NODE_FLAPS || (is_link && node == round.peer))
			cut_pair(w, round.sick, node, length);
		if (round.fault == ALL_DISKS_STUTTER || (round.fault == DISK_STUTTERS && node == round.sick))
			stall_disk(w, node, length);
	}
	if (round.fault == NODE_PAUSES && w->hosts[round.sick].is_up)
		stalls_pause_hosts(w, node_bit(round.sick), length, 0);
	sim_post(&w->q, round.down_until_us + round.up_us, *e);
}

/* The models let a primary that is cut off acknowledge until its lease ends, but no client would hear that. */
static bool is_served(const struct world *w, int group)
{
	if (round.fault == NODE_FLAPS && w->store.rec[group].primary == round.sick && w->q.now_us < round.down_until_us)
		return false;
	return w->q.now_us - w->served_us[group] < SAMPLE;
}

/* Its clients use the first group's VIP, and that node's store passes their statements on to the leader. */
static bool is_store_served(const struct world *w)
{
	int leader = w->store.leader, primary = w->store.rec[0].primary;

	return leader != NODE_NONE && w->hosts[leader].ctl != NULL && !net_is_cut(w, primary, leader);
}

static void require_share(struct world *w, const char *who, int served)
{
	if (100 * served < SERVED_SHARE * round.samples)
		violate(w, "%s served only %d %% of the time while %s", who, 100 * served / round.samples,
		        fault_names[round.fault]);
}

static void on_round(void *world, const struct sim_event *e);

static void end_round(struct world *w)
{
	for (int g = 0; g < w->group_count && round.fault != ALL_DISKS_STUTTER; g++)
		require_share(w, w->store.rec[g].name, round.served[g]);
	if (round.fault == LINK_BREAKS)
		require_share(w, "the store", round.store_served);
	w->hosts[round.sick].is_disk_failing = false;
	liveness_repair(w);
	sim_post(&w->q, w->q.now_us + PAUSE, (struct sim_event){.fn = on_round});
}

static void on_sample(void *world, const struct sim_event *e)
{
	struct world *w = world;

	round.samples++;
	round.store_served += is_store_served(w);
	for (int g = 0; g < w->group_count; g++)
		round.served[g] += is_served(w, g);
	if (w->q.now_us < round.end_us)
		sim_post(&w->q, w->q.now_us + SAMPLE, *e);
	else
		end_round(w);
}

/* Of five hosts any may die. Three have no majority left unless it is the sick one. */
static void on_death(void *world, const struct sim_event *e)
{
	struct world *w = world;

	(void)e;
	liveness_lose_host(w, w->node_count > 3 ? (int)rng_range(&w->rng, 0, w->node_count - 1) : round.sick);
}

static void choose_rhythm(struct world *w)
{
	bool is_disk = round.fault == DISK_STUTTERS || round.fault == ALL_DISKS_STUTTER;

	round.down_us = rng_long_tail(&w->rng, is_disk ? 1500 * MS : 300 * MS, 15 * SECOND);
	round.up_us = rng_long_tail(&w->rng, 50 * MS, round.down_us);
	if (round.fault == LINK_BREAKS || round.fault == DISK_FAILS)
		round.down_us = ROUND;
}

static void on_round(void *world, const struct sim_event *e)
{
	struct world *w = world;
	int64_t sampled_us = w->q.now_us + w->store.rec[0].failover_delay_ms * MS + GRAY_BOUND;

	(void)e;
	w->is_only_disturbed = false;
	if (w->q.now_us + ROUND > w->calm_us)
		return;
	round = (struct round){.fault = (enum gray_fault)rng_range(&w->rng, 0, FAULT_COUNT - 1), .end_us = w->q.now_us + ROUND};
	round.sick = rng_one_in(&w->rng, 2) ? w->store.rec[0].primary : (int)rng_range(&w->rng, 0, w->node_count - 1);
	round.peer = (round.sick + (int)rng_range(&w->rng, 1, w->node_count - 1)) % w->node_count;
	choose_rhythm(w);
	LOG(w, round.sick, "%s: down for %lld ms, up for %lld ms; the link's other end is %s", fault_names[round.fault],
	    (long long)(round.down_us / MS), (long long)(round.up_us / MS), w->hosts[round.peer].name);
	w->is_only_disturbed = round.fault == ALL_DISKS_STUTTER;
	w->hosts[round.sick].is_disk_failing = round.fault == DISK_FAILS;
	if (round.fault == LINK_BREAKS)
		raft_transfer(w, w->store.leader, (int)rng_range(&w->rng, 0, w->node_count - 1));
	if (round.fault != ALL_DISKS_STUTTER && rng_one_in(&w->rng, 4))
		sim_post(&w->q, w->q.now_us + rng_range(&w->rng, 0, 30 * SECOND), (struct sim_event){.fn = on_death});
	sim_post(&w->q, w->q.now_us + 100 * MS, (struct sim_event){.fn = on_down});
	sim_post(&w->q, sampled_us, (struct sim_event){.fn = on_sample});
}

bool gray_is_in(uint64_t seed)
{
	return seed >= SIM_SCENARIO_SEED && seed % 49 == 12;
}

/* Policies that wait without a bound are off. */
void gray_start(struct world *w)
{
	if (w->scenario != SCENARIO_GRAY)
		return;
	for (int g = 0; g < w->group_count; g++) {
		struct group_record *rec = &w->store.rec[g];

		rec->is_blocking = false;
		rec->failovers = (struct limit){0};
		rec->failover_delay_ms = (int64_t)(w->seed / 49 % 3) * 8000;
	}
	sim_post(&w->q, 40 * SECOND, (struct sim_event){.fn = on_round});
}

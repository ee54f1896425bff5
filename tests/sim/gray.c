#include "tests/sim/gray.h"

#include "tests/sim/liveness.h"
#include "tests/sim/stalls.h"

#include <sys/param.h>

#define ROUND        (150 * SECOND)
#define PAUSE        (75 * SECOND)
#define SAMPLE       (250 * MS)
#define SERVED_SHARE 75           /* percent */
#define HUNG         (9 * SECOND) /* a primary that has been idle for so long may be taken for dead */

enum gray_fault { NODE_FLAPS, NODE_PAUSES, LINK_FLAPS, LINK_BREAKS, DISK_STUTTERS, DISK_FAILS, ALL_DISKS_STUTTER, FAULT_COUNT };

static const char *const fault_names[FAULT_COUNT] = {"a node flaps",     "a node is paused again and again",
                                                     "a link flaps",     "a link is broken",
                                                     "a disk stutters",  "a disk fails",
                                                     "all disks stutter"};

/* A process runs one world at a time. */
static struct trouble {
	enum gray_fault fault;
	int sick, peer;
	int64_t down_us, up_us; /* the rhythm */
	int64_t end_us;
	int64_t down_until_us;
	uint64_t refused_promotions; /* before this round */
	int samples, served[SIM_GROUPS], store_served;
} trouble;

void gray_stall_disk(struct world *w, int node, int64_t length)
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
	int64_t length = MIN(trouble.down_us + rng_range(&w->rng, 0, trouble.down_us / 10), trouble.end_us - w->q.now_us);

	if (length <= 0)
		return;
	w->faults++;
	trouble.down_until_us = w->q.now_us + length;
	for (int node = 0; node < w->node_count; node++) {
		bool is_link = trouble.fault == LINK_FLAPS || trouble.fault == LINK_BREAKS;

		if (trouble.fault == NODE_FLAPS || (is_link && node == trouble.peer))
			cut_pair(w, trouble.sick, node, length);
		if (trouble.fault == ALL_DISKS_STUTTER || (trouble.fault == DISK_STUTTERS && node == trouble.sick))
			gray_stall_disk(w, node, length);
	}
	if (trouble.fault == NODE_PAUSES && w->hosts[trouble.sick].is_up)
		stalls_pause_hosts(w, node_bit(trouble.sick), length, 0);
	sim_post(&w->q, trouble.down_until_us + trouble.up_us, *e);
}

/* The models let a primary that is cut off acknowledge until its lease ends, but no client would hear that. */
static bool is_served(const struct world *w, int group)
{
	if (trouble.fault == NODE_FLAPS && w->store.rec[group].primary == trouble.sick && w->q.now_us < trouble.down_until_us)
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
	if (100 * served < SERVED_SHARE * trouble.samples)
		violate(w, "%s served only %d %% of the time while %s", who, 100 * served / trouble.samples,
		        fault_names[trouble.fault]);
}

/* How long the leader has had no heartbeat from the node. */
static int64_t silence_us(const struct world *w, int leader, int node)
{
	return (local_ms(w, leader) - w->hosts[leader].last[node].at_ms) * MS;
}

static bool is_leased_and_serving(const struct world *w, int group)
{
	int primary = w->store.rec[group].primary;
	const struct server *s = &w->hosts[primary].servers[group];

	return s->is_writable && s->frozen_until < w->q.now_us && port_is_open(w, primary, group) &&
	       w->q.now_us - w->served_us[group] < HUNG;
}

/* Nothing but the leader's decision ends this primary's service. A silent one cannot be told from a dead one, but deserves
 * more patience once a switchover has told it to stop. */
static bool is_spared(const struct world *w, int leader, int group)
{
	const struct group_record *rec = &w->store.rec[group];
	const struct host *h = &w->hosts[rec->primary];
	int64_t silent_us = silence_us(w, leader, rec->primary);

	if (rec->state == STATE_STOPPING || (rec->state == STATE_RESTARTING && rec->op == OP_NONE))
		return h->is_up && !h->is_disk_failing && silent_us < HUNG;
	return is_leased_and_serving(w, group) && silent_us < w->profile->silence_ms * MS;
}

void gray_note_commit(struct world *w, int leader, int group, const struct commit *c)
{
	const struct group_record *rec = &w->store.rec[group];
	bool is_replaced = c->record.state == STATE_FENCING || c->record.state == STATE_PROMOTING;

	if (w->scenario != SCENARIO_GRAY || !is_replaced || rec->state == STATE_FENCING || rec->state == STATE_PROMOTING)
		return;
	w->spared_tl[group] = -1;
	if (is_spared(w, leader, group))
		w->spared_tl[group] = w->hosts[rec->primary].servers[group].has.tl;
}

void gray_check_served(struct world *w, int node, int group)
{
	int tl = w->spared_tl[group];

	w->spared_tl[group] = -1;
	if (tl >= 0 && w->timelines[tl].acked > 0 &&
	    !content_has(w, &w->hosts[node].servers[group].has, tl, w->timelines[tl].acked))
		violate(w, "%s lacks a commit of g%d, whose primary held its lease and served", w->hosts[node].name, group + 1);
}

static void on_round(void *world, const struct sim_event *e);

static bool is_kept_by_refusal(const struct world *w, int group)
{
	return w->store.rec[group].primary == trouble.sick && w->refused_promotions != trouble.refused_promotions;
}

/* A second fault has kept the sick primary in its place: no replica can replace it safely, or a promotion has failed. */
static bool is_excused(const struct world *w, int group)
{
	return is_kept_by_refusal(w, group) ||
	       (w->store.rec[group].primary == trouble.sick && w->staying_down != 0 && !liveness_has_successor(w, group));
}

static void end_round(struct world *w)
{
	for (int g = 0; g < w->group_count && trouble.fault != ALL_DISKS_STUTTER; g++) {
		if (!w->hosts[w->store.rec[g].primary].is_up)
			liveness_check(w, g);
		else if (!is_excused(w, g))
			require_share(w, w->store.rec[g].name, trouble.served[g]);
	}
	if (trouble.fault == LINK_BREAKS && w->hosts[w->store.rec[0].primary].is_up)
		require_share(w, "the store", trouble.store_served);
	w->hosts[trouble.sick].is_disk_failing = false;
	liveness_repair(w);
	sim_post(&w->q, w->q.now_us + PAUSE, (struct sim_event){.fn = on_round});
}

/* Without a synchronous replica only a switchover can move the primary. After one has failed, the minute until the retry and
 * GRAY_BOUND outlast the round. A second failure is not excused. */
static bool awaits_retry(const struct world *w, int group)
{
	const struct group_record *rec = &w->store.rec[group];

	return rec->primary == trouble.sick && rec->sync_set == 0 && rec->backoff.failures == 1;
}

static void on_sample(void *world, const struct sim_event *e)
{
	struct world *w = world;

	trouble.samples++;
	trouble.store_served += is_store_served(w);
	for (int g = 0; g < w->group_count; g++)
		trouble.served[g] += is_served(w, g) || is_kept_by_refusal(w, g) || awaits_retry(w, g);
	if (w->q.now_us < trouble.end_us)
		sim_post(&w->q, w->q.now_us + SAMPLE, *e);
	else
		end_round(w);
}

/* Of five hosts any may die. Three have no majority left unless it is the sick one. */
static void on_death(void *world, const struct sim_event *)
{
	struct world *w = world;

	liveness_lose_host(w, w->node_count > 3 ? (int)rng_range(&w->rng, 0, w->node_count - 1) : trouble.sick);
}

static void choose_rhythm(struct world *w)
{
	bool is_disk = trouble.fault == DISK_STUTTERS || trouble.fault == ALL_DISKS_STUTTER;

	trouble.down_us = rng_long_tail(&w->rng, is_disk ? 1500 * MS : SECOND, 15 * SECOND);
	trouble.up_us = rng_long_tail(&w->rng, 50 * MS, trouble.down_us);
	if (trouble.fault == LINK_BREAKS || trouble.fault == DISK_FAILS)
		trouble.down_us = ROUND;
}

static void on_round(void *world, const struct sim_event *)
{
	struct world *w = world;
	int64_t sampled_us = w->q.now_us + 4 * w->store.rec[0].failover_delay_ms * MS + GRAY_BOUND;

	w->is_only_disturbed = false;
	if (w->q.now_us + ROUND > w->calm_us)
		return;
	trouble = (struct trouble){.fault = (enum gray_fault)rng_range(&w->rng, 0, FAULT_COUNT - 1),
	                           .end_us = w->q.now_us + ROUND,
	                           .refused_promotions = w->refused_promotions};
	trouble.sick = rng_one_in(&w->rng, 2) ? w->store.rec[0].primary : (int)rng_range(&w->rng, 0, w->node_count - 1);
	trouble.peer = (trouble.sick + (int)rng_range(&w->rng, 1, w->node_count - 1)) % w->node_count;
	choose_rhythm(w);
	LOG(w, trouble.sick, "%s: down for %lld ms, up for %lld ms; the link's other end is %s", fault_names[trouble.fault],
	    (long long)(trouble.down_us / MS), (long long)(trouble.up_us / MS), w->hosts[trouble.peer].name);
	w->is_only_disturbed = trouble.fault == ALL_DISKS_STUTTER;
	w->hosts[trouble.sick].is_disk_failing = trouble.fault == DISK_FAILS;
	if (trouble.fault == LINK_BREAKS)
		raft_transfer(w, w->store.leader, (int)rng_range(&w->rng, 0, w->node_count - 1));
	if (trouble.fault != ALL_DISKS_STUTTER && rng_one_in(&w->rng, 4))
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

		if (rec->standby_loss == STANDBY_LOSS_BLOCK)
			rec->standby_loss = STANDBY_LOSS_AUTO;
		rec->failovers = (struct limit){0};
		rec->failover_delay_ms = (int64_t)(w->seed / 49 % 3) * 5000;
	}
	sim_post(&w->q, 40 * SECOND, (struct sim_event){.fn = on_round});
}

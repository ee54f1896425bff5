#include "tests/sim/stalls.h"

#include <sys/param.h>

#define WRITE_EVERY (2 * SECOND)

int32_t stalls_disk_age_ms(const struct world *w, int node)
{
	const struct host *h = &w->hosts[node];
	int64_t until_us = w->q.now_us < h->disk_until_us ? h->disk_since_us : w->q.now_us;
	int64_t written_us = until_us - (until_us + node * (700 * MS)) % WRITE_EVERY;

	if (w->scenario != SCENARIO_STALLS && w->scenario != SCENARIO_GRAY)
		return 0;
	if (w->q.now_us >= h->disk_until_us && written_us < h->disk_until_us)
		written_us = h->disk_until_us;
	return (int32_t)((w->q.now_us - written_us) / MS);
}

/* The first stall is noticed by the next regular write. After it the writes follow each other closely. */
uint32_t stalls_disk_wait_ms(const struct world *w, int node)
{
	const struct host *h = &w->hosts[node];
	int64_t wait_ms = stalls_disk_age_ms(w, node) - WRITE_EVERY / MS;

	if (h->disk_since_us - h->disk_before_us < 10 * SECOND)
		wait_ms = (w->q.now_us - h->disk_since_us) / MS - 250;
	return w->q.now_us < h->disk_until_us ? (uint32_t)MAX(wait_ms, 0) : 0;
}

/* The hosts recover one after the other. */
static void stall_disks(struct world *w, int64_t length)
{
	trace_line(&w->trace, "world", "all disks stall for %lld ms", (long long)(length / MS));
	for (int node = 0; node < w->node_count; node++) {
		struct host *h = &w->hosts[node];

		h->disk_since_us = w->q.now_us;
		h->disk_until_us = w->q.now_us + length + rng_range(&w->rng, 0, 3 * SECOND);
		for (int g = 0; g < w->group_count; g++)
			h->servers[g].frozen_until = h->disk_until_us;
	}
}

void stalls_pause_hosts(struct world *w, node_set nodes, int64_t length, int64_t stagger)
{
	trace_line(&w->trace, "world", "hosts %x are paused for %lld ms", nodes, (long long)(length / MS));
	for (int node = 0; node < w->node_count; node++) {
		struct host *h = &w->hosts[node];
		int64_t until = w->q.now_us + length + rng_range(&w->rng, 0, stagger);

		if ((nodes & node_bit(node)) == 0)
			continue;
		h->frozen_until = h->control.frozen_until = h->vipd.frozen_until = until;
		for (int g = 0; g < w->group_count; g++)
			h->guards[g].proc.frozen_until = h->servers[g].frozen_until = until;
	}
}

static void on_stall(void *world, const struct sim_event *e)
{
	struct world *w = world;
	int64_t length = rng_long_tail(&w->rng, 500 * MS, 45 * SECOND);
	int64_t stagger = MIN(length * 2 / 3, 2 * SECOND);

	if (w->q.now_us + length > w->calm_us)
		return;
	w->faults++;
	w->is_only_disturbed = true;
	/* A watchdog resets a paused host, and without a port fence nothing holds back a paused primary. */
	if (w->has_vipd && w->watchdog == WATCHDOG_OFF && rng_one_in(&w->rng, 3))
		stalls_pause_hosts(w, (1U << w->node_count) - 1, length, stagger);
	else if (rng_one_in(&w->rng, 2))
		fault_switch_outage(w, length, stagger);
	else
		stall_disks(w, MAX(length, 3 * SECOND));
	sim_post(&w->q, w->q.now_us + length + rng_range(&w->rng, 20 * SECOND, 40 * SECOND), *e);
}

void stalls_check_harm(struct world *w, int node, const char *what)
{
	if (w->is_only_disturbed)
		violate(w, "%s %s although %s", w->hosts[node].name, what,
		        w->scenario == SCENARIO_PAUSES ? "it was only paused" : "all hosts stalled together");
}

void stalls_check_commit(struct world *w, const struct commit *c)
{
	if ((w->fixed_sync_set & ~c->record.sync_set) != 0)
		stalls_check_harm(w, c->record.primary, "loses a synchronous replica");
	if (c->record.state == STATE_RESTARTING && w->watchdog == WATCHDOG_OFF)
		stalls_check_harm(w, c->record.primary, "is restarted");
	else if (c->record.state != STATE_RESTARTING && c->record.state != STATE_STEADY)
		stalls_check_harm(w, c->record.primary, "is replaced");
}

bool stalls_is_in(uint64_t seed)
{
	return seed >= SIM_SCENARIO_SEED && seed % 49 == 5;
}

void stalls_start(struct world *w)
{
	if (w->scenario == SCENARIO_STALLS)
		sim_post(&w->q, 40 * SECOND, (struct sim_event){.fn = on_stall});
}

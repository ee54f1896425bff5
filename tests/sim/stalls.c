#include "tests/sim/stalls.h"

#define WRITE_EVERY (2 * SECOND)

int32_t stalls_disk_age_ms(const struct world *w, int node)
{
	const struct host *h = &w->hosts[node];
	int64_t until_us = w->q.now_us < h->disk_until_us ? h->disk_since_us : w->q.now_us;
	int64_t written_us = until_us - (until_us + node * (700 * MS)) % WRITE_EVERY;

	if (w->scenario != SCENARIO_STALLS)
		return 0;
	if (w->q.now_us >= h->disk_until_us && written_us < h->disk_until_us)
		written_us = h->disk_until_us;
	return (int32_t)((w->q.now_us - written_us) / MS);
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

static void pause_hosts(struct world *w, int64_t length)
{
	trace_line(&w->trace, "world", "all hosts are paused for %lld ms", (long long)(length / MS));
	for (int node = 0; node < w->node_count; node++) {
		struct host *h = &w->hosts[node];
		int64_t until = w->q.now_us + length + rng_range(&w->rng, 0, 2 * SECOND);

		h->frozen_until = h->control.frozen_until = h->vipd.frozen_until = until;
		for (int g = 0; g < w->group_count; g++)
			h->guards[g].proc.frozen_until = h->servers[g].frozen_until = until;
	}
}

static void on_stall(void *world, const struct sim_event *e)
{
	struct world *w = world;
	int64_t length = rng_range(&w->rng, 3 * SECOND, 20 * SECOND);

	if (w->q.now_us + length > w->calm_us)
		return;
	w->faults++;
	/* A watchdog resets a paused host, and without a port fence nothing holds back a paused primary. */
	if (w->has_vipd && w->watchdog == WATCHDOG_OFF && rng_one_in(&w->rng, 2))
		pause_hosts(w, length);
	else
		stall_disks(w, length);
	sim_post(&w->q, w->q.now_us + length + rng_range(&w->rng, 20 * SECOND, 40 * SECOND), *e);
}

void stalls_check_commit(struct world *w, const struct commit *c)
{
	if (w->scenario == SCENARIO_STALLS && c->is_op_begin && c->record.state == STATE_FENCING)
		violate(w, "%s failed over although all hosts stalled together: %s", c->record.name, c->event_text);
}

void stalls_start(struct world *w)
{
	if (w->scenario == SCENARIO_STALLS)
		sim_post(&w->q, 40 * SECOND, (struct sim_event){.fn = on_stall});
}

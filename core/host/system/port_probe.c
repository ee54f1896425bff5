#include "core/host/system/port_probe.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "core/host/system/syn_probe.h"
#include "core/node/heartbeats.h"

#include <string.h>
#include <uthash.h>

#define ROUND_MS         1000
#define REACHED_AGAIN_MS 3000
#define MISSES           3  /* in a row, before a port counts as closed */
#define PROBES_MAX       64 /* per round and node; each holds a descriptor */

struct target {
	struct syn_probe *probe;
	int misses;
	int64_t due_ms;
};

struct probed_group {
	char name[NAME_SIZE];
	node_set running; /* the servers that should answer in this round */
	node_set reached, missed;
	struct target targets[MAX_NODES];
	UT_hash_handle hh;
};

static struct probed_group *groups;
static int64_t round_ms;

static struct probed_group *find(const char *name)
{
	struct probed_group *g;

	HASH_FIND_STR(groups, name, g);
	return g;
}

void port_probe_fill(struct instance_report *r)
{
	struct probed_group *g = find(r->group);

	if (g == NULL) {
		g = mem_alloc(sizeof *g);
		STR_COPY(g->name, r->group);
		HASH_ADD_STR(groups, name, g);
	}
	r->ports_reached = g->reached;
	r->ports_missed = g->missed;
}

/* is_heard: a heartbeat has arrived since the probe was sent, so a dead host or a broken link does not explain a miss. */
static void take_result(struct probed_group *g, int node, bool is_heard, int64_t now_ms)
{
	struct target *t = &g->targets[node];
	enum syn_result result = syn_probe_finish(&t->probe);

	if (result == SYN_OPEN) {
		t->misses = 0;
		t->due_ms = now_ms + REACHED_AGAIN_MS * (int64_t)(1 + HASH_COUNT(groups) / PROBES_MAX);
		g->reached |= node_bit(node);
		g->missed &= ~node_bit(node);
	} else if (result != SYN_NOT_SENT && is_heard && ++t->misses >= MISSES) {
		t->misses = MISSES;
		t->due_ms = now_ms + ROUND_MS * (int64_t)(HASH_COUNT(groups) / PROBES_MAX);
		g->reached &= ~node_bit(node);
		g->missed |= node_bit(node);
	}
}

static void probe_node(int node, int64_t now_ms)
{
	const struct last_heartbeat *l = heartbeats_of(node);
	int sent = 0;

	if (node == this_node->self || !l->is_heard || now_ms - l->at_ms > this_node->member.profile->silence_ms)
		return;
	for (size_t i = 0; i < l->heartbeat.report_count; i++) {
		const struct instance_report *r = &l->heartbeat.reports[i];
		struct probed_group *g = find(r->group);

		if (g == NULL || r->port == 0 || r->process != DBD_PROC_RUNNING)
			continue;
		g->running |= node_bit(node);
		take_result(g, node, l->at_ms > round_ms && r->is_accepting, now_ms);
		if (now_ms >= g->targets[node].due_ms && sent++ < PROBES_MAX)
			g->targets[node].probe =
			        syn_probe_start(this_node->loop, this_node->config->nodes[node].address, r->port);
	}
}

static void forget_stopped(struct probed_group *g)
{
	for (int node = 0; node < MAX_NODES; node++) {
		if ((g->running & node_bit(node)) != 0)
			continue;
		(void)syn_probe_finish(&g->targets[node].probe);
		g->targets[node] = (struct target){0};
	}
	g->reached &= g->running;
	g->missed &= g->running;
	g->running = 0;
}

void port_probe_tick(void)
{
	int64_t now_ms = clock_now_ms();

	if (!this_node->member.is_member || now_ms - round_ms < ROUND_MS)
		return;
	for (int node = 0; node < (int)this_node->config->nodes_count && !this_node->is_stopping; node++)
		probe_node(node, now_ms);
	for (struct probed_group *g = groups; g != NULL; g = g->hh.next)
		forget_stopped(g);
	round_ms = now_ms;
}

#include "tests/sim/reads.h"

#include "tests/sim/pauses.h"

#include <stdio.h>
#include <string.h>

#define FIRST_SEED 40000 /* from here on every fifth run with mha-vipd has reads from replicas */

/* The server has been a primary, and has neither been rewound nor streamed since. A process runs one world at a time. */
static bool is_unproven[SIM_HOSTS][SIM_GROUPS];

void reads_start(struct world *w)
{
	uint64_t variant = w->seed / 5;

	memset(is_unproven, 0, sizeof is_unproven);
	if (!w->has_vipd || w->seed < FIRST_SEED || w->seed % 5 != 2)
		return;
	for (int g = 0; g < w->group_count; g++) {
		struct group_record *r = &w->store.rec[g];

		r->reads = (struct read_policy){.is_on = variant % 11 < 8, .has_fallback = variant % 13 < 7};
		/* Stalled hosts return up to 3 s apart, which really exceeds the lower limit. */
		r->reads.lag_limit_ms = variant % 17 < 8 && w->scenario != SCENARIO_STALLS ? 2000 : 10000;
		r->read_vips.count = 1;
		snprintf(r->read_vips.list[0], sizeof r->read_vips.list[0], "10.0.1.%d", g + 1);
	}
}

static void check_holders(struct world *w, int group)
{
	int first = NODE_NONE;

	for (int i = 0; i < host_count(w); i++) {
		if (!read_vip_is_open(w, i, group) || pauses_is_unaware(w, i))
			continue;
		if (first != NODE_NONE)
			violate(w, "two holders of the read-only VIP of g%d: %s and %s", group + 1, w->hosts[first].name,
			        w->hosts[i].name);
		first = i;
	}
}

static bool has_rival(const struct world *w, int node, int group)
{
	for (int i = 0; i < host_count(w); i++)
		if (i != node && vip_is_open(w, i, group) && !pauses_is_unaware(w, i) && !pauses_is_unaware(w, node))
			return true;
	return false;
}

/* The read-only VIP counts even while the port is closed, because clients on the other data nodes pass a closed port. */
static void check_server(struct world *w, int node, int group)
{
	const struct host *h = &w->hosts[node];
	const struct server *s = &h->servers[group];
	bool has_port = port_is_open(w, node, group) && !vip_is_open(w, node, group),
	     has_vip = read_vip_is_open(w, node, group);

	if (s->is_writable)
		is_unproven[node][group] = true;
	else if (s->is_connected || h->guards[group].report.is_receiving || h->guards[group].promoted_epoch == 0)
		is_unproven[node][group] = false;
	if (s->is_writable && has_port)
		violate(w, "%s of g%d is writable behind a port that was opened for reads", h->name, group + 1);
	else if (s->is_writable && has_vip && has_rival(w, node, group))
		violate(w, "%s of g%d is writable behind the read-only VIP while another primary serves", h->name, group + 1);
	else if (is_unproven[node][group] && s->run != 0 && has_port)
		violate(w, "%s is a deposed primary of g%d that was not rewound, and can be read", h->name, group + 1);
}

void reads_check(struct world *w, int group)
{
	if (w->store.rec[group].read_vips.count == 0)
		return;
	check_holders(w, group);
	for (int i = 0; i < host_count(w); i++)
		check_server(w, i, group);
}

void reads_check_live(struct world *w, int group)
{
	const struct group_record *r = &w->store.rec[group];
	bool is_held = false;

	if (r->read_vips.count == 0)
		return;
	for (int i = 0; i < w->node_count; i++) {
		bool has_vip = read_vip_is_open(w, i, group);

		if ((r->instances & node_bit(i)) == 0 || i == r->primary)
			continue;
		is_held = is_held || has_vip;
		if (port_is_open(w, i, group) != (r->reads.is_on || has_vip))
			violate(w, "a minute after the last fault the port of replica %s of g%d is %s", w->hosts[i].name,
			        group + 1, port_is_open(w, i, group) ? "open" : "closed");
	}
	if (!is_held)
		violate(w, "a minute after the last fault no replica holds the read-only VIP of g%d", group + 1);
}

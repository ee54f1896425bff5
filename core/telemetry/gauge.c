/* What only somebody who keeps looking can tell: how often leases were prolonged or lapsed, and how long ago a primary was
 * where its replica is now. */
#include "core/base/clock.h"
#include "core/host/member.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"
#include "core/telemetry/metrics.h"

#include <stdio.h>
#include <string.h>

#define MAX_LEASES (MAX_GROUPS + 1)
#define POINTS     128 /* of a primary's way, enough for some hours */
#define POINT_MS   1000
#define SHARPNESS  8 /* the points around one that lies back so many seconds are at least a second apart */

struct lease_count {
	char resource[LEASE_RESOURCE_SIZE];
	int64_t left_ms, until_ms; /* -1: it is not wanted */
	uint64_t renewals, lapses;
};

/* Where a primary was when it left its last position; the newest point is the last one. */
struct way {
	char group[NAME_SIZE];
	uint64_t epoch;
	unsigned count;
	struct {
		uint64_t position;
		int64_t at_ms;
	} points[POINTS];
};

static struct {
	struct lease_count leases[MAX_LEASES];
	unsigned lease_count;
	int64_t point_ms;
	struct way ways[MAX_GROUPS];
} gauge;

/* The controller's lease, then one for each instance. Instances keep their order, so only the counters of removed ones go. */
static void list_leases(void)
{
	const struct config *c = this_node->config;

	for (unsigned i = 1; i <= c->instances_count; i++) {
		struct lease_count *l = &gauge.leases[i];
		const char *group = c->instances[i - 1].group;

		while (i < gauge.lease_count && strcmp(l->resource + strlen("group:"), group) != 0)
			memmove(l, l + 1, (--gauge.lease_count - i) * sizeof *l);
		if (i < gauge.lease_count)
			continue;
		*l = (struct lease_count){.left_ms = -1};
		snprintf(l->resource, sizeof l->resource, "group:%s", group);
		gauge.lease_count++;
	}
	gauge.lease_count = c->instances_count + 1;
}

void gauge_start(void)
{
	memset(&gauge, 0, sizeof gauge);
	gauge.leases[gauge.lease_count++] = (struct lease_count){.resource = "controller", .left_ms = -1};
	list_leases();
}

static void look_at_lease(struct lease_count *l, int64_t now_ms)
{
	int64_t left_ms = agent_lease_left(host_agent(), l->resource, now_ms);

	if (left_ms > 0 && now_ms + left_ms > l->until_ms && l->left_ms >= 0)
		l->renewals++;
	if (left_ms == 0 && l->left_ms > 0)
		l->lapses++;
	l->left_ms = left_ms;
	l->until_ms = left_ms > 0 ? now_ms + left_ms : 0;
}

/* The older, the fewer: of a lag of an hour nobody wants to know the seconds. Else the oldest point goes. */
static void make_room(struct way *w, int64_t now_ms)
{
	unsigned i;

	for (i = 1; i < POINTS - 1; i++)
		if ((w->points[i + 1].at_ms - w->points[i - 1].at_ms) * SHARPNESS <= now_ms - w->points[i].at_ms)
			break;
	i = i < POINTS - 1 ? i : 0;
	w->count--;
	memmove(&w->points[i], &w->points[i + 1], (w->count - i) * sizeof w->points[0]);
}

static void note_point(size_t group, int64_t now_ms)
{
	const struct group_record *r = ctl_group(leader_view(), group);
	const struct instance_report *p = r->primary == NODE_NONE ? NULL : ctl_instance(leader_view(), group, r->primary);
	struct way *w = &gauge.ways[group];

	if (p == NULL || p->role != DBD_ROLE_PRIMARY)
		return;
	if (w->epoch != r->epoch || strcmp(w->group, r->name) != 0)
		w->count = 0;
	str_copy(w->group, sizeof w->group, r->name);
	w->epoch = r->epoch;
	if (w->count > 0 && w->points[w->count - 1].position == p->position)
		return;
	if (w->count == POINTS)
		make_room(w, now_ms);
	w->points[w->count].position = p->position;
	w->points[w->count++].at_ms = now_ms;
}

void gauge_tick(void)
{
	int64_t now_ms = clock_now_ms();
	size_t i;

	list_leases();
	for (i = 0; host_agent() != NULL && i < gauge.lease_count; i++)
		look_at_lease(&gauge.leases[i], now_ms);
	if (leader_view() == NULL || now_ms - gauge.point_ms < POINT_MS)
		return;
	gauge.point_ms = now_ms;
	for (i = 0; i < MAX_GROUPS && ctl_group(leader_view(), i) != NULL; i++)
		note_point(i, now_ms);
}

/* The newest point that the replica has reached, and the first one beyond it: it was there when the primary left it. */
double gauge_lag(size_t group, uint64_t position, int64_t now_ms, bool *ret_is_least)
{
	const struct way *w = &gauge.ways[group];
	int64_t left_ms = now_ms;
	unsigned i;

	*ret_is_least = true;
	if (group >= MAX_GROUPS)
		return 0;
	for (i = w->count; i > 0 && *ret_is_least; i--) {
		if (w->points[i - 1].position <= position)
			*ret_is_least = false;
		else
			left_ms = w->points[i - 1].at_ms;
	}
	return (double)(now_ms - left_ms) / 1000;
}

void gauge_collect(struct samples *s, int64_t now_ms)
{
	unsigned i;

	for (i = 0; i < gauge.lease_count; i++) {
		const struct lease_count *l = &gauge.leases[i];
		int64_t left_ms = host_agent() != NULL ? agent_lease_left(host_agent(), l->resource, now_ms) : -1;

		if (left_ms >= 0)
			samples_add(s, METRIC_LEASE_LEFT, (double)left_ms / 1000, METRIC_LABELS("lease", l->resource));
		samples_add(s, METRIC_LEASE_RENEWALS, (double)l->renewals, METRIC_LABELS("lease", l->resource));
		samples_add(s, METRIC_LEASE_LAPSES, (double)l->lapses, METRIC_LABELS("lease", l->resource));
	}
}

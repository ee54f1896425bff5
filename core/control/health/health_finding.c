#include "core/control/health/health_finding.h"

#include "core/base/str.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

struct health_finding *health_add(struct health *h, enum health_reason reason, int group, int node, const char *format, ...)
{
	struct health_finding *f;
	va_list args;

	if (h->count == h->cap) {
		h->cap = h->cap == 0 ? 8 : 2 * h->cap;
		h->findings = mem_resize(h->findings, h->cap * sizeof *h->findings);
	}
	f = &h->findings[h->count++];
	*f = (struct health_finding){.reason = reason, .group = group, .node = node, .vip = HEALTH_NO_INDEX};
	va_start(args, format);
	vsnprintf(f->text, sizeof f->text, format, args);
	va_end(args);
	return f;
}

void health_add_reported(struct health *h, const struct finding_list *found, int group, int node, const char *node_name)
{
	char text[FINDING_TEXT_SIZE];

	for (enum health_reason reason = 0; found->lines[0] != '\0' && reason < HEALTH_REASON_COUNT; reason++) {
		if (!findings_get(found, reason, text))
			continue;
		if (group == HEALTH_NO_INDEX)
			health_add(h, reason, group, node, "%s", text);
		else
			health_add(h, reason, group, node, "on %s, %s", node_name, text);
	}
}

static int compare_findings(const void *left, const void *right)
{
	const struct health_finding *a = left, *b = right;

	if (a->reason != b->reason)
		return a->reason < b->reason ? -1 : 1;
	if (a->group != b->group)
		return a->group < b->group ? -1 : 1;
	if (a->node != b->node)
		return a->node < b->node ? -1 : 1;
	return (a->vip > b->vip) - (a->vip < b->vip);
}

void health_sort(struct health *h)
{
	if (h->count > 1)
		qsort(h->findings, h->count, sizeof *h->findings, compare_findings);
}

void health_done(struct health *h)
{
	free(h->findings);
	h->findings = NULL;
	h->count = h->cap = 0;
}

static bool is_about(const struct health *h, const struct health_finding *f, struct health_subject s)
{
	unsigned reach = health_reasons[f->reason].reach;
	bool has_group = f->group != HEALTH_NO_INDEX;

	switch (s.kind) {
	case HEALTH_OF_STORE:
		return !has_group && ((reach & REACH_STORE) != 0 || f->vip != HEALTH_NO_INDEX);
	case HEALTH_OF_NODE:
		return f->node == s.index;
	case HEALTH_OF_GROUP:
		if (has_group || (reach & REACH_GROUPS) == 0)
			return f->group == s.index;
		return f->node == NODE_NONE || (h->instances[s.index] & node_bit(f->node)) != 0;
	case HEALTH_OF_VIP:
		if (s.vip >= HEALTH_READ_VIPS)
			return f->group == s.index && (f->vip == s.vip || f->reason == HEALTH_STOPPED);
		return f->group == s.index && (f->vip == s.vip || f->vip == HEALTH_ALL_VIPS || (reach & REACH_VIPS) != 0);
	default:
		return true;
	}
}

/* Only a node is down because it is offline, a primary can outlive the leader, a group is written to without its
 * read-only VIPs, and a copy that is being restored has no clients yet. */
static bool can_bring_down(enum health_reason reason, enum health_kind kind)
{
	if (reason == HEALTH_READ_VIP_DOWN)
		return kind == HEALTH_OF_VIP;
	if (reason == HEALTH_COPY_PENDING)
		return kind != HEALTH_OF_CLUSTER;
	if (reason == HEALTH_NO_LEADER)
		return kind != HEALTH_OF_GROUP;
	return (reason == HEALTH_NODE_OFFLINE) == (kind == HEALTH_OF_NODE);
}

bool health_affects(const struct health *h, const struct health_finding *f, struct health_subject s,
                    enum health_level *ret_level)
{
	enum health_level level = health_reasons[f->reason].level;

	if (!is_about(h, f, s))
		return false;
	*ret_level = level == HEALTH_DOWN && !can_bring_down(f->reason, s.kind) ? HEALTH_DEGRADED : level;
	return true;
}

enum health_level health_level_of(const struct health *h, struct health_subject s)
{
	enum health_level worst = HEALTH_OK, level;

	for (size_t i = 0; i < h->count; i++)
		if (health_affects(h, &h->findings[i], s, &level) && level > worst)
			worst = level;
	return worst;
}

int health_tolerance_of(const struct health *h, struct health_subject s)
{
	int least = h->store_tolerance;

	if (s.kind == HEALTH_OF_VIP && s.vip >= HEALTH_READ_VIPS)
		return h->read_tolerance[s.index];
	if (s.kind == HEALTH_OF_GROUP || s.kind == HEALTH_OF_VIP)
		return s.index == HEALTH_NO_INDEX ? least : h->group_tolerance[s.index];
	for (size_t i = 0; s.kind != HEALTH_OF_STORE && i < h->group_count; i++)
		if (h->group_tolerance[i] < least)
			least = h->group_tolerance[i];
	return least;
}

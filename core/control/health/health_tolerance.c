/* The worst n failures are those of the primary and of n - 1 replicas that a failover needs. Each requirement of a failover
 * therefore gives an upper bound on n. */
#include "core/control/health/health_tolerance.h"

#include "core/config/config.h"
#include "core/control/fitness.h"
#include "core/control/model/sync_plan.h"
#include "core/control/rank.h"
#include "core/control/stall.h"
#include "core/control/standby_loss.h"
#include "core/control/upstream.h"

#include <stdio.h>

static bool lower_to(struct tolerance *t, int failures)
{
	if (failures < 0)
		failures = 0;
	if (failures >= t->failures)
		return false;
	t->failures = failures;
	return true;
}

/* The ranking may choose an unfit replica as a last resort, but that promises clients nothing. */
static enum rank_reject check_candidate(const struct ctl *c, const struct group *g, int node)
{
	enum rank_reject why = rank_check(c, g, node, false);

	if ((why == RANK_OK || why == RANK_NO_VIP || why == RANK_NOT_SYNC) && fitness_of(c, g, node) != 0)
		return RANK_UNFIT;
	return why;
}

static void limit_by_candidates(const struct ctl *c, const struct group *g, struct tolerance *t)
{
	size_t len = 0;
	int count = 0;
	char text[256];

	for (int node = 0; node < c->node_count; node++)
		count += check_candidate(c, g, node) == RANK_OK;
	if (!lower_to(t, count))
		return;
	for (int node = 0; node < c->node_count && len < sizeof t->why; node++) {
		enum rank_reject why = check_candidate(c, g, node);

		if (why == RANK_OK || why == RANK_NO_INSTANCE || why == RANK_IS_PRIMARY)
			continue;
		rank_describe(c, g, node, why, text, sizeof text);
		len += (size_t)snprintf(t->why + len, sizeof t->why - len, "%s%s", len > 0 ? "; " : "", text);
	}
}

static const char *sync_limit_cause(const struct group *g, int able)
{
	if (able < node_set_count(g->rec.sync_set))
		return ", and not all are available";
	if (g->rec.sync_need >= engine_of(g->rec.engine)->sync_max)
		return "; this engine cannot wait for more replicas";
	return g->rec.sync_need >= g->rec.sync_count ? "; raise sync_count with `group policy`" : "";
}

static void limit_by_sync_set(const struct ctl *c, const struct group *g, struct tolerance *t)
{
	struct quorum committed = {g->rec.sync_set, g->rec.sync_need};
	int asked = sync_ask_count(&committed), able = 0;
	char text[160];

	for (int node = 0; node < c->node_count; node++) {
		enum rank_reject why;

		if ((committed.of & node_bit(node)) == 0 || !view_is_fresh(c, g, node) || !rank_is_working(g, node))
			continue;
		why = check_candidate(c, g, node);
		if (why == RANK_NO_VIP) /* it is promoted if it is ahead, and a switchover follows */
			why = RANK_OK;
		if (why == RANK_UNFIT && (fitness_of(c, g, node) & (~UNFIT_BEHIND | UNFIT_BIT(UNFIT_REPLICATION))) == 0)
			why = RANK_OK; /* a slow replica still reports its position */
		able += why == RANK_OK;
		/* See rank_ahead(): it may be the only replica that has the last commit. */
		if (why != RANK_OK && why != RANK_UNFIT && rank_is_reliable(g, node) && lower_to(t, 0))
			snprintf(t->why, sizeof t->why, "a synchronous replica cannot be promoted: %s",
			         rank_describe(c, g, node, why, text, sizeof text));
	}
	if (lower_to(t, able - asked + 1))
		snprintf(t->why, sizeof t->why,
		         "each commit is confirmed by %d of %d synchronous replicas, so a failover needs %d of them%s",
		         committed.need, node_set_count(committed.of), asked, sync_limit_cause(g, able));
}

int health_spare_voters(node_set voters, node_set working)
{
	return node_set_count(voters & working) - (node_set_count(voters) / 2 + 1);
}

/* A server or a receiver that hangs keeps its last report, which says that it streams. */
const char *health_stream_failure(const struct ctl *c, const struct group *g, int node)
{
	const struct view_instance *v = &g->inst[node];
	bool is_dropped = v->r.upstream == g->rec.primary && c->now_ms - v->streamed_ms > c->profile->silence_ms;

	if (!view_is_fresh(c, g, node) || !rank_is_working(g, node))
		return "is not responding";
	if (!upstream_reaches(c, g, node, NODE_NONE) || is_dropped || stall_is_unconfirmed(c, g, node))
		return "is not streaming from the primary";
	return nullptr;
}

bool health_is_confirming(const struct ctl *c, const struct group *g, int node, int without)
{
	return node != g->rec.primary && rank_may_sync(c, g, node) && upstream_reaches(c, g, node, without) &&
	       health_stream_failure(c, g, node) == nullptr;
}

int health_count_confirming(const struct ctl *c, const struct group *g, int without)
{
	int count = 0;

	for (int node = 0; node < c->node_count; node++)
		count += health_is_confirming(c, g, node, without);
	return count;
}

/* With on_standby_loss: block, the next primary commits only if it has a synchronous replica of its own. */
static void limit_by_blocking(const struct ctl *c, const struct group *g, struct tolerance *t)
{
	int count = health_count_confirming(c, g, NODE_NONE);

	if (lower_to(t, count - 1))
		snprintf(t->why, sizeof t->why, "on_standby_loss is block, and only %d replica%s can confirm commits", count,
		         count == 1 ? "" : "s");
}

void health_group_tolerance(const struct ctl *c, const struct group *g, struct tolerance *ret)
{
	*ret = (struct tolerance){.failures = node_set_count(g->rec.instances) - 1};
	if (g->rec.is_paused && lower_to(ret, 0))
		snprintf(ret->why, sizeof ret->why, "the group is paused");
	if (view_is_blocked(c, g) && lower_to(ret, 0))
		view_explain_block(c, g, ret->why, sizeof ret->why);
	if (group_is_sync(g) && g->rec.sync_set == 0 && lower_to(ret, 0))
		snprintf(ret->why, sizeof ret->why, "no replica is confirmed synchronous");
	limit_by_candidates(c, g, ret);
	if (g->rec.sync_set != 0)
		limit_by_sync_set(c, g, ret);
	if (g->rec.is_sync && standby_loss_blocks(&g->rec))
		limit_by_blocking(c, g, ret);
}

#include "core/control/model/rolling.h"

#include <stdio.h>
#include <string.h>

void rolling_begin(struct rolling *r, node_set nodes, int64_t now_ms)
{
	memset(r, 0, sizeof *r);
	r->left = nodes;
	r->busy = NODE_NONE;
	r->since_ms = now_ms;
}

static void fail(struct rolling_step *s, const char *why)
{
	s->kind = ROLLING_FAILED;
	snprintf(s->reason, sizeof s->reason, "%s", why);
}

static void command(struct rolling *r, struct rolling_step *s, enum rolling_kind kind, int node, int64_t now_ms)
{
	s->kind = kind;
	s->node = r->busy = node;
	r->since_ms = now_ms;
}

bool rolling_is_whole(const struct rolling_view *v)
{
	return v->is_healthy && (v->instances & ~v->ready) == 0;
}

static int first_replica(const struct rolling *r, const struct rolling_view *v)
{
	int node;

	for (node = 0; node < MAX_NODES; node++)
		if (node != v->primary && (r->left & v->instances & node_bit(node)) != 0)
			return node;
	return NODE_NONE;
}

void rolling_next(struct rolling *r, const struct rolling_view *v, int64_t now_ms, struct rolling_step *ret)
{
	int replica = first_replica(r, v);
	bool is_primary_left = v->primary != NODE_NONE && (r->left & node_bit(v->primary)) != 0;

	memset(ret, 0, sizeof *ret);
	ret->node = NODE_NONE;
	if (r->failure[0] != '\0')
		fail(ret, r->failure);
	else if (r->busy != NODE_NONE || now_ms - r->since_ms < ROLLING_SETTLE_MS)
		return;
	else if (v->is_paused)
		fail(ret, "the group is paused: resume it first");
	else if (!rolling_is_whole(v) && now_ms - r->since_ms > ROLLING_PATIENCE_MS)
		fail(ret, "the group is not fully redundant, so no further instance is restarted");
	else if (!rolling_is_whole(v))
		snprintf(ret->reason, sizeof ret->reason, "waiting for the group to be fully redundant again");
	else if (replica != NODE_NONE)
		command(r, ret, ROLLING_RESTART, replica, now_ms);
	else if (is_primary_left && v->instances != node_bit(v->primary))
		command(r, ret, ROLLING_SWITCHOVER, v->primary, now_ms);
	else if (is_primary_left)
		command(r, ret, ROLLING_RESTART, v->primary, now_ms);
	else
		ret->kind = ROLLING_DONE;
}

void rolling_answered(struct rolling *r, const char *failure, int64_t now_ms)
{
	if (r->busy == NODE_NONE)
		return;
	if (failure != NULL)
		snprintf(r->failure, sizeof r->failure, "%s", failure[0] != '\0' ? failure : "unknown error");
	else
		r->left &= ~node_bit(r->busy);
	r->busy = NODE_NONE;
	r->since_ms = now_ms;
}

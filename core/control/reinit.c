/* An operator's wish for a fresh copy. It is kept for the moment that an order needs to arrive and no longer: a wish that
 * outlived a change of roles or of the controller would throw away data that nobody speaks of any more. */
#include "core/control/state.h"

#define REINIT_MS 5000

int ctl_reinit(struct ctl *c, const char *group, int node, int64_t now_ms, struct err *e)
{
	struct group *g = view_group(c, group);
	const char *name = view_node_name(c, node);

	if (g == NULL)
		return err_set(e, ERR_NOTFOUND, "group \"%s\" does not exist", group);
	if (node == NODE_NONE || (g->rec.instances & node_bit(node)) == 0)
		return err_set(e, ERR_NOTFOUND, "group \"%s\" has no instance on node \"%s\"", group, name);
	if (node == g->rec.primary)
		return err_set(e, ERR_REFUSED, "node \"%s\" is the primary of group \"%s\": switch over first", name, group);
	if (g->rec.is_paused)
		return err_set(e, ERR_REFUSED, "group \"%s\" is paused: resume it first", group);
	if (!order_is_primary_up(c, g))
		return err_set(e, ERR_REFUSED, "group \"%s\" has no running primary to copy from", group);
	if (!view_is_fresh(c, g, node))
		return err_set(e, ERR_REFUSED, "node \"%s\" is not reachable", name);
	g->inst[node].reinit_until_ms = now_ms + REINIT_MS;
	g->inst[node].reinit_after = g->inst[node].r.rebuilds;
	return ERR_OK;
}

/* Programs that want to prepare for a switchover: told by its first event, waited for until they acknowledge that, for as long
 * as the group's policy says. Who has disconnected is not waited for, and neither is who is connected to a node that is silent.
 */
#include "core/control/state.h"

#include <stdio.h>
#include <string.h>

/* It may have come back on another node, and have acknowledged there. */
static bool has_acked(const struct ctl *c, const char *name, uint64_t event)
{
	int node;
	size_t i;

	for (node = 0; node < c->node_count; node++)
		for (i = 0; i < c->nodes[node].subscriber_count; i++)
			if (c->nodes[node].subscribers[i].acked >= event &&
			    strcmp(c->nodes[node].subscribers[i].name, name) == 0)
				return true;
	return false;
}

/* The next one from *node and *i on; NULL: no more. */
static const char *next_unprepared(const struct ctl *c, uint64_t event, int *node, size_t *i)
{
	for (; *node < c->node_count; (*node)++, *i = 0) {
		const struct view_node *n = &c->nodes[*node];

		/* Its own store cannot be silent: after a pause of this process its heartbeats are merely not read yet. */
		while ((*node == c->self || view_is_online(c, *node)) && *i < n->subscriber_count) {
			const char *name = n->subscribers[(*i)++].name;

			if (!has_acked(c, name, event))
				return name;
		}
	}
	return NULL;
}

/* The wall clock's word ends a wait that an earlier controller has begun; nothing that it says makes one longer. */
static bool is_time_up(const struct ctl *c, const struct group *g)
{
	return c->now_ms - g->since_ms >= g->rec.prepare_limit_ms ||
	       c->now_ms + c->wall_ahead_ms - g->rec.prepare_ms >= g->rec.prepare_limit_ms;
}

enum prepare_answer prepare_look(const struct ctl *c, const struct group *g)
{
	int node = 0;
	size_t i = 0;

	if (g->rec.state != STATE_CHECKPOINT || g->rec.prepare_limit_ms == 0 || g->rec.prepare_ms == 0 ||
	    next_unprepared(c, g->rec.prepare_id, &node, &i) == NULL)
		return PREPARE_DONE;
	return is_time_up(c, g) ? PREPARE_LATE : PREPARE_AWAITED;
}

void ctl_unprepared(const struct ctl *c, uint64_t event, char *buf, size_t size)
{
	const char *name;
	size_t len = 0, i = 0;
	int node = 0;

	buf[0] = '\0';
	while (len < size && (name = next_unprepared(c, event, &node, &i)) != NULL)
		len += (size_t)snprintf(buf + len, size - len, "%s%s", len > 0 ? "," : "", name);
}

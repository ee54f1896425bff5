/* Who leads, which nodes are there, which groups are whole again after a failover: programs are told when one of these changes.
 * An event is written only when the last one of its family says something else, so a new controller repeats nothing. */
#include "core/base/clock.h"
#include "core/run/control.h"

#include <inttypes.h>
#include <stdio.h>

#define EVENT_MS 3000

struct said {
	const char *kind, *group, *node, *severity, *text;
	const char *last; /* SQL: the same is true already by the newest event that tells */
	bool must_ack;
};

static void say(struct control *c, const struct said *s)
{
	struct buf b = {0};

	buf_printf(&b,
	           "INSERT INTO event (at, generation, group_name, kind, node, must_ack, severity, text) SELECT %" PRId64
	           ", %" PRIu64 ", '%s', '%s', '%s', %d, '%s', '%s' WHERE EXISTS (SELECT 1 FROM controller WHERE generation = "
	           "%" PRIu64 ") AND NOT %s",
	           clock_wall_ms(), c->generation, s->group, s->kind, s->node, s->must_ack, s->severity, s->text, c->generation,
	           s->last);
	store_session_query(c->store, b.data, EVENT_MS, NULL, NULL);
	buf_done(&b);
}

static void say_leader(struct control *c)
{
	char text[128], last[256];
	struct said s = {"leader", "", c->config->node, "info", text, last, false};

	snprintf(text, sizeof text, "%s is the leader", c->config->node);
	snprintf(last, sizeof last,
	         "coalesce((SELECT node = '%s' FROM event WHERE kind = 'leader' AND kind <> 'other' ORDER BY id DESC LIMIT 1), "
	         "0)",
	         c->config->node);
	say(c, &s);
}

static void say_node(struct control *c, int node, bool is_down)
{
	const char *name = c->config->nodes[node].name;
	char text[128], last[256];
	struct said s = {is_down ? "node_down" : "node_up", "", name, is_down ? "warning" : "info", text, last, false};

	snprintf(text, sizeof text, is_down ? "node %s is unreachable" : "node %s is back online", name);
	snprintf(last, sizeof last,
	         "coalesce((SELECT kind FROM event WHERE kind IN ('node_up', 'node_down') AND kind <> 'other' AND node = '%s' "
	         "ORDER BY id DESC LIMIT 1), 'node_up') = '%s'",
	         name, s.kind);
	say(c, &s);
}

static void say_whole(struct control *c, const char *group)
{
	char last[256];
	struct said s = {"recovered", group, "", "info", "all instances have recovered after the failover", last, true};

	snprintf(last, sizeof last,
	         "coalesce((SELECT kind FROM event WHERE kind IN ('failover', 'recovered') AND kind <> 'other' AND group_name "
	         "= "
	         "'%s' ORDER BY id DESC LIMIT 1), 'recovered') = 'recovered'",
	         group);
	say(c, &s);
}

/* Nobody is silent before this controller could hear him. */
static void look_at_nodes(struct control *c, int64_t now)
{
	struct standing *s = &c->standing;
	bool is_early = now - s->since_ms <= 2 * c->member.profile->silence_ms;
	unsigned i;

	for (i = 0; i < c->config->nodes_count; i++) {
		bool is_down = !ctl_is_online(c->ctl, (int)i, now);

		if ((int)i == c->self || !nodes_is_member(c, c->config->nodes[i].name) || (is_down && is_early))
			continue;
		if ((s->known & node_bit((int)i)) != 0 && is_down == ((s->down & node_bit((int)i)) != 0))
			continue;
		s->known |= node_bit((int)i);
		s->down = is_down ? s->down | node_bit((int)i) : s->down & ~node_bit((int)i);
		say_node(c, (int)i, is_down);
	}
}

static void look_at_groups(struct control *c)
{
	struct standing *s = &c->standing;
	size_t i;

	for (i = 0; i < MAX_GROUPS && ctl_group(c->ctl, i) != NULL; i++) {
		bool was = s->is_whole[i], is = restarts_is_whole(c, i);

		s->is_whole[i] = is;
		if (is && !was)
			say_whole(c, ctl_group(c->ctl, i)->name);
	}
}

void standing_tick(struct control *c)
{
	int64_t now = clock_now_ms();

	if (c->leadership != LEADERSHIP_ACTIVE || c->schema.store < EVENT_KIND_SCHEMA)
		return;
	if (c->standing.generation != c->generation) {
		c->standing = (struct standing){.generation = c->generation, .since_ms = now};
		say_leader(c);
	}
	look_at_nodes(c, now);
	look_at_groups(c);
}

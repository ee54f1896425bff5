/* Who leads, which nodes are there, which groups are whole again after a failover: programs are told when one of these changes.
 * An event is written only when the last one of its family says something else, so a new controller repeats nothing. */
#include "core/jobs/standing.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/host/nodes.h"
#include "core/host/own_catalog.h"
#include "core/jobs/rolling_restart.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"
#include "core/records/records.h"

#include <stdio.h>
#include <string.h>

#define EVENT_MS 3000

static struct standing {
	uint64_t generation; /* under which the rest was looked at */
	int64_t since_ms;
	node_set known, down;
	bool is_whole[MAX_GROUPS]; /* by their place in the controller */
	json_int_t catalog_number;
} standing;

/* is_said is an SQL condition: the newest event of the family says the same already. */
static void say(const char *kind, const char *group, const char *node, const char *text, const char *is_said)
{
	AUTO(buf_done) struct buf b = {};

	sql_add(&b,
	        "INSERT INTO event (at, generation, group_name, kind, node, must_ack, severity, text) SELECT ?, ?, ?, ?, ?, ?, "
	        "?, ? WHERE EXISTS (SELECT 1 FROM controller WHERE generation = ?) AND NOT ",
	        clock_wall_ms(), this_node->generation, group, kind, node, strcmp(kind, "recovered") == 0,
	        strcmp(kind, "node_down") == 0 ? "warning" : "info", text, this_node->generation);
	buf_puts(&b, is_said);
	records_query(b.data, EVENT_MS, NULL, NULL);
}

static void say_leader(void)
{
	char text[128];

	snprintf(text, sizeof text, "%s is the leader", this_node->config->node);
	say("leader", "", this_node->config->node, text,
	    sql_bind("coalesce((SELECT node = ? FROM event WHERE kind = 'leader' AND kind <> 'other' ORDER BY id DESC LIMIT "
	             "1), 0)",
	             this_node->config->node));
}

static void say_node(int node, bool is_down)
{
	const char *kind = is_down ? "node_down" : "node_up";
	char text[128];

	snprintf(text, sizeof text, is_down ? "node %s is unreachable" : "node %s is back online", node_name(node));
	say(kind, "", node_name(node), text,
	    sql_bind("coalesce((SELECT kind FROM event WHERE kind IN ('node_up', 'node_down') AND kind <> 'other' AND node = ? "
	             "ORDER BY id DESC LIMIT 1), 'node_up') = ?",
	             node_name(node), kind));
}

static void say_whole(const char *group)
{
	say("recovered", group, "", "all instances have recovered after the failover",
	    sql_bind("coalesce((SELECT kind FROM event WHERE kind IN ('failover', 'recovered') AND kind <> 'other' AND "
	             "group_name = ? ORDER BY id DESC LIMIT 1), 'recovered') = 'recovered'",
	             group));
}

/* Nobody is silent before this controller could hear him. */
static void look_at_nodes(int64_t now)
{
	bool is_early = now - standing.since_ms <= 2 * this_node->member.profile->silence_ms;
	unsigned i;

	for (i = 0; i < this_node->config->nodes_count; i++) {
		bool is_down = !ctl_is_online(leader_view(), (int)i, now);

		if ((int)i == this_node->self || !nodes_is_member(node_name(i)) || (is_down && is_early))
			continue;
		if ((standing.known & node_bit((int)i)) != 0 && is_down == ((standing.down & node_bit((int)i)) != 0))
			continue;
		standing.known |= node_bit((int)i);
		standing.down = is_down ? standing.down | node_bit((int)i) : standing.down & ~node_bit((int)i);
		say_node((int)i, is_down);
	}
}

static void look_at_groups(void)
{
	json_int_t number = object_number(own_catalog(), "number");
	size_t i;

	if (number != standing.catalog_number) /* groups may have changed places */
		memset(standing.is_whole, 0, sizeof standing.is_whole);
	standing.catalog_number = number;
	for (i = 0; i < MAX_GROUPS && ctl_group(leader_view(), i) != NULL; i++) {
		bool was = standing.is_whole[i], is = restarts_is_whole(i);

		standing.is_whole[i] = is;
		if (is && !was)
			say_whole(ctl_group(leader_view(), i)->name);
	}
}

void standing_tick(void)
{
	int64_t now = clock_now_ms();

	if (!node_is_controller())
		return;
	if (standing.generation != this_node->generation) {
		standing = (struct standing){.generation = this_node->generation, .since_ms = now};
		say_leader();
	}
	look_at_nodes(now);
	look_at_groups();
}

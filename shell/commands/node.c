#include "core/base/health_reasons.h"
#include "core/base/object.h"
#include "shell/client/api.h"
#include "shell/commands/commands.h"
#include "shell/client/states.h"

#include <stdio.h>

static const char *heartbeat_text(const json_t *node, char *buf)
{
	int64_t ms = api_int(node, "heartbeat_age_ms", -1);

	if (ms < 0)
		return NULL;
	snprintf(buf, 32, "%.1f s ago", (double)ms / 1000);
	return buf;
}

/* The table shows such a node only as offline. */
static void print_old_release(const struct out *o, const json_t *node)
{
	const json_t *reasons = json_object_get(json_object_get(node, "health"), "reasons");
	const json_t *reason = object_find(reasons, "code", health_reason_code(HEALTH_UNKNOWN));

	if (reason == NULL)
		return;
	out_text(o, object_text(reason, "text"));
	fputc('\n', o->stream);
}

static void print_table(const struct out *o, const json_t *reply)
{
	const json_t *nodes = json_object_get(reply, "nodes"), *node;
	struct table t = {0};
	char text[32];
	size_t i;

	table_column(&t, "node", false, 0);
	table_column(&t, "role", false, 0);
	table_column(&t, "state", false, 0);
	table_column(&t, "address", false, 0);
	table_column(&t, "heartbeat", true, 0);
	table_column(&t, "leader", false, 0);
	table_column(&t, "id", false, 0);
	table_column(&t, "release", false, 0);
	json_array_foreach(nodes, i, node)
	{
		table_cell(&t, api_text(node, "name", text));
		states_node_role(&t, node);
		states_node(&t, node);
		table_cell(&t, api_text(node, "address", text));
		table_cell(&t, heartbeat_text(node, text));
		table_cell(&t, api_bool(node, "leader") ? "yes" : "");
		table_cell(&t, api_text(node, "id", text));
		table_cell(&t, api_text(node, "release", text));
	}
	table_finish(&t, o, 0);
	fputc('\n', o->stream);
	json_array_foreach(nodes, i, node)
		print_old_release(o, node);
	states_downgrade(o, reply);
}

int node_list(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	static const char *const keys[] = {"name",   "role", "state",       "address", "heartbeat_age_ms",
	                                   "leader", "id",   "maintenance", "release", NULL};

	(void)o;
	(void)args;
	return states_show_with(sh, "/v1/nodes", "nodes", keys, print_table, e);
}

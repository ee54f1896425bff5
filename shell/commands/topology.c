/* Who receives from whom: each group as a tree that begins at its primary. */
#include "shell/client/api.h"
#include "shell/commands/commands.h"
#include "shell/client/states.h"
#include "shell/term/text.h"

#include <stdio.h>
#include <string.h>

#define MAX_DEPTH 16 /* nodes of a cluster: a chain cannot be longer */

/* Whom an instance hangs from: its upstream, or "" for the primary and for whoever receives from nobody. */
static const char *parent_of(const json_t *instance, char *buf)
{
	const char *upstream = api_text(instance, "upstream", buf);

	return upstream != NULL ? upstream : "";
}

static json_t *branches(const json_t *instances, const char *parent, unsigned depth);

static json_t *branch(const json_t *instances, const json_t *instance, unsigned depth)
{
	static const char *const keys[] = {"node", "role", "state", "position", "lag_bytes", "sync", "fitness", NULL};
	const char *node = json_string_value(json_object_get(instance, "node"));
	json_t *o = json_object();
	size_t i;

	for (i = 0; keys[i] != NULL; i++)
		json_object_set(o, keys[i], json_object_get(instance, keys[i]));
	json_object_set_new(o, "replicas",
	                    depth < MAX_DEPTH && node != NULL ? branches(instances, node, depth + 1) : json_array());
	return o;
}

static json_t *branches(const json_t *instances, const char *parent, unsigned depth)
{
	json_t *list = json_array();
	const json_t *instance;
	char text[32];
	size_t i;

	json_array_foreach(instances, i, instance) if (strcmp(parent_of(instance, text), parent) == 0)
	        json_array_append_new(list, branch(instances, instance, depth));
	return list;
}

/* "n2  replica, running, synchronous, 16 KB behind" */
static void print_instance(const struct out *o, const char *engine, const json_t *instance)
{
	char node[32], role[32], state[32], lag[TEXT_LAG_SIZE];
	int64_t lag_bytes = api_int(instance, "lag_bytes", -1);
	const char *is = api_text(instance, "role", role), *how = api_text(instance, "state", state);
	bool is_replica = is != NULL && strcmp(is, "replica") == 0;

	fprintf(o->stream, "%s  %s, ", api_text(instance, "node", node), is != NULL ? is : "role unknown");
	states_print(o, how != NULL ? how : "unknown");
	if (json_is_false(json_object_get(json_object_get(instance, "fitness"), "fit")))
		fprintf(o->stream, ", unfit");
	if (is_replica && api_bool(instance, "sync"))
		fprintf(o->stream, ", synchronous");
	if (is_replica && lag_bytes >= 0)
		fprintf(o->stream, ", %s behind", text_lag(engine, (uint64_t)lag_bytes, lag));
	fputc('\n', o->stream);
}

static void print_branches(const struct out *o, const char *engine, const json_t *list, const char *before)
{
	size_t i, count = json_array_size(list);
	const json_t *instance;
	char deeper[8 * MAX_DEPTH + 8];

	json_array_foreach(list, i, instance)
	{
		fprintf(o->stream, "%s%s", before, i + 1 < count ? "├─ " : "└─ ");
		print_instance(o, engine, instance);
		snprintf(deeper, sizeof deeper, "%s%s", before, i + 1 < count ? "│  " : "   ");
		print_branches(o, engine, json_object_get(instance, "replicas"), deeper);
	}
}

static void print_group(const struct out *o, const json_t *group, const char *engine, bool is_first)
{
	char name[32], state[32];
	const char *is = api_text(group, "state", state);
	const json_t *top;
	size_t i;

	fprintf(o->stream, "%sgroup %s: ", is_first ? "" : "\n", api_text(group, "name", name));
	states_print(o, is != NULL ? is : "unknown");
	fputc('\n', o->stream);
	json_array_foreach(json_object_get(group, "tree"), i, top)
	{
		print_instance(o, engine, top);
		print_branches(o, engine, json_object_get(top, "replicas"), "");
	}
}

static void print_csv(const struct out *o, const json_t *status)
{
	static const char *const keys[] = {"node", "upstream", "role", "state", "lag_bytes", "sync", NULL};
	static const char *const titles[] = {"group", NULL}, *const of_group[] = {"name", NULL};

	states_instances_csv(o, status, titles, of_group, keys);
}

static json_t *make_groups(const json_t *status)
{
	json_t *groups = json_array(), *g;
	const json_t *group;
	size_t i;

	json_array_foreach(json_object_get(status, "groups"), i, group)
	{
		g = json_pack("{s:O,s:O,s:o}", "name", json_object_get(group, "name"), "state", json_object_get(group, "state"),
		              "tree", branches(json_object_get(group, "instances"), "", 0));
		json_array_append_new(groups, g);
	}
	return groups;
}

int cluster_topology(struct shell *sh, const struct options *o, const char *const *args, struct err *e)
{
	const json_t *group;
	json_t *status, *reply;
	size_t i;
	int rc = api_get(sh, "/v1/status", &status, e);

	(void)o;
	(void)args;
	if (rc != ERR_OK)
		return rc;
	reply = json_pack("{s:i,s:o}", "version", 1, "groups", make_groups(status));
	if (sh->out.format == OUT_JSON)
		out_json(&sh->out, reply);
	else if (sh->out.format == OUT_CSV)
		print_csv(&sh->out, status);
	else
		json_array_foreach(json_object_get(reply, "groups"), i, group)
		        print_group(&sh->out, group,
		                    json_string_value(
		                            json_object_get(json_array_get(json_object_get(status, "groups"), i), "engine")),
		                    i == 0);
	rc = api_check_quorum(sh, status, e);
	json_decref(reply);
	json_decref(status);
	return rc;
}

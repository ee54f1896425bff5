#include "core/jobs/join_layout.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/config/listen_allow.h"
#include "core/host/leader_lease.h"
#include "core/host/own_catalog.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"

#include <string.h>
#include <unistd.h>

static json_t *lines_json(char *const *lines, unsigned count)
{
	json_t *list = json_array();

	for (unsigned i = 0; i < count; i++)
		json_array_append_new(list, json_string(lines[i]));
	return list;
}

static json_t *servers_json(const struct config_instance *servers, unsigned count)
{
	json_t *list = json_array();

	for (const struct config_instance *s = servers; s < servers + count; s++)
		json_array_append_new(list,
		                      json_pack("{s:s,s:s,s:i,s:s,s:s,s:s?,s:s,s:s,s:o,s:o,s:o,s:o,s:o}", "name", s->group,
		                                "engine", s->engine, "port", s->port, "bin_dir", s->bin_dir, "data_dir",
		                                s->data_dir, "os_user", s->os_user, "replication_user", s->replication_user,
		                                "replication_tls", s->replication_tls, "hba", lines_json(s->hba, s->hba_count),
		                                "settings", lines_json(s->settings, s->settings_count), "slots",
		                                lines_json(s->slots, s->slots_count), "environment",
		                                lines_json(s->environment, s->environment_count), "required_paths",
		                                lines_json(s->required_paths, s->required_paths_count)));
	return list;
}

static int group_port(size_t group)
{
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct instance_report *r = ctl_instance(leader_view(), group, node);

		if (r != NULL && r->port != 0)
			return r->port;
	}
	return 0;
}

static void add_groups(json_t *layout)
{
	json_t *groups = json_array(), *vips = json_array();
	const struct group_record *g;

	for (int k = 0; k < leader_vips()->count; k++)
		json_array_append_new(vips, json_pack("{s:s,s:s}", "address", leader_vips()->list[k], "owner", "leader"));
	for (size_t i = 0; (g = ctl_group(leader_view(), i)) != NULL; i++) {
		const json_t *entry = object_find(json_object_get(own_catalog(), "groups"), "name", g->name);
		const struct instance_report *r = g->primary != NODE_NONE ? ctl_instance(leader_view(), i, g->primary) : NULL;

		json_array_append_new(groups, json_pack("{s:s,s:s,s:i,s:s,s:i}", "name", g->name, "engine", g->engine, "port",
		                                        group_port(i), "engine_name", object_text(entry, "engine_name"),
		                                        "major", r != NULL ? r->major : 0));
		for (int k = 0; k < g->vip_count; k++)
			json_array_append_new(vips, json_pack("{s:s,s:s+}", "address", g->vips[k], "owner", "group:", g->name));
		for (int k = 0; k < g->read_vips.count; k++)
			json_array_append_new(vips, json_pack("{s:s,s:s+}", "address", g->read_vips.list[k], "owner",
			                                      "replica:", g->name));
	}
	json_object_set_new(layout, "groups", groups);
	json_object_set_new(layout, "vips", vips);
}

json_t *join_layout(bool has_servers)
{
	const struct config *c = this_node->config;
	json_t *nodes = json_array();
	json_t *layout = json_pack("{s:{s:i,s:i,s:i},s:o}", "ports", "peer", c->ports.peer, "raft", c->ports.raft, "sql",
	                           c->ports.sql, "nodes", nodes);
	char path[PATH_MAX];

	for (const struct config_node *n = c->nodes; n < c->nodes + c->nodes_count; n++)
		if (!n->is_removed)
			json_array_append_new(nodes, json_pack("{s:s,s:s}", "name", n->name, "address", n->address));
	if (c->tls.mode == TLS_MANAGED)
		json_object_set_new(layout, "now", json_integer(clock_wall_ms() / 1000));
	if (c->sql.tls != SQL_TLS_OMITTED)
		json_object_set_new(layout, "sql_tls", json_string(sql_tls_names[c->sql.tls]));
	json_object_set_new(layout, "has_listen_allow", json_boolean(access(listen_allow_path(c->vip_allow, path), F_OK) == 0));
	add_groups(layout);
	if (has_servers) {
		json_object_set_new(layout, "engines", servers_json(c->engines, c->engines_count));
		json_object_set_new(layout, "instances",
		                    c->listed.is_set ? servers_json(c->listed.instances, c->listed.instances_count)
		                                     : servers_json(c->instances, c->instances_count));
	}
	return layout;
}

#include "core/setup/join_plan.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "core/config/engine.h"
#include "core/os/resolve.h"
#include "core/setup/server.h"
#include "core/setup/system/dialog.h"
#include "core/setup/system/host.h"

#include <glob.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* The arbiter's package has no mha-dbd. */
static int choose_role(struct plan *p, const struct token *t, struct err *e)
{
	bool is_named = t->node[0] != '\0';
	char dbd[PATH_MAX], word[DIALOG_ANSWER_BYTES];

	p->role = t->role;
	if (p->options->role != NULL) {
		STR_COPY(word, p->options->role);
		name_fold(word);
		if (choice_find(node_role_names, word) < 0)
			return err_set(e, ERR_INVAL, "--role must be data or arbiter");
		p->role = node_role_of(word);
	} else if (!is_named && access(host_program("mha-dbd", dbd), X_OK) != 0) {
		p->role = NODE_ARBITER;
	}
	if (p->role != t->role && (is_named || p->role != NODE_ARBITER))
		return err_set(e, ERR_INVAL, "the join token is for role %s, but --role is %s", node_role_names[t->role],
		               node_role_names[p->role]);
	return ERR_OK;
}

void join_plan_ports(struct plan *p, const json_t *layout)
{
	const json_t *ports = json_object_get(layout, "ports");

	/* The clients of an older cluster may use any address of its hosts. */
	if (json_is_true(json_object_get(layout, "has_listen_allow")) && p->listen == NULL)
		p->listen = json_object();
	if (p->options->ports.peer == 0)
		p->ports = (struct config_ports){(uint16_t)object_number(ports, "peer"), (uint16_t)object_number(ports, "raft"),
		                                 (uint16_t)object_number(ports, "sql")};
}

static int choose_identity(struct plan *p, const struct token *t, const json_t *layout, struct err *e)
{
	const json_t *members = json_object_get(layout, "nodes");

	STR_COPY(p->cluster, t->cluster);
	p->tls_mode = t->mode;
	join_plan_ports(p, layout);
	if (t->node[0] == '\0' || p->options->name != NULL)
		TRY(plan_choose_name(p, members, e));
	if (t->node[0] != '\0' && p->options->name != NULL && strcmp(p->node, t->node) != 0)
		return err_set(e, ERR_INVAL, "the join token is for node \"%s\", but --name is %s", t->node, p->node);
	if (t->node[0] != '\0')
		STR_COPY(p->node, t->node);
	TRY(choose_role(p, t, e));
	TRY(plan_choose_address(p, object_text(json_array_get(members, 0), "address"), NULL, e));
	dialog_say("node %s (%s) at %s", p->node, node_role_names[p->role], p->address);
	return ERR_OK;
}

/* --- servers --- */

/* The answer comes from another host, and root creates and hands over the directories. So a model chooses no place here: data
 * goes below --data-root or the engine's default. */
static void choose_root(const struct plan *p, const char *engine, const char *name, char ret[PATH_MAX])
{
	const char *root = p->options->data_root != NULL ? p->options->data_root : engine_of(engine)->data_root;
	bool is_taken = object_find(p->engines, "data_root", root) != NULL;

	snprintf(ret, PATH_MAX, "%s%s%s", root, is_taken ? "-" : "", is_taken ? name : "");
}

static int read_engine(const json_t *o, const char **ret, struct err *e)
{
	*ret = engine_spell(object_text(o, "engine"));
	if (*ret != NULL && str_is_name(object_text(o, "name")))
		return ERR_OK;
	return err_set(e, ERR_NOTFOUND, "this version does not support the cluster's engine \"%.40s\"",
	               object_text(o, "engine"));
}

/* After an upgrade, the model still names the old version. Any packager's directory makes server_find look for its version. */
static int find_server(const struct plan *p, const json_t *model, const json_t *group, json_t **ret, struct err *e)
{
	json_auto_t *current = json_deep_copy(model);
	const char *dir = object_text(model, "bin_dir"), *engine;
	int major = (int)object_number(group, "major");

	TRY(read_engine(model, &engine, e));
	if (major != 0 && engine_of(engine)->has_majors && (bin_dir_is_packaged(dir) || access(dir, F_OK) != 0))
		json_object_set_new(current, "bin_dir", json_sprintf("/usr/lib/postgresql/%d/bin", major));
	return server_find(p->options, engine, current, ret, e);
}

/* A group that uses this entry of `engines`; NULL: none. A group without `engine_name` goes by the kind of engine. */
static const json_t *find_user(const json_t *model, const json_t *groups)
{
	const json_t *group = object_find(groups, "engine_name", object_text(model, "name"));

	if (group != NULL)
		return group;
	group = object_find(groups, "engine", object_text(model, "engine"));
	return object_text(group, "engine_name")[0] == '\0' ? group : NULL;
}

/* model is an entry of the leader's `engines`. One that no group uses is optional. */
static int add_engine(struct plan *p, const json_t *model, const json_t *groups, struct err *e)
{
	const char *name = object_text(model, "name");
	const json_t *user = find_user(model, groups);
	char root[PATH_MAX];
	json_t *server;
	int rc = find_server(p, model, user, &server, e);

	if (rc == ERR_NOTFOUND && user == NULL)
		return ERR_OK;
	TRY(rc);

	const char *engine = object_text(server, "engine");

	choose_root(p, engine, name, root);
	json_object_set_new(server, "name", json_string(name));
	json_object_set_new(server, "data_root", json_string(root));
	json_array_append_new(p->engines, server);
	plan_permit_port(p, engine_of(engine)->port);
	dialog_say("%s: programs in %s, data below %s", name, object_text(server, "bin_dir"), root);
	return ERR_OK;
}

static int add_instance(struct plan *p, const json_t *model, const json_t *record, struct err *e)
{
	const char *group = object_text(model, "name");
	json_auto_t *server = NULL;

	TRY(find_server(p, model, record, &server, e));
	const char *engine = object_text(server, "engine");
	json_t *instance = json_pack("{s:s,s:s++,s:I}", "group", group, "data_dir",
	                             p->options->data_root != NULL ? p->options->data_root : engine_of(engine)->data_root, "/",
	                             group, "port", object_number(model, "port"));

	json_object_update(instance, server);
	json_array_append_new(p->instances, instance);
	dialog_say("group %s: programs in %s, data in %s", group, object_text(instance, "bin_dir"),
	           object_text(instance, "data_dir"));
	return ERR_OK;
}

static int examine_data(struct plan *p, const char *dir, struct err *e)
{
	if (host_is_empty(dir, NULL)) {
		json_object_set_new(p->new_dirs, dir, json_true());
		return ERR_OK;
	}
	(void)err_set(e, ERR_REFUSED,
	              "%s is not empty: move it away, or give --reuse-data if it is this host's earlier copy of the cluster's "
	              "database",
	              dir);
	return p->options->reuse_data || dialog_confirm(e, "reuse it?") ? ERR_OK : ERR_REFUSED;
}

/* A new replica replaces the logs that it finds outside its data directory, and the old service could not start again. */
static int refuse_used_logs(const json_t *server, struct err *e)
{
	static const char logs[] = "{ib_logfile0,#innodb_redo,undo*001,aria_log_control,*.0[0-9][0-9][0-9][0-9][0-9]}";
	const json_t *paths = json_object_get(server, "required_paths");

	for (size_t i = 0; json_is_string(json_array_get(paths, i)); i++) {
		char pattern[PATH_MAX];
		AUTO(globfree) glob_t found = {0};

		snprintf(pattern, sizeof pattern, "%s%s", json_string_value(json_array_get(paths, i)), logs);
		if (glob(pattern, GLOB_BRACE, NULL, &found) == 0)
			return err_set(e, ERR_REFUSED, "%s would be replaced: stop the old server and move its logs away",
			               found.gl_pathv[0]);
	}
	return ERR_OK;
}

/* A group that is listed under the leader's `instances` is listed here too, unless `engines` has an entry with the same
 * settings that is named after its engine, with which it was recorded. */
static bool has_template(const json_t *layout, const json_t *listed)
{
	static const char *const keys[] = {"settings", "hba", "environment", "required_paths", "replication_user"};
	const json_t *template = object_find(json_object_get(layout, "engines"), "name", object_text(listed, "engine"));

	for (size_t i = 0; i < countof(keys); i++)
		if (json_object_get(listed, keys[i]) != NULL &&
		    !json_equal(json_object_get(listed, keys[i]), json_object_get(template, keys[i])))
			return false;
	return template != NULL;
}

static int add_group(struct plan *p, const json_t *layout, const json_t *group, struct err *e)
{
	const char *name = object_text(group, "name"), *engine;
	const json_t *listed = object_find(json_object_get(layout, "instances"), "name", name), *server;
	json_int_t port = object_number(group, "port");
	char dir[PATH_MAX];

	TRY(read_engine(group, &engine, e));
	server = object_find(p->engines, "engine", engine);
	if (server != NULL && (listed == NULL || has_template(layout, listed))) {
		snprintf(dir, sizeof dir, "%s/%s", object_text(server, "data_root"), name);
	} else if (listed != NULL) {
		TRY(add_instance(p, listed, group, e));
		STR_COPY(dir, object_text(object_find(p->instances, "group", name), "data_dir"));
		port = object_number(listed, "port");
	} else {
		return err_set(e, ERR_NOTFOUND,
		               "the leader has no server of group %s to serve as a model: write node.yaml by hand, and join "
		               "again",
		               name);
	}
	if (port > 0)
		plan_permit_port(p, (uint16_t)port);
	TRY(examine_data(p, dir, e));
	for (json_int_t next = port; port > 0 && next < port + engine_of(engine)->port_span; next++)
		TRY(plan_claim_port(p, (uint16_t)next, NULL, e));
	if (p->packaged_count > 0 && engine_of(engine)->has_outside_logs && host_is_empty(dir, NULL))
		return refuse_used_logs(listed != NULL ? listed : server, e);
	return ERR_OK;
}

static int add_vip(struct plan *p, json_t *vip, struct err *e)
{
	const char *owner = object_text(vip, "owner"), *group = strchr(owner, ':'), *net;
	char address[INET6_ADDRSTRLEN];

	if (resolve_address(object_text(vip, "address"), address, e) != ERR_OK)
		return ERR_PROTOCOL;
	if (group == NULL ? json_array_size(p->engines) == 0 : object_find(p->instances, "group", group + 1) != NULL)
		json_array_append_new(p->vips, json_pack("{s:s,s:s}", "address", address, "owner", owner));
	return plan_permit_vip(p, address, &net, e);
}

int join_plan_servers(struct plan *p, const json_t *layout, struct err *e)
{
	const json_t *engines = json_object_get(layout, "engines"), *groups = json_object_get(layout, "groups");
	const json_t *vips = json_object_get(layout, "vips");
	struct err first = ERR_INIT;
	bool has_engines;

	if (choice_find(sql_tls_names, object_text(layout, "sql_tls")) == SQL_TLS_REQUIRED)
		p->sql_tls = SQL_TLS_REQUIRED;
	for (size_t i = 0; i < json_array_size(engines); i++)
		dialog_collect(add_engine(p, json_array_get(engines, i), groups, e), e, &first);
	has_engines = first.code == ERR_OK;
	for (size_t i = 0; has_engines && i < json_array_size(groups); i++)
		dialog_collect(add_group(p, layout, json_array_get(groups, i), e), e, &first);
	for (size_t i = 0; i < json_array_size(vips); i++)
		dialog_collect(add_vip(p, json_array_get(vips, i), e), e, &first);
	if (json_object_size(p->permits) > 0)
		plan_permit_peers(p, json_object_get(layout, "nodes"));
	dialog_collect(plan_claim_node_ports(p, e), e, &first);
	*e = first;
	return first.code;
}

int join_plan(struct plan *p, const struct token *t, const json_t *layout, struct err *e)
{
	TRY(choose_identity(p, t, layout, e));
	if (p->role == NODE_ARBITER)
		return plan_claim_node_ports(p, e);
	return join_plan_servers(p, layout, e);
}

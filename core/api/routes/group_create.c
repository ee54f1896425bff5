/* `group create`: registers a group and its VIPs. Nodes that are offline become members when they report an instance of it
 * (core/jobs/membership.c). */
#include "core/api/routes/handlers.h"

#include "core/api/routes/catalog_change.h"
#include "core/api/routes/group_auth.h"
#include "core/backup/repo_restore.h"
#include "core/base/try.h"
#include "core/config/catalog.h"
#include "core/config/config_conflicts.h"
#include "core/config/vip_owner.h"
#include "core/host/own_catalog.h"
#include "core/jobs/catalog_records.h"
#include "core/jobs/kept_data.h"
#include "core/leader/group_rows.h"
#include "core/leader/leadership.h"
#include "core/node/heartbeats.h"
#include "core/records/policy_rows.h"
#include "core/records/sql.h"

#include <stdio.h>
#include <string.h>

#define LISTING_HINT                                                                                                           \
	"give an entry of `engines` with --engine, or add the instance to node.yaml on each node and restart mhad there"

static const json_t *find_removed(const char *name)
{
	return object_find(json_object_get(own_catalog(), "groups"), "name", name);
}

/* --- the records --- */

/* group: an entry of the catalog, with "node", "durability" and "on_failure". source: NULL keeps the policies.
 * row has only its flags set. */
static void put_group(struct buf *b, const json_t *group, const struct config_instance *source, struct new_group row)
{
	const char *name = object_text(group, "name");

	row.name = name;
	row.engine = object_text(group, "engine");
	row.primary = object_text(group, "node");
	row.durability = object_text(group, "durability");
	row.on_failure = object_text(group, "on_failure");
	group_rows_insert(b, &row);
	catalog_records_put_group(b, group);
	if (source != NULL) {
		struct config_instance inst = *source;
		char copy[NAME_SIZE];

		str_copy(copy, sizeof copy, name);
		inst.group = copy;
		policy_put(b, policy_name(name, NULL, "sync_count"), "%s", inst.is_quorum ? "majority" : "auto");
		group_auth_add_default(b, &inst);
	}
}

void api_group_add_rows(struct buf *b, const struct config_instance *inst, const char *node, bool is_everywhere)
{
	json_auto_t *group = json_pack("{s:s,s:s,s:s,s:i,s:s,s:s,s:s}", "name", inst->group, "engine", inst->engine,
	                               "engine_name", is_everywhere ? inst->engine : "", "port", is_everywhere ? inst->port : 0,
	                               "node", node, "durability", inst->durability, "on_failure", inst->on_failure);

	put_group(b, group, inst, (struct new_group){0});
}

static void commit(struct http_request *r, struct buf *b, const char *group, const char *node)
{
	char text[160];

	snprintf(text, sizeof text, "created group %s with first primary %s", group, node);
	catalog_change_commit(r, b, group, text);
}

/* --- a group that node.yaml describes completely --- */

/* Does the node, as it was last heard, have an instance of this group? */
static bool has_instance(int node, const char *group)
{
	const struct last_heartbeat *l = heartbeats_of(node);

	for (size_t i = 0; i < l->heartbeat.report_count; i++)
		if (strcmp(l->heartbeat.reports[i].group, group) == 0)
			return true;
	return node == this_node->self;
}

/* The proposal names the group and its first primary. */
static void commit_listed(struct http_request *r, const json_t *proposal, node_set running)
{
	const struct config *c = this_node->config;
	const json_t *adopt = json_object_get(proposal, "adopt");
	const char *group = object_text(adopt, "name"), *node = object_text(adopt, "node");
	struct buf b = {0};

	(void)running;
	api_group_add_rows(&b, config_find_instance(c, group), node, false);
	for (unsigned i = 0; i < c->listed.vips_count; i++) {
		const struct config_vip *vip = &c->listed.vips[i];

		if (vip_owner_group(vip->owner) == NULL || strcmp(vip_owner_group(vip->owner), group) != 0)
			continue;
		if (vip_owner_is_replica(vip->owner) && !catalog_change_require_catalog(r)) {
			buf_done(&b);
			return;
		}
		sql_add(&b, "INSERT OR IGNORE INTO vip (address, owner) VALUES (?, ?);", vip->address, vip->owner);
	}
	commit(r, &b, group, node);
}

static void create_listed(struct http_request *r, const char *group, const char *named)
{
	const struct config *c = this_node->config;
	const struct config_instance *inst = config_find_instance(c, group);
	int node = named[0] != '\0' ? codec_node(c, named) : this_node->self;

	if (inst == NULL) {
		api_errorf(r, ERR_NOTFOUND, LISTING_HINT, "the node.yaml of the leader, %s, has no instance of group \"%s\"",
		           c->node, group);
		return;
	}
	if (node == NODE_NONE || !has_instance(node, group)) {
		api_errorf(r, ERR_NOTFOUND, LISTING_HINT, "node \"%.40s\" has no instance of group \"%s\"", named, group);
		return;
	}

	json_auto_t *proposal = json_pack("{s:{s:s,s:s}}", "adopt", "name", group, "node", node_name(node));

	if (own_catalog() == NULL) /* before the first catalog, the nodes have nothing to check a proposal against */
		commit_listed(r, proposal, 0);
	else if (catalog_change_may_begin(r))
		catalog_change_propose(r, json_incref(proposal), commit_listed);
}

/* --- any other group: the nodes check it first --- */

static void refuse_kept_data(struct http_request *r, const char *name, const struct err *e)
{
	char hint[200] = "nothing was changed";

	if (repo_settings() != NULL)
		snprintf(hint, sizeof hint,
		         "nothing was changed; before you use --force, consider `mha-shell group restore %s --latest --as %s`",
		         name, name);
	api_error(r, e->code, e->text, hint);
}

static void accepted(struct http_request *r, const json_t *proposal, node_set running)
{
	const json_t *group = json_object_get(proposal, "group");
	const char *name = object_text(group, "name"), *first = object_text(group, "node");
	const json_t *restore = json_object_get(proposal, "restore");
	const json_t *removed = find_removed(name);
	bool has_policies = removed != NULL || strcmp(object_text(restore, "source"), name) == 0;
	int primary = codec_node(this_node->config, first);
	struct new_group row = {.awaits_restore = restore != NULL};
	struct err e = ERR_INIT;
	struct buf b = {0};

	if (removed != NULL && restore == NULL && !json_is_true(json_object_get(proposal, "force"))) {
		if (kept_data_check(removed, primary, running, &e) != ERR_OK) {
			refuse_kept_data(r, name, &e);
			return;
		}
		row.needs_database = kept_data_nodes(removed) != 0;
	}
	if ((running & node_bit(primary)) == 0) {
		api_errorf(r, ERR_REFUSED,
		           "start that node, or name another one; the group begins with the data on the named node",
		           "the first primary, node \"%.40s\", is offline or has no instance of group \"%s\"", first, name);
		return;
	}
	if (restore != NULL && ctl_is_maintenance(leader_view(), primary)) {
		api_errorf(r, ERR_REFUSED, "end the maintenance, or name another node", "node %s is in maintenance", first);
		return;
	}
	if (removed != NULL)
		group_rows_allow_empty(&b, name);
	put_group(&b, group, has_policies ? NULL : catalog_source(this_node->config, group), row);
	for (int node = 0; node < MAX_NODES; node++)
		if ((running & node_bit(node)) != 0)
			sql_add(&b, "INSERT OR IGNORE INTO db_instance (group_name, node) VALUES (?, ?);", name,
			        node_name(node));
	if (restore != NULL)
		repo_restore_put_new(&b, name, restore, codec_node(this_node->config, object_text(proposal, "wanted_node")));
	catalog_change_put_vips(&b, proposal);
	commit(r, &b, name, first);
}

static int take_text(json_t *group, const char *key, const json_t *given, const char *otherwise, struct err *e)
{
	if (given != NULL && !str_is_name(json_is_string(given) ? json_string_value(given) : ""))
		return err_set(e, ERR_INVAL, "the value of \"%s\" is not a valid name: " NAME_RULE,
		               strcmp(key, "engine_name") == 0 ? "engine" : key);
	if (given != NULL || json_object_get(group, key) == NULL)
		json_object_set_new(group, key, json_string(given != NULL ? json_string_value(given) : otherwise));
	return ERR_OK;
}

static int take_choice(json_t *group, const json_t *body, const char *key, const char *const choices[3], struct err *e)
{
	if (take_text(group, key, json_object_get(body, key), choices[2] != NULL ? choices[2] : choices[0], NULL) == ERR_OK &&
	    (strcmp(object_text(group, key), choices[0]) == 0 || strcmp(object_text(group, key), choices[1]) == 0))
		return ERR_OK;
	return err_set(e, ERR_INVAL, "\"%s\" must be %s or %s", key, choices[0], choices[1]);
}

/* source: this node's definition of the instance; NULL only for a removed group. */
static int take_server(json_t *group, const json_t *body, const struct config_instance *source, struct err *e)
{
	const json_t *port = json_object_get(body, "port");
	const char *engine = object_text(group, "engine");

	if (source != NULL && engine[0] != '\0' && strcmp(engine, source->engine) != 0)
		return err_set(e, ERR_REFUSED, "the removed group %s was a %s group: choose another name for a %s group",
		               object_text(group, "name"), engine, source->engine);
	if (port != NULL && (json_integer_value(port) < 1 || json_integer_value(port) > UINT16_MAX))
		return err_set(e, ERR_INVAL, "\"port\" must be a number from 1 to 65535");
	if (source != NULL)
		json_object_set_new(group, "engine", json_string(source->engine));
	if (port != NULL)
		json_object_set_new(group, "port", json_integer(json_integer_value(port)));
	else if (source != NULL && source->port != 0 && object_text(group, "engine_name")[0] != '\0')
		json_object_set_new(group, "port", json_integer(source->port));
	else if (source != NULL && source->port == 0 && object_number(group, "port") == 0)
		json_object_set_new(group, "port", json_integer(engine_of(source->engine)->create_port));
	TRY(take_choice(group, body, "durability",
	                (const char *[]){"sync", "async", source != NULL ? source->durability : NULL}, e));
	return take_choice(group, body, "on_failure",
	                   (const char *[]){"failover", "restart", source != NULL ? source->on_failure : NULL}, e);
}

static int refuse_engine(const struct config *c, const char *engine, struct err *e)
{
	AUTO(buf_done) struct buf names = {};

	for (unsigned i = 0; i < c->engines_count; i++)
		buf_printf(&names, "%s%s", i == 0 ? ", or choose from: " : ", ", c->engines[i].group);
	return err_set(e, ERR_NOTFOUND, "node %s: `engines` in node.yaml has no entry named \"%s\": add one and restart mhad%s",
	               c->node, engine, names.len > 0 ? names.data : "");
}

/* group begins as the removed group's entry, or with the name only. The request overrides it, and node.yaml fills the gaps. */
static int take_group(json_t *group, const json_t *body, struct err *e)
{
	const struct config *c = this_node->config;
	const json_t *removed = find_removed(object_text(group, "name"));
	const struct config_instance *source;
	const char *engine;

	if (json_object_del(group, "removed") == 0)
		json_object_set_new(group, "id", json_integer(object_number(own_catalog(), "number") + 1));
	TRY(take_text(group, "engine_name", json_object_get(body, "engine"), "", e));
	TRY(take_text(group, "node", json_object_get(body, "node"), c->node, e));
	engine = object_text(group, "engine_name");
	source = catalog_source(c, group);
	if (removed != NULL)
		json_object_set_new(group, "same_directories", json_boolean(source == catalog_source(c, removed)));
	if (strlen(engine) > CATALOG_ENGINE_NAME_MAX)
		return err_set(e, ERR_INVAL, "the name of an engine can have at most %d characters", CATALOG_ENGINE_NAME_MAX);
	if (source == NULL && engine[0] != '\0')
		return refuse_engine(c, engine, e);
	if (source == NULL && object_text(group, "engine")[0] == '\0')
		return err_set(e, ERR_NOTFOUND,
		               "the node.yaml of the leader, %s, has no instance of group \"%s\": give --engine", c->node,
		               object_text(group, "name"));
	return take_server(group, body, source, e);
}

/* Without "vips", the group gets those that node.yaml lists for it. */
static int take_vips(json_t *vips, const json_t *given, const char *owner, struct err *e)
{
	const struct config *c = this_node->config;

	if (given != NULL && !json_is_array(given))
		return err_set(e, ERR_INVAL, "\"vips\" must be a list of addresses");
	for (size_t i = 0; i < json_array_size(given); i++) {
		const char *address = json_string_value(json_array_get(given, i));

		TRY(catalog_change_add_vip(vips, address != NULL ? address : "", owner, e));
	}
	for (unsigned i = 0; given == NULL && i < c->listed.vips_count; i++)
		if (strcmp(c->listed.vips[i].owner, owner) == 0 &&
		    catalog_find_vip(c->vips, c->vips_count, c->listed.vips[i].address) == NULL)
			TRY(catalog_change_add_vip(vips, c->listed.vips[i].address, owner, e));
	return ERR_OK;
}

/* A group that is restored from another one has that one's engine. It is its own source when a cluster is rebuilt. */
static int take_restore(json_t *group, const json_t *restore, struct err *e)
{
	const char *name = object_text(group, "name"), *from = object_text(restore, "source");
	const struct config_instance *inst = config_find_instance(this_node->config, from);
	const json_t *source = object_find(json_object_get(own_catalog(), "groups"), "name", from);
	const char *engine = object_text(source, "engine_name");

	if (restore == NULL) {
		json_object_del(group, "copy_of");
		return ERR_OK;
	}
	if (strcmp(from, name) != 0 && source == NULL) /* the catalog also has removed groups */
		return err_set(e, ERR_NOTFOUND, "group \"%.40s\" does not exist", from);
	TRY(repo_require(e));
	TRY(repo_restore_check(repo_subject(from), restore, e));
	json_object_del(group, "node");
	if (strcmp(from, name) == 0)
		return ERR_OK;
	/* An earlier copy is replaced as in a restore in place: its data is set aside, and its backups remain. */
	if (find_removed(name) != NULL && strcmp(object_text(group, "copy_of"), from) != 0)
		return err_set(e, ERR_REFUSED,
		               "%s is a removed group, whose data and backups may still be needed: choose another name", name);
	json_object_set_new(group, "copy_of", json_string(from));
	json_object_set_new(group, "engine_name", json_string(engine[0] != '\0' ? engine : object_text(source, "engine")));
	if (inst != NULL)
		json_object_set_new(group, "port",
		                    json_integer(catalog_free_port(this_node->config, inst->engine, inst->port)));
	return ERR_OK;
}

static int propose(struct http_request *r, const char *name, const json_t *body, struct err *e)
{
	json_t *group = find_removed(name) != NULL ? json_deep_copy(find_removed(name)) : json_pack("{s:s}", "name", name);
	json_t *vips = json_array();
	json_auto_t *proposal =
	        json_pack("{s:o,s:O,s:s+,s:o}", "group", group, "adopt", group, "owner", "group:", name, "vips", vips);

	json_object_set(proposal, "wanted_node", json_object_get(body, "node"));
	json_object_set(proposal, "force", json_object_get(body, "force"));
	json_object_set(proposal, "restore", json_object_get(body, "restore"));
	TRY(take_restore(group, json_object_get(body, "restore"), e));
	TRY(take_group(group, body, e));
	TRY(take_vips(vips, json_object_get(body, "vips"), object_text(proposal, "owner"), e));
	if (json_object_get(group, "copy_of") != NULL && json_object_get(body, "port") == NULL)
		json_object_set_new(proposal, "any_port", json_true());
	catalog_change_propose(r, json_incref(proposal), accepted);
	return ERR_OK;
}

static bool has_options(const json_t *body)
{
	static const char *const keys[] = {"engine", "port", "vips", "durability", "on_failure", "restore"};

	for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++)
		if (json_object_get(body, keys[i]) != NULL)
			return true;
	return false;
}

void api_group_create(struct http_request *r, const struct api_route *route, const json_t *body)
{
	const char *group = route->name;
	struct err e = ERR_INIT;

	if (ctl_find_group(leader_view(), group) != NULL)
		api_errorf(r, ERR_EXISTS, "see `mha-shell group list`", "group \"%s\" already exists", group);
	else if (ctl_group(leader_view(), MAX_GROUPS - 1) != NULL)
		api_errorf(r, ERR_REFUSED, "create another cluster for more groups",
		           "the cluster already has the maximum of %d groups", MAX_GROUPS);
	else if (!has_options(body) && find_removed(group) == NULL)
		create_listed(r, group, object_text(body, "node"));
	else if (catalog_change_may_begin(r) && propose(r, group, body, &e) != ERR_OK)
		api_error(r, e.code, e.text, NULL);
}

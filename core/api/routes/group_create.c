/* A group that came into node.yaml after the cluster was made: registered with its addresses, as `cluster init` does with those
 * that are there at the beginning. Its members are the nodes that report an instance of it (core/jobs/membership.c). */
#include "core/api/api.h"
#include "core/api/request/change.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Does the node, as it was last heard, have an instance of this group? */
static bool has_instance(struct control *c, int node, const char *group)
{
	const struct last_heartbeat *l = &c->last[node];
	size_t i;

	if (node == c->self)
		return config_find_instance(c->config, group) != NULL;
	for (i = 0; i < l->heartbeat.report_count; i++)
		if (strcmp(l->heartbeat.reports[i].group, group) == 0)
			return true;
	return false;
}

static void add_records(struct buf *b, const struct config *c, const struct config_instance *inst, const char *node)
{
	char owner[2 * NAME_SIZE];
	unsigned i;

	buf_printf(b,
	           "INSERT INTO db_group (name, engine, state, epoch, step, primary_node, durability, on_failure) VALUES "
	           "('%s', '%s', 'new', coalesce((SELECT number FROM number_floor WHERE name = 'epoch:%s'), 0), 0, '%s', '%s', "
	           "'%s');INSERT INTO db_instance (group_name, node) VALUES ('%s', '%s');",
	           inst->group, inst->engine, inst->group, node, inst->durability, inst->on_failure, inst->group, node);
	buf_printf(b, "INSERT OR REPLACE INTO policy (name, value) VALUES ('group:%s:sync_count', 'auto');", inst->group);
	snprintf(owner, sizeof owner, "group:%s", inst->group);
	for (i = 0; i < c->vips_count; i++)
		if (strcmp(c->vips[i].owner, owner) == 0)
			buf_printf(b, "INSERT OR IGNORE INTO vip (address, owner) VALUES ('%s', '%s');", c->vips[i].address,
			           owner);
}

void api_group_create(struct control *c, struct http_request *r, const char *group)
{
	const struct config_instance *inst = config_find_instance(c->config, group);
	json_t *body = api_body(r);
	const char *named = body != NULL ? api_member(body, "node") : "";
	int node = named[0] != '\0' ? codec_node(c->config, named) : c->self;
	char text[256], hint[160];
	struct buf b = {0};

	if (body == NULL)
		return;
	snprintf(hint, sizeof hint, "add the instance to node.yaml on each node, and restart mhad there");
	if (ctl_find_group(c->ctl, group) != NULL) {
		snprintf(text, sizeof text, "group \"%s\" already exists", group);
		api_error(r, ERR_EXISTS, text, "see `mha-shell group list`");
	} else if (ctl_group(c->ctl, MAX_GROUPS - 1) != NULL) {
		snprintf(text, sizeof text, "the cluster already has the maximum of %d groups", MAX_GROUPS);
		api_error(r, ERR_REFUSED, text, "create another cluster for more groups");
	} else if (inst == NULL) {
		snprintf(text, sizeof text, "the node.yaml of the leader, %s, has no instance of group \"%s\"", c->config->node,
		         group);
		api_error(r, ERR_NOTFOUND, text, hint);
	} else if (node == NODE_NONE || !has_instance(c, node, group)) {
		snprintf(text, sizeof text, "node \"%.40s\" has no instance of group \"%s\"", named, group);
		api_error(r, ERR_NOTFOUND, text, hint);
	} else {
		add_records(&b, c->config, inst, c->config->nodes[node].name);
		snprintf(text, sizeof text, "created group %s with first primary %s", group, c->config->nodes[node].name);
		change_record(c, r, b.data, text);
		buf_done(&b);
	}
	json_decref(body);
}

/* GET /v1/nodes/NODE/support: what somebody who helps from outside needs to know of one node. No secrets: whole parts of the
 * configuration (commands, options of fence agents) are left out. */
#include "core/api/routes/handlers.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "core/config/secret.h"
#include "core/node/heartbeats.h"
#include "core/node/notes.h"
#include "core/node/restart.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>

#define LOG_BYTES (40 * 1024) /* an answer that is passed on has 1 MiB, and quotes are doubled */

/* NAME=VALUE; the value only if anybody may see it. */
static json_t *setting_text(const char *text)
{
	size_t len = strcspn(text, "=");
	char name[80];

	if (!secret_is_setting(text, len))
		return api_text(text);
	snprintf(name, sizeof name, "%.*s=[hidden]", len < 64 ? (int)len : 64, text);
	return api_text(name);
}

static json_t *instance_list(const struct config *c)
{
	json_t *list = json_array(), *settings;
	unsigned i, k;

	for (i = 0; i < c->instances_count; i++) {
		const struct config_instance *n = &c->instances[i];

		settings = json_array();
		for (k = 0; k < n->settings_count; k++)
			json_array_append_new(settings, setting_text(n->settings[k]));
		json_array_append_new(list, json_pack("{s:s,s:s,s:s,s:i,s:o}", "group", n->group, "engine", n->engine,
		                                      "data_dir", n->data_dir, "port", n->port, "settings", settings));
	}
	return list;
}

static json_t *config_json(const struct config *c)
{
	return json_pack("{s:s,s:s,s:{s:i,s:i,s:i},s:s,s:s,s:s,s:s,s:o}", "role", node_role_names[c->role], "address",
	                 c->address, "ports", "peer", c->ports.peer, "raft", c->ports.raft, "sql", c->ports.sql, "state_dir",
	                 c->state_dir, "run_dir", c->run_dir, "tls", tls_mode_names[c->tls.mode], "sql_auth",
	                 sql_auth_names[c->sql.auth], "instances", instance_list(c));
}

static json_t *link_list(void)
{
	json_t *list = json_array();
	int64_t now = clock_now_ms();
	unsigned i;

	for (i = 0; i < this_node->config->nodes_count; i++) {
		const struct config_node *n = &this_node->config->nodes[i];
		const struct last_heartbeat *l = heartbeats_of(i);

		if (!n->is_removed)
			json_array_append_new(list, json_pack("{s:s,s:b,s:I}", "node", n->name, "linked",
			                                      link_is_up(this_node->hub, n->name), "heard_ms",
			                                      l->is_heard ? (json_int_t)(now - l->at_ms) : (json_int_t)-1));
	}
	return list;
}

/* One text for each line. */
static json_t *log_list(void)
{
	AUTO(free_local) char *text = mem_alloc(LOG_BYTES);
	char *at, *end;
	json_t *list = json_array();

	log_recent(text, LOG_BYTES);
	for (at = text; (end = strchr(at, '\n')) != NULL; at = end + 1) {
		*end = '\0';
		json_array_append_new(list, api_text(at));
	}
	return list;
}

void api_support(struct http_request *r)
{
	struct utsname u = {0};
	char when[32];

	(void)uname(&u);
	api_json(r, 200,
	         json_pack("{s:s,s:s,s:s,s:s,s:I,s:b,s:I,s:I,s:o,s:o,s:o}", "node", this_node->config->node, "at",
	                   clock_format_wall(clock_wall_ms(), when), "program", MHA_VERSION, "kernel", u.release, "up_s",
	                   (json_int_t)((clock_now_ms() - this_node->start_ms) / 1000), "controller", node_is_controller(),
	                   "schema_known", (json_int_t)heartbeats_own()->schema, "disk_free_mb",
	                   (json_int_t)heartbeats_own()->disk_free_mb, "config", config_json(this_node->config), "links",
	                   link_list(), "log", log_list()));
}

void api_log_level(struct http_request *r, const json_t *body)
{
	const char *name = object_text(body, "level");
	enum log_level level;
	char text[NOTE_SIZE];

	snprintf(text, sizeof text, "set the log level of node %s to %.8s until it restarts, requested by %.40s",
	         this_node->config->node, name, http_name(r));
	if (!log_parse_level(name, &level)) {
		api_error(r, ERR_INVAL, "level must be debug, info, warn or error", NULL);
	} else if (!restart_set_log_level(name)) {
		api_error(r, ERR_REFUSED, "could not reach the supervisor on this node",
		          "set it in node.yaml: log: {level: ...}");
	} else {
		notes_say(text, false);
		api_json(r, 200, json_pack("{s:o}", "text", api_text(text)));
	}
}

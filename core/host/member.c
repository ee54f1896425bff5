#include "core/host/member.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/random.h"
#include "core/base/save.h"
#include "core/base/try.h"
#include "core/host/effects.h"
#include "core/host/helpers.h"
#include "core/host/nodes.h"
#include "core/host/saved_state.h"
#include "core/host/watchdog_run.h"
#include "core/node/child_sock.h"
#include "core/node/node.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static_assert(CONFIG_NODES_MAX <= MAX_NODES, "a node_set can hold every node of node.yaml");
static_assert(CONFIG_INSTANCES_MAX <= AGENT_MAX_INSTANCES, "the agent has room for every instance of node.yaml");

static struct agent *agent;

struct agent *host_agent(void)
{
	return agent;
}

void member_set_hello(void)
{
	json_auto_t *o = json_pack("{s:s,s:s,s:s,s:s,s:I,s:s}", "cluster", this_node->config->cluster, "node",
	                           this_node->config->node, "address", this_node->config->address, "uuid",
	                           this_node->member.uuid, "boot", (json_int_t)this_node->boot, "readdressed", nodes_history());
	AUTO(free_local) char *json = json_dumps(o, JSON_COMPACT);

	link_set_hello(this_node->hub, json);
}

void member_add_instance(unsigned index)
{
	const struct config_instance *inst = &this_node->config->instances[index];
	struct agent_instance setup = {.port = inst->port, .failsafe = saved_failsafe_load(inst->group)};

	STR_COPY(setup.group, inst->group);
	agent_add_instance(agent, &setup, clock_now_ms());
}

static void start_agent(void)
{
	struct agent_node nodes[MAX_NODES];
	struct agent_setup s = {.profile = this_node->member.profile,
	                        .self = this_node->self,
	                        .node_count = (int)this_node->config->nodes_count,
	                        .nodes = nodes,
	                        .boot = this_node->boot,
	                        .has_vipd = helpers_vipd() != NULL,
	                        .watchdog = this_node->config->watchdog.mode};

	nodes_fill_agent(nodes);
	random_fill(&s.incarnation, sizeof s.incarnation);
	s.incarnation &= INT64_MAX; /* it travels as a JSON integer */
	agent = agent_new(&s, clock_now_ms());
	for (unsigned i = 0; i < this_node->config->instances_count; i++)
		member_add_instance(i);
	saved_voters_load();
}

static void tell_agent_what_is_up(void)
{
	struct agent_event e = {.now_ms = clock_now_ms()};
	unsigned i;

	for (i = 0; i < this_node->config->instances_count; i++) {
		if (!child_sock_is_up(helpers_dbd(i)->sock))
			continue;
		e.type = AGENT_DBD_UP;
		e.u.dbd.instance = (int)i;
		effects_agent(&e);
	}
	if (helpers_vipd() != NULL && child_sock_is_up(helpers_vipd())) {
		e.type = AGENT_VIPD_UP;
		effects_agent(&e);
	}
}

bool member_load(struct err *e)
{
	char path[512];
	struct member m = this_node->member;
	const char *uuid, *profile, *address, *state;

	snprintf(path, sizeof path, "%s/store/node.json", this_node->config->state_dir);
	json_auto_t *o = json_load_file(path, 0, NULL);

	if (o == NULL) {
		if (save_is_absent(path))
			(void)err_set(e, ERR_NOTFOUND, "%s does not exist yet", path);
		else
			(void)err_set(e, ERR_IO, "%s is unreadable or damaged", path);
		return false;
	}
	uuid = json_string_value(json_object_get(o, "cluster_uuid"));
	profile = json_string_value(json_object_get(o, "profile"));
	address = json_string_value(json_object_get(o, "address"));
	STR_COPY(m.raft_id, object_text(o, "id"));
	if (address != NULL)
		STR_COPY(m.raft_address, address);
	else
		snprintf(m.raft_address, sizeof m.raft_address, "%s:%u", this_node->config->address,
		         this_node->config->ports.raft);
	node_set_member(&m);
	/* "initialising": a backup may still be loaded, and when that fails the node is fresh again. "embedded": an
	 * application's own, for `cluster init`. */
	state = json_string_value(json_object_get(o, "state"));
	if (!this_node->member.is_member &&
	    (state == NULL || (strcmp(state, "initialising") != 0 && strcmp(state, "embedded") != 0)) && uuid != NULL &&
	    uuid[0] != '\0' && profile != NULL && profile_find(profile) != NULL) {
		STR_COPY(m.uuid, uuid);
		m.profile = profile_find(profile);
		m.is_member = true;
		node_set_member(&m);
		log_info("node", "member of cluster %s (%s), profile %s", this_node->config->cluster, uuid, profile);
		nodes_forget_others();
		member_set_hello();
		start_agent();
		tell_agent_what_is_up();
	}
	return this_node->member.is_member;
}

void member_tick(void)
{
	if (this_node->member.is_member) {
		effects_agent(&(struct agent_event){.type = AGENT_TICK, .now_ms = clock_now_ms()});
		saved_state_retry();
	} else if (!member_load(NULL)) {
		effects_heartbeat(
		        &(struct heartbeat){.node = this_node->self, .is_arbiter = config_is_arbiter(this_node->config)});
	}
}

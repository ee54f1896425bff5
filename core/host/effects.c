/* From decisions to deeds: the only place where the pure cores' actions meet sockets. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/ipc/vip_msg.h"
#include "core/run/control.h"
#include "core/node/restart.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define STATEMENT_MS 2000

static void send_to(struct control *c, int node, const char *json)
{
	/* A peer that cannot be reached misses this frame; the next heartbeat says it all again. */
	(void)link_send(c->hub, c->config->nodes[node].name, json, strlen(json));
}

static void send_to_peers(struct control *c, const char *json)
{
	unsigned i;

	for (i = 0; i < c->config->nodes_count; i++)
		if ((int)i != c->self)
			send_to(c, (int)i, json);
}

void effects_send(struct control *c, int node, char *json)
{
	if (node == c->self && c->member.is_member) { /* before there is a cluster nobody here reads it */
		deliver_own_text_later(c, json);
		return;
	}
	if (node != c->self)
		send_to(c, node, json);
	free(json);
}

static void fill_extra(struct control *c, struct hb_extra *x)
{
	memset(x, 0, sizeof *x);
	if (c->member.is_member)
		str_copy(x->cluster_uuid, sizeof x->cluster_uuid, c->member.uuid);
	if (c->member.profile != NULL)
		str_copy(x->profile, sizeof x->profile, c->member.profile->name);
	str_copy(x->raft_id, sizeof x->raft_id, c->member.raft_id);
	str_copy(x->raft_address, sizeof x->raft_address, c->member.raft_address);
	x->schema = c->schema.known;
	x->schema_store = c->schema.store;
	x->disk_free_mb = c->disk.free_mb;
	x->disk_percent = c->disk.percent;
	x->subscriber_count = c->subscribers.count;
	x->subscribers = c->subscribers.list;
	x->store = c->store_states.own;
	x->vips = vip_monitor_reports(c->vip_monitor);
	notes_fill(c, x);
}

static void send_heartbeat(struct control *c, const struct heartbeat *hb)
{
	struct hb_extra x;
	struct frame own;
	char *json;

	fill_extra(c, &x);
	json = codec_heartbeat(c->config, hb, &x);
	send_to_peers(c, json);
	free(json);
	if (!c->member.is_member)
		return;
	codec_copy(hb, &x, &own);
	deliver_own_later(c, &own);
}

void effects_fresh_heartbeat(struct control *c)
{
	struct heartbeat hb = {.node = c->self, .is_arbiter = config_is_arbiter(c->config)};

	send_heartbeat(c, &hb);
}

void control_fill_address(struct vip_addr *a, const char *text)
{
	struct in_addr v4;

	memset(a, 0, sizeof *a);
	if (inet_pton(AF_INET, text, &v4) == 1) {
		a->ip[10] = a->ip[11] = 0xff;
		memcpy(a->ip + 12, &v4, sizeof v4);
		return;
	}
	if (inet_pton(AF_INET6, text, a->ip) != 1)
		log_error("vip", "invalid address \"%s\"", text);
}

static void send_vip(struct control *c, const struct agent_action *x)
{
	struct vip_msg m;
	int i;

	memset(&m, 0, sizeof m);
	m.version = VIP_MSG_VERSION;
	m.type = x->type == AGENT_SEND_VIP_LEASE ? VIP_LEASE : VIP_RELEASE;
	m.seq = x->seq;
	m.epoch = x->value;
	m.deadline_ns = x->deadline_ms * CLOCK_NS_PER_MS;
	str_copy(m.owner, sizeof m.owner, x->resource);
	if (m.type == VIP_LEASE) {
		m.addr_count = (uint16_t)x->u.vip.addr_count;
		m.port_count = (uint16_t)x->u.vip.port_count;
		for (i = 0; i < x->u.vip.addr_count; i++)
			control_fill_address(&m.addrs[i], x->u.vip.addrs[i]);
		for (i = 0; i < x->u.vip.port_count; i++)
			m.ports[i] = x->u.vip.ports[i];
	}
	if (c->vipd != NULL)
		(void)child_sock_send(c->vipd, &m); /* an unanswered request is noticed by the agent */
}

uint32_t effects_leader_vips(struct control *c, uint64_t generation, int64_t deadline_ms)
{
	struct vip_msg m;
	int i;

	if (c->leader_vip_count == 0 || c->vipd == NULL)
		return 0;
	memset(&m, 0, sizeof m);
	m.version = VIP_MSG_VERSION;
	m.type = deadline_ms > 0 ? VIP_LEASE : VIP_RELEASE;
	m.seq = 0x80000000U | ++c->vip_seq;
	m.epoch = generation;
	m.deadline_ns = deadline_ms * CLOCK_NS_PER_MS;
	str_copy(m.owner, sizeof m.owner, "leader");
	m.addr_count = deadline_ms > 0 ? (uint16_t)c->leader_vip_count : 0;
	for (i = 0; i < m.addr_count; i++)
		control_fill_address(&m.addrs[i], c->leader_vips[i]);
	(void)child_sock_send(c->vipd, &m);
	return m.seq;
}

static void store_lease(struct control *c, const struct agent_action *x)
{
	char sql[128];

	if (c->leadership != LEADERSHIP_ACTIVE || x->value != c->generation)
		return;
	snprintf(sql, sizeof sql, "SET mha.lease = '%" PRIu64 " %" PRId64 "'", x->value, x->deadline_ms * CLOCK_NS_PER_MS);
	store_session_urgent(c->store, sql, STATEMENT_MS);
	c->sign_ms = clock_now_ms();
	(void)effects_leader_vips(c, x->value, x->deadline_ms);
}

static void kill_helper(const char *name, const struct child_sock *sock)
{
	restart_ask(name, sock != NULL ? child_sock_peer(sock) : 0, "is not responding");
}

static void kill_dbd(const struct control *c, int index)
{
	char name[56];

	snprintf(name, sizeof name, "dbd %s", c->config->instances[index].group);
	kill_helper(name, c->dbds[index].sock);
}

static void send_frame(struct control *c, int node, const struct frame *f)
{
	if (node == c->self)
		deliver_own_later(c, f);
	else
		effects_send(c, node, codec_frame(c->config, f));
}

static void send_release(struct control *c, const char *resource, uint64_t value)
{
	char *json = codec_release(resource, value);

	send_to_peers(c, json);
	effects_send(c, c->self, json);
}

static void agent_effect(struct control *c, const struct agent_action *x)
{
	switch (x->type) {
	case AGENT_SEND_HEARTBEAT:
		send_heartbeat(c, agent_heartbeat(c->agent));
		break;
	case AGENT_SAVE_VOTERS:
		c->is_set_saved = control_save_voters(c);
		break;
	case AGENT_SAVE_FAILSAFE:
		nodes_save_failsafe(c, c->config->instances[x->index].group, (enum failsafe)x->value);
		break;
	case AGENT_SEND_REPLY:
		if (c->is_set_saved)
			send_frame(c, x->node, &(struct frame){.type = FRAME_REPLY, .reply = x->u.reply});
		break;
	case AGENT_SEND_RELEASE:
		send_release(c, x->resource, x->value);
		break;
	case AGENT_SEND_DBD:
		(void)child_sock_send(c->dbds[x->index].sock, &x->u.dbd); /* a guard that is away is reported down */
		break;
	case AGENT_SEND_VIP_LEASE:
	case AGENT_SEND_VIP_RELEASE:
		send_vip(c, x);
		break;
	case AGENT_STORE_LEASE:
		store_lease(c, x);
		break;
	case AGENT_WATCHDOG_ARM:
	case AGENT_WATCHDOG_FEED:
	case AGENT_WATCHDOG_CLOSE:
		fencing_watchdog(c, x);
		break;
	case AGENT_KILL_VIPD:
		kill_helper("vipd", c->vipd);
		break;
	case AGENT_KILL_DBD:
		kill_dbd(c, x->index);
		break;
	case AGENT_LOG: {
		char obj[NAME_SIZE + 8];

		snprintf(obj, sizeof obj, "group %.*s", NAME_SIZE - 1, x->resource);
		log_info(obj, "%s", x->u.text);
		break;
	}
	}
}

void effects_agent(struct control *c, const struct agent_event *e)
{
	size_t i;

	if (c->agent == NULL)
		return;
	agent_step(c->agent, e, &c->agent_update);
	for (i = 0; i < c->agent_update.count; i++)
		agent_effect(c, &c->agent_update.actions[i]);
	deliver_own(c);
	control_arm(c);
}

static void controller_effect(struct control *c, const struct action *a)
{
	switch (a->type) {
	case ACTION_ORDER:
		send_frame(c, a->node, &(struct frame){.type = FRAME_ORDER, .order = a->order});
		break;
	case ACTION_REPLY:
		if (!restarts_reply(c, a))
			api_reply(c, a);
		break;
	case ACTION_FENCE:
		fencing_begin(c, a->node);
		break;
	case ACTION_WARN:
		decisions_warn(c, a->group, a->text);
		break;
	case ACTION_TRANSFER:
		leadership_transfer(c, a->node, a->text);
		break;
	}
}

void effects_controller(struct control *c, const struct event *e)
{
	const struct update *u = &c->ctl_update;
	int64_t begun_ns = clock_now_ns();
	size_t i;

	if (c->ctl == NULL)
		return;
	ctl_set_wall(c->ctl, clock_wall_ms() - clock_now_ms());
	ctl_step(c->ctl, e, &c->ctl_update);
	c->steps++;
	c->steps_ns += clock_now_ns() - begun_ns;
	for (i = 0; i < u->commit_count; i++)
		decisions_add(c, &u->commits[i]);
	for (i = 0; i < u->action_count && c->ctl != NULL; i++)
		controller_effect(c, &u->actions[i]);
	deliver_own(c);
	control_arm(c);
}

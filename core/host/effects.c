/* The only place where the agent's actions meet sockets. */
#include "core/host/effects.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/control/model/safeguard.h"
#include "core/host/helpers.h"
#include "core/host/leader_lease.h"
#include "core/host/member.h"
#include "core/host/own_catalog.h"
#include "core/host/saved_state.h"
#include "core/host/system/port_probe.h"
#include "core/host/vip_monitor.h"
#include "core/host/watchdog_run.h"
#include "core/ipc/vip_msg.h"
#include "core/node/child_sock.h"
#include "core/node/heartbeats.h"
#include "core/node/notes.h"
#include "core/node/outbox.h"
#include "core/node/restart.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct agent_update update;

static uint64_t own_safeguards(const struct config *c)
{
	uint64_t set = SAFEGUARD_REPORTED;

	if (config_is_arbiter(c))
		return 0;
	if (c->fence.command != NULL)
		set |= SAFEGUARD_FENCE;
	if (c->fence.command != NULL && c->fence.mode == FENCE_REQUIRED)
		set |= SAFEGUARD_FENCE_REQUIRED;
	if (c->hooks.before_promote.command != NULL)
		set |= SAFEGUARD_BEFORE_PROMOTE;
	if (c->hooks.before_stop.command != NULL)
		set |= SAFEGUARD_BEFORE_STOP;
	if (c->hooks.on_role_change.command != NULL)
		set |= SAFEGUARD_ON_ROLE_CHANGE;
	if (c->hooks.on_alert.command != NULL)
		set |= SAFEGUARD_ON_ALERT;
	if (c->watchdog.mode != WATCHDOG_OFF)
		set |= SAFEGUARD_WATCHDOG;
	return set;
}

static void fill_extra(struct hb_extra *x)
{
	*x = *heartbeats_own();
	if (this_node->member.is_member)
		str_copy(x->cluster_uuid, sizeof x->cluster_uuid, this_node->member.uuid);
	if (this_node->member.profile != NULL)
		str_copy(x->profile, sizeof x->profile, this_node->member.profile->name);
	str_copy(x->raft_id, sizeof x->raft_id, this_node->member.raft_id);
	str_copy(x->raft_address, sizeof x->raft_address, this_node->member.raft_address);
	str_copy(x->release, sizeof x->release, MHA_VERSION);
	x->vips = vip_monitor_reports();
	x->safeguards = own_safeguards(this_node->config);
	x->has_api_listen = this_node->config->api.listen != NULL;
	notes_fill(x);
}

void effects_heartbeat(const struct heartbeat *hb)
{
	struct hb_extra x;
	struct frame own;

	fill_extra(&x);
	for (size_t i = 0; i < hb->report_count; i++)
		port_probe_fill(&hb->reports[i]);
	AUTO(free_local) char *json = codec_heartbeat(this_node->config, hb, &x);

	outbox_send_peers(json);
	if (!this_node->member.is_member)
		return;
	codec_copy(hb, &x, &own);
	outbox_send_frame(this_node->self, &own);
}

static void send_vip(const struct agent_action *x)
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
		m.port_count = (uint16_t)x->u.vip.port_count;
		for (i = 0; i < x->u.vip.addr_count; i++)
			if (own_catalog_has_vip(x->u.vip.addrs[i], x->resource))
				vip_addr_fill(&m.addrs[m.addr_count++], x->u.vip.addrs[i]);
		for (i = 0; i < x->u.vip.port_count; i++)
			m.ports[i] = x->u.vip.ports[i];
		vip_monitor_mark_unchecked(&m);
		helpers_put_tenure(&m, x->u.vip.lease_value);
	}
	if (helpers_vipd() != NULL)
		(void)child_sock_send(helpers_vipd(), &m); /* an unanswered request is noticed by the agent */
}

/* A helper is not at fault if this process has been too busy to read its answer. */
static void kill_helper(const char *name, const struct child_sock *sock)
{
	if (sock != NULL && !child_sock_has_unread(sock))
		restart_ask(name, child_sock_peer(sock), "is not responding");
}

static void kill_dbd(int index)
{
	char name[56];

	snprintf(name, sizeof name, "dbd %s", this_node->config->instances[index].group);
	kill_helper(name, helpers_dbd(index)->sock);
}

static void send_release(const char *resource, uint64_t value)
{
	char *json = codec_release(resource, value);

	outbox_send_peers(json);
	outbox_send(this_node->self, json);
}

static void agent_effect(const struct agent_action *x)
{
	switch (x->type) {
	case AGENT_SEND_HEARTBEAT:
		effects_heartbeat(agent_heartbeat(host_agent()));
		break;
	case AGENT_SAVE_VOTERS:
		saved_voters_save();
		break;
	case AGENT_SAVE_FAILSAFE:
		saved_failsafe_save(this_node->config->instances[x->index].group, (enum failsafe)x->value);
		break;
	case AGENT_SEND_REPLY:
		if (saved_voters_are_current())
			outbox_send_frame(x->node, &(struct frame){.type = FRAME_REPLY, .reply = x->u.reply});
		break;
	case AGENT_SEND_RELEASE:
		send_release(x->resource, x->value);
		break;
	case AGENT_SEND_DBD:
		(void)child_sock_send(helpers_dbd(x->index)->sock, &x->u.dbd); /* a guard that is away is reported down */
		break;
	case AGENT_SEND_VIP_LEASE:
	case AGENT_SEND_VIP_RELEASE:
		send_vip(x);
		break;
	case AGENT_STORE_LEASE:
		leader_lease_renew(x->value, x->deadline_ms);
		break;
	case AGENT_WATCHDOG_ARM:
	case AGENT_WATCHDOG_FEED:
	case AGENT_WATCHDOG_CLOSE:
		watchdog_run_action(x);
		break;
	case AGENT_KILL_VIPD:
		kill_helper("vipd", helpers_vipd());
		break;
	case AGENT_KILL_DBD:
		kill_dbd(x->index);
		break;
	case AGENT_LOG: {
		char obj[NAME_SIZE + 8];

		snprintf(obj, sizeof obj, "group %.*s", NAME_SIZE - 1, x->resource);
		log_info(obj, "%s", x->u.text);
		break;
	}
	}
}

void effects_agent(const struct agent_event *e)
{
	size_t i;

	if (host_agent() == NULL)
		return;
	agent_step(host_agent(), e, &update);
	for (i = 0; i < update.count; i++)
		agent_effect(&update.actions[i]);
	outbox_drain();
	node_wake();
}

/* The other programs of this host, mha-dbd and mha-vipd: what they say becomes events of the agent. */
#include "core/host/helpers.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/host/effects.h"
#include "core/host/member.h"
#include "core/host/nodes.h"
#include "core/host/own_config.h"
#include "core/host/release.h"
#include "core/host/vip_claims.h"
#include "core/host/vip_clients.h"
#include "core/host/vip_monitor.h"
#include "core/ipc/vip_msg.h"
#include "core/node/child_sock.h"
#include "core/node/node.h"
#include "core/node/notes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct dbd_client *dbds[CONFIG_INSTANCES_MAX];
static struct child_sock *vipd;

const struct dbd_client *helpers_dbd(int index)
{
	return dbds[index];
}

struct child_sock *helpers_vipd(void)
{
	return vipd;
}

uint32_t helpers_next_seq(void)
{
	static uint32_t seq;

	return 0x80000000U | ++seq;
}

void helpers_put_tenure(struct vip_msg *lease, uint64_t value)
{
	const struct member *m = &this_node->member;

	if (m->profile == NULL)
		return;
	lease->lease.tenure.tag = (uint64_t)str_hash(m->uuid, strlen(m->uuid)) << 32;
	lease->lease.tenure.tag |= str_hash(lease->owner, strlen(lease->owner));
	lease->lease.tenure.value = value;
	lease->lease.term_ms = m->profile->lease_ms;
}

static void dbd_up(void *arg, pid_t pid)
{
	struct dbd_client *d = arg;
	struct agent_event e = {.type = AGENT_DBD_UP, .now_ms = clock_now_ms()};

	(void)pid;
	e.u.dbd.instance = d->index;
	nodes_tell_dbd(d->index);
	effects_agent(&e);
}

static void dbd_down(void *arg, const char *reason)
{
	struct dbd_client *d = arg;
	struct agent_event e = {.type = AGENT_DBD_DOWN, .now_ms = clock_now_ms()};

	if (host_agent() == NULL || !agent_is_retired(host_agent(), d->index))
		log_warn("mha-dbd", "is unavailable: %s", reason);
	e.u.dbd.instance = d->index;
	effects_agent(&e);
}

static void dbd_message(void *arg, const void *msg)
{
	struct dbd_client *d = arg;
	const struct dbd_msg *m = msg;
	struct agent_event e = {.type = AGENT_DBD, .now_ms = clock_now_ms()};
	char note[NOTE_SIZE];

	if (m->version != DBD_MSG_VERSION || !dbd_msg_is_sound(m))
		return;
	if (m->type == DBD_REPLY && m->rc != 0)
		log_debug("mha-dbd", "%s", m->text);
	if (m->type == DBD_NOTE) {
		snprintf(note, sizeof note, "group %s on %s: %.180s", this_node->config->instances[d->index].group,
		         this_node->config->node, m->text);
		notes_say_about(this_node->config->instances[d->index].group, note, m->rc != 0);
		return;
	}
	d->probe_us = m->report.probe_us;
	d->open_files = m->report.open_files;
	own_config_dbd(d->index, m);
	e.u.dbd.instance = d->index;
	e.u.dbd.msg = m;
	effects_agent(&e);
}

static void vipd_up(void *arg, pid_t pid)
{
	struct agent_event e = {.type = AGENT_VIPD_UP, .now_ms = clock_now_ms()};
	struct vip_msg m;

	(void)arg;
	(void)pid;
	nodes_tell_vipd(); /* before the first lease: replicas must reach a primary whose port opens */
	vip_claims_send();
	vip_monitor_connected();
	effects_agent(&e);
	memset(&m, 0, sizeof m);
	m.version = VIP_MSG_VERSION;
	m.type = VIP_STATUS;
	m.seq = helpers_next_seq();
	str_copy(m.owner, sizeof m.owner, "leader");
	(void)child_sock_send(vipd, &m);
}

static void vipd_down(void *arg, const char *reason)
{
	struct agent_event e = {.type = AGENT_VIPD_DOWN, .now_ms = clock_now_ms()};

	(void)arg;
	log_warn("mha-vipd", "is unavailable: %s", reason);
	vip_clients_vipd_down();
	effects_agent(&e);
}

static void vipd_message(void *arg, const void *msg)
{
	const struct vip_msg *m = msg;
	struct agent_event e = {.type = AGENT_VIP_REPLY, .now_ms = clock_now_ms()};

	(void)arg;
	if (m->version == VIP_MSG_VERSION && m->type == VIP_EVENT && (m->flags & VIP_F_YIELDED) != 0)
		effects_agent(&(struct agent_event){.type = AGENT_YIELD, .now_ms = clock_now_ms()});
	if (m->version != VIP_MSG_VERSION || vip_clients_take(m) || vip_claims_take(m) || vip_monitor_take(m))
		return;
	if (m->type == VIP_EVENT) {
		log_warn("vip", "%s: %s", m->owner, m->text);
		return;
	}
	if (m->owner[0] == '\0') { /* the list of peers */
		if (m->rc != 0)
			log_error("vip", "%s", m->text);
		return;
	}
	if (m->rc != 0)
		log_error("vip", "%s: %s", m->owner, m->text);
	release_vip_answered(m);
	e.u.vip.seq = m->seq;
	e.u.vip.rc = m->rc;
	e.u.vip.flags = m->flags;
	e.u.vip.owner = m->owner;
	e.u.vip.epoch = m->epoch;
	effects_agent(&e);
}

void helpers_add_dbd(int index)
{
	struct dbd_client *d = dbds[index] = mem_alloc(sizeof *d);
	struct child_handlers handlers = {d, dbd_up, dbd_down, dbd_message};
	char path[108];

	d->index = index;
	config_path_dbd(this_node->config, this_node->config->instances[index].group, path);
	d->sock = child_sock_new(this_node->loop, path, sizeof(struct dbd_msg), &handlers);
}

void helpers_remove_dbd(int index)
{
	child_sock_close(dbds[index]->sock);
	free(dbds[index]);
	for (; index + 1 < (int)this_node->config->instances_count; index++) {
		dbds[index] = dbds[index + 1];
		dbds[index]->index = index;
	}
}

void helpers_connect(void)
{
	struct child_handlers vh = {NULL, vipd_up, vipd_down, vipd_message};
	char path[108];

	for (unsigned i = 0; i < this_node->config->instances_count; i++)
		helpers_add_dbd((int)i);
	if (this_node->has_vipd)
		vipd = child_sock_new(this_node->loop, config_path_vipd(this_node->config, path), sizeof(struct vip_msg), &vh);
}

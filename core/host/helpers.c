/* The other programs of this host, mha-dbd and mha-vipd: what they say becomes events of the agent. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/ipc/vip_msg.h"
#include "core/run/control.h"

#include <stdio.h>
#include <string.h>

static void dbd_up(void *arg, pid_t pid)
{
	struct dbd_client *d = arg;
	struct agent_event e = {.type = AGENT_DBD_UP, .now_ms = clock_now_ms()};

	(void)pid;
	e.u.dbd.instance = d->index;
	nodes_tell_dbd(d->owner, d->index);
	effects_agent(d->owner, &e);
}

static void dbd_down(void *arg, const char *reason)
{
	struct dbd_client *d = arg;
	struct agent_event e = {.type = AGENT_DBD_DOWN, .now_ms = clock_now_ms()};

	log_warn("mha-dbd", "is unavailable: %s", reason);
	e.u.dbd.instance = d->index;
	effects_agent(d->owner, &e);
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
		snprintf(note, sizeof note, "group %s on %s: %.180s", d->owner->config->instances[d->index].group,
		         d->owner->config->node, m->text);
		notes_say(d->owner, note, m->rc != 0);
		return;
	}
	d->probe_us = m->report.probe_us;
	d->open_files = m->report.open_files;
	own_config_dbd(d->owner->own_configs, d->index, m);
	e.u.dbd.instance = d->index;
	e.u.dbd.msg = m;
	effects_agent(d->owner, &e);
}

static void vipd_up(void *arg, pid_t pid)
{
	struct control *c = arg;
	struct agent_event e = {.type = AGENT_VIPD_UP, .now_ms = clock_now_ms()};
	struct vip_msg m;

	(void)pid;
	nodes_tell_vipd(c); /* before the first lease: replicas must reach a primary whose port opens */
	vip_monitor_connected(c->vip_monitor);
	effects_agent(c, &e);
	memset(&m, 0, sizeof m);
	m.version = VIP_MSG_VERSION;
	m.type = VIP_STATUS;
	m.seq = 0x80000000U | ++c->vip_seq;
	str_copy(m.owner, sizeof m.owner, "leader");
	(void)child_sock_send(c->vipd, &m);
}

static void vipd_down(void *arg, const char *reason)
{
	struct control *c = arg;
	struct agent_event e = {.type = AGENT_VIPD_DOWN, .now_ms = clock_now_ms()};

	log_warn("mha-vipd", "is unavailable: %s", reason);
	effects_agent(c, &e);
}

static void vipd_message(void *arg, const void *msg)
{
	struct control *c = arg;
	const struct vip_msg *m = msg;
	struct agent_event e = {.type = AGENT_VIP_REPLY, .now_ms = clock_now_ms()};

	if (m->version != VIP_MSG_VERSION || vip_monitor_take(c->vip_monitor, m))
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
	release_vip_answered(c, m);
	e.u.vip.seq = m->seq;
	e.u.vip.rc = m->rc;
	e.u.vip.flags = m->flags;
	e.u.vip.owner = m->owner;
	e.u.vip.epoch = m->epoch;
	effects_agent(c, &e);
}

void helpers_connect(struct control *c)
{
	struct child_handlers vh = {c, vipd_up, vipd_down, vipd_message};
	char path[108];
	unsigned i;

	c->dbds = mem_alloc((c->config->instances_count + 1) * sizeof *c->dbds);
	for (i = 0; i < c->config->instances_count; i++) {
		struct child_handlers dh = {&c->dbds[i], dbd_up, dbd_down, dbd_message};

		c->dbds[i].owner = c;
		c->dbds[i].index = (int)i;
		c->dbds[i].sock = child_sock_new(c->loop, config_path_dbd(c->config, c->config->instances[i].group, path),
		                                 sizeof(struct dbd_msg), &dh);
	}
	if (c->has_vipd)
		c->vipd = child_sock_new(c->loop, config_path_vipd(c->config, path), sizeof(struct vip_msg), &vh);
}

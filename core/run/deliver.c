/* Frames that have come become events of the pure cores. */
#include "core/run/deliver.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/host/clones.h"
#include "core/host/effects.h"
#include "core/jobs/upgrade.h"
#include "core/leader/heard_notes.h"
#include "core/leader/leadership.h"
#include "core/node/heartbeats.h"
#include "core/node/outbox.h"
#include "core/run/parts.h"

#include <string.h>

/* Of this cluster, or fresh. What a node hears before it is a member may be of any cluster; afterwards hellos keep the others
 * away (peers.c). Nobody is ever taken in, voted for or listened to by mistake: their stores would destroy each other. */
static bool is_ours(const struct hb_extra *x)
{
	return this_node->member.is_member &&
	       (x->cluster_uuid[0] == '\0' || strcmp(x->cluster_uuid, this_node->member.uuid) == 0);
}

static void heartbeat_came(int node, struct frame *f)
{
	const struct last_heartbeat *l = heartbeats_of(node);
	bool is_new_note;
	int64_t now = clock_now_ms();
	struct agent_event ae = {.type = AGENT_HEARTBEAT, .now_ms = now};

	if (!is_ours(&f->extra)) {
		frame_done(f);
		return;
	}
	is_new_note = heartbeats_keep(node, f, now);
	/* A node that is not a member yet has nothing to vote on and no instances. */
	if (l->extra.cluster_uuid[0] == '\0')
		return;
	upgrade_heard(node);
	notes_heard(&l->extra, is_new_note);
	ae.u.heartbeat = &l->heartbeat;
	leader_heard(&l->heartbeat, now);
	effects_agent(&ae);
}

/* Takes over what f owns. */
static void take(int node, struct frame *f)
{
	struct agent_event e = {.now_ms = clock_now_ms()};

	if (!clones_accept(node)) {
		frame_done(f);
		return;
	}
	switch (f->type) {
	case FRAME_HEARTBEAT:
		heartbeat_came(node, f);
		return;
	case FRAME_REPLY:
		e.type = AGENT_LEASE_REPLY;
		e.u.reply = &f->reply;
		break;
	case FRAME_ORDER:
		e.type = AGENT_ORDER;
		e.u.order = &f->order;
		break;
	case FRAME_RELEASE:
		e.type = AGENT_RELEASE;
		memcpy(e.u.release.resource, f->release.resource, sizeof e.u.release.resource);
		e.u.release.value = f->release.value;
		break;
	}
	effects_agent(&e);
}

static void take_text(int node, const char *json, size_t len)
{
	json_error_t why;
	json_t *o;
	struct err err = ERR_INIT;
	struct frame f;

	if (codec_scan(this_node->config, node_name(node), json, len, &f)) {
		take(node, &f);
		return;
	}
	o = json_loadb(json, len, JSON_REJECT_DUPLICATES, &why);
	if (!parts_frame(node, o)) {
		if (codec_read(this_node->config, node_name(node), o, &f, &err) == ERR_OK)
			take(node, &f);
		else
			log_warn("peer", "invalid frame from %s: %s", node_name(node), o == NULL ? why.text : err.text);
	}
	json_decref(o);
}

void deliver_start(void)
{
	outbox_start(take, take_text);
}

void deliver(void *arg, const char *peer, const char *json, size_t len)
{
	int node = codec_node(this_node->config, peer);

	(void)arg;
	if (node != NODE_NONE)
		take_text(node, json, len);
	outbox_drain();
}

/* Frames that have come become events of the pure cores. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/run/control.h"
#include "core/jobs/trust.h"

#include <stdlib.h>
#include <string.h>

/* Takes over what f owns. */
static void keep_last(struct last_heartbeat *l, const struct frame *f, int64_t now)
{
	if (!l->is_heard || l->heartbeat.incarnation != f->heartbeat.incarnation) {
		l->note = 0;
		l->incarnation_since_ms = now;
	}
	heartbeat_done(&l->heartbeat);
	l->heartbeat = f->heartbeat;
	l->heartbeat.is_store_voting = f->extra.store.is_voting;
	l->heartbeat.is_store_diverged = strcmp(f->extra.store.name, "diverged") == 0;
	l->extra = f->extra;
	l->at_ms = now;
	l->is_heard = true;
}

/* Of this cluster, or fresh. What a node hears before it is a member may be of any cluster; afterwards hellos keep the others
 * away (peers.c). Nobody is ever taken in, voted for or listened to by mistake: their stores would destroy each other. */
static bool is_ours(const struct control *c, const struct hb_extra *x)
{
	return c->member.is_member && (x->cluster_uuid[0] == '\0' || strcmp(x->cluster_uuid, c->member.uuid) == 0);
}

static void heartbeat_came(struct control *c, int node, struct frame *f)
{
	struct last_heartbeat *l = &c->last[node];
	int64_t now = clock_now_ms();
	struct agent_event ae = {.type = AGENT_HEARTBEAT, .now_ms = now};
	struct event ce = {.type = EVENT_HEARTBEAT, .now_ms = now};

	if (!is_ours(c, &f->extra)) {
		frame_done(f);
		return;
	}
	keep_last(l, f, now);
	/* A node that is not a member yet has nothing to vote on and no instances. */
	if (l->extra.cluster_uuid[0] == '\0')
		return;
	upgrade_heard(c, node);
	notes_heard(c, node, &l->extra);
	ce.u.heartbeat = ae.u.heartbeat = &l->heartbeat;
	effects_controller(c, &ce);
	effects_agent(c, &ae);
}

/* Takes over what f owns. */
static void take(struct control *c, int node, struct frame *f)
{
	struct agent_event e = {.now_ms = clock_now_ms()};

	if (!clones_accept(c, node)) {
		frame_done(f);
		return;
	}
	switch (f->type) {
	case FRAME_HEARTBEAT:
		heartbeat_came(c, node, f);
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
	effects_agent(c, &e);
}

static bool is_join_frame(struct control *c, const char *json, size_t len)
{
	json_t *o = json_loadb(json, len, 0, NULL);
	const char *type = json_string_value(json_object_get(o, "t"));
	bool is_join = type != NULL && strcmp(type, "join") == 0;
	const char *uuid = json_string_value(json_object_get(o, "uuid"));
	const char *profile = json_string_value(json_object_get(o, "profile"));

	if (is_join && uuid != NULL && profile != NULL)
		membership_joined(c, uuid, profile);
	json_decref(o);
	return is_join;
}

static void take_text(struct control *c, const char *peer, const char *json, size_t len)
{
	int node = codec_node(c->config, peer);
	struct err err = ERR_INIT;
	struct frame f;

	if (node == NODE_NONE)
		return;
	if (nodes_frame(c, peer, json, len) || trust_frame(c, node, json, len) || group_configs_frame(c, node, json, len))
		return;
	if (codec_decode(c->config, peer, json, len, &f, &err) == ERR_OK)
		take(c, node, &f);
	else if (!is_join_frame(c, json, len)) /* which may cross the first heartbeat of the new member */
		log_warn("peer", "invalid frame from %s: %s", peer, err.text);
}

/* --- this node itself --- */

static struct own_frame *add_own(struct control *c)
{
	struct own_frame *f = mem_alloc(sizeof *f);

	*c->own_tail = f;
	c->own_tail = &f->next;
	return f;
}

void deliver_own_later(struct control *c, const struct frame *f)
{
	add_own(c)->frame = *f;
}

void deliver_own_text_later(struct control *c, char *json)
{
	add_own(c)->json = json;
}

void deliver_own(struct control *c)
{
	if (c->is_delivering_own)
		return;
	c->is_delivering_own = true;
	while (c->own_head != NULL) {
		struct own_frame *f = c->own_head;

		c->own_head = f->next;
		if (c->own_head == NULL)
			c->own_tail = &c->own_head;
		if (f->json != NULL)
			take_text(c, c->config->node, f->json, strlen(f->json));
		else
			take(c, c->self, &f->frame);
		free(f->json);
		free(f);
	}
	c->is_delivering_own = false;
}

void deliver(struct control *c, const char *peer, const char *json, size_t len)
{
	take_text(c, peer, json, len);
	deliver_own(c);
}

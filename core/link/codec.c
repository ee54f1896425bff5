#include "core/link/codec.h"

#include "core/base/str.h"
#include "core/base/try.h"
#include "core/ipc/field_rows.h"
#include "core/ipc/report_fields.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS "0123456789"

/* NOLINTBEGIN(bugprone-macro-parentheses,bugprone-sizeof-expression): the macros take member names, also of pointers */

/* A node that has just joined may be unknown here. */
static bool accept_standby(void *object)
{
	const struct standby_report *s = object;

	return s->node != NODE_NONE;
}

static bool accept_sighting(void *object)
{
	const struct sighting *s = object;

	return s->node != NODE_NONE && s->boot != 0 && s->age_ms >= 0;
}

#define RECORD struct standby_report
static const struct field standby_fields[] = {
        {FIELD("node", node, NODE)},
        {FIELD("streaming", is_streaming, BOOL)},
        {FIELD("flushed", flushed, UINT)},
        {0},
};
#undef RECORD

#define RECORD struct instance_report
static const struct field report_fields[] = {
        {FIELD("group", group, STRING)},
        {FIELD("port", port, UINT)},
        {FIELD("", server, INLINE), .fields = server_report_fields},
        {FIELD("leased", is_leased, BOOL)},
        {FIELD("checkpointed", is_checkpointed, BOOL)},
        {FIELD("upstream", upstream, NODE)},
        {FIELD("lease_epoch", lease_epoch, UINT)},
        {FIELD("detach_epoch", detach_epoch, UINT)},
        {FIELD("step", step, UINT)},
        {FIELD("generation", generation, UINT)},
        {FIELD("answers", answers, UINT)},
        {FIELD("sync", sync_members, SET)},
        {FIELD("sync_count", sync_count, UINT), .max = MAX_NODES},
        {FIELD("verb", verb, TEXT)},
        {FIELD("error", error, TEXT)},
        {FIELD("readable", is_readable, BOOL)},
        {FIELD("read_lease", read_lease, UINT)},
        {FIELD("rejoining", is_rejoining, BOOL)},
        {ELEMENTS("standbys", standbys, ARRAY, standby_count), .fields = standby_fields, .accept = accept_standby},
        {FIELD("reached", ports_reached, KNOWN_SET)},
        {FIELD("missed", ports_missed, KNOWN_SET)},
        {FIELD("disk_stalled", was_disk_stalled, BOOL)},
        {FIELD("was_paused", was_paused, BOOL)},
        {FIELD("tenure", tenure, UINT)},
        {0},
};
#undef RECORD

#define RECORD struct lease_ask
static const struct field ask_fields[] = {
        {FIELD("r", resource, STRING)},
        {FIELD("v", value, UINT)},
        {FIELD("all", is_for_all, BOOL)},
        {0},
};
#undef RECORD

#define RECORD struct subscriber
static const struct field subscriber_fields[] = {
        {FIELD("name", name, STRING)},
        {FIELD("acked", acked, UINT)},
        {0},
};
#undef RECORD

#define RECORD struct sighting
static const struct field sighting_fields[] = {
        {FIELD("node", node, NODE)},
        {FIELD("boot", boot, UINT)},
        {FIELD("age", age_ms, AGE)},
        {0},
};
#undef RECORD

#define RECORD struct vip_report
static const struct field vip_fields[] = {
        {FIELD("address", address, STRING), .chars = DIGITS ".:abcdef"},
        {FIELD("interface", interface, TEXT)},
        {FIELD("link_address", link_address, STRING), .chars = DIGITS ".:abcdef"},
        {FIELD("conflict", conflict, STRING), .chars = DIGITS ":abcdef"},
        {FIELD("fault", fault, UINT), .max = VIP_FAULT_VIPD_OFF},
        {FIELD("recovering", is_recovering, BOOL)},
        {FIELD("held", is_held, BOOL)},
        {FIELD("port", port, UINT)},
        {FIELD("untracked", untracked, UINT)},
        {FIELD("probed", probed, NODE)},
        {FIELD("reach", reach, UINT), .max = VIP_REACH_NO_ARP},
        {FIELD("was_open", was_open, BOOL)},
        {FIELD("links", links, KNOWN_SET)},
        {FIELD("missed_links", missed_links, KNOWN_SET)},
        {0},
};
#undef RECORD

#define RECORD struct vip_reports
static const struct field vips_fields[] = {
        {FIELD("vipd", vipd, UINT), .max = VIPD_OFF},
        {FIELD("error", error, TEXT)},
        {ELEMENTS("list", list, ARRAY, count), .fields = vip_fields},
        {0},
};
#undef RECORD

/* A voter set's number counts even if a member is unknown here; nobody adopts a set without members. */
#define RECORD struct heartbeat
static const struct field heartbeat_fields[] = {
        {FIELD("number", number, UINT)},
        {FIELD("incarnation", incarnation, UINT)},
        {FIELD("boot", boot, UINT)},
        {FIELD("arbiter", is_arbiter, BOOL)},
        {FIELD("leaving", is_leaving, BOOL)},
        {FIELD("stopping", is_stopping, BOOL)},
        {FIELD("generation", generation, UINT)},
        {FIELD("set", voters.number, UINT)},
        {FIELD("voters", voters.members, KNOWN_SET)},
        {ELEMENTS("sightings", sightings, ARRAY, sighting_count), .fields = sighting_fields, .accept = accept_sighting},
        {ELEMENTS("asks", asks, LIST, ask_count), .fields = ask_fields, .max = MAX_ASKS},
        {ELEMENTS("reports", reports, LIST, report_count), .fields = report_fields, .max = MAX_GROUPS},
        {ELEMENTS("subscribers", subscribers, LIST, subscriber_count), .fields = subscriber_fields, .max = MAX_SUBSCRIBERS},
        {FIELD("vips", vips, OBJECT), .fields = vips_fields, .element_size = sizeof(struct vip_reports)},
        {FIELD("can_relay", can_relay, BOOL)},
        {FIELD("disturbed", is_disturbed, BOOL)},
        {0},
};
#undef RECORD

/* These share the heartbeat's object. The Raft id and address go into SQL unescaped. */
#define RECORD struct hb_extra
static const struct field extra_fields[] = {
        {FIELD("uuid", cluster_uuid, STRING)},
        {FIELD("raft_id", raft_id, STRING), .chars = DIGITS},
        {FIELD("raft_address", raft_address, STRING), .chars = DIGITS "abcdefABCDEF.:[]"},
        {FIELD("profile", profile, STRING)},
        {FIELD("release", release, TEXT)},
        {FIELD("schema", schema, UINT)},
        {FIELD("schema_store", schema_store, UINT)},
        {FIELD("disk_free_mb", disk_free_mb, UINT)},
        {FIELD("disk_percent", disk_percent, UINT)},
        {FIELD("store_state", store.name, TEXT)},
        {FIELD("store_detail", store.detail, TEXT)},
        {FIELD("store_voting", store.is_voting, BOOL)},
        {FIELD("catalog", catalog_applied, UINT)},
        {FIELD("catalog_conflict", catalog_conflict, TEXT)},
        {FIELD("note", note, UINT)},
        {FIELD("note_bad", is_note_bad, BOOL)},
        {FIELD("note_text", note_text, TEXT)},
        {FIELD("note_group", note_group, STRING)},
        {FIELD("clock", clock_s, UINT)},
        {FIELD("safeguards", safeguards, UINT)},
        {FIELD("api_listen", has_api_listen, BOOL)},
        {FIELD("lacks_watchdog", lacks_watchdog, BOOL)},
        {FIELD("findings", findings.lines, TEXT)},
        {0},
};
#undef RECORD

#define RECORD struct lease_reply
static const struct field reply_fields[] = {
        {FIELD("number", number, UINT)},
        {FIELD("resource", resource, STRING)},
        {FIELD("value", value, UINT)},
        {FIELD("answer", answer, UINT), .max = LEASE_OLD_SET},
        {FIELD("busy", busy_ms, AGE)},
        {FIELD("set", voters.number, UINT)},
        {FIELD("voters", voters.members, KNOWN_SET)},
        {0},
};
#undef RECORD

#define RECORD struct order
static const struct field order_fields[] = {
        {FIELD("group", group, STRING)},
        {FIELD("generation", generation, UINT)},
        {FIELD("epoch", epoch, UINT)},
        {FIELD("answers", answers, UINT)},
        {FIELD("incarnation", answers_incarnation, UINT)},
        {FIELD("step", step, UINT)},
        {FIELD("timeline", timeline, UINT)},
        {FIELD("role", role, UINT), .max = ORDER_STOP},
        {FIELD("bring_up", is_bring_up, BOOL)},
        {FIELD("may_suspend", may_suspend, BOOL)},
        {FIELD("resume", resume, UINT)},
        {FIELD("rejoin", is_rejoin, BOOL)},
        {FIELD("reinit", is_reinit, BOOL)},
        {FIELD("create", is_create, BOOL)},
        {FIELD("checkpoint", is_checkpoint, BOOL)},
        {FIELD("fast", is_fast, BOOL)},
        {FIELD("drain", drain_ms, UINT)},
        {FIELD("successor", successor, KNOWN_SET)},
        {FIELD("held", is_held, BOOL)},
        {FIELD("return", is_return, BOOL)},
        {FIELD("optional", is_optional, BOOL)},
        {FIELD("failover", is_failover, BOOL)},
        {FIELD("lossy", is_lossy, BOOL)},
        {FIELD("history", history, UINT)},
        {FIELD("replaced_history", replaced_history, UINT)},
        {FIELD("halt", is_halt, BOOL)},
        {FIELD("install", is_install, BOOL)},
        {FIELD("copy", copy, UINT)},
        {FIELD("source", source, UINT), .max = SOURCE_STAGED},
        {FIELD("keep_epoch", keep_epoch, UINT)},
        {FIELD("lossless_from", lossless_from, UINT)},
        {FIELD("requested", is_requested, BOOL)},
        {FIELD("floor", floor.position, UINT)},
        {FIELD("floor_timeline", floor.timeline, UINT)},
        {FIELD("failsafe", failsafe, UINT), .max = FAILSAFE_COUNT - 1},
        {FIELD("primary", primary, NODE)},
        {FIELD("follow", follow, KNOWN_SET)},
        {FIELD("sync_members", sync_members, SET)},
        {FIELD("sync_count", sync_count, UINT), .max = MAX_NODES},
        {FIELD("system_id", system_id, STRING)},
        {FIELD("readable", is_readable, BOOL)},
        {FIELD("read_lease", read_lease, UINT)},
        {ELEMENTS("vips", vips, ARRAY, vip_count)},
        {ELEMENTS("read_vips", read_vips.list, ARRAY, read_vips.count)},
        {0},
};
#undef RECORD

#define RECORD struct frame
static const struct field release_fields[] = {
        {FIELD("resource", release.resource, STRING)},
        {FIELD("value", release.value, UINT)},
        {0},
};
#undef RECORD

/* NOLINTEND(bugprone-macro-parentheses,bugprone-sizeof-expression) */

#define TYPE(name) name, "{\"t\":\"" name "\""
static const struct layout {
	const char *name, *start;
	const struct field *fields;
	size_t offset; /* of their struct in a frame */
} layouts[] = {
        [FRAME_HEARTBEAT] = {TYPE("hb"), heartbeat_fields, offsetof(struct frame, heartbeat)},
        [FRAME_REPLY] = {TYPE("reply"), reply_fields, offsetof(struct frame, reply)},
        [FRAME_ORDER] = {TYPE("order"), order_fields, offsetof(struct frame, order)},
        [FRAME_RELEASE] = {TYPE("release"), release_fields, 0},
        {0},
};
#undef TYPE

/* NOLINTNEXTLINE(misc-redundant-expression): two headers define the value independently. */
_Static_assert(NODE_NONE == FIELDS_NO_NODE, "the tables store nodes as the controller does");

int codec_node(const struct config *c, const char *name)
{
	return fields_node(c, name);
}

char *codec_set_format(const struct config *c, node_set s, char *buf, size_t size)
{
	return fields_set_format(c, s, buf, size);
}

bool codec_set_parse(const struct config *c, const char *names, node_set *ret)
{
	return fields_set_parse(c, names, ret);
}

/* extra: NULL except for a heartbeat. */
static char *encode(const struct config *c, enum frame_type type, const void *object, const struct hb_extra *extra)
{
	struct buf b = {0};

	buf_puts(&b, layouts[type].start);
	fields_print(c, layouts[type].fields, object, &b);
	if (extra != NULL)
		fields_print(c, extra_fields, extra, &b);
	buf_puts(&b, "}");
	return b.data;
}

char *codec_heartbeat(const struct config *c, const struct heartbeat *hb, const struct hb_extra *x)
{
	struct heartbeat whole = *hb;

	whole.subscriber_count = x->subscriber_count;
	whole.subscribers = (struct subscriber *)x->subscribers;
	whole.vips = (struct vip_reports *)x->vips;
	return encode(c, FRAME_HEARTBEAT, &whole, x);
}

char *codec_reply(const struct config *c, const struct lease_reply *r)
{
	return encode(c, FRAME_REPLY, r, NULL);
}

char *codec_order(const struct config *c, const struct order *o)
{
	return encode(c, FRAME_ORDER, o, NULL);
}

char *codec_release(const char *resource, uint64_t value)
{
	struct frame f = {.release.value = value};

	str_copy(f.release.resource, sizeof f.release.resource, resource);
	return encode(NULL, FRAME_RELEASE, &f, NULL);
}

char *codec_frame(const struct config *c, const struct frame *f)
{
	switch (f->type) {
	case FRAME_HEARTBEAT:
		return codec_heartbeat(c, &f->heartbeat, &f->extra);
	case FRAME_REPLY:
		return codec_reply(c, &f->reply);
	case FRAME_ORDER:
		return codec_order(c, &f->order);
	case FRAME_RELEASE:
		return codec_release(f->release.resource, f->release.value);
	}
	abort();
}

static void complete(const struct config *c, const char *peer, struct frame *f)
{
	if (f->type == FRAME_HEARTBEAT)
		f->heartbeat.node = codec_node(c, peer);
	else if (f->type == FRAME_REPLY)
		f->reply.voter = codec_node(c, peer);
}

static int read_fields(const struct config *c, const json_t *o, struct frame *f, struct err *e)
{
	TRY(fields_read(c, layouts[f->type].fields, o, (char *)f + layouts[f->type].offset, e));
	if (f->type == FRAME_HEARTBEAT)
		TRY(fields_read(c, extra_fields, o, &f->extra, e));
	return ERR_OK;
}

int codec_read(const struct config *c, const char *peer, const json_t *o, struct frame *ret, struct err *e)
{
	const char *type = json_string_value(json_object_get(o, "t"));
	const struct layout *l = layouts;
	int rc;

	memset(ret, 0, sizeof *ret);
	if (type == NULL)
		return err_set(e, ERR_PROTOCOL, "a frame is not a JSON object with a type: t");
	while (l->name != NULL && strcmp(type, l->name) != 0)
		l++;
	if (l->name == NULL)
		return err_set(e, ERR_PROTOCOL, "unknown frame type \"%s\"", type);
	ret->type = (enum frame_type)(l - layouts);
	rc = read_fields(c, o, ret, e);
	if (rc == ERR_OK)
		complete(c, peer, ret);
	else
		frame_done(ret);
	return rc;
}

bool codec_scan(const struct config *c, const char *peer, const char *json, size_t len, struct frame *ret)
{
	const struct layout *l = layouts;
	const char *at;

	assert(json[len] == '\0');
	while (l->name != NULL && strncmp(json, l->start, strlen(l->start)) != 0)
		l++;
	if (l->name == NULL)
		return false;
	memset(ret, 0, sizeof *ret);
	ret->type = (enum frame_type)(l - layouts);
	at = json + strlen(l->start);
	if (!fields_scan(c, l->fields, &at, (char *)ret + l->offset) ||
	    (ret->type == FRAME_HEARTBEAT && !fields_scan(c, extra_fields, &at, &ret->extra)) || at != json + len - 1 ||
	    *at != '}') {
		frame_done(ret);
		return false;
	}
	complete(c, peer, ret);
	return true;
}

static void *copy(const void *list, size_t count, size_t size)
{
	void *to = mem_alloc((count + 1) * size);

	if (count > 0)
		memcpy(to, list, count * size);
	return to;
}

void codec_copy(const struct heartbeat *hb, const struct hb_extra *x, struct frame *ret)
{
	struct heartbeat *to = &ret->heartbeat;
	size_t i;

	memset(ret, 0, sizeof *ret);
	ret->type = FRAME_HEARTBEAT;
	*to = *hb;
	to->asks = copy(hb->asks, hb->ask_count, sizeof *hb->asks);
	to->reports = copy(hb->reports, hb->report_count, sizeof *hb->reports);
	for (i = 0; i < hb->report_count; i++)
		fields_make_utf8(report_fields, &to->reports[i]);
	to->subscriber_count = x->subscriber_count;
	to->subscribers = copy(x->subscribers, x->subscriber_count, sizeof *x->subscribers);
	to->vips = x->vips != NULL ? copy(x->vips, 1, sizeof *x->vips) : NULL;
	if (to->vips != NULL)
		fields_make_utf8(vips_fields, to->vips);
	ret->extra = *x;
	ret->extra.vips = NULL;
	ret->extra.subscriber_count = 0;
	ret->extra.subscribers = NULL;
	fields_make_utf8(extra_fields, &ret->extra);
}

void heartbeat_done(struct heartbeat *hb)
{
	free(hb->asks);
	free(hb->reports);
	free(hb->subscribers);
	free(hb->vips);
	memset(hb, 0, sizeof *hb);
}

void frame_done(struct frame *f)
{
	if (f->type == FRAME_HEARTBEAT)
		heartbeat_done(&f->heartbeat);
	memset(f, 0, sizeof *f);
}

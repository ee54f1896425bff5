#include "core/link/codec.h"

#include "core/base/str.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int codec_node(const struct config *c, const char *name)
{
	unsigned i;

	for (i = 0; i < c->nodes_count; i++)
		if (strcmp(c->nodes[i].name, name) == 0)
			return (int)i;
	return NODE_NONE;
}

char *codec_set_format(const struct config *c, node_set s, char *buf, size_t size)
{
	size_t len = 0;
	unsigned i;

	buf[0] = '\0';
	for (i = 0; i < c->nodes_count && len < size; i++)
		if ((s & node_bit((int)i)) != 0)
			len += (size_t)snprintf(buf + len, size - len, "%s%s", len > 0 ? "," : "", c->nodes[i].name);
	return buf;
}

bool codec_set_parse(const struct config *c, const char *names, node_set *ret)
{
	node_set s = 0;

	while (*names != '\0') {
		char name[NAME_SIZE];
		size_t len = strcspn(names, ",");
		int node;

		snprintf(name, sizeof name, "%.*s", (int)len, names);
		node = codec_node(c, name);
		if (node == NODE_NONE)
			return false;
		s |= node_bit(node);
		names += len + (names[len] == ',' ? 1 : 0);
	}
	*ret = s;
	return true;
}

static const char *node_name(const struct config *c, int node)
{
	return node < 0 || (unsigned)node >= c->nodes_count ? "" : c->nodes[node].name;
}

/* The keys are ours, and whoever reads takes a missing one for zero. Hundreds of groups are told of several times a second, so
 * none is checked, and no zero sent. */
static void put(json_t *o, const char *key, json_t *value)
{
	json_object_set_new_nocheck(o, key, value);
}

/* Numbers of 64 bits: JSON's integers are signed. Epochs, positions and generations stay below 2^63 for ever. */
static void put_u64(json_t *o, const char *key, uint64_t v)
{
	if (v != 0)
		put(o, key, json_integer((json_int_t)v));
}

static void put_str(json_t *o, const char *key, const char *s)
{
	json_t *value;
	char *utf8;

	if (s[0] == '\0')
		return;
	value = json_string(s);
	if (value == NULL) { /* a server may speak otherwise */
		utf8 = str_utf8(s);
		value = json_string(utf8);
		free(utf8);
	}
	put(o, key, value);
}

static void put_bool(json_t *o, const char *key, bool b)
{
	if (b)
		put(o, key, json_true());
}

static void put_set(json_t *o, const char *key, const struct config *c, node_set s)
{
	char names[MAX_NODES * NAME_SIZE];

	put_str(o, key, codec_set_format(c, s, names, sizeof names));
}

static void put_voters(json_t *o, const struct config *c, const struct voter_set *v)
{
	put_u64(o, "set", v->number);
	put_set(o, "voters", c, v->members);
}

static json_t *standbys_json(const struct config *c, const struct instance_report *r)
{
	json_t *list = json_array();
	int i;

	for (i = 0; i < r->standby_count; i++) {
		json_t *o = json_object();

		put_str(o, "node", node_name(c, r->standbys[i].node));
		put_bool(o, "streaming", r->standbys[i].is_streaming);
		put_u64(o, "flushed", r->standbys[i].flushed);
		json_array_append_new(list, o);
	}
	return list;
}

static void put_instance_health(json_t *o, const struct instance_report *r)
{
	put_u64(o, "fault", r->fault);
	put_str(o, "fault_text", r->fault_text);
	put_u64(o, "replication", r->replication);
	put_str(o, "replication_text", r->replication_text);
	put_str(o, "failure", r->failure);
	put_u64(o, "rebuilds", r->rebuilds);
	put_str(o, "rebuild_error", r->rebuild_error);
	put_u64(o, "disk_age", (uint64_t)r->disk_age_ms);
	put_bool(o, "disk_stalled", r->was_disk_stalled);
	put_bool(o, "was_paused", r->was_paused);
	put_bool(o, "lease_expired", r->is_lease_expired);
	put_u64(o, "auth", (uint64_t)r->auth);
	put_bool(o, "address_trusted", r->is_address_trusted);
	put_bool(o, "async", r->is_async);
	put_bool(o, "activity", r->has_activity);
	put_u64(o, "sessions", r->sessions);
	put_u64(o, "commits", r->commits);
	for (size_t i = 0; i < MAX_TRANSACTIONS && r->transactions[i].age_s > 0; i++) {
		char key[32];

		snprintf(key, sizeof key, "xact%zu_age", i);
		put_u64(o, key, r->transactions[i].age_s);
		snprintf(key, sizeof key, "xact%zu", i);
		put_str(o, key, r->transactions[i].session);
	}
}

static json_t *report_json(const struct config *c, const struct instance_report *r)
{
	json_t *o = json_object();

	put_str(o, "group", r->group);
	put_u64(o, "port", r->port);
	put_u64(o, "process", r->process);
	put_u64(o, "role", r->role);
	put_bool(o, "accepting", r->is_accepting);
	put_bool(o, "receiving", r->is_receiving);
	put_bool(o, "detached", r->is_detached);
	put_bool(o, "clean", r->is_clean);
	put_bool(o, "leased", r->is_leased);
	put_bool(o, "checkpointed", r->is_checkpointed);
	put_str(o, "upstream", node_name(c, r->upstream));
	put_u64(o, "disk", r->disk);
	put(o, "probe_age", json_integer(r->probe_age_ms));
	put(o, "received_age", json_integer(r->received_age_ms));
	put_u64(o, "timeline", r->timeline);
	put_u64(o, "position", r->position);
	put_u64(o, "backlog", r->backlog);
	put_u64(o, "epoch", r->epoch);
	put_u64(o, "promoted", r->promoted_epoch);
	put_u64(o, "lease_epoch", r->lease_epoch);
	put_u64(o, "detach_epoch", r->detach_epoch);
	put_u64(o, "step", r->step);
	put_u64(o, "generation", r->generation);
	put_u64(o, "answers", r->answers);
	put_u64(o, "sync_since", r->sync_since);
	put_set(o, "sync", c, r->sync_members);
	put_u64(o, "sync_count", (uint64_t)r->sync_count);
	if (r->standby_count > 0)
		put(o, "standbys", standbys_json(c, r));
	put_str(o, "verb", r->verb);
	put_u64(o, "copied", r->copied_bytes);
	put_u64(o, "copy", r->copy_bytes);
	put_str(o, "position_text", r->position_text);
	put_str(o, "system_id", r->system_id);
	put_str(o, "error", r->error);
	put_u64(o, "config", r->config_version);
	put_bool(o, "restart_pending", r->is_restart_pending);
	put_str(o, "config_text", r->config_text);
	put_u64(o, "durable", r->durable.position);
	put_u64(o, "durable_timeline", r->durable.timeline);
	put_bool(o, "log_end", r->is_log_end);
	put_bool(o, "rejoining", r->is_rejoining);
	put_bool(o, "readable", r->is_readable);
	put_u64(o, "read_lease", r->read_lease);
	put_instance_health(o, r);
	return o;
}

static char *dump(json_t *o)
{
	char *text = json_dumps(o, JSON_COMPACT);

	json_decref(o);
	if (text == NULL)
		abort();
	return text;
}

static json_t *ask_json(const struct lease_ask *a)
{
	json_t *o = json_pack("{s:s,s:I}", "r", a->resource, "v", (json_int_t)a->value);

	put_bool(o, "all", a->is_for_all);
	return o;
}

static json_t *subscribers_json(const struct hb_extra *x)
{
	json_t *list = json_array();
	size_t i;

	for (i = 0; i < x->subscriber_count; i++) {
		json_t *o = json_object();

		put_str(o, "name", x->subscribers[i].name);
		put_u64(o, "acked", x->subscribers[i].acked);
		json_array_append_new(list, o);
	}
	return list;
}

static json_t *sightings_json(const struct config *c, const struct heartbeat *hb)
{
	json_t *list = json_array();

	for (size_t i = 0; i < hb->sighting_count; i++) {
		json_t *o = json_object();

		put_str(o, "node", node_name(c, hb->sightings[i].node));
		put_u64(o, "boot", hb->sightings[i].boot);
		put(o, "age", json_integer(hb->sightings[i].age_ms));
		json_array_append_new(list, o);
	}
	return list;
}

static json_t *vips_json(const struct config *c, const struct vip_reports *vips)
{
	json_t *all = json_object(), *list = json_array();

	for (size_t i = 0; i < vips->count; i++) {
		const struct vip_report *r = &vips->list[i];
		json_t *o = json_object();

		put_str(o, "address", r->address);
		put_str(o, "interface", r->interface);
		put_str(o, "link_address", r->link_address);
		put_str(o, "conflict", r->conflict);
		put_u64(o, "fault", r->fault);
		put_bool(o, "recovering", r->is_recovering);
		put_bool(o, "held", r->is_held);
		put_u64(o, "port", r->port);
		put_u64(o, "untracked", r->untracked);
		put_str(o, "probed", node_name(c, r->probed));
		put_u64(o, "reach", r->reach);
		put_bool(o, "was_open", r->was_open);
		put_set(o, "links", c, r->links);
		put_set(o, "missed_links", c, r->missed_links);
		json_array_append_new(list, o);
	}
	put_u64(all, "vipd", vips->vipd);
	put_str(all, "error", vips->error);
	put(all, "list", list);
	return all;
}

char *codec_heartbeat(const struct config *c, const struct heartbeat *hb, const struct hb_extra *x)
{
	json_t *o = json_object(), *asks = json_array(), *reports = json_array();
	size_t i;

	put_str(o, "t", "hb");
	put_u64(o, "number", hb->number);
	put_u64(o, "incarnation", hb->incarnation);
	put_u64(o, "boot", hb->boot);
	if (hb->sighting_count > 0)
		put(o, "sightings", sightings_json(c, hb));
	put_voters(o, c, &hb->voters);
	put_bool(o, "arbiter", hb->is_arbiter);
	put_bool(o, "leaving", hb->is_leaving);
	put_bool(o, "stopping", hb->is_stopping);
	put_u64(o, "generation", hb->generation);
	for (i = 0; i < hb->ask_count; i++)
		json_array_append_new(asks, ask_json(&hb->asks[i]));
	put(o, "asks", asks);
	for (i = 0; i < hb->report_count; i++)
		json_array_append_new(reports, report_json(c, &hb->reports[i]));
	put(o, "reports", reports);
	put_str(o, "uuid", x->cluster_uuid);
	put_str(o, "raft_id", x->raft_id);
	put_str(o, "raft_address", x->raft_address);
	put_str(o, "profile", x->profile);
	put_u64(o, "schema", x->schema);
	put_u64(o, "schema_store", x->schema_store);
	put_u64(o, "disk_free_mb", x->disk_free_mb);
	put_u64(o, "disk_percent", x->disk_percent);
	put_str(o, "store_state", x->store.name);
	put_str(o, "store_detail", x->store.detail);
	put_bool(o, "store_voting", x->store.is_voting);
	if (x->catalog_applied != 0)
		put_u64(o, "catalog", x->catalog_applied);
	if (x->catalog_conflict[0] != '\0')
		put_str(o, "catalog_conflict", x->catalog_conflict);
	if (x->note != 0) {
		put_u64(o, "note", x->note);
		put_bool(o, "note_bad", x->is_note_bad);
		put_str(o, "note_text", x->note_text);
	}
	if (x->vips != NULL)
		put(o, "vips", vips_json(c, x->vips));
	if (x->subscriber_count > 0)
		put(o, "subscribers", subscribers_json(x));
	return dump(o);
}

char *codec_reply(const struct config *c, const struct lease_reply *r)
{
	json_t *o = json_object();

	put_str(o, "t", "reply");
	put_u64(o, "number", r->number);
	put_str(o, "resource", r->resource);
	put_u64(o, "value", r->value);
	put_u64(o, "answer", r->answer);
	put(o, "busy", json_integer(r->busy_ms));
	put_voters(o, c, &r->voters);
	return dump(o);
}

static void put_reads(json_t *o, const struct order *r)
{
	json_t *vips;

	put_bool(o, "readable", r->is_readable);
	put_u64(o, "read_lease", r->read_lease);
	if (r->read_vips.count == 0)
		return;
	vips = json_array();
	for (int i = 0; i < r->read_vips.count; i++)
		json_array_append_new(vips, json_string(r->read_vips.list[i]));
	put(o, "read_vips", vips);
}

char *codec_order(const struct config *c, const struct order *r)
{
	json_t *o = json_object(), *vips = json_array();
	int i;

	put_str(o, "t", "order");
	put_str(o, "group", r->group);
	put_u64(o, "generation", r->generation);
	put_u64(o, "epoch", r->epoch);
	put_u64(o, "answers", r->answers);
	put_u64(o, "incarnation", r->answers_incarnation);
	put_u64(o, "step", r->step);
	put_u64(o, "timeline", r->timeline);
	put_u64(o, "role", r->role);
	put_bool(o, "bring_up", r->is_bring_up);
	put_bool(o, "rejoin", r->is_rejoin);
	put_bool(o, "reinit", r->is_reinit);
	put_bool(o, "create", r->is_create);
	put_bool(o, "early", r->is_early);
	put_bool(o, "checkpoint", r->is_checkpoint);
	put_bool(o, "fast", r->is_fast);
	put_u64(o, "drain", r->drain_ms);
	put_bool(o, "sync", r->is_sync);
	put_bool(o, "held", r->is_held);
	put_bool(o, "return", r->is_return);
	put_u64(o, "floor", r->floor.position);
	put_u64(o, "floor_timeline", r->floor.timeline);
	put_u64(o, "failsafe", r->failsafe);
	put_str(o, "primary", node_name(c, r->primary));
	put_set(o, "follow", c, r->follow);
	put_set(o, "sync_members", c, r->sync_members);
	put_u64(o, "sync_count", (uint64_t)r->sync_count);
	put_str(o, "system_id", r->system_id);
	for (i = 0; i < r->vip_count; i++)
		json_array_append_new(vips, json_string(r->vips[i]));
	put(o, "vips", vips);
	put_reads(o, r);
	return dump(o);
}

char *codec_release(const char *resource, uint64_t value)
{
	json_t *o = json_object();

	put_str(o, "t", "release");
	put_str(o, "resource", resource);
	put_u64(o, "value", value);
	return dump(o);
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

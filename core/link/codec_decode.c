/* Frames as they come: every field is checked. codec.c writes them. */
#include "core/link/codec.h"

#include "core/base/str.h"
#include "core/config/replication_auth.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS "0123456789"

/* Reading: a missing key is its zero value; a key of the wrong type, a negative number or an unknown node is an error, kept in
 * the cursor. */
struct cursor {
	const struct config *c;
	struct err *e;
	int rc;
};

static void fail(struct cursor *k, const char *key)
{
	if (k->rc == ERR_OK)
		k->rc = err_set(k->e, ERR_PROTOCOL, "invalid field \"%s\"", key);
}

static uint64_t get_u64(struct cursor *k, const json_t *o, const char *key)
{
	const json_t *v = json_object_get(o, key);

	if (v == NULL)
		return 0;
	if (!json_is_integer(v) || json_integer_value(v) < 0) {
		fail(k, key);
		return 0;
	}
	return (uint64_t)json_integer_value(v);
}

static uint32_t get_u32(struct cursor *k, const json_t *o, const char *key)
{
	uint64_t v = get_u64(k, o, key);

	if (v > UINT32_MAX)
		fail(k, key);
	return (uint32_t)v;
}

static unsigned get_enum(struct cursor *k, const json_t *o, const char *key, unsigned count)
{
	uint64_t v = get_u64(k, o, key);

	if (v >= count)
		fail(k, key);
	return v < count ? (unsigned)v : 0;
}

static int get_age(struct cursor *k, const json_t *o, const char *key)
{
	const json_t *v = json_object_get(o, key);
	json_int_t n = json_integer_value(v);

	if (!json_is_integer(v) || n < -1) {
		fail(k, key);
		return -1;
	}
	return n > INT32_MAX ? INT32_MAX : (int)n;
}

static bool get_bool(struct cursor *k, const json_t *o, const char *key)
{
	const json_t *v = json_object_get(o, key);

	if (v != NULL && !json_is_boolean(v))
		fail(k, key);
	return json_is_true(v);
}

static void get_str(struct cursor *k, const json_t *o, const char *key, char *buf, size_t size)
{
	const json_t *v = json_object_get(o, key);

	buf[0] = '\0';
	if (v == NULL)
		return;
	if (!json_is_string(v) || !str_copy(buf, size, json_string_value(v)))
		fail(k, key);
}

/* For what goes into SQL as it is. */
static void check_chars(struct cursor *k, const char *key, const char *text, const char *allowed)
{
	if (text[strspn(text, allowed)] != '\0')
		fail(k, key);
}

/* Words for people are cut where there is no room: a frame with lease requests is not lost because of them. */
static void get_words(struct cursor *k, const json_t *o, const char *key, char *buf, size_t size)
{
	const json_t *v = json_object_get(o, key);

	buf[0] = '\0';
	if (json_is_string(v))
		(void)str_copy(buf, size, json_string_value(v));
	else if (v != NULL)
		fail(k, key);
}

static int get_node(struct cursor *k, const json_t *o, const char *key)
{
	char name[NAME_SIZE];

	get_str(k, o, key, name, sizeof name);
	return name[0] == '\0' ? NODE_NONE : codec_node(k->c, name);
}

static node_set get_set(struct cursor *k, const json_t *o, const char *key)
{
	char names[MAX_NODES * NAME_SIZE];
	node_set s = 0;

	get_str(k, o, key, names, sizeof names);
	if (!codec_set_parse(k->c, names, &s))
		fail(k, key);
	return s;
}

/* An older build waits for one, and does not say so. */
static int get_sync_count(const json_t *o, node_set members)
{
	json_int_t n = json_integer_value(json_object_get(o, "sync_count"));

	return members == 0 ? 0 : n > 1 && n <= MAX_NODES ? (int)n : 1;
}

static void get_voters(struct cursor *k, const json_t *o, struct voter_set *v)
{
	char names[MAX_NODES * NAME_SIZE];

	/* The number counts although a member may be unknown here yet; nobody takes over a set without members. */
	v->number = get_u64(k, o, "set");
	get_str(k, o, "voters", names, sizeof names);
	if (!codec_set_parse(k->c, names, &v->members))
		v->members = 0;
}

/* A name that is not known here is left out: its node may just have been taken in. */
static void read_standbys(struct cursor *k, const json_t *list, struct instance_report *r)
{
	size_t i;

	for (i = 0; i < json_array_size(list) && r->standby_count < MAX_NODES; i++) {
		const json_t *o = json_array_get(list, i);
		struct standby_report s = {0};

		s.node = get_node(k, o, "node");
		s.is_streaming = get_bool(k, o, "streaming");
		s.flushed = get_u64(k, o, "flushed");
		if (s.node != NODE_NONE)
			r->standbys[r->standby_count++] = s;
	}
}

static void read_instance_health(struct cursor *k, const json_t *o, struct instance_report *r)
{
	r->fault = (enum inst_fault)get_enum(k, o, "fault", FAULT_NOT_DURABLE + 1);
	get_words(k, o, "fault_text", r->fault_text, sizeof r->fault_text);
	r->replication = (enum inst_replication)get_enum(k, o, "replication", REPLICATION_RECEIVER_FAILED + 1);
	get_words(k, o, "replication_text", r->replication_text, sizeof r->replication_text);
	get_words(k, o, "failure", r->failure, sizeof r->failure);
	r->rebuilds = get_u32(k, o, "rebuilds");
	get_words(k, o, "rebuild_error", r->rebuild_error, sizeof r->rebuild_error);
	r->disk_age_ms = (int)(get_u32(k, o, "disk_age") & INT32_MAX);
	r->was_disk_stalled = get_bool(k, o, "disk_stalled");
	r->was_paused = get_bool(k, o, "was_paused");
	r->is_lease_expired = get_bool(k, o, "lease_expired");
	r->auth = (int)get_enum(k, o, "auth", AUTH_REQUIRED + 1);
	r->is_address_trusted = get_bool(k, o, "address_trusted");
	r->is_async = get_bool(k, o, "async");
	r->has_activity = get_bool(k, o, "activity");
	r->sessions = get_u32(k, o, "sessions");
	r->commits = get_u64(k, o, "commits");
	for (size_t i = 0; i < MAX_TRANSACTIONS; i++) {
		char key[32];

		snprintf(key, sizeof key, "xact%zu_age", i);
		r->transactions[i].age_s = get_u32(k, o, key);
		if (r->transactions[i].age_s == 0)
			break;
		snprintf(key, sizeof key, "xact%zu", i);
		get_str(k, o, key, r->transactions[i].session, sizeof r->transactions[i].session);
	}
}

static void read_report(struct cursor *k, const json_t *o, struct instance_report *r)
{
	get_str(k, o, "group", r->group, sizeof r->group);
	r->port = (uint16_t)get_enum(k, o, "port", UINT16_MAX + 1);
	r->process = (enum inst_process)get_enum(k, o, "process", PROC_STOPPING + 1);
	r->role = (enum inst_role)get_enum(k, o, "role", ROLE_REPLICA + 1);
	r->is_accepting = get_bool(k, o, "accepting");
	r->is_receiving = get_bool(k, o, "receiving");
	r->is_detached = get_bool(k, o, "detached");
	r->is_clean = get_bool(k, o, "clean");
	r->is_leased = get_bool(k, o, "leased");
	r->is_checkpointed = get_bool(k, o, "checkpointed");
	r->upstream = get_node(k, o, "upstream");
	r->disk = (enum inst_disk)get_enum(k, o, "disk", DISK_HANGS + 1);
	r->probe_age_ms = get_age(k, o, "probe_age");
	r->received_age_ms = get_age(k, o, "received_age");
	r->timeline = get_u32(k, o, "timeline");
	r->position = get_u64(k, o, "position");
	r->backlog = get_u32(k, o, "backlog");
	r->epoch = get_u64(k, o, "epoch");
	r->promoted_epoch = get_u64(k, o, "promoted");
	r->lease_epoch = get_u64(k, o, "lease_epoch");
	r->detach_epoch = get_u64(k, o, "detach_epoch");
	r->step = get_u64(k, o, "step");
	r->generation = get_u64(k, o, "generation");
	r->answers = get_u64(k, o, "answers");
	r->sync_since = get_u64(k, o, "sync_since");
	r->sync_members = get_set(k, o, "sync");
	r->sync_count = get_sync_count(o, r->sync_members);
	read_standbys(k, json_object_get(o, "standbys"), r);
	get_words(k, o, "verb", r->verb, sizeof r->verb);
	r->copied_bytes = get_u64(k, o, "copied");
	r->copy_bytes = get_u64(k, o, "copy");
	get_words(k, o, "position_text", r->position_text, sizeof r->position_text);
	get_str(k, o, "system_id", r->system_id, sizeof r->system_id);
	get_words(k, o, "error", r->error, sizeof r->error);
	r->config_version = get_u64(k, o, "config");
	r->is_restart_pending = get_bool(k, o, "restart_pending");
	get_words(k, o, "config_text", r->config_text, sizeof r->config_text);
	r->durable.position = get_u64(k, o, "durable");
	r->durable.timeline = get_u32(k, o, "durable_timeline");
	r->is_readable = get_bool(k, o, "readable");
	r->read_lease = get_u64(k, o, "read_lease");
	r->is_log_end = get_bool(k, o, "log_end");
	r->is_rejoining = get_bool(k, o, "rejoining");
	read_instance_health(k, o, r);
}

/* A node of an older build does not say it. */
static uint64_t optional_u64(const json_t *o, const char *key)
{
	json_int_t v = json_integer_value(json_object_get(o, key));

	return v > 0 ? (uint64_t)v : 0;
}

static size_t count_of(const json_t *list, size_t max)
{
	return json_array_size(list) < max ? json_array_size(list) : max;
}

static void read_lists(struct cursor *k, const json_t *o, struct heartbeat *hb)
{
	const json_t *asks = json_object_get(o, "asks"), *reports = json_object_get(o, "reports"),
	             *subscribers = json_object_get(o, "subscribers");
	size_t i;

	hb->ask_count = count_of(asks, MAX_ASKS);
	hb->asks = mem_alloc((hb->ask_count + 1) * sizeof *hb->asks);
	for (i = 0; i < hb->ask_count; i++) {
		get_str(k, json_array_get(asks, i), "r", hb->asks[i].resource, sizeof hb->asks[i].resource);
		hb->asks[i].value = get_u64(k, json_array_get(asks, i), "v");
		hb->asks[i].is_for_all = get_bool(k, json_array_get(asks, i), "all");
	}
	hb->report_count = count_of(reports, MAX_GROUPS);
	hb->reports = mem_alloc((hb->report_count + 1) * sizeof *hb->reports);
	for (i = 0; i < hb->report_count; i++)
		read_report(k, json_array_get(reports, i), &hb->reports[i]);
	hb->subscriber_count = count_of(subscribers, MAX_SUBSCRIBERS);
	hb->subscribers = mem_alloc((hb->subscriber_count + 1) * sizeof *hb->subscribers);
	for (i = 0; i < hb->subscriber_count; i++) {
		get_str(k, json_array_get(subscribers, i), "name", hb->subscribers[i].name, sizeof hb->subscribers[i].name);
		hb->subscribers[i].acked = get_u64(k, json_array_get(subscribers, i), "acked");
	}
}

static void read_sightings(struct cursor *k, const json_t *list, struct heartbeat *hb)
{
	for (size_t i = 0; i < count_of(list, MAX_SIGHTINGS); i++) {
		const json_t *o = json_array_get(list, i);
		struct sighting s = {get_node(k, o, "node"), get_age(k, o, "age"), get_u64(k, o, "boot")};

		if (s.node != NODE_NONE && s.boot != 0 && s.age_ms >= 0)
			hb->sightings[hb->sighting_count++] = s;
	}
}

/* Empty if it names a node that has just joined and is not known here yet. */
static node_set get_known_set(struct cursor *k, const json_t *o, const char *key)
{
	char names[MAX_NODES * NAME_SIZE];
	node_set s = 0;

	get_str(k, o, key, names, sizeof names);
	return codec_set_parse(k->c, names, &s) ? s : 0;
}

static void read_vip(struct cursor *k, const json_t *o, struct vip_report *r)
{
	get_str(k, o, "address", r->address, sizeof r->address);
	check_chars(k, "address", r->address, DIGITS ".:abcdef");
	get_words(k, o, "interface", r->interface, sizeof r->interface);
	get_str(k, o, "link_address", r->link_address, sizeof r->link_address);
	check_chars(k, "link_address", r->link_address, DIGITS ".:abcdef");
	get_str(k, o, "conflict", r->conflict, sizeof r->conflict);
	check_chars(k, "conflict", r->conflict, DIGITS ":abcdef");
	r->fault = (enum vip_fault)get_enum(k, o, "fault", VIP_FAULT_VIPD_OFF + 1);
	r->is_recovering = get_bool(k, o, "recovering");
	r->is_held = get_bool(k, o, "held");
	r->port = (uint16_t)get_enum(k, o, "port", UINT16_MAX + 1);
	r->untracked = get_enum(k, o, "untracked", UINT32_MAX);
	r->probed = get_node(k, o, "probed");
	r->reach = (enum vip_reach)get_enum(k, o, "reach", VIP_REACH_NO_ARP + 1);
	r->was_open = get_bool(k, o, "was_open");
	r->links = get_known_set(k, o, "links");
	r->missed_links = get_known_set(k, o, "missed_links");
}

static void read_vips(struct cursor *k, const json_t *o, struct heartbeat *hb)
{
	const json_t *list = json_object_get(o, "list");

	if (!json_is_object(o))
		return;
	hb->vips = mem_alloc(sizeof *hb->vips);
	hb->vips->vipd = (enum vipd_state)get_enum(k, o, "vipd", VIPD_OFF + 1);
	get_words(k, o, "error", hb->vips->error, sizeof hb->vips->error);
	hb->vips->count = count_of(list, MAX_VIP_REPORTS);
	for (size_t i = 0; i < hb->vips->count; i++)
		read_vip(k, json_array_get(list, i), &hb->vips->list[i]);
}

static void read_heartbeat(struct cursor *k, const json_t *o, struct frame *f)
{
	struct heartbeat *hb = &f->heartbeat;

	f->type = FRAME_HEARTBEAT;
	hb->number = get_u64(k, o, "number");
	hb->incarnation = get_u64(k, o, "incarnation");
	hb->boot = get_u64(k, o, "boot");
	read_sightings(k, json_object_get(o, "sightings"), hb);
	get_voters(k, o, &hb->voters);
	hb->is_arbiter = get_bool(k, o, "arbiter");
	hb->is_leaving = get_bool(k, o, "leaving");
	hb->is_stopping = get_bool(k, o, "stopping");
	hb->generation = get_u64(k, o, "generation");
	read_lists(k, o, hb);
	read_vips(k, json_object_get(o, "vips"), hb);
	get_str(k, o, "uuid", f->extra.cluster_uuid, sizeof f->extra.cluster_uuid);
	get_str(k, o, "raft_id", f->extra.raft_id, sizeof f->extra.raft_id);
	check_chars(k, "raft_id", f->extra.raft_id, DIGITS);
	get_str(k, o, "raft_address", f->extra.raft_address, sizeof f->extra.raft_address);
	check_chars(k, "raft_address", f->extra.raft_address, DIGITS "abcdefABCDEF.:[]");
	get_str(k, o, "profile", f->extra.profile, sizeof f->extra.profile);
	f->extra.schema = optional_u64(o, "schema");
	f->extra.schema_store = optional_u64(o, "schema_store");
	f->extra.disk_free_mb = optional_u64(o, "disk_free_mb");
	f->extra.disk_percent = optional_u64(o, "disk_percent");
	get_words(k, o, "store_state", f->extra.store.name, sizeof f->extra.store.name);
	get_words(k, o, "store_detail", f->extra.store.detail, sizeof f->extra.store.detail);
	f->extra.store.is_voting = get_bool(k, o, "store_voting");
	f->extra.catalog_applied = optional_u64(o, "catalog");
	get_words(k, o, "catalog_conflict", f->extra.catalog_conflict, sizeof f->extra.catalog_conflict);
	f->extra.note = optional_u64(o, "note");
	f->extra.is_note_bad = get_bool(k, o, "note_bad");
	get_words(k, o, "note_text", f->extra.note_text, sizeof f->extra.note_text);
}

static void read_reply(struct cursor *k, const json_t *o, struct frame *f)
{
	struct lease_reply *r = &f->reply;

	f->type = FRAME_REPLY;
	r->number = get_u64(k, o, "number");
	get_str(k, o, "resource", r->resource, sizeof r->resource);
	r->value = get_u64(k, o, "value");
	r->answer = (enum lease_answer)get_enum(k, o, "answer", LEASE_OLD_SET + 1);
	r->busy_ms = get_age(k, o, "busy");
	get_voters(k, o, &r->voters);
}

/* Returns how many were read. */
static int get_addresses(struct cursor *k, const json_t *o, const char *key, char (*ret)[48], size_t max)
{
	const json_t *list = json_object_get(o, key);
	size_t i;

	for (i = 0; i < json_array_size(list) && i < max; i++) {
		const char *address = json_string_value(json_array_get(list, i));

		if (address == NULL || !str_copy(ret[i], sizeof ret[i], address))
			fail(k, key);
	}
	return (int)i;
}

static void read_order(struct cursor *k, const json_t *o, struct frame *f)
{
	struct order *r = &f->order;

	f->type = FRAME_ORDER;
	get_str(k, o, "group", r->group, sizeof r->group);
	r->generation = get_u64(k, o, "generation");
	r->epoch = get_u64(k, o, "epoch");
	r->answers = get_u64(k, o, "answers");
	r->answers_incarnation = get_u64(k, o, "incarnation");
	r->step = get_u64(k, o, "step");
	r->timeline = get_u32(k, o, "timeline");
	r->role = (enum order_role)get_enum(k, o, "role", ORDER_STOP + 1);
	r->is_bring_up = get_bool(k, o, "bring_up");
	r->is_rejoin = get_bool(k, o, "rejoin");
	r->is_reinit = get_bool(k, o, "reinit");
	r->is_create = get_bool(k, o, "create");
	r->is_early = get_bool(k, o, "early");
	r->is_checkpoint = get_bool(k, o, "checkpoint");
	r->is_fast = get_bool(k, o, "fast");
	r->drain_ms = get_u32(k, o, "drain");
	r->is_sync = get_bool(k, o, "sync");
	r->is_held = get_bool(k, o, "held");
	r->is_return = get_bool(k, o, "return");
	r->floor.position = get_u64(k, o, "floor");
	r->floor.timeline = get_u32(k, o, "floor_timeline");
	r->failsafe = (enum failsafe)get_enum(k, o, "failsafe", FAILSAFE_COUNT);
	r->primary = get_node(k, o, "primary");
	r->follow = node_bit(get_node(k, o, "follow"));
	r->sync_members = get_set(k, o, "sync_members");
	r->sync_count = get_sync_count(o, r->sync_members);
	get_str(k, o, "system_id", r->system_id, sizeof r->system_id);
	r->vip_count = get_addresses(k, o, "vips", r->vips, MAX_VIPS);
	r->is_readable = get_bool(k, o, "readable");
	r->read_lease = get_u64(k, o, "read_lease");
	r->read_vips.count = get_addresses(k, o, "read_vips", r->read_vips.list, MAX_READ_VIPS);
}

static void read_release(struct cursor *k, const json_t *o, struct frame *f)
{
	f->type = FRAME_RELEASE;
	get_str(k, o, "resource", f->release.resource, sizeof f->release.resource);
	f->release.value = get_u64(k, o, "value");
}

int codec_read(const struct config *c, const char *peer, const json_t *o, struct frame *ret, struct err *e)
{
	struct cursor k = {c, e, ERR_OK};
	const char *type = json_string_value(json_object_get(o, "t"));
	int from = codec_node(c, peer);

	memset(ret, 0, sizeof *ret);
	if (type == NULL)
		k.rc = err_set(e, ERR_PROTOCOL, "a frame is not a JSON object with a type: t");
	else if (strcmp(type, "hb") == 0)
		read_heartbeat(&k, o, ret);
	else if (strcmp(type, "reply") == 0)
		read_reply(&k, o, ret);
	else if (strcmp(type, "order") == 0)
		read_order(&k, o, ret);
	else if (strcmp(type, "release") == 0)
		read_release(&k, o, ret);
	else
		k.rc = err_set(e, ERR_PROTOCOL, "unknown frame type \"%s\"", type);
	if (k.rc != ERR_OK) {
		frame_done(ret);
		return k.rc;
	}
	if (ret->type == FRAME_HEARTBEAT)
		ret->heartbeat.node = from;
	else if (ret->type == FRAME_REPLY)
		ret->reply.voter = from;
	return ERR_OK;
}

int codec_decode(const struct config *c, const char *peer, const char *json, size_t len, struct frame *ret, struct err *e)
{
	json_error_t je;
	json_t *o = json_loadb(json, len, JSON_REJECT_DUPLICATES, &je);
	int rc = codec_read(c, peer, o, ret, e);

	if (o == NULL)
		rc = err_set(e, ERR_PROTOCOL, "a frame of %zu bytes is not a JSON object with a type: %s", len, je.text);
	json_decref(o);
	return rc;
}

/* --- without a text --- */

static void *copy(const void *list, size_t count, size_t size)
{
	void *to = mem_alloc((count + 1) * size);

	if (count > 0)
		memcpy(to, list, count * size);
	return to;
}

/* A server may speak otherwise. */
static void make_utf8(char *text, size_t size)
{
	char *utf8;

	if (text[0] == '\0')
		return;
	utf8 = str_utf8(text);
	str_copy(text, size, utf8);
	free(utf8);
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
	for (i = 0; i < hb->report_count; i++) {
		make_utf8(to->reports[i].error, sizeof to->reports[i].error);
		make_utf8(to->reports[i].config_text, sizeof to->reports[i].config_text);
		make_utf8(to->reports[i].fault_text, sizeof to->reports[i].fault_text);
		make_utf8(to->reports[i].replication_text, sizeof to->reports[i].replication_text);
		make_utf8(to->reports[i].failure, sizeof to->reports[i].failure);
		make_utf8(to->reports[i].rebuild_error, sizeof to->reports[i].rebuild_error);
	}
	to->subscriber_count = x->subscriber_count;
	to->subscribers = copy(x->subscribers, x->subscriber_count, sizeof *x->subscribers);
	to->vips = x->vips != NULL ? copy(x->vips, 1, sizeof *x->vips) : NULL;
	if (to->vips != NULL)
		make_utf8(to->vips->error, sizeof to->vips->error);
	ret->extra = *x;
	ret->extra.vips = NULL;
	ret->extra.subscriber_count = 0;
	ret->extra.subscribers = NULL;
	make_utf8(ret->extra.note_text, sizeof ret->extra.note_text);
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

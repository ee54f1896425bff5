/* No controller is known, so nobody can say how things are: this node tells whom it hears, how its own instances are, and what
 * its copy of the store says about the rest. */
#include "core/api/routes/handlers.h"

#include "core/api/routes/status.h"
#include "core/base/clock.h"
#include "core/base/downgrade.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/host/member.h"
#include "core/host/own_catalog.h"
#include "core/leader/leadership.h"
#include "core/leader/persist.h"
#include "core/node/heartbeats.h"
#include "core/node/old_peers.h"
#include "core/node/pending.h"
#include "core/records/records.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define PATIENCE_MS 1000 /* mha-shell waits 3 s for the answer */

struct look {
	struct http_request *http;
	struct pending *pending; /* NULL: answered */
	const char *records;     /* borrowed */
};

/* --- who is missing --- */

static bool is_heard(int node)
{
	const struct last_heartbeat *l = heartbeats_of(node);

	return node == this_node->self || (l->is_heard && clock_now_ms() - l->at_ms <= this_node->member.profile->silence_ms);
}

/* "n2 has been silent for 42 s, n3 for 5 min" */
static void add_silent(node_set silent, struct buf *b)
{
	const char *has_been = " has been unreachable";
	int i;

	for (i = 0; i < (int)this_node->config->nodes_count; i++) {
		int64_t s = (clock_now_ms() - heartbeats_of(i)->at_ms) / 1000;

		if ((silent & node_bit(i)) == 0)
			continue;
		buf_printf(b, ", %s%s ", node_name(i), has_been);
		if (heartbeats_of(i)->is_heard)
			buf_printf(b, "for %" PRId64 " %s", s < 120 ? s : s / 60, s < 120 ? "s" : "min");
		else
			buf_puts(b, "since the local mhad started");
		has_been = "";
	}
}

/* Returns the way out. */
static const char *explain(struct buf *b)
{
	node_set voters = agent_voters(host_agent())->members, silent = 0;
	node_set old = old_peers_running(clock_now_ms()) & voters;
	int i, all = node_set_count(voters), heard;

	for (i = 0; i < (int)this_node->config->nodes_count; i++)
		if ((voters & node_bit(i)) != 0 && !is_heard(i))
			silent |= node_bit(i);
	heard = all - node_set_count(silent);
	buf_printf(b, "no leader: %s can reach %d of %d voters", this_node->config->node, heard, all);
	add_silent(silent & ~old, b);
	for (i = 0; i < (int)this_node->config->nodes_count; i++)
		if ((old & node_bit(i)) != 0)
			buf_printf(b, "; " OLD_PEER_TEXT, node_name(i));
	if (old != 0 && 2 * heard <= all)
		return "upgrade all nodes now, or install " DOWNGRADE_RELEASE " here and go through that release node by node";
	for (i = 0; i < (int)this_node->config->nodes_count; i++) {
		const struct store_state *store = heartbeats_store(i);

		if (!is_heard(i) || (strcmp(store->name, "rolled_back") != 0 && strcmp(store->name, "diverged") != 0))
			continue;
		buf_printf(b, "; node %s: %s", node_name(i), store->detail);
		return "no leader is elected while that could lose writes: start all voters";
	}
	if (2 * heard <= all)
		return "no quorum: start the unreachable nodes or fix the network";
	for (i = 0; i < (int)this_node->config->nodes_count; i++) {
		const struct store_state *store = heartbeats_store(i);

		if (!is_heard(i) || (strcmp(store->name, "down") != 0 && strncmp(store->name, "disk_", strlen("disk_")) != 0))
			continue;
		buf_printf(b, "; node %s: %s", node_name(i), store->detail);
		return "an election needs a majority of working stores: `mha-shell cluster status` shows each node";
	}
	return "a quorum is available and an election takes a few seconds: try again";
}

/* --- what is known all the same --- */

/* The groups and VIPs of the catalog that the view lacks. After a restart, the local copy of the store may be unreadable or
 * older than they are. */
static json_t *unknown_json(const json_t *view)
{
	json_t *groups = json_array(), *vips = json_array(), *one;
	size_t i;

	json_array_foreach(json_object_get(own_catalog(), "groups"), i, one) {
		bool is_shown = object_find(json_object_get(view, "groups"), "name", object_text(one, "name")) != nullptr;

		if (!is_shown && !json_is_true(json_object_get(one, "removed")))
			json_array_append(groups, json_object_get(one, "name"));
	}
	json_array_foreach(json_object_get(own_catalog(), "vips"), i, one)
		if (object_find(json_object_get(view, "vips"), "address", object_text(one, "address")) == nullptr)
			json_array_append(vips, one);
	return json_pack("{s:o,s:o}", "groups", groups, "vips", vips);
}

/* A controller's view that decides nothing. */
static json_t *view_json(const char *records, const char *why)
{
	json_auto_t *all = json_loads(records, 0, NULL);
	json_t *o;
	int64_t now = clock_now_ms();
	struct ctl *ctl = ctl_new(this_node->member.profile, this_node->self, 0, now);
	struct err e = ERR_INIT;

	ctl_set_wall(ctl, clock_wall_ms() - now);
	if (persist_view(all, ctl, &e) != ERR_OK)
		log_debug("api", "not all groups are shown: %s", e.text);
	leadership_tell_heard(ctl);
	o = status_json(ctl, why);
	ctl_free(ctl);
	json_object_set_new(o, "quorum", json_false());
	json_object_set_new(o, "leader", json_string(""));
	json_object_set_new(o, "generation", json_integer(object_number(all, "generation")));
	json_object_set_new(o, "seen_by", json_string(this_node->config->node));
	json_object_set_new(o, "unknown", unknown_json(o));
	json_object_del(o, "backup_mode"); /* only the leader has read the settings */
	return o;
}

static void answer(const struct pending *p, enum pending_outcome)
{
	struct look *l = p->arg;
	struct http_request *r = l->http;
	AUTO(buf_done) struct buf b = {};
	const char *hint;
	json_t *o;

	l->pending = NULL;
	if (node_is_controller()) { /* since a moment ago */
		api_status(r);
		return;
	}
	hint = explain(&b);
	o = view_json(l->records, b.data);
	json_object_set_new(o, "error", json_string(err_name(ERR_NOQUORUM)));
	json_object_set_new(o, "message", json_string(b.data));
	json_object_set_new(o, "hint", json_string(hint));
	json_object_set_new(o, "request", json_string(http_id(r)));
	api_json(r, 503, o); /* another node may know more */
}

static void store_answered(void *arg, const struct store_answer *got)
{
	struct look *l = arg;

	if (got->outcome != STORE_DONE)
		log_debug("api", "could not read the local copy of the store: %s %s", got->sqlstate, got->message);
	if (store_has_row(got))
		l->records = PQgetvalue(got->res, 0, 0);
	if (l->pending != NULL)
		pending_end(l->pending, PENDING_READY);
	free(l);
}

static void look(struct http_request *r)
{
	static const struct pending_kind local_read = {.on_end = answer};
	struct look *l = mem_alloc(sizeof *l);

	*l = (struct look){r, pending_begin(&local_read, l, clock_now_ms() + PATIENCE_MS), "{}"};
	records_look_local(persist_load_sql(), store_answered, l);
}

void api_without_controller(struct http_request *r, const struct api_route *route)
{
	AUTO(buf_done) struct buf b = {};
	const char *hint;

	if (api_route_is(route, "status", "") && strcmp(http_method(r), "GET") == 0) {
		look(r);
		return;
	}
	hint = explain(&b);
	api_error(r, ERR_NOQUORUM, b.data, hint);
}

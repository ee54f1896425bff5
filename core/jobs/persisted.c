#include "core/jobs/persisted.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/config/secret.h"
#include "core/jobs/group_config.h"
#include "core/jobs/group_doc.h"
#include "core/jobs/tasks.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"
#include "core/records/txn.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ANSWER_MS  3000  /* for a node's worker */
#define AGAIN_MS   1000  /* after a round that has left the same changes */
#define REFUSED_MS 60000 /* the cause, such as a missing library, may be removed meanwhile */
#define SPREAD_MS  10000 /* how long a request waits for the replicas to apply a new version */
#define STORE_MS   3000

/* What the last round has found on one node. */
struct verdict {
	uint32_t id;       /* of its report */
	uint64_t version;  /* of the document */
	int64_t again_ms;  /* while both stay the same */
	char refusal[400]; /* "": none */
};

/* A round fetches the changes of one node and deals with them. A group has one round at a time. */
struct watch {
	struct watch *next;
	char group[NAME_SIZE];
	struct verdict verdicts[MAX_NODES];
	int64_t asked_ms;   /* a request waits for a round on the primary that begins after this */
	int64_t checked_ms; /* when the last one began that left nothing to save */
	int64_t saved_ms;

	int node; /* of the round; NODE_NONE: there is none */
	int64_t began_ms;
	uint64_t version;
	struct task *task;
	bool is_sent;
	json_t *settled; /* for the task; not NULL: it ends the round */
	json_t *changes, *own;
	void *alone; /* the iterator of the one change that is being tried after all of them have failed; NULL: all are */
	char refusal[400], summary[400];
	json_t *doc; /* being validated or committed */
};

static struct watch *watches;

static struct watch *watch_of(const char *group)
{
	struct watch *w = watches;

	while (w != nullptr && strcmp(w->group, group) != 0)
		w = w->next;
	if (w != nullptr)
		return w;
	w = mem_alloc(sizeof *w);
	STR_COPY(w->group, group);
	w->node = NODE_NONE;
	w->next = watches;
	watches = w;
	return w;
}

static const struct group_record *record_of(const struct watch *w)
{
	return node_is_controller() && leader_view() != nullptr ? ctl_find_group(leader_view(), w->group) : nullptr;
}

/* NULL unless the node's server is running and answers. */
static const struct instance_report *report_of(const struct group_record *g, int node)
{
	size_t index = 0;

	if (node == NODE_NONE || (g->instances & node_bit(node)) == 0 || !ctl_is_online(leader_view(), node, clock_now_ms()))
		return nullptr;
	while (ctl_group(leader_view(), index) != g)
		index++;
	const struct instance_report *r = ctl_instance(leader_view(), index, node);

	return r != nullptr && r->process == DBD_PROC_RUNNING && r->is_accepting ? r : nullptr;
}

/* NULL unless it is running as the primary, and its release reports changes. */
static const struct instance_report *primary_of(const struct group_record *g)
{
	const struct instance_report *r = report_of(g, g->primary);

	return r != nullptr && r->role == DBD_ROLE_PRIMARY && r->persisted_id != 0 ? r : nullptr;
}

static const char *statement_of(const struct group_record *g)
{
	return engine_of(g->engine)->has_set_persist ? "SET PERSIST" : "ALTER SYSTEM";
}

static void end_round(struct watch *w)
{
	tasks_end(w->task);
	json_decref(w->settled);
	json_decref(w->changes);
	json_decref(w->own);
	json_decref(w->doc);
	w->task = nullptr;
	w->settled = w->changes = w->own = w->doc = nullptr;
	w->alone = nullptr;
	w->node = NODE_NONE;
	node_hurry();
}

/* Nothing more can be saved now. */
static void finish_round(struct watch *w)
{
	const struct group_record *g = record_of(w);
	struct verdict *v = &w->verdicts[w->node];

	if (g != nullptr && g->primary == w->node)
		w->checked_ms = w->began_ms;
	if (g != nullptr && w->refusal[0] != '\0' && strcmp(w->refusal, v->refusal) != 0) {
		AUTO(buf_done) struct buf event = {};

		buf_printf(&event, "group %s: %s", w->group, w->refusal);
		txn_note("warning", w->group, event.data, STORE_MS);
	}
	if (w->refusal[0] != '\0')
		v->again_ms = clock_now_ms() + REFUSED_MS;
	STR_COPY(v->refusal, w->refusal);
	end_round(w);
}

static void start_task(struct watch *w)
{
	tasks_end(w->task);
	w->task = tasks_start(w->group, LANE_PERSISTED, node_bit(w->node));
	w->task->is_awaited = true;
	w->is_sent = false;
	node_hurry();
}

static void committed(void *arg, const struct err *e, const char *)
{
	struct watch *w = arg;

	if (e->code == ERR_OK && node_is_controller() && group_configs_version(w->group) <= w->version)
		group_configs_set(w->group, w->version + 1, w->doc);
	if (e->code == ERR_OK) {
		w->saved_ms = clock_now_ms();
		if (w->alone == nullptr)
			w->verdicts[w->node].refusal[0] = '\0';
	}
	end_round(w);
}

static void commit(struct watch *w, const struct group_record *g)
{
	char who[64];
	struct group_version version = {.group = w->group, .number = w->version + 1, .who = who, .summary = w->summary};
	struct buf sql = {};
	AUTO(buf_done) struct buf event = {};
	struct err e = ERR_INIT;

	snprintf(who, sizeof who, "%s on %s", statement_of(g), node_name(w->node));
	if (group_configs_begin_commit(&version, w->doc, &sql, &event, &e) == ERR_OK)
		txn_submit(&sql, w->group, event.data, nullptr, committed, w);
	else
		finish_round(w);
}

/* Makes w->doc of the group's document and the changes that are being tried. False: it would be the same. */
static bool make_document(struct watch *w, const struct group_record *g)
{
	const json_t *old = group_configs_document(w->group);
	json_auto_t *differences = nullptr;
	const char *name;
	json_t *value;

	json_decref(w->doc);
	w->doc = old != nullptr ? json_deep_copy(old) : json_object();
	json_object_foreach(w->changes, name, value) {
		if (w->alone != nullptr && strcmp(name, json_object_iter_key(w->alone)) != 0)
			continue;
		if (w->node == g->primary)
			group_doc_persist(w->doc, node_name(w->node), name, value);
		else if (json_object_get(w->own, name) != nullptr)
			group_doc_set_for_node(w->doc, node_name(w->node), name, value);
	}
	differences = group_doc_diff(old, w->doc);
	group_doc_summary(differences, w->summary, sizeof w->summary);
	return json_array_size(differences) > 0;
}

/* The server's message may quote the value. */
static void note_refusal(struct watch *w, const struct group_record *g, const char *node, const char *cause)
{
	const char *name = json_object_iter_key(w->alone);

	if (secret_is_setting(name, strlen(name)))
		cause = "the value is not valid there";
	snprintf(w->refusal, sizeof w->refusal, "%s of %.64s applies only to %s, because validation failed on node %s: %.200s",
	         statement_of(g), name, node_name(w->node), node, cause);
}

/* After a failure each change is tried alone, so that one that is refused does not hold up the others. False: none is left. */
static bool skip_failed(struct watch *w, const struct group_record *g, const char *node, const char *cause)
{
	if (w->alone == nullptr) {
		w->alone = json_object_iter(w->changes);
		if (json_object_size(w->changes) > 1)
			return true;
	}
	if (cause != nullptr)
		note_refusal(w, g, node, cause);
	w->alone = json_object_iter_next(w->changes, w->alone);
	return w->alone != nullptr;
}

static void tried(void *arg, const struct err *e, const char *node);

static void try_changes(struct watch *w, const struct group_record *g)
{
	struct err e = ERR_INIT;
	bool is_new;

	while (!(is_new = make_document(w, g)) || group_doc_check(w->doc, &e) != ERR_OK) {
		if (!skip_failed(w, g, node_name(w->node), is_new ? e.text : nullptr)) {
			finish_round(w);
			return;
		}
	}
	group_configs_try(w->group, w->doc, tried, w);
}

static void tried(void *arg, const struct err *e, const char *node)
{
	struct watch *w = arg;
	const struct group_record *g = record_of(w);
	bool is_verdict = node[0] != '\0' && (e->code == ERR_INVAL || e->code == ERR_REFUSED);

	if (g == nullptr || (e->code != ERR_OK && !is_verdict))
		end_round(w);
	else if (e->code == ERR_OK)
		commit(w, g);
	else if (skip_failed(w, g, node, e->text))
		try_changes(w, g);
	else
		finish_round(w);
}

static void note_reverted(const struct watch *w, const struct group_record *g)
{
	AUTO(buf_done) struct buf names = {};
	AUTO(buf_done) struct buf event = {};
	const char *name;
	json_t *value;

	json_object_foreach(w->changes, name, value) {
		if (json_object_get(w->own, name) == nullptr)
			buf_printf(&names, "%s%s", names.len > 0 ? ", " : "", name);
	}
	if (names.len > 0) {
		buf_printf(&event,
		           "group %s on %s: reverted %s of %.200s, because this server is a replica: run it on the primary, or "
		           "for one node `mha-shell group edit-config %s --set %s:NAME=VALUE`",
		           w->group, node_name(w->node), statement_of(g), names.data, w->group, node_name(w->node));
		txn_note("warning", w->group, event.data, STORE_MS);
	}
}

static void take_changes(struct watch *w, const struct group_record *g, const json_t *answer)
{
	w->changes = json_incref(json_object_get(answer, "changes"));
	w->own = json_incref(json_object_get(answer, "own"));
	tasks_end(w->task);
	w->task = nullptr;
	if (json_object_size(w->changes) == 0) {
		finish_round(w);
	} else if (make_document(w, g)) {
		try_changes(w, g);
	} else if (report_of(g, w->node) == nullptr || report_of(g, w->node)->config_version != w->version) {
		end_round(w); /* it would go back to an earlier document's values */
	} else {
		if (w->node != g->primary)
			note_reverted(w, g);
		w->settled = json_incref(w->changes);
		start_task(w);
	}
}

static void follow_task(struct watch *w)
{
	const struct group_record *g = record_of(w);
	const struct task *t = w->task;

	if (g == nullptr || w->version != group_configs_version(w->group) || primary_of(g) == nullptr) {
		end_round(w);
	} else if (t->report != nullptr && w->settled == nullptr) {
		take_changes(w, g, t->report);
	} else if (t->report != nullptr) {
		finish_round(w);
	} else if (t->lost != 0 || clock_now_ms() - t->progress_ms > ANSWER_MS) {
		/* A primary that is too sick to answer must not hold up its switchover, unless it has reported a change. */
		if (primary_of(g)->persisted_id == PERSISTED_SETTLED)
			finish_round(w);
		else
			end_round(w);
	} else if (t->started != 0 && !w->is_sent) {
		w->is_sent = true;
		tasks_send(t, w->node, json_pack("{s:s,s:O*}", "op", "persisted", "settled", w->settled));
	}
}

/* A replica's changes may be copies of the primary's, so they wait until the primary has none. */
static bool is_due(struct watch *w, const struct group_record *g, int node)
{
	const struct instance_report *r = report_of(g, node);
	uint64_t version = group_configs_version(g->name);
	struct verdict *v = &w->verdicts[node];

	if (r == nullptr)
		return false;
	if (node == g->primary && w->asked_ms > w->checked_ms && (w->began_ms < w->asked_ms || v->version != version))
		return true;
	if (r->persisted_id <= PERSISTED_SETTLED && !(node == g->primary && w->asked_ms > w->checked_ms))
		return false;
	if (node != g->primary && (primary_of(g)->persisted_id != PERSISTED_SETTLED || r->config_version != version))
		return false;
	return v->id != r->persisted_id || v->version != version || clock_now_ms() >= v->again_ms;
}

static void begin_round(struct watch *w, const struct group_record *g, int node)
{
	struct verdict *v = &w->verdicts[node];

	w->node = node;
	w->began_ms = clock_now_ms();
	w->version = group_configs_version(g->name);
	w->refusal[0] = '\0';
	v->id = report_of(g, node)->persisted_id;
	v->version = w->version;
	v->again_ms = w->began_ms + AGAIN_MS;
	start_task(w);
}

void persisted_tick(void)
{
	const struct group_record *g;

	for (struct watch *w = watches; w != nullptr; w = w->next)
		if (w->task != nullptr)
			follow_task(w);
	if (!node_is_controller() || leader_view() == nullptr || !group_configs_are_read())
		return;
	for (size_t i = 0; (g = ctl_group(leader_view(), i)) != nullptr; i++) {
		if (primary_of(g) == nullptr)
			continue;
		struct watch *w = watch_of(g->name);

		if (w->node == NODE_NONE && is_due(w, g, g->primary))
			begin_round(w, g, g->primary);
		for (int node = 0; w->node == NODE_NONE && node < (int)this_node->config->nodes_count; node++)
			if (is_due(w, g, node))
				begin_round(w, g, node);
	}
}

/* Another leader may have changed the document meanwhile. A round without a task ends in its callback. */
void persisted_begin(const json_t *)
{
	for (struct watch *w = watches; w != nullptr; w = w->next)
		if (w->task != nullptr)
			end_round(w);
}

bool persisted_is_pending(const char *group, int64_t since_ms)
{
	const struct group_record *g = ctl_find_group(leader_view(), group);

	if (g == nullptr || primary_of(g) == nullptr)
		return false;
	struct watch *w = watch_of(group);

	if (w->checked_ms < since_ms) {
		if (w->asked_ms < since_ms) {
			w->asked_ms = since_ms;
			node_hurry();
		}
		return true;
	}
	if (w->saved_ms == 0 || clock_now_ms() - w->saved_ms > SPREAD_MS)
		return false;
	for (int node = 0; node < (int)this_node->config->nodes_count; node++)
		if (report_of(g, node) != nullptr && report_of(g, node)->config_version < group_configs_version(group))
			return true;
	return false;
}

const char *persisted_refusal(const char *group)
{
	const struct group_record *g = ctl_find_group(leader_view(), group);

	if (g == nullptr || primary_of(g) == nullptr)
		return nullptr;
	const char *refusal = watch_of(group)->verdicts[g->primary].refusal;

	return refusal[0] != '\0' ? refusal : nullptr;
}

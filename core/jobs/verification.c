/* The stored state is {"id": the newest, "request": {"at", "rate"}, "last": its result, "ok_at", "failed": {NODE: its count of
 * reinitializations}}. */
#include "core/jobs/verification.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/control/fitness.h"
#include "core/jobs/tasks.h"
#include "core/leader/leadership.h"
#include "core/leader/persist.h"
#include "core/node/node.h"
#include "core/records/policy_rows.h"
#include "core/records/txn.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define COMMIT_MS    5000
#define WAIT_MS      30000 /* for every instance to be ready */
#define ATTEMPTS_MAX 5

struct verification {
	char group[NAME_SIZE];
	json_t *state; /* NULL: not read yet */
	bool is_unsaved;

	struct task *task; /* NULL: not running */
	int primary;
	node_set compared; /* 0 while the workers are starting */
	unsigned attempts;
	int64_t waiting_ms;
	struct verification *next;
};

static struct verification *verifications;

static struct verification *verification_of(const char *group)
{
	struct verification *v = verifications;

	while (v != NULL && strcmp(v->group, group) != 0)
		v = v->next;
	if (v == NULL) {
		v = mem_alloc(sizeof *v);
		str_copy(v->group, sizeof v->group, group);
		v->next = verifications;
		verifications = v;
	}
	if (v->state == NULL) {
		v->state = json_pack("{s:{}}", "failed");
		json_object_update_new(v->state, json_loads(policy_row(policy_name(group, NULL, VERIFY_ROW)), 0, NULL));
	}
	return v;
}

static json_t *member(const struct verification *v, const char *key)
{
	return json_object_get(v->state, key);
}

static bool is_due(const struct verification *v)
{
	return v->task != NULL ||
	       (member(v, "request") != NULL && object_number(member(v, "request"), "at") <= clock_wall_ms());
}

static void stop_task(struct verification *v)
{
	tasks_end(v->task);
	v->task = NULL;
	v->compared = 0;
	v->waiting_ms = 0;
}

static void forget(struct verification *v)
{
	stop_task(v);
	json_decref(v->state);
	v->state = NULL;
	v->attempts = 0;
}

/* --- the store --- */

static void put_state(const struct verification *v, struct buf *sql)
{
	char *text = json_dumps(v->state, JSON_COMPACT);

	policy_put(sql, policy_name(v->group, NULL, VERIFY_ROW), "%s", text);
	free(text);
}

static void saved(void *arg, const struct store_answer *got)
{
	struct verification *v = arg;

	if (got->outcome != STORE_DONE)
		v->is_unsaved = true;
}

static void save(struct verification *v)
{
	struct buf sql = {0};

	v->is_unsaved = false;
	txn_begin(&sql);
	put_state(v, &sql);
	txn_commit(&sql, COMMIT_MS, saved, v);
}

/* --- nodes that have failed --- */

/* Take the failures that the task has found so far, and forget those of nodes that were reinitialized since. */
static void track_failed(struct verification *v, size_t index)
{
	const struct group_record *g = ctl_group(leader_view(), index);
	json_t *failed = member(v, "failed"), *found = NULL;
	node_set nodes = 0;

	if (v->task != NULL)
		found = json_object_get(v->task->report, "failed");
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct instance_report *r = ctl_instance(leader_view(), index, node);
		const char *name = node_name(node);
		const json_t *known = json_object_get(failed, name);
		bool is_changed = known != NULL && r != NULL && r->is_accepting && r->rebuilds != json_integer_value(known);

		if ((is_changed && r->rebuilds > 0 && r->rebuild_error[0] == '\0') ||
		    (known != NULL && (g->instances & node_bit(node)) == 0)) {
			json_object_del(failed, name);
			v->is_unsaved = true;
		} else if (is_changed || (known == NULL && r != NULL && json_object_get(found, name) != NULL)) {
			json_object_set_new(failed, name, json_integer(r->rebuilds));
			v->is_unsaved = true;
		}
		if (json_object_get(failed, name) != NULL)
			nodes |= node_bit(node);
	}
	fitness_set_failed_verify(leader_view(), v->group, nodes);
}

bool verification_dismiss(const char *group, struct buf *sql)
{
	struct verification *v = verification_of(group);

	if (json_object_size(member(v, "failed")) == 0)
		return false;
	json_object_clear(member(v, "failed"));
	put_state(v, sql);
	return true;
}

/* --- results --- */

static const json_t *report_of(const struct verification *v)
{
	return v->task != NULL ? v->task->report : NULL;
}

/* What a running and an ended verification have in common. */
static json_t *progress_json(const struct verification *v)
{
	static const char *const counts[] = {"tables", "rows", "bytes", "total_bytes", "omitted"};
	const json_t *report = report_of(v);
	json_t *o = json_pack("{s:I,s:I,s:[],s:[]}", "id", object_number(v->state, "id"), "started_at",
	                      object_number(member(v, "request"), "at"), "nodes", "findings");

	for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++)
		json_object_set_new(o, counts[i], json_integer(object_number(report, counts[i])));
	json_array_extend(json_object_get(o, "findings"), json_object_get(report, "findings"));
	for (int node = 0; node < MAX_NODES; node++)
		if ((v->compared & node_bit(node)) != 0)
			json_array_append_new(json_object_get(o, "nodes"), json_string(node_name(node)));
	return o;
}

static void add_finding(json_t *result, int node, const char *kind, const char *text)
{
	json_array_append_new(json_object_get(result, "findings"),
	                      json_pack("{s:s,s:s,s:s,s:s}", "node", node_name(node), "table", "", "kind", kind, "text", text));
}

static void record_event(const struct verification *v, const json_t *last)
{
	static const char *const kinds[] = {"damaged", "different", "unchecked"};
	const json_t *worst = NULL;
	struct buf text = {0};

	for (size_t i = 0; worst == NULL && i < sizeof kinds / sizeof kinds[0]; i++)
		worst = object_find(json_object_get(last, "findings"), "kind", kinds[i]);
	buf_printf(&text, "group %s: verification result: %s", v->group, object_text(last, "result"));
	if (worst != NULL)
		buf_printf(&text, " (%s%s%s: %s)", object_text(worst, "node"),
		           object_text(worst, "table")[0] != '\0' ? ", " : "", object_text(worst, "table"),
		           object_text(worst, "text"));
	log_info("controller", "%s", text.data);
	txn_note(worst != NULL ? "warning" : "info", v->group, text.data, COMMIT_MS);
	buf_done(&text);
}

/* last is taken. */
static void end(struct verification *v, json_t *last, const char *result)
{
	if (json_object_size(json_object_get(report_of(v), "failed")) > 0)
		result = "failed";
	json_object_set_new(last, "result", json_string(result));
	json_object_set_new(last, "ended_at", json_integer(clock_wall_ms()));
	if (strcmp(result, "ok") == 0)
		json_object_set_new(v->state, "ok_at", json_integer(clock_wall_ms()));
	json_object_set_new(v->state, "last", last);
	json_object_del(v->state, "request");
	stop_task(v);
	v->is_unsaved = true;
	record_event(v, last);
}

static void abandon(struct verification *v, int node, const char *why)
{
	json_t *last = progress_json(v);

	add_finding(last, node, "unchecked", why);
	end(v, last, "incomplete");
}

static bool is_delayed(const struct group_record *g, int node)
{
	return node != g->primary && g->tags.delay[node][0] != '\0';
}

/* Only a complete verification clears a node: the nodes that it differed from may be the absent ones. */
static void complete(struct verification *v, size_t index)
{
	const struct group_record *g = ctl_group(leader_view(), index);
	bool is_complete = !json_is_true(json_object_get(v->task->report, "incomplete"));
	json_t *last = progress_json(v);

	for (int node = 0; node < MAX_NODES; node++) {
		if ((g->instances & ~v->compared & node_bit(node)) == 0)
			continue;
		if (is_delayed(g, node)) {
			add_finding(last, node, "note", "a delayed replica is not compared");
			continue;
		}
		is_complete = false;
		if ((v->task->nodes & node_bit(node)) != 0)
			add_finding(last, node, "unchecked", "the node did not start a worker: it may run an earlier release");
		else
			add_finding(last, node, "unchecked", "the replica is not streaming");
	}
	if (is_complete)
		json_object_clear(member(v, "failed"));
	track_failed(v, index);
	end(v, last, is_complete ? "ok" : "incomplete");
}

/* --- running --- */

static void start_when_ready(struct verification *v, size_t index)
{
	const struct group_record *g = ctl_group(leader_view(), index);
	node_set wanted = 0, ready = 0;
	int64_t now_ms = clock_now_ms();

	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct instance_report *r = ctl_instance(leader_view(), index, node);

		if ((g->instances & node_bit(node)) == 0 || is_delayed(g, node))
			continue;
		wanted |= node_bit(node);
		if (g->state != STATE_STEADY || r == NULL || !ctl_is_online(leader_view(), node, now_ms) || !r->is_accepting ||
		    r->verb[0] != '\0')
			continue;
		if (node == g->primary ? r->role == ROLE_PRIMARY : r->is_receiving)
			ready |= node_bit(node);
	}
	if (v->waiting_ms == 0)
		v->waiting_ms = now_ms;
	if (ready != wanted && now_ms - v->waiting_ms < WAIT_MS)
		return;
	if ((ready & node_bit(g->primary)) == 0) {
		abandon(v, g->primary, "no primary is serving clients");
		return;
	}
	v->primary = g->primary;
	v->task = tasks_start(v->group, LANE_VERIFY, ready);
	v->attempts++;
}

static void send_order(struct verification *v)
{
	const char *text = object_text(member(v, "request"), "rate");
	json_t *replicas = json_array();
	int64_t rate = policy_of_group(v->group, "verify_rate").number;

	if (text[0] != '\0')
		rate = policy_read(POLICY_GROUP, "verify_rate", text).number;
	for (int node = 0; node < MAX_NODES; node++)
		if (node != v->primary && (v->compared & node_bit(node)) != 0)
			json_array_append_new(replicas, json_string(node_name(node)));
	tasks_send(v->task, v->primary,
	           json_pack("{s:s,s:o,s:I}", "op", "verify", "replicas", replicas, "rate", (json_int_t)rate));
}

static void supervise(struct verification *v, size_t index)
{
	const struct group_record *g = ctl_group(leader_view(), index);
	const struct task *t = v->task;
	node_set lost = t->lost & t->started;

	if (g->state != STATE_STEADY || g->primary != v->primary)
		lost = node_bit(v->primary);
	if (json_is_true(json_object_get(t->report, "done"))) {
		complete(v, index);
	} else if (lost != 0 && v->attempts < ATTEMPTS_MAX) {
		log_info("controller", "group %s: the verification was interrupted -> starting it again", v->group);
		stop_task(v);
	} else if (lost != 0) {
		abandon(v, __builtin_ctz(lost), "the verification was interrupted repeatedly: see the node's log");
	} else if ((t->lost & node_bit(v->primary)) != 0) {
		abandon(v, v->primary, "the node did not start a worker: it may run an earlier release");
	} else if (v->compared == 0 && (t->started | t->lost) == t->nodes) {
		v->compared = t->started;
		send_order(v);
	}
}

static void add_request(struct verification *v, int64_t at_ms, const char *rate)
{
	json_object_set_new(v->state, "id", json_integer(object_number(v->state, "id") + 1));
	json_object_set_new(v->state, "request", json_pack("{s:I,s:s}", "at", (json_int_t)at_ms, "rate", rate));
	v->attempts = 0;
	v->is_unsaved = true;
}

/* Counted from the last start, so that the time of day stays the same. Intervals that it ran into are skipped. */
static void follow_interval(struct verification *v)
{
	int64_t started_at = object_number(member(v, "last"), "started_at");
	int64_t took_ms = object_number(member(v, "last"), "ended_at") - started_at;
	int64_t every_ms = policy_of_group(v->group, "verify_interval").number;

	if (member(v, "request") != NULL || every_ms == 0)
		return;
	if (clock_wall_ms() >= started_at + (took_ms / every_ms + 1) * every_ms)
		add_request(v, clock_wall_ms(), "");
}

void verification_tick(void)
{
	const struct group_record *g;

	for (struct verification *v = verifications; v != NULL; v = v->next)
		if (!node_has_generation() || (leader_view() != NULL && ctl_find_group(leader_view(), v->group) == NULL))
			forget(v);
	for (size_t i = 0; leader_view() != NULL && (g = ctl_group(leader_view(), i)) != NULL; i++) {
		struct verification *v = verification_of(g->name);

		track_failed(v, i);
		if (!g->is_paused)
			follow_interval(v);
		if (v->task != NULL)
			supervise(v, i);
		else if (is_due(v))
			start_when_ready(v, i);
		if (v->is_unsaved)
			save(v);
	}
}

/* Within one generation, the state in memory is the newer one. */
void verification_begin(const json_t *records)
{
	(void)records;
	if (this_node->leadership != LEADERSHIP_REFRESHING)
		for (struct verification *v = verifications; v != NULL; v = v->next)
			forget(v);
}

/* --- for the API --- */

int verification_request(const char *group, int64_t at_ms, const char *rate, struct buf *sql, int64_t *ret_id, struct err *e)
{
	struct verification *v = verification_of(group);
	struct policy_value bytes;

	if (rate[0] != '\0' && policy_parse(policy_find(POLICY_GROUP, "verify_rate", NULL), rate, &bytes, e) != ERR_OK)
		return ERR_INVAL;
	if (at_ms != 0 && at_ms <= clock_wall_ms())
		return err_set(e, ERR_INVAL, "the scheduled time is in the past");
	if (is_due(v))
		return err_set(e, ERR_REFUSED, "group %s is already being verified: wait, or run `mha-shell group cancel %s`",
		               group, group);
	add_request(v, at_ms != 0 ? at_ms : clock_wall_ms(), rate);
	put_state(v, sql);
	*ret_id = object_number(v->state, "id");
	return ERR_OK;
}

bool verification_cancel(const char *group, struct buf *sql)
{
	struct verification *v = verification_of(group);

	if (member(v, "request") == NULL)
		return false;
	if (is_due(v))
		end(v, progress_json(v), "cancelled");
	json_object_del(v->state, "request");
	put_state(v, sql);
	return true;
}

json_t *verification_json(const char *group)
{
	const struct verification *v = verification_of(group);
	json_t *last = json_copy(member(v, "last")), *running = NULL, *failed = json_array(), *count;
	json_int_t scheduled_at = object_number(member(v, "request"), "at");
	const char *name;

	if (is_due(v)) {
		running = progress_json(v);
		json_object_set_new(running, "table", json_string(object_text(report_of(v), "table")));
		scheduled_at = 0;
	}
	if (last != NULL)
		json_object_set_new(last, "age_s",
		                    json_integer(MAX(clock_wall_ms() - object_number(last, "ended_at"), 0) / 1000));
	json_object_foreach(member(v, "failed"), name, count) json_array_append_new(failed, json_string(name));
	return json_pack("{s:{s:o*,s:o*,s:I,s:I,s:o}}", "verify", "last", last, "running", running, "scheduled_at",
	                 scheduled_at, "ok_at", object_number(v->state, "ok_at"), "failed_nodes", failed);
}

#include "core/jobs/verification.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/control/fitness.h"
#include "core/control/health/health.h"
#include "core/jobs/job_rows.h"
#include "core/jobs/tasks.h"
#include "core/leader/leadership.h"
#include "core/leader/persist.h"
#include "core/node/heartbeats.h"
#include "core/node/node.h"
#include "core/records/policy_rows.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define WAIT_MS   30000      /* for every instance to be ready */
#define STALL_MS  1800000    /* the workers' own limits come first */
#define SLOW_RATE (10 << 20) /* bytes per second */
#define RATE_SIZE 64
#define SKEW_MS   86400000 /* between the clocks of two controllers */

#define PERIODIC_RATE (10 << 20) /* unless the policy names one */

struct verification {
	struct job_row row;
	struct job job;
	int64_t id; /* of the newest request */
	int64_t planned_at, ok_at;
	int64_t since_at; /* when a controller first followed the policy's schedule; 0: none has */
	char rate[RATE_SIZE], planned_rate[RATE_SIZE];
	json_t *last;                   /* the last result, as the API shows it */
	node_set failed;                /* nodes with different or damaged data */
	json_int_t rebuilds[MAX_NODES]; /* how often each of them had been reinitialized by then */

	size_t index;      /* of the group, at this tick */
	struct task *task; /* NULL: not running */
	int primary;
	int suspect;       /* the node that a failure of the job is reported for */
	node_set compared; /* 0 while the workers are starting */
	bool is_periodic;  /* by the policy. It is not stored: the next controller finds it due again */
	bool is_yielding;  /* a periodic one is being ended without a result */
};

/* --- nodes that have failed --- */

/* Take the failures that the task has found so far, and forget those of nodes that were reinitialized since. */
static void track_failed(struct verification *v)
{
	const struct group_record *g = ctl_group(leader_view(), v->index);
	const json_t *found = v->task != NULL ? json_object_get(v->task->report, "failed") : NULL;

	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct instance_report *r = ctl_instance(leader_view(), v->index, node);
		bool is_known = (v->failed & node_bit(node)) != 0;
		bool is_changed = is_known && r != NULL && r->is_accepting && r->rebuilds != v->rebuilds[node];

		if ((is_changed && r->rebuilds > 0 && r->rebuild_error[0] == '\0') ||
		    (is_known && (g->instances & node_bit(node)) == 0)) {
			v->failed &= ~node_bit(node);
			job_mark_unsaved(&v->row.saving);
		} else if (is_changed || (!is_known && r != NULL && json_object_get(found, node_name(node)) != NULL)) {
			v->failed |= node_bit(node);
			v->rebuilds[node] = r->rebuilds;
			job_mark_unsaved(&v->row.saving);
		}
	}
	fitness_set_failed_verify(leader_view(), g->name, v->failed);
}

/* --- results --- */

static json_t *names_json(node_set nodes)
{
	json_t *names = json_array();

	for (int node = 0; node < MAX_NODES; node++)
		if ((nodes & node_bit(node)) != 0)
			json_array_append_new(names, json_string(node_name(node)));
	return names;
}

static const json_t *report_of(const struct verification *v)
{
	return v->task != NULL ? v->task->report : NULL;
}

/* What a running and an ended verification have in common. */
static json_t *progress_json(const struct verification *v)
{
	static const char *const counts[] = {"tables", "rows", "bytes", "total_bytes", "omitted"};
	const json_t *report = report_of(v);
	json_t *o = json_pack("{s:I,s:I,s:o,s:[]}", "id", (json_int_t)v->job.record.id, "started_at",
	                      (json_int_t)v->job.record.started_at, "nodes", names_json(v->compared), "findings");

	for (size_t i = 0; i < countof(counts); i++)
		json_object_set_new(o, counts[i], json_integer(object_number(report, counts[i])));
	json_array_extend(json_object_get(o, "findings"), json_object_get(report, "findings"));
	return o;
}

static void add_finding(json_t *result, int node, const char *kind, const char *text)
{
	json_array_append_new(json_object_get(result, "findings"),
	                      json_pack("{s:s,s:s,s:s,s:s}", "node", node_name(node), "table", "", "kind", kind, "text", text));
}

static void record_event(struct verification *v, const json_t *last)
{
	static const char *const kinds[] = {"damaged", "different", "unchecked"};
	const json_t *worst = NULL;
	AUTO(buf_done) struct buf text = {};

	for (size_t i = 0; worst == NULL && i < countof(kinds); i++)
		worst = object_find(json_object_get(last, "findings"), "kind", kinds[i]);
	buf_printf(&text, "group %s: verification result: %s", v->row.group, object_text(last, "result"));
	if (worst != NULL)
		buf_printf(&text, " (%s%s%s: %s)", object_text(worst, "node"),
		           object_text(worst, "table")[0] != '\0' ? ", " : "", object_text(worst, "table"),
		           object_text(worst, "text"));
	/* A busy table or a stopped replica is no reason to warn of a run that nobody has asked for. */
	job_rows_add_event(&v->row, v->is_periodic ? strcmp(object_text(last, "result"), "failed") == 0 : worst != NULL,
	                   text.data);
}

static bool is_delayed(const struct group_record *g, int node)
{
	return node != g->primary && g->tags.delay[node][0] != '\0';
}

/* Only a complete verification clears a node: the nodes that it differed from may be the absent ones. */
static bool complete(struct verification *v, json_t *last)
{
	const struct group_record *g = ctl_group(leader_view(), v->index);
	bool is_complete = !json_is_true(json_object_get(v->task->report, "incomplete"));

	for (int node = 0; node < MAX_NODES; node++) {
		if ((g->instances & ~v->compared & node_bit(node)) == 0)
			continue;
		if (is_delayed(g, node)) {
			add_finding(last, node, "note", "a delayed replica is not compared");
			continue;
		}
		is_complete = false;
		if ((v->task->nodes & node_bit(node)) != 0)
			add_finding(last, node, "unchecked", "the node did not start a worker: see its log");
		else
			add_finding(last, node, "unchecked", "the replica is not streaming");
	}
	if (is_complete && !json_is_true(json_object_get(v->task->report, "omits_checks")))
		v->failed = 0;
	track_failed(v);
	return is_complete;
}

static void ended(void *owner)
{
	struct verification *v = owner;
	const struct job_record *r = &v->job.record;
	const char *result = job_result_name(r->result);
	json_t *last;

	if (v->is_yielding)
		return;
	last = progress_json(v);
	if (r->result == JOB_FAILED)
		add_finding(last, v->suspect, "unchecked", r->error);
	if (r->result == JOB_FAILED || (r->result == JOB_OK && !complete(v, last)))
		result = "incomplete";
	if (json_object_size(json_object_get(report_of(v), "failed")) > 0)
		result = "failed";
	if (strcmp(result, "ok") == 0)
		v->ok_at = r->ended_at;
	json_object_update_new(last, json_pack("{s:s,s:I}", "result", result, "ended_at", (json_int_t)r->ended_at));
	json_decref(v->last);
	v->last = last;
	record_event(v, last);
}

/* --- steps --- */

static enum step_outcome check(void *owner, struct err *e)
{
	struct verification *v = owner;

	v->suspect = ctl_group(leader_view(), v->index)->primary;
	return job_rows_check_group(v->row.group, e) == ERR_OK ? STEP_DONE : STEP_FAILED;
}

static node_set ready_nodes(const struct verification *v, node_set *ret_wanted)
{
	const struct group_record *g = ctl_group(leader_view(), v->index);
	node_set ready = 0;

	*ret_wanted = 0;
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct instance_report *r = ctl_instance(leader_view(), v->index, node);

		if ((g->instances & node_bit(node)) == 0 || is_delayed(g, node))
			continue;
		*ret_wanted |= node_bit(node);
		if (g->state != STATE_STEADY || r == NULL || !ctl_is_online(leader_view(), node, v->job.now_ms) ||
		    !r->is_accepting || r->verb[0] != '\0')
			continue;
		if (node == g->primary ? r->role == DBD_ROLE_PRIMARY : r->is_receiving)
			ready |= node_bit(node);
	}
	return ready;
}

static enum step_outcome await_instances(void *owner, struct err *)
{
	node_set wanted, ready = ready_nodes(owner, &wanted);

	return ready == wanted ? STEP_DONE : STEP_WAITING;
}

static enum step_outcome start_workers(struct verification *v, struct err *e)
{
	node_set wanted, ready = ready_nodes(v, &wanted);

	v->primary = ctl_group(leader_view(), v->index)->primary;
	if ((ready & node_bit(v->primary)) == 0) {
		(void)err_set(e, ERR_REFUSED, "no primary is serving clients");
		return STEP_FAILED;
	}
	v->task = tasks_start(v->row.group, LANE_VERIFY, ready);
	return STEP_WAITING;
}

/* In bytes per second; 0: unlimited. */
static int64_t rate_of(const struct verification *v)
{
	int64_t of_policy = policy_of_group(v->row.group, "verify_rate").number;

	if (v->rate[0] != '\0')
		return policy_read(POLICY_GROUP, "verify_rate", v->rate).number;
	return of_policy == 0 && v->is_periodic ? PERIODIC_RATE : of_policy;
}

/* A worker is silent while it checks a whole table, and during the pause after that. */
static int64_t silence_ms(const struct verification *v)
{
	int64_t rate = rate_of(v);

	if (rate == 0 || rate > SLOW_RATE)
		rate = SLOW_RATE;
	return object_number(v->task->report, "total_bytes") / rate * 1000;
}

static void send_order(struct verification *v)
{
	tasks_send(v->task, v->primary,
	           json_pack("{s:s,s:o,s:I,s:b}", "op", "verify", "replicas", names_json(v->compared & ~node_bit(v->primary)),
	                     "rate", (json_int_t)rate_of(v), "periodic", v->is_periodic));
}

static enum step_outcome compare(void *owner, struct err *e)
{
	struct verification *v = owner;
	const struct group_record *g = ctl_group(leader_view(), v->index);
	const struct task *t = v->task;
	node_set lost;

	if (t == NULL)
		return start_workers(v, e);
	if (json_is_true(json_object_get(t->report, "done")))
		return STEP_DONE;
	job_note_progress(&v->job, t->progress_ms + silence_ms(v));
	lost = t->lost & t->started;
	if (g->state != STATE_STEADY || g->primary != v->primary)
		lost = node_bit(v->primary);
	if (lost != 0) {
		v->suspect = __builtin_ctz(lost);
		(void)err_set(e, ERR_REFUSED, "the verification was interrupted repeatedly: see the node's log");
		return STEP_RETRY;
	}
	if ((t->lost & node_bit(v->primary)) != 0) {
		(void)err_set(e, ERR_REFUSED, "the node did not start a worker: see its log");
		return STEP_FAILED;
	}
	if (v->compared == 0 && (t->started | t->lost) == t->nodes) {
		v->compared = t->started;
		send_order(v);
	}
	return STEP_WAITING;
}

static void stop_workers(void *owner, bool)
{
	struct verification *v = owner;

	tasks_end(v->task);
	v->task = NULL;
	v->compared = 0;
}

static void log_retry(void *owner, const char *)
{
	const struct verification *v = owner;

	log_info("controller", "group %s: the verification was interrupted -> starting it again", v->row.group);
}

static const struct job_step steps[] = {{await_instances, "waiting", WAIT_MS, STEP_OPTIONAL},
                                        {compare, "comparing", STALL_MS, 0},
                                        {0}};
static const struct job_type verify_job = {steps, check, stop_workers, log_retry, ended};

/* --- the row --- */

/* Earlier releases know one "request", which runs from its time on. */
static void put(const void *state, struct buf *sql)
{
	const struct verification *v = state;
	json_t *failed = json_object();
	json_auto_t *o = json_pack("{s:I,s:I,s:I,s:O*,s:o}", "id", (json_int_t)v->id, "ok_at", (json_int_t)v->ok_at, "since",
	                           (json_int_t)v->since_at, "last", v->last, "failed", failed);
	bool is_running = job_is_running(&v->job) && !v->is_periodic;

	for (int node = 0; node < MAX_NODES; node++)
		if ((v->failed & node_bit(node)) != 0)
			json_object_set_new(failed, node_name(node), json_integer(v->rebuilds[node]));
	if (is_running)
		json_object_set_new(o, "request",
		                    json_pack("{s:I,s:s,s:b}", "at", (json_int_t)v->job.record.started_at, "rate", v->rate,
		                              "running", true));
	if (v->planned_at != 0)
		json_object_set_new(o, is_running ? "planned" : "request",
		                    json_pack("{s:I,s:s}", "at", (json_int_t)v->planned_at, "rate", v->planned_rate));
	policy_put_json(sql, policy_name(v->row.group, NULL, VERIFY_ROW), o);
}

/* The schedule counts from the last result. */
static void recall_last_run(struct verification *v)
{
	v->job.record.started_at = object_number(v->last, "started_at");
	v->job.record.ended_at = object_number(v->last, "ended_at");
}

static void load(void *state)
{
	struct verification *v = state;
	json_auto_t *o = json_loads(policy_row(policy_name(v->row.group, NULL, VERIFY_ROW)), 0, NULL);
	const json_t *request = json_object_get(o, "request"), *plan = json_object_get(o, "planned");

	v->job = (struct job){.owner = v, .saving = &v->row.saving};
	v->id = object_number(o, "id");
	v->ok_at = object_number(o, "ok_at");
	v->since_at = object_number(o, "since");
	v->last = json_incref(json_object_get(o, "last"));
	recall_last_run(v);
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const json_t *count = json_object_get(json_object_get(o, "failed"), node_name(node));

		if (count != NULL)
			v->failed |= node_bit(node);
		v->rebuilds[node] = json_integer_value(count);
	}
	if (json_is_true(json_object_get(request, "running"))) {
		v->job.record = (struct job_record){.id = v->id, .started_at = object_number(request, "at")};
		STR_COPY(v->rate, object_text(request, "rate"));
		job_resume(&v->job, &verify_job, false, job_rows_now());
	} else if (request != NULL) {
		plan = request;
	}
	v->planned_at = object_number(plan, "at");
	STR_COPY(v->planned_rate, object_text(plan, "rate"));
}

static void done(void *state)
{
	struct verification *v = state;

	tasks_end(v->task);
	json_decref(v->last);
}

static struct verification *verification_of(const char *group)
{
	static const struct job_row_type type = {sizeof(struct verification), load, put, done, NULL};

	return job_rows_find(&type, group);
}

/* --- the schedule --- */

static void start(struct verification *v, const char *rate, bool is_scheduled)
{
	/* Results have rising ids, so a plan keeps its id only if no other verification came first. */
	if (!is_scheduled || v->id <= object_number(v->last, "id"))
		v->id++;
	STR_COPY(v->rate, rate);
	v->is_periodic = false;
	job_start(&v->job, &verify_job, v->id, is_scheduled, job_rows_now());
}

static bool is_running_periodic(const struct verification *v)
{
	return job_is_running(&v->job) && v->is_periodic;
}

/* Ends a periodic run, which is then due again. One that has found something keeps its result. */
static void yield(struct verification *v)
{
	if (!is_running_periodic(v))
		return;
	v->is_yielding = json_object_size(json_object_get(report_of(v), "failed")) == 0;
	job_end(&v->job, JOB_CANCELLED, "", job_rows_now());
	v->is_yielding = false;
	recall_last_run(v);
}

/* The first run waits for a whole interval. A date that a wrong clock has given is replaced. */
static bool is_due(struct verification *v, int64_t interval_ms)
{
	int64_t wall_ms = clock_wall_ms();

	if (wall_ms / 1000 < CLOCK_MIN_S)
		return false;
	if (v->since_at == 0 || v->since_at > wall_ms + MAX(interval_ms, SKEW_MS)) {
		v->since_at = wall_ms;
		job_mark_unsaved(&v->row.saving);
	}
	return wall_ms - v->since_at >= interval_ms && job_is_due(&v->job.record, interval_ms, wall_ms);
}

/* Unasked, a run needs something to compare, and a primary's node that is not about to be upgraded. */
static bool can_run_by_default(const struct verification *v, const struct group_record *g)
{
	node_set wanted, ready = ready_nodes(v, &wanted);

	if (g->primary == NODE_NONE || (ready & node_bit(g->primary)) == 0 || ready == node_bit(g->primary))
		return false;
	return g->primary == this_node->self ||
	       strcmp(heartbeats_of(g->primary)->extra.release, heartbeats_own()->release) == 0;
}

/* Groups share hosts. */
static bool is_turn_taken(void)
{
	const struct group_record *g;

	for (size_t i = 0; (g = ctl_group(leader_view(), i)) != NULL; i++) {
		const struct verification *other = verification_of(g->name);

		if (other->is_periodic && job_has_turn(&other->job, clock_now_ms()))
			return true;
	}
	return false;
}

static void follow_schedule(struct verification *v, const struct group_record *g)
{
	int64_t interval_ms = policy_of_group(g->name, "verify_interval").number;
	bool is_default = policy_row(policy_name(g->name, NULL, "verify_interval"))[0] == '\0';
	bool is_serving = job_rows_check_group(g->name, NULL) == ERR_OK;

	if (interval_ms == 0 || g->is_paused || !is_serving || (v->planned_at != 0 && v->planned_at <= clock_wall_ms()))
		yield(v);
	if (job_is_running(&v->job) || !is_serving)
		return;
	if (job_is_time(&v->job, v->planned_at, clock_wall_ms())) {
		v->planned_at = 0;
		start(v, v->planned_rate, true);
		return;
	}

	if (interval_ms == 0 || !is_due(v, interval_ms) || v->planned_at != 0 || g->is_paused)
		return;
	v->job.now_ms = clock_now_ms();
	if ((is_default && !can_run_by_default(v, g)) || is_turn_taken())
		return;
	start(v, "", true);
	v->is_periodic = true;
}

void verification_tick(void)
{
	const struct group_record *g;

	for (size_t i = 0; leader_view() != NULL && (g = ctl_group(leader_view(), i)) != NULL; i++) {
		struct verification *v = verification_of(g->name);

		v->index = i;
		track_failed(v);
		follow_schedule(v, g);
		job_tick(&v->job, job_rows_now());
	}
}

/* --- for the API --- */

int verification_request(const char *group, int64_t at_ms, const char *rate, struct buf *sql, int64_t *ret_id, struct err *e)
{
	struct verification *v = verification_of(group);
	struct policy_value bytes = {0};

	if (rate[0] != '\0')
		TRY(policy_parse(policy_find(POLICY_GROUP, "verify_rate", NULL), rate, &bytes, e));
	if (strlen(rate) >= RATE_SIZE)
		return err_set(e, ERR_INVAL, "the rate must be a size, such as 50MB");
	if (at_ms != 0 && at_ms <= clock_wall_ms())
		return err_set(e, ERR_INVAL, "the scheduled time is in the past");
	if (at_ms == 0) {
		TRY(job_rows_check_group(group, e));
		yield(v);
	}
	if (job_is_running(&v->job) && !v->is_periodic)
		return err_set(e, ERR_REFUSED, "group %s is already being verified: wait, or run `mha-shell group cancel %s`",
		               group, group);
	if (at_ms == 0) {
		start(v, rate, false);
	} else {
		v->id++;
		v->planned_at = at_ms;
		STR_COPY(v->planned_rate, rate);
	}
	job_mark_unsaved(&v->row.saving);
	put(v, sql);
	*ret_id = v->id;
	return ERR_OK;
}

bool verification_cancel(const char *group, enum verification_kind kind, struct buf *sql)
{
	struct verification *v = verification_of(group);

	if (kind == VERIFICATION_PLANNED && v->planned_at != 0)
		v->planned_at = 0;
	else if (job_is_running(&v->job) && kind == (v->is_periodic ? VERIFICATION_PERIODIC : VERIFICATION_REQUESTED))
		job_end(&v->job, JOB_CANCELLED, "", job_rows_now());
	else
		return false;
	job_mark_unsaved(&v->row.saving);
	put(v, sql);
	return true;
}

bool verification_dismiss(const char *group, struct buf *sql)
{
	struct verification *v = verification_of(group);

	if (v->failed == 0)
		return false;
	v->failed = 0;
	put(v, sql);
	return true;
}

bool verification_is_requested(const char *group)
{
	const struct verification *v = verification_of(group);

	return job_is_running(&v->job) && !v->is_periodic;
}

json_t *verification_json(const char *group)
{
	const struct verification *v = verification_of(group);
	json_t *last = json_copy(v->last), *running = NULL;

	if (job_is_running(&v->job)) {
		running = progress_json(v);
		json_object_set_new(running, "table", json_string(object_text(report_of(v), "table")));
	}
	if (last != NULL)
		json_object_set_new(last, "age_s",
		                    json_integer(MAX(clock_wall_ms() - object_number(last, "ended_at"), 0) / 1000));
	return json_pack("{s:{s:o*,s:o*,s:I,s:I,s:o}}", "verify", "last", last, "running", running, "scheduled_at",
	                 (json_int_t)v->planned_at, "ok_at", (json_int_t)v->ok_at, "failed_nodes", names_json(v->failed));
}

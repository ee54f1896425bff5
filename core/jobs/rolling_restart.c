/* The table group_restart has the newest request, where earlier releases expect it. The scheduled restart is also in a row of
 * the table policy, so that it outlasts an immediate one. */
#include "core/jobs/rolling_restart.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/control/model/rolling.h"
#include "core/control/objection.h"
#include "core/jobs/group_config.h"
#include "core/jobs/job_rows.h"
#include "core/leader/commands.h"
#include "core/leader/leadership.h"
#include "core/link/codec.h"
#include "core/link/message.h"
#include "core/node/node.h"
#include "core/records/policy_rows.h"
#include "core/records/txn.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PLAN_ROW    "restart_plan"
#define SETTLE_MS   1500    /* reports from before a restart are over by then */
#define PATIENCE_MS 120000  /* for the group to be fully redundant again */
#define CATCH_UP_MS 60000   /* for a backlog to shrink; then the switchover decides */
#define ANSWER_MS   3600000 /* the commands' own limits come first */
#define CONFIG_MS   10000   /* for a server to apply the newest document; one that cannot is restarted anyway */
#define CHECK_MS    70000   /* for the next check of local data, which large databases get once a minute */
#define LOWERINGS   3       /* a crash or a failover can undo one */

#define RESTARTING_STEP 2 /* in steps[] */

struct restart {
	struct job_row row;
	struct job job; /* JOB_NONE: the newest request is the plan */
	node_set nodes, left;
	unsigned lowerings; /* stored, because the leadership follows the failover that a failed one causes */
	uint64_t replayed_kb[MAX_NODES];
	char who[NAME_SIZE];
	int64_t planned_at; /* 0: none */
	node_set planned_nodes;
	bool is_forced, is_plan_forced;

	struct rolling_step command;
	bool is_asking; /* also after the job has ended, so that the next one does not take the answer for its own */
	struct err answer;
	bool is_announced;   /* subscribers wait for the group to have a primary again */
	uint64_t prepare_id; /* the event that told them; 0: not stored yet */

	int64_t behind_ms; /* since when every replica has an apply delay; 0: one has none */
	uint32_t least_backlog;
	int64_t shrunk_ms; /* when least_backlog was seen */
};

static json_t *stored_rows;

/* --- steps --- */

static void look(size_t index, struct rolling_view *v)
{
	const struct group_record *g = ctl_group(leader_view(), index);
	int64_t now = clock_now_ms();
	unsigned i;

	*v = (struct rolling_view){.primary = g->primary,
	                           .is_healthy = g->rule == RULE_HEALTHY && g->op == OP_NONE,
	                           .is_paused = g->is_paused,
	                           .instances = g->instances};
	for (i = 0; i < this_node->config->nodes_count; i++) {
		const struct instance_report *r = ctl_instance(leader_view(), index, (int)i);
		bool is_primary = (int)i == g->primary;

		if (r == NULL || !ctl_is_online(leader_view(), (int)i, now) || r->process != DBD_PROC_RUNNING ||
		    !r->is_accepting)
			continue;
		if (is_primary ? r->role == DBD_ROLE_PRIMARY && r->is_leased : r->role == DBD_ROLE_REPLICA && r->is_receiving)
			v->ready |= node_bit((int)i);
	}
}

bool restarts_is_whole(size_t index)
{
	struct rolling_view v;

	look(index, &v);
	return rolling_is_whole(&v);
}

static void add_event(struct restart *s, bool is_warning, const char *subject, const char *text)
{
	AUTO(buf_done) struct buf event = {};

	buf_printf(&event, "group %s, rolling restart: %s%s", s->row.group, subject, text);
	job_rows_add_event(&s->row, is_warning, event.data);
}

static bool is_catching_up(const struct restart *s)
{
	return s->behind_ms != 0 && clock_now_ms() - s->shrunk_ms < CATCH_UP_MS;
}

/* A replica can lower its limits once it has replayed the primary's. A delayed one is not waited for, nor does it stream again
 * before it has replayed what it has. */
static void look_at_settings(struct restart *s, size_t index, struct rolling_view *v)
{
	const struct group_record *g = ctl_group(leader_view(), index);
	const struct instance_report *primary;

	if ((v->ready & node_bit(v->primary)) == 0)
		return;
	primary = ctl_instance(leader_view(), index, v->primary);
	v->is_lowering = primary->is_lowering && (s->nodes & node_bit(v->primary)) != 0;
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct instance_report *r = ctl_instance(leader_view(), index, node);

		if (r == NULL || !r->is_accepting || !ctl_is_online(leader_view(), node, s->job.now_ms))
			continue;
		if (r->config_version < group_configs_version(g->name) && s->job.now_ms - s->job.step_ms < CONFIG_MS)
			v->unsettled |= node_bit(node);
		if (r->role == DBD_ROLE_REPLICA && g->tags.delay[node][0] != '\0') {
			v->ready |= node_bit(node);
		} else if (r->is_lowering &&
		           (r->limits_id == 0 || (primary->limits_id != 0 && r->limits_id != primary->limits_id))) {
			uint64_t replayed_kb = r->position / 1024 - r->backlog;

			v->unsettled |= node_bit(node);
			if (r->backlog > 0 && replayed_kb > s->replayed_kb[node] + 1) { /* both numbers are rounded */
				s->replayed_kb[node] = replayed_kb;
				job_note_progress(&s->job, s->job.now_ms);
			}
		}
	}
}

/* A restart in place would empty the MEMORY tables too. */
static bool must_stay(const struct restart *s)
{
	return (objection_to_best(leader_view(), s->row.group) & ~OBJECTION_EMPTIED) != 0;
}

/* No later check would save the MEMORY tables of the first server that restarts. */
static bool awaits_check(const struct restart *s, const struct group_record *g)
{
	if (s->is_forced || s->left != s->nodes || !engine_of(g->engine)->has_memory_tables)
		return false;
	return objection_is_outdated(leader_view(), g->name, s->job.step_ms) &&
	       s->job.now_ms - s->job.step_ms < CHECK_MS;
}

static enum step_outcome choose(void *owner, struct err *e)
{
	struct restart *s = owner;
	struct rolling_view v;
	size_t index = 0;

	if (s->is_asking || s->job.now_ms - s->job.step_ms < SETTLE_MS)
		return STEP_WAITING;
	while (strcmp(ctl_group(leader_view(), index)->name, s->row.group) != 0)
		index++;
	if (awaits_check(s, ctl_group(leader_view(), index))) {
		(void)err_set(e, ERR_REFUSED, "waiting for the primary to check its MEMORY tables");
		return STEP_WAITING;
	}
	look(index, &v);
	look_at_settings(s, index, &v);
	v.is_catching_up = is_catching_up(s);
	v.must_stay = must_stay(s);
	s->command = rolling_next(s->left, &v);
	if (s->command.node != NODE_NONE && !s->is_forced && objection_check_restart(leader_view(), s->row.group, e) != ERR_OK)
		return STEP_FAILED;
	if (s->command.kind == ROLLING_PAUSED) {
		(void)err_set(e, ERR_REFUSED, "the group is paused: resume it first");
		return STEP_FAILED;
	}
	if (s->command.kind == ROLLING_LOWER && s->lowerings++ >= LOWERINGS) {
		(void)err_set(e, ERR_REFUSED,
		              "%s has not lowered its parameters, which requires a clean restart: see its server.log",
		              node_name(v.primary));
		return STEP_FAILED;
	}
	if (s->command.kind == ROLLING_LOWER) {
		s->left = s->nodes;
		add_event(s, false, node_name(v.primary), " restarts in place to lower parameters");
	}
	if (s->command.kind == ROLLING_STAY)
		add_event(s, false, node_name(v.primary), " restarts in place, because a switchover would be refused");
	if (s->command.kind != ROLLING_WAIT)
		return STEP_DONE;
	if (v.unsettled != 0)
		(void)err_set(e, ERR_REFUSED, "waiting for %s to apply or replay the change of parameters",
		              node_name(__builtin_ctz(v.unsettled)));
	else
		(void)err_set(e, ERR_REFUSED, "waiting for the group to be fully redundant again");
	return STEP_WAITING;
}

static void noticed(void *arg, const struct err *e, const char *id)
{
	struct restart *s = arg;

	if (e->code == ERR_OK && s->is_announced)
		s->prepare_id = strtoull(id, NULL, 10);
}

/* An event for subscribers, as the controller writes them in a switchover. */
static void notify(struct restart *s, enum notice notice, const char *text)
{
	const char *node = node_name(s->command.node);
	struct buf sql = {0};
	AUTO(buf_done) struct buf event = {};
	AUTO(buf_done) struct buf last = {};

	s->is_announced = notice == NOTICE_PREPARE;
	s->prepare_id = 0;
	buf_printf(&event, "group %s, rolling restart: %s %s", s->row.group, node, text);
	sql_add(&last, "UPDATE event SET kind = ?, node = ? WHERE id = (SELECT max(id) FROM event); SELECT max(id) FROM event",
	        notice_name(notice), node);
	txn_begin(&sql);
	txn_submit(&sql, s->row.group, event.data, last.data, noticed, s);
}

/* After an announced restart that did not take place. Any operation of the controller ends with such an event of its own. */
static void release_subscribers(struct restart *s)
{
	const struct group_record *g = leader_view() != NULL ? ctl_find_group(leader_view(), s->row.group) : NULL;

	if (s->is_announced && g != NULL && g->state == STATE_STEADY && g->primary == s->command.node)
		notify(s, NOTICE_PRIMARY, "remains the primary");
	s->is_announced = false;
}

/* A primary that restarts in place interrupts its clients as a switchover does, so subscribers get the same time to prepare. */
static enum step_outcome announce(void *owner, struct err *e)
{
	struct restart *s = owner;
	const struct group_record *g = ctl_find_group(leader_view(), s->row.group);
	char names[128] = "";

	if (s->job.is_first_call) {
		if (s->command.kind == ROLLING_SWITCHOVER || s->command.kind == ROLLING_DONE || s->command.node != g->primary)
			return STEP_DONE;
		notify(s, NOTICE_PREPARE, "is about to stop writes");
	}
	if (g->op != OP_NONE || s->command.node != g->primary) { /* that operation's end releases the subscribers */
		s->is_announced = false;
		return STEP_REPEAT;
	}
	if (s->prepare_id != 0)
		ctl_unprepared(leader_view(), s->prepare_id, names, sizeof names);
	if (s->prepare_id != 0 && names[0] == '\0')
		return STEP_DONE;
	if (s->job.now_ms - s->job.step_ms < g->prepare_limit_ms) {
		if (names[0] != '\0')
			(void)err_set(e, ERR_REFUSED, "waiting for %s to acknowledge the restart", names);
		return STEP_WAITING;
	}
	if (names[0] != '\0' && g->prepare_limit_ms != 0)
		add_event(s, true, names, " did not acknowledge the restart in time");
	return STEP_DONE;
}

/* The progress is stored immediately, because the leadership follows a switchover. */
static void answered(void *arg, const struct err *e, const char *node)
{
	struct restart *s = arg;

	(void)node;
	if (!s->is_asking)
		return;
	s->is_asking = false;
	s->answer = *e;
	if (e->code == ERR_OK) /* the controller restarts the primary, and releases the subscribers */
		s->is_announced = false;
	release_subscribers(s);
	if (e->code != ERR_OK || !job_is_running(&s->job) || s->job.step != RESTARTING_STEP)
		return;
	s->left &= ~node_bit(s->command.node);
	add_event(s, false, node_name(s->command.node), " was restarted");
	job_rows_tick();
}

static void switched_over(void *arg, const struct action *reply, const char *lost, int64_t took_ms)
{
	struct err e = ERR_INIT;

	(void)took_ms;
	if (lost != NULL)
		(void)err_set(&e, ERR_NOQUORUM, "%s", lost);
	else if (reply->code != ERR_OK)
		(void)err_set(&e, ERR_REFUSED, "%s", reply->text);
	answered(arg, &e, NULL);
}

static bool send_command(struct restart *s)
{
	bool is_primary = s->command.node == ctl_find_group(leader_view(), s->row.group)->primary;
	struct event e = {.type = EVENT_COMMAND, .now_ms = clock_now_ms()};

	s->is_asking = true;
	if (s->command.kind != ROLLING_SWITCHOVER)
		return group_configs_restart(s->row.group, s->command.node, is_primary,
		                             is_primary && s->command.kind != ROLLING_RESTART, answered, s);
	e.u.command.kind = COMMAND_SWITCHOVER;
	e.u.command.target = NODE_NONE;
	e.u.command.is_forced = s->is_forced && objection_to_best(leader_view(), s->row.group) == OBJECTION_EMPTIED;
	str_copy(e.u.command.group, sizeof e.u.command.group, s->row.group);
	return commands_give(&e, switched_over, s);
}

static enum step_outcome restart_one(void *owner, struct err *e)
{
	struct restart *s = owner;

	if (s->command.kind == ROLLING_DONE)
		return STEP_DONE;
	if (s->job.is_first_call && !send_command(s))
		answered(s, &(struct err){ERR_REFUSED, "too many requests are in progress"}, NULL);
	if (s->is_asking)
		return STEP_WAITING;
	/* The controller drops its requests when it reads its records again. A second restart does no harm. */
	if (s->answer.code == ERR_OK || s->answer.code == ERR_NOQUORUM)
		return STEP_REPEAT;
	if (s->command.kind == ROLLING_LOWER && s->lowerings < LOWERINGS) /* the primary may have crashed */
		return STEP_REPEAT;
	if (s->command.kind == ROLLING_SWITCHOVER && is_catching_up(s)) /* a delay takes time to show */
		return STEP_REPEAT;
	if (s->command.kind == ROLLING_SWITCHOVER && must_stay(s)) /* the switchover's own check has found something */
		return STEP_REPEAT;
	(void)err_set(e, ERR_REFUSED, "%s: %s", node_name(s->command.node), s->answer.text);
	return STEP_FAILED;
}

static enum step_outcome check(void *owner, struct err *e)
{
	const struct restart *s = owner;

	return job_rows_check_group(s->row.group, e) == ERR_OK ? STEP_DONE : STEP_FAILED;
}

static const char *result_text(const struct job_record *r)
{
	return r->result == JOB_FAILED ? r->error : job_result_name(r->result);
}

static void ended(void *owner)
{
	struct restart *s = owner;
	bool is_ok = s->job.record.result == JOB_OK;

	if (!s->is_asking)
		release_subscribers(s);
	s->lowerings = 0;
	memset(s->replayed_kb, 0, sizeof s->replayed_kb);
	add_event(s, !is_ok, "", is_ok ? "done" : result_text(&s->job.record));
}

static const struct job_step steps[] = {{choose, "waiting", PATIENCE_MS, 0},
                                        {announce, "announcing", PATIENCE_MS, 0},
                                        {restart_one, "restarting", ANSWER_MS, 0},
                                        {0}};
static const struct job_type restart_job = {.steps = steps, .check = check, .end = ended};

/* --- rows --- */

static json_t *to_json(const struct restart *s)
{
	bool is_plan = s->job.record.result == JOB_NONE;
	char names[MAX_NODES * NAME_SIZE];
	const char *text = is_plan ? "planned" : s->job.waiting.text;

	codec_set_format(this_node->config, s->left, names, sizeof names);
	return json_pack("{s:I,s:s,s:o,s:o}", "started_at", (json_int_t)s->job.record.started_at, "left", names, "result",
	                 api_text(result_text(&s->job.record)), "text", api_text(text));
}

static void put(const void *state, struct buf *sql)
{
	const struct restart *s = state;
	char names[MAX_NODES * NAME_SIZE], current[MAX_NODES * NAME_SIZE];
	json_auto_t *row = to_json(s);

	sql_add(sql,
	        "INSERT OR REPLACE INTO group_restart (group_name, started_at, who, nodes, result) VALUES (?, ?, ?, ?, ?);",
	        s->row.group, s->job.record.started_at, s->who, object_text(row, "left"), object_text(row, "result"));
	policy_put(sql, policy_name(s->row.group, NULL, PLAN_ROW),
	           "{\"beside\":%lld,\"at\":%lld,\"nodes\":\"%s\",\"current\":\"%s\",\"lowerings\":%u,"
	           "\"forced\":%d,\"plan_forced\":%d}",
	           (long long)s->job.record.started_at, (long long)s->planned_at,
	           codec_set_format(this_node->config, s->planned_nodes, names, sizeof names),
	           codec_set_format(this_node->config, s->nodes, current, sizeof current), s->lowerings, s->is_forced,
	           s->is_plan_forced);
}

static void load(void *state)
{
	struct restart *s = state;
	const json_t *row = object_find(stored_rows, "group", s->row.group);
	json_auto_t *plan = json_loads(policy_row(policy_name(s->row.group, NULL, PLAN_ROW)), 0, NULL);
	const char *result = object_text(row, "result");
	int64_t at = object_number(row, "started_at");
	bool is_plan = at > clock_wall_ms();

	s->job = (struct job){.owner = s, .saving = &s->row.saving};
	s->lowerings = 0;
	s->is_forced = s->is_plan_forced = false;
	if (row == NULL || !codec_set_parse(this_node->config, object_text(row, "nodes"), &s->left))
		return;
	str_copy(s->who, sizeof s->who, object_text(row, "who"));
	s->job.record.started_at = at;
	if (object_number(plan, "beside") != at || !codec_set_parse(this_node->config, object_text(plan, "current"), &s->nodes))
		s->nodes = 0;
	s->nodes |= s->left;
	if (object_number(plan, "beside") == at) { /* else an earlier release has written the table */
		is_plan = object_number(plan, "at") == at;
		s->is_forced = object_number(plan, "forced") != 0;
		s->is_plan_forced = object_number(plan, "plan_forced") != 0;
		if (!is_plan && codec_set_parse(this_node->config, object_text(plan, "nodes"), &s->planned_nodes))
			s->planned_at = object_number(plan, "at");
	}
	if (result[0] != '\0') {
		s->job.record.result = strcmp(result, "ok") == 0 ? JOB_OK : JOB_FAILED;
		str_copy(s->job.record.error, sizeof s->job.record.error, result);
	} else if (is_plan) {
		s->planned_at = at;
		s->planned_nodes = s->left;
	} else {
		s->lowerings = (unsigned)object_number(plan, "lowerings");
		job_resume(&s->job, &restart_job, false, job_rows_now());
	}
}

static struct restart *restart_of(const char *group)
{
	static const struct job_row_type type = {.size = sizeof(struct restart), .load = load, .put = put};

	return job_rows_find(&type, group);
}

void restarts_begin(const json_t *records)
{
	json_decref(stored_rows);
	stored_rows = json_incref(json_object_get(records, "rolling"));
}

/* A restarted replica has to apply what was written while it was away. */
static void note_backlog(struct restart *s, size_t index)
{
	uint32_t least = UINT32_MAX;
	int64_t now = clock_now_ms();

	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct instance_report *r = ctl_instance(leader_view(), index, node);

		if (r == NULL || r->role != DBD_ROLE_REPLICA)
			continue;
		if (r->apply_delay_s == 0) {
			s->behind_ms = 0;
			return;
		}
		if (r->backlog < least)
			least = r->backlog;
	}
	if (!restarts_is_whole(index))
		return;
	if (s->behind_ms == 0)
		s->behind_ms = now;
	/* The backlog first grows, while the replica receives what it has missed. */
	if (now - s->behind_ms < CATCH_UP_MS || least < s->least_backlog) {
		s->least_backlog = least;
		s->shrunk_ms = now;
		job_note_progress(&s->job, now);
	}
}

static void note_progress(struct restart *s, size_t index)
{
	note_backlog(s, index);
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		if (!ctl_is_progressing(leader_view(), index, node))
			continue;
		job_note_progress(&s->job, clock_now_ms());
		if (node == s->command.node)
			group_configs_extend_restart(s);
	}
}

void restarts_tick(void)
{
	const struct group_record *g;

	for (size_t i = 0; leader_view() != NULL && (g = ctl_group(leader_view(), i)) != NULL; i++) {
		struct restart *s = restart_of(g->name);

		if (job_is_time(&s->job, s->planned_at, clock_wall_ms()) && job_rows_check_group(g->name, NULL) == ERR_OK) {
			job_start(&s->job, &restart_job, 0, true, job_rows_now());
			s->job.record.started_at = s->planned_at; /* by which clients recognize it */
			s->nodes = s->left = s->planned_nodes;
			s->is_forced = s->is_plan_forced;
			s->planned_at = 0;
		}
		if (job_is_running(&s->job))
			note_progress(s, i);
		job_tick(&s->job, job_rows_now());
	}
}

/* --- for the API --- */

bool restarts_is_running(const char *group)
{
	return job_is_running(&restart_of(group)->job);
}

int64_t restarts_planned_ms(const char *group)
{
	return restart_of(group)->planned_at;
}

int64_t restarts_add(const char *group, int64_t at, node_set nodes, bool is_forced, const char *who, struct buf *sql)
{
	struct restart *s = restart_of(group);

	str_copy(s->who, sizeof s->who, who);
	s->nodes = s->left = nodes;
	s->is_forced = is_forced;
	if (at == 0) {
		job_start(&s->job, &restart_job, 0, false, job_rows_now());
	} else {
		s->job.record = (struct job_record){.started_at = at};
		s->planned_at = at;
		s->planned_nodes = nodes;
		s->is_plan_forced = is_forced;
	}
	job_mark_unsaved(&s->row.saving);
	put(s, sql);
	return s->job.record.started_at;
}

void restarts_cancel(const char *group, struct buf *sql)
{
	struct restart *s = restart_of(group);

	if (s->planned_at == 0)
		job_end(&s->job, JOB_CANCELLED, "", job_rows_now());
	else if (s->job.record.result == JOB_NONE)
		s->job.record.result = JOB_CANCELLED;
	s->planned_at = 0;
	job_mark_unsaved(&s->row.saving);
	put(s, sql);
}

json_t *restarts_json(const char *group)
{
	const struct restart *s = restart_of(group);

	return s->job.record.started_at != 0 ? to_json(s) : json_null();
}

#include "core/backup/repo_restore.h"

#include "core/backup/repo_config.h"
#include "core/backup/repo_logs.h"
#include "core/backup/repo_steps.h"
#include "core/backup/repo_ticket.h"
#include "core/backup/repo_worker.h"
#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#define RECORD_MS    60000 /* for the first logs after a restore */
#define RANGES_SHOWN 3

static int find_history(const struct repo_subject *s, int64_t at, json_int_t *ret, struct err *e)
{
	const json_t *ranges = json_object_get(s->summary, "ranges");
	size_t count = json_array_size(ranges);
	struct buf text = {0};
	char from[32], to[32];
	int rc;

	for (size_t i = count; i-- > 0;) {
		const json_t *range = json_array_get(ranges, i);

		if (at >= object_number(range, "from") && at <= object_number(range, "to")) {
			*ret = object_number(range, "history");
			return ERR_OK;
		}
	}
	if (count == 0)
		return err_set(e, ERR_REFUSED, "group %s has no backup yet", s->name);
	for (size_t i = count > RANGES_SHOWN ? count - RANGES_SHOWN : 0; i < count; i++)
		buf_printf(&text, "%sfrom %s to %s", text.len > 0 ? ", " : "",
		           clock_format_wall(object_number(json_array_get(ranges, i), "from"), from),
		           clock_format_wall(object_number(json_array_get(ranges, i), "to"), to));
	if (count > RANGES_SHOWN)
		buf_printf(&text, ", and %zu earlier: see `backup list`", count - RANGES_SHOWN);
	rc = err_set(e, ERR_REFUSED, "%s is outside the restorable range of group %s: %s", clock_format_wall(at, from), s->name,
	             text.data);
	buf_done(&text);
	return rc;
}

int repo_restore_check(const struct repo_subject *source, json_t *target, struct err *e)
{
	const json_t *time = json_object_get(target, "time"), *range = repo_logs_range(source);
	bool is_undo = json_is_true(json_object_get(target, "undo"));
	bool is_known = json_is_integer(time) || is_undo || object_text(target, "backup")[0] != '\0' ||
	                object_text(target, "position")[0] != '\0';
	bool has_base = object_text(target, "base")[0] != '\0' && json_object_get(target, "backup") == NULL;
	json_int_t history;
	char text[32];

	if (!json_is_object(target) || json_object_size(target) != (size_t)is_known + has_base ||
	    json_dumpb(target, NULL, 0, 0) > 4096)
		return err_set(e, ERR_INVAL,
		               "\"target\" must be {} for the latest state, or have one of \"time\" (ms since 1970), "
		               "\"backup\", \"position\" and \"undo\"");
	if (repo_require_upgrade(e) != ERR_OK)
		return ERR_REFUSED;
	if (is_undo && source->state.undo == REPO_NO_HISTORY)
		return err_set(e, ERR_REFUSED, "group %s has no restore to undo", source->name);
	if (json_integer_value(time) > clock_wall_ms() &&
	    find_history(source, json_integer_value(time), &history, NULL) != ERR_OK)
		return err_set(e, ERR_REFUSED, "the time is in the future: the leader's clock shows %s",
		               clock_format_wall(clock_wall_ms(), text));
	if (time == NULL || source->summary == NULL || (range != NULL && json_integer_value(time) > object_number(range, "to")))
		return ERR_OK;
	return find_history(source, json_integer_value(time), &history, e);
}

/* Why the repository may lack the source's latest logs; NULL: it has them. */
static const char *find_lag(const struct repo_subject *s, const struct repo_subject *source)
{
	if (s->salvaged != 0)
		return s->has_all_logs ? NULL : "no node that is known to have every commit could supply its logs";
	if (source->answered >= s->request)
		return source->round_error.code != ERR_OK ? source->round_error.text : NULL;
	if (repo_logs_can_answer(source))
		return "the repository is slow or not responding";
	return "the group has no primary to ship its latest logs";
}

static int check_abandoned(const struct repo_subject *source, struct err *e)
{
	const json_t *ranges = json_object_get(source->summary, "ranges");

	for (size_t i = json_array_size(ranges); i-- > 0;) {
		const json_t *range = json_array_get(ranges, i);
		long long to = object_number(range, "to");

		if (object_number(range, "history") == repo_ticket_abandoned(source))
			return err_set(e, ERR_REFUSED,
			               "group %s was created again from other data than its last primary's, so it has two "
			               "latest "
			               "states: give --time @%lld.%03lld for the one before that, or a time from `backup list`",
			               source->name, to / 1000, to % 1000);
	}
	return ERR_OK;
}

static int resolve_latest(struct repo_subject *s, const struct repo_subject *source, json_t **ret, struct err *e)
{
	bool is_backed_up = repo_is_on() && ctl_find_group(leader_view(), source->name) != NULL;
	const char *lag = is_backed_up ? find_lag(s, source) : NULL;

	if (lag != NULL && repo_logs_can_answer(source))
		return err_set(e, ERR_REFUSED, "the latest logs are not in the repository (%s): fix that, or give --time", lag);
	if (is_backed_up && repo_logs_needs_base(source))
		return err_set(e, ERR_REFUSED,
		               "the latest state of group %s has no base backup yet: run `mha-shell backup create`, or give "
		               "--time",
		               source->name);
	if (check_abandoned(source, e) != ERR_OK)
		return ERR_REFUSED;
	if (source != s && strcmp(object_text(repo_settings(), "mode"), "stopped") == 0)
		repo_steps_warn(s, "backups are off, so commits since they stopped were not restored");
	if (lag != NULL)
		repo_steps_warn(s, "the group had no primary, so it may have had later commits that were not restored");
	/* The repository may not know yet that a restore has replaced its newest data. */
	if (source->state.origin != NULL && repo_logs_range(source) == NULL)
		*ret = json_copy(source->state.origin);
	else
		*ret = json_object();
	return ERR_OK;
}

static bool is_latest(const json_t *target)
{
	return json_object_size(target) == (json_object_get(target, "base") != NULL ? 1 : 0);
}

/* *ret is the target for the worker; returned: json_decref. */
static int resolve(struct repo_subject *s, const struct repo_subject *source, json_t **ret, struct err *e)
{
	const struct group_record *g = ctl_find_group(leader_view(), source->name);
	json_t *target = s->state.details.target, *time = json_object_get(target, "time");
	json_int_t history = source->state.undo;

	if (is_latest(target))
		return resolve_latest(s, source, ret, e);
	if (time != NULL && find_history(source, json_integer_value(time), &history, e) != ERR_OK) {
		if (find_lag(s, source) != NULL)
			return err_wrap(e, "%s", find_lag(s, source));
		return ERR_REFUSED;
	}
	if (time != NULL)
		*ret = json_pack("{s:O,s:I}", "time", time, "history", history);
	else if (json_object_get(target, "undo") == NULL)
		*ret = json_incref(target);
	else if (g != NULL && !group_has_served(g) && json_object_get(source->state.origin, "final") != NULL)
		*ret = json_copy(source->state.origin); /* an undo that did not come up is repeated, not undone */
	else
		*ret = json_pack("{s:b,s:I}", "final", true, "history", history);
	return ERR_OK;
}

void repo_restore_put_new(struct buf *sql, const char *group, const json_t *restore)
{
	struct repo_state state = {0};

	repo_state_read(NULL, &state);
	state.id = 1;
	state.job.record = (struct job_record){.id = 1, .started_at = clock_wall_ms(), .result = JOB_RUNNING};
	state.details = (struct repo_details){.kind = REPO_RESTORE, .target = json_object_get(restore, "target")};
	str_copy(state.details.source, sizeof state.details.source, object_text(restore, "source"));
	repo_put_state(sql, group, &state);
}

/* --- steps --- */

/* An earlier release may have left the job. */
static enum step_outcome await_upgrade(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	job_note_progress(&s->state.job, clock_now_ms());
	return repo_require_upgrade(e) == ERR_OK ? STEP_DONE : STEP_WAITING;
}

enum step_outcome repo_restore_choose(void *owner, struct err *e)
{
	struct repo_state *state = &((struct repo_subject *)owner)->state;
	enum step_outcome outcome = restore_job_choose(&state->restore, &state->job, leader_view(), e);

	if (state->restore.copy != 0)
		state->staged |= node_bit(state->restore.node);
	return outcome;
}

/* An undo skips data that never served, and the result of a restore that this one only repeats. */
static int64_t next_undo(const struct repo_subject *s, const struct group_record *g, const json_t *target)
{
	bool is_same = !is_latest(target) && json_equal(target, s->state.origin);
	bool is_recent = !job_has_passed(s->state.origin_at, REPO_REPEAT_MS, clock_wall_ms());

	if (!group_has_served(g) || (is_same && (is_recent || repo_logs_range(s) == NULL)))
		return s->state.undo;
	return (int64_t)g->history;
}

/* Whether the node's own logs will end with the last acknowledged commit, as an undo promises. A replica of MariaDB or MySQL
 * logs only what it has applied. */
static bool has_last_logs(const struct group_record *g, int node)
{
	if (node == g->primary)
		return true;
	return g->is_sync && (g->sync_set & node_bit(node)) != 0 && node_set_count(g->sync_set) <= MAX(g->sync_need, 1) &&
	       !config_counts_transactions(g->engine);
}

/* Without a primary, each node ships the logs on its disk that continue the repository's. Those that are known to be in the
 * group's history come first. */
static enum step_outcome salvage_logs(void *owner, struct err *e)
{
	struct repo_subject *s = owner, *source = repo_subject(repo_source(s));
	const struct group_record *g = ctl_find_group(leader_view(), source->name);
	node_set nodes = repo_nodes(source->name) & ~s->salvaged;

	(void)e;
	job_note_progress(&s->state.job, repo_run_progress_ms(&source->logs));
	if (source->salvage != 0 && source->answered < source->requests)
		return STEP_WAITING;
	if (source->salvage != 0 && g != NULL && source->round_error.code == ERR_OK)
		s->has_all_logs |= has_last_logs(g, __builtin_ctz(source->salvage));
	source->salvage = 0;
	if (g == NULL || nodes == 0 || !group_has_served(g) || repo_logs_can_answer(source))
		return STEP_DONE;
	if ((nodes & node_bit(g->primary)) != 0)
		nodes = node_bit(g->primary);
	else if ((nodes & g->sync_set) != 0)
		nodes &= g->sync_set;
	source->salvage = node_bit(__builtin_ctz(nodes));
	s->salvaged |= source->salvage;
	s->request = repo_logs_request(source);
	return STEP_WAITING;
}

static uint64_t position_hash(const struct repo_subject *s)
{
	const char *position = object_text(json_object_get(s->summary, "cursor"), "position");

	return str_hash(position, strlen(position));
}

static void set_target(json_t **target, json_t *value)
{
	json_incref(value);
	json_decref(*target);
	*target = value;
}

static enum step_outcome stage(void *owner, struct err *e)
{
	struct repo_subject *s = owner, *source = repo_subject(repo_source(s));
	const struct group_record *g = ctl_find_group(leader_view(), s->name);
	json_t *target = NULL, *order;

	if (s->run.task != NULL) {
		repo_worker_store(s);
		set_target(&s->copy_settings, json_object_get(s->run.task->report, "settings"));
		target = json_object_get(s->run.task->report, "origin");
		if (source == s && target != NULL) /* the worker has resolved "latest" to an earlier restore's target */
			set_target(&s->state.staged_target, target);
		return repo_steps_follow(s, e);
	}
	if (job_is_running(&source->chore))
		job_end(&source->chore, JOB_CANCELLED, "", job_rows_now());
	if (resolve(s, source, &target, e) != ERR_OK)
		return STEP_FAILED;
	json_object_set(target, "base", json_object_get(s->state.details.target, "base"));
	s->staged_position = position_hash(s);
	s->is_without_primary = !repo_logs_is_serving(s);
	s->state.staged_undo = next_undo(s, g, target);
	set_target(&s->state.staged_target, source == s ? target : NULL);
	order = repo_steps_start(s, "restore", node_bit(s->state.restore.node));
	json_object_update_new(order, json_pack("{s:o,s:I,s:b}", "target", target, "copy_id", (json_int_t)s->state.restore.copy,
	                                        "copy", source != s || group_awaits_restore(g)));
	if (!repo_is_on() && source == s && group_has_served(g))
		repo_steps_warn(s, "backups are off, so --undo is not possible, and commits since they stopped are only in the "
		                   "data that was set aside");
	else if (source == s && has_last_logs(g, s->state.restore.node))
		json_object_set(order, "cursor", json_object_get(s->summary, "cursor"));
	else if (source == s && group_has_served(g))
		repo_steps_warn(s, "--undo is not possible, because this node may lack the last commits of the replaced data");
	return STEP_WAITING;
}

static enum step_outcome store_copy(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	struct repo_state *state = &s->state;

	(void)e;
	if (state->job.is_first_call && is_latest(state->details.target) && repo_logs_is_serving(s) &&
	    s->staged_position != position_hash(s))
		repo_steps_warn(s, "what was committed during the restore is not in the result: stop the clients, and use "
		                   "--undo to get it back");
	return restore_job_store(&state->restore, &state->job);
}

enum step_outcome repo_restore_switch(void *owner, struct err *e)
{
	struct repo_state *state = &((struct repo_subject *)owner)->state;
	enum step_outcome outcome = restore_job_switch(&state->restore, &state->job, leader_view(), e);

	if (state->restore.is_switched && !state->details.is_switched) {
		state->details.is_switched = true;
		state->undo = state->staged_undo;
		set_target(&state->origin, state->staged_target);
		state->origin_at = clock_wall_ms();
	}
	return outcome;
}

/* Until the restored primary has shipped its first logs, a rebuild would bring the replaced data back. */
static enum step_outcome await_first_logs(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	struct job *j = &s->state.job;
	bool has_round =
	        s->round_epoch == ctl_find_group(leader_view(), s->name)->epoch && s->round_ms != 0 && s->logs.task == NULL;

	if (!repo_is_on() || !repo_logs_is_initialized(s) || (has_round && s->round_error.code == ERR_OK))
		return STEP_DONE;
	if (!has_round && j->now_ms - j->step_ms < RECORD_MS && job_rows_check_group(s->name, e) == ERR_OK)
		return STEP_WAITING;
	repo_steps_warn(s, "the repository has not recorded this restore yet, so a rebuild would undo it");
	return STEP_DONE;
}

/* The last round of shipping leaves little that an undo has to wait for (drivers/backup/tail.h). */
const struct job_step repo_restore_steps[] = {
        {await_upgrade, "waiting", 0, 0},
        {repo_steps_await_quiet, "waiting", REPO_WAIT_MS, STEP_OPTIONAL},
        {repo_config_copy, "preparing", REPO_WAIT_MS, 0},
        {repo_steps_try_to_ship, "shipping", REPO_WAIT_MS, STEP_OPTIONAL},
        {salvage_logs, "shipping", 0, 0},
        {repo_steps_list, "listing", 0, 0},
        {repo_steps_protect, "copying", 0, STEP_OPTIONAL},
        {repo_steps_confirm_protection, "shipping", REPO_WAIT_MS, STEP_OPTIONAL},
        {repo_restore_choose, "preparing", REPO_WAIT_MS, 0},
        {stage, "restoring", 0, 0},
        {repo_config_extend, "restoring", REPO_WAIT_MS, 0},
        {repo_steps_try_to_ship, "shipping", REPO_WAIT_MS, STEP_OPTIONAL},
        {store_copy, "switching", JOB_SAVE_MS, 0},
        {repo_restore_switch, "switching", RESTORE_SWITCH_MS, STEP_CHECKPOINT},
        {await_first_logs, "switching", REPO_WAIT_MS, STEP_OPTIONAL},
        {0},
};

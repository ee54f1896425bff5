#include "core/jobs/data/group_restore.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "core/jobs/data/replaced.h"
#include "core/jobs/data/repo_logs.h"
#include "core/jobs/data/repo_steps.h"
#include "core/jobs/data/repo_ticket.h"
#include "core/jobs/data/repo_worker.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#define RECORD_MS    60000 /* for the first logs after a restore */
#define RANGES_SHOWN 3

static int find_history(const struct repo_subject *s, int64_t at, int64_t *ret, struct err *e)
{
	const struct backup_range *ranges = repo_summary(s)->ranges;
	size_t count = repo_summary(s)->range_count;
	AUTO(buf_done) struct buf text = {};
	char from[32], to[32];

	for (size_t i = count; i-- > 0;) {
		if (at >= ranges[i].from_ms && at <= ranges[i].to_ms) {
			*ret = ranges[i].history;
			return ERR_OK;
		}
	}
	if (count == 0)
		return err_set(e, ERR_REFUSED, "group %s has no backup yet", s->name);
	for (size_t i = count > RANGES_SHOWN ? count - RANGES_SHOWN : 0; i < count; i++)
		buf_printf(&text, "%sfrom %s to %s", text.len > 0 ? ", " : "", clock_format_wall(ranges[i].from_ms, from),
		           clock_format_wall(ranges[i].to_ms, to));
	if (count > RANGES_SHOWN)
		buf_printf(&text, ", and %zu earlier: see `backup list`", count - RANGES_SHOWN);
	return err_set(e, ERR_REFUSED, "%s is outside the restorable range of group %s: %s", clock_format_wall(at, from),
	               s->name, text.data);
}

static int check_without_backups(const struct repo_subject *s, const struct backup_target *target, struct err *e)
{
	if (replaced_of(s, target) != NULL)
		return ERR_OK;
	if (replaced_of(s, &(struct backup_target){.is_undo = true}) != NULL)
		return err_set(e, ERR_REFUSED, "backups are not set up, so only --undo is possible");
	return err_set(e, ERR_REFUSED, "backups are not set up: run `mha-shell backup init REPOSITORY`");
}

/* Promise 2. remedy: what would avoid the loss. */
static int refuse_loss(const char *loss, const char *remedy, struct err *e)
{
	return err_set(e, ERR_REFUSED, "%s: %s, or accept the loss with --force", loss, remedy);
}

/* Why the latest state in the repository is not known to be the group's, whatever its nodes ship now; NULL: it is. A cluster
 * that is being rebuilt has nothing but the repository. */
static const char *find_lasting_loss(const struct repo_subject *source)
{
	const struct group_record *g = repo_group(source);

	if (g != NULL && !group_awaits_restore(g))
		return repo_is_on(source->context) ? NULL : "backups are off, so the repository lacks the commits since then";
	if (source->tickets.is_sealed || source->context->settings.mode == REPO_READ_ONLY)
		return NULL;
	return "the last logs of the removed group are not known to be in the repository, so it may lack commits";
}

int group_restore_check(const struct repo_subject *source, const struct repo_details *details, struct err *e)
{
	const struct backup_target *target = details->target;
	const struct backup_range *range = repo_logs_range(source);
	int64_t history;
	char text[32];

	if (source->context->settings.mode == REPO_NOT_SET_UP)
		return check_without_backups(source, target, e);
	if (target->is_undo && source->state.undo == REPO_NO_HISTORY)
		return err_set(e, ERR_REFUSED, "group %s has no restore to undo", source->name);
	if (backup_target_is_latest(target) && !details->is_forced && find_lasting_loss(source) != NULL)
		return refuse_loss(find_lasting_loss(source), "give a --time from `backup list`", e);
	if (!target->has_time)
		return ERR_OK;
	if (target->time_ms > repo_wall_ms(source) && find_history(source, target->time_ms, &history, NULL) != ERR_OK)
		return err_set(e, ERR_REFUSED, "the time is in the future: the leader's clock shows %s",
		               clock_format_wall(repo_wall_ms(source), text));
	if (source->summary == NULL || (range != NULL && target->time_ms > range->to_ms))
		return ERR_OK;
	return find_history(source, target->time_ms, &history, e);
}

/* Why the repository may lack the source's latest logs; NULL: it has them. */
static const char *find_lag(const struct repo_subject *s, const struct repo_subject *source)
{
	if (s->restore.salvaged != 0)
		return s->restore.has_all_logs ? NULL : "no node that is known to have every commit could supply its logs";
	if (source->shipping.answered >= s->attempt.request && source->shipping.error.code != ERR_OK)
		return source->shipping.error.text;
	if (source->shipping.answered >= s->attempt.request && repo_logs_can_answer(source))
		return source->shipping.is_partial ? "the end of the primary's logs could not be read" : NULL;
	if (repo_logs_can_answer(source))
		return "the repository is slow or not responding";
	return "the group has no primary to ship its latest logs";
}

static int check_abandoned(const struct repo_subject *source, struct err *e)
{
	const struct backup_range *range = backup_summary_range(source->summary, repo_ticket_abandoned(source));

	if (range == NULL)
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "group %s was created again from other data than its last primary's, so it has two latest "
	               "states: give --time @%lld.%03lld for the one before that, or a time from `backup list`",
	               source->name, (long long)range->to_ms / 1000, (long long)range->to_ms % 1000);
}

/* False if the group's present data is known to have taken no write. */
static bool may_have_commits(const struct repo_subject *source)
{
	const struct group_record *g = repo_group(source);
	const struct instance_report *primary = repo_primary(source);

	if (g == NULL || group_awaits_restore(g))
		return false;
	return group_has_served(g) || primary == NULL || primary->promoted_epoch >= g->epoch;
}

/* Fails unless the restore is forced. Its result then has the loss as a warning. */
static int accept_loss(struct repo_subject *s, const char *loss, const char *remedy, struct err *e)
{
	if (!s->state.details.is_forced)
		return refuse_loss(loss, remedy, e);
	repo_steps_warn(s, loss);
	return ERR_OK;
}

/* For a target after end_ms, up to which the repository is known to have every commit; 0: unknown. */
static int accept_lag(struct repo_subject *s, const struct repo_subject *source, const char *lag, int64_t end_ms, struct err *e)
{
	const char *remedy = "bring the primary's host back, give an earlier --time";
	char since[48] = "", time[32], loss[400];

	if (end_ms != 0)
		snprintf(since, sizeof since, " after %s", clock_format_wall(end_ms, time));
	snprintf(loss, sizeof loss, "commits%s may be missing, because the latest logs are not in the repository (%.250s)",
	         since, lag);
	if (repo_logs_can_answer(source))
		remedy = "fix that, give an earlier --time";
	return accept_loss(s, loss, remedy, e);
}

static int64_t find_shipped_ms(const struct repo_subject *source)
{
	const struct backup_range *range = repo_logs_range(source);

	if (range == NULL)
		return 0;
	return range->salvaged_ms != 0 ? range->salvaged_ms : range->to_ms;
}

static int resolve_latest(struct repo_subject *s, const struct repo_subject *source, struct backup_target *ret, struct err *e)
{
	bool is_backed_up = repo_is_on(s->context) && repo_group(source) != NULL;
	const char *lag = is_backed_up ? find_lag(s, source) : NULL, *loss = find_lasting_loss(source);

	if (is_backed_up && repo_logs_needs_base(source))
		return err_set(e, ERR_REFUSED,
		               "the latest state of group %s has no base backup yet: run `mha-shell backup create`, or give "
		               "--time",
		               source->name);
	TRY(check_abandoned(source, e));
	if (loss != NULL)
		TRY(accept_loss(s, loss, "give a --time from `backup list`", e));
	if (lag != NULL && may_have_commits(source))
		TRY(accept_lag(s, source, lag, find_shipped_ms(source), e));
	/* The repository may not know yet that a restore has replaced its newest data. */
	if (source->state.origin != NULL && repo_logs_range(source) == NULL)
		*ret = *source->state.origin;
	return ERR_OK;
}

static struct backup_target end_of_history(int64_t history)
{
	return (struct backup_target){.is_final = true, .has_history = true, .history = history};
}

/* Logs that were read without a primary extend the range to that moment, although the primary may have had more. */
static int check_salvaged(struct repo_subject *s, const struct repo_subject *source, const struct backup_target *target,
                          struct err *e)
{
	const struct backup_range *range = backup_summary_range(source->summary, target->history);

	if (range == NULL || range->salvaged_ms == 0 || target->time_ms <= range->salvaged_ms)
		return ERR_OK;
	if (range == repo_logs_range(source) && find_lag(s, source) == NULL)
		return ERR_OK;
	return accept_lag(s, source, "the group had lost its primary", range->salvaged_ms, e);
}

/* *ret is the target for the worker; it borrows from the subjects. */
static int resolve(struct repo_subject *s, const struct repo_subject *source, struct backup_target *ret, struct err *e)
{
	if (s->context->settings.mode == REPO_NOT_SET_UP)
		return err_set(e, ERR_REFUSED, "backups are not set up");
	*ret = *s->state.details.target;
	if (backup_target_is_latest(ret))
		return resolve_latest(s, source, ret, e);
	if (ret->has_time && find_history(source, ret->time_ms, &ret->history, e) != ERR_OK) {
		if (find_lag(s, source) != NULL)
			return err_wrap(e, "%s", find_lag(s, source));
		return ERR_REFUSED;
	}
	if (ret->has_time)
		TRY(check_salvaged(s, source, ret, e));
	ret->has_history = ret->has_time;
	if (ret->is_undo)
		*ret = end_of_history(replaced_undo_history(source));
	return ERR_OK;
}

/* --- steps --- */

static enum step_outcome copy_config(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	return s->context->effects->copy_config(s, e);
}

enum step_outcome group_restore_choose(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	struct repo_state *state = &s->state;
	enum step_outcome outcome = restore_job_choose(&state->restore, &state->job, s->context->view, e);

	if (state->restore.copy != 0)
		state->staged |= node_bit(state->restore.node);
	return outcome;
}

static enum step_outcome choose_source(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	struct restore_job *r = &s->state.restore;

	if (s->state.job.is_first_call || r->copy == 0) {
		r->node = replaced_choose(s);
		r->origin = r->node != NODE_NONE ? COPY_KEPT : COPY_RESTORED;
		s->state.details.kept_on[0] = '\0';
	}
	return group_restore_choose(s, e);
}

/* A return to kept data ships logs only so that the present data stays restorable. */
static enum step_outcome ship(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (!replaced_needs_repository(s) && !(repo_is_on(s->context) && repo_logs_is_serving(s)))
		return STEP_DONE;
	return repo_steps_try_to_ship(s, e);
}

static enum step_outcome list(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	enum step_outcome outcome = STEP_DONE;

	if (s->run.task != NULL || replaced_needs_repository(s))
		outcome = repo_steps_list(s, e);
	/* Only the listing shows whether kept data is the latest state. */
	return outcome == STEP_FAILED && s->state.details.target->is_undo ? replaced_fall_back(s, e) : outcome;
}

/* An undo skips data that never served, and the result of a restore that this one only repeats. */
static int64_t next_undo(const struct repo_subject *s, const struct group_record *g, const struct backup_target *target)
{
	bool is_same = !backup_target_is_latest(target) && backup_target_equals(target, s->state.origin);
	bool is_recent = !job_has_passed(s->state.origin_at, REPO_REPEAT_MS, repo_wall_ms(s));

	if (!group_has_served(g) || (is_same && (is_recent || repo_logs_range(s) == NULL)))
		return s->state.undo;
	return (int64_t)g->history;
}

/* Whether the node's own logs will end with the last acknowledged commit, as an undo promises. */
static bool has_last_logs(const struct group_record *g, int node)
{
	if (group_has_unlogged_commits(g) || g->marks[node].is_rolled_back)
		return false;
	if (node == g->primary)
		return true;
	return g->is_sync && (g->sync_set & node_bit(node)) != 0 && node_set_count(g->sync_set) <= MAX(g->sync_need, 1);
}

/* Without a primary, each node ships the logs on its disk that continue the repository's. Those that are known to be in the
 * group's history come first. */
static enum step_outcome salvage_logs(void *owner, struct err *)
{
	struct repo_subject *s = owner, *source = repo_source(s);
	const struct group_record *g = repo_group(source);
	node_set nodes = repo_nodes(source) & ~s->restore.salvaged;

	job_note_progress(&s->state.job, repo_run_progress_ms(&source->shipping.run));
	if (source->shipping.salvage != 0 && source->shipping.answered < source->shipping.requests)
		return STEP_WAITING;
	if (source->shipping.salvage != 0 && g != NULL && source->shipping.error.code == ERR_OK && !source->shipping.is_partial)
		s->restore.has_all_logs |= has_last_logs(g, __builtin_ctz(source->shipping.salvage));
	source->shipping.salvage = 0;
	if (g == NULL || nodes == 0 || !group_has_served(g) || repo_logs_can_answer(source) || !replaced_needs_repository(s))
		return STEP_DONE;
	if (group_has_unlogged_commits(g)) /* the restorable range has ended */
		return STEP_DONE;
	if ((nodes & node_bit(g->primary)) != 0)
		nodes = node_bit(g->primary);
	else if ((nodes & g->sync_set) != 0)
		nodes &= g->sync_set;
	source->shipping.salvage = node_bit(__builtin_ctz(nodes));
	s->restore.salvaged |= source->shipping.salvage;
	s->attempt.request = repo_logs_request(source);
	return STEP_WAITING;
}

static uint64_t position_hash(const struct repo_subject *s)
{
	const struct backup_cursor *cursor = repo_summary(s)->cursor;
	const char *position = cursor != NULL && cursor->position != NULL ? cursor->position : "";

	return str_hash(position, strlen(position));
}

static enum step_outcome follow_staging(struct repo_subject *s, struct err *e)
{
	enum step_outcome outcome = repo_steps_follow(s, e);
	const struct backup_answer *answer = repo_run_answer(&s->run);

	if (s->state.restore.origin != COPY_KEPT) /* another controller would have to ask the nodes again */
		repo_worker_store(s);
	json_decref(s->restore.settings);
	s->restore.settings = json_incref(answer->settings);
	/* The worker has resolved "latest" to an earlier restore's target. */
	if (repo_source(s) == s && answer->origin != NULL)
		backup_target_set(&s->state.staged_target, answer->origin);
	if (outcome == STEP_FAILED && s->run.order->op == BACKUP_OP_RESTORE &&
	    (answer->has_no_space || answer->has_no_programs) &&
	    restore_job_pass_over(&s->state.restore, s->context->view, repo_now_ms(s)))
		return STEP_RETRY;
	return replaced_conclude(s, outcome, e);
}

static enum step_outcome stage(void *owner, struct err *e)
{
	struct repo_subject *s = owner, *source = repo_source(s);
	const struct group_record *g = repo_group(s);
	bool is_kept = s->state.restore.origin == COPY_KEPT;
	struct backup_order *order;
	struct backup_target target;

	assert(s->state.restore.copy != 0 && !s->state.restore.is_staged);
	if (s->run.task != NULL)
		return follow_staging(s, e);
	if (job_is_running(&source->chore))
		job_end(&source->chore, JOB_CANCELLED, "", s->context->time);
	if (replaced_choose(s) != (is_kept ? s->state.restore.node : NODE_NONE)) {
		(void)err_set(e, ERR_REFUSED, "a node went offline or came back");
		return STEP_RETRY;
	}
	if (is_kept && !s->state.details.target->is_undo && !s->state.details.is_forced) {
		(void)refuse_loss("the commits since the last upgrade or undo are only on hosts that are offline",
		                  "bring one of them back", e);
		return STEP_FAILED;
	}
	if (is_kept)
		target = end_of_history(s->restore.kept.history);
	else if (resolve(s, source, &target, e) != ERR_OK)
		return replaced_fall_back(s, e);
	if (s->state.details.target->base != NULL)
		target.base = s->state.details.target->base;
	s->restore.staged_position = position_hash(s);
	s->restore.is_without_primary = !repo_logs_is_serving(s);
	s->state.staged_undo = next_undo(s, g, &target);
	backup_target_set(&s->state.staged_target, source == s ? &target : NULL);
	order = is_kept ? replaced_order(s) : repo_steps_order(s, BACKUP_OP_RESTORE);
	backup_target_set(&order->target, &target);
	order->copy_id = s->state.restore.copy;
	order->is_forced = s->state.details.is_forced;
	order->is_copy = source != s || group_awaits_restore(g);
	order->is_repo_off = !repo_is_on(s->context);
	if (!repo_is_on(s->context) && source == s && group_has_served(g) && !is_kept && !backup_target_is_latest(&target))
		repo_steps_warn(s, "backups are off, so commits since they stopped are only in the data that was set aside");
	if (repo_is_on(s->context) && source == s && has_last_logs(g, s->state.restore.node))
		backup_cursor_set(&order->cursor, repo_summary(s)->cursor);
	repo_steps_start(s, order, node_bit(s->state.restore.node));
	return STEP_WAITING;
}

static enum step_outcome extend_config(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	return s->context->effects->extend_config(s, e);
}

/* Whether the group may have committed something since its latest state was staged. */
static bool is_outdated(struct repo_subject *s)
{
	if (!backup_target_is_latest(s->state.details.target) || repo_source(s) != s || s->restore.is_without_primary)
		return false;
	if (!repo_is_on(s->context) || !group_has_served(repo_group(s)))
		return false;
	return s->restore.staged_position != position_hash(s) || find_lag(s, s) != NULL;
}

/* The server commits work of its own now and then, so the first attempt is repeated. */
static enum step_outcome store_copy(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	struct repo_state *state = &s->state;

	if (state->job.is_first_call && is_outdated(s) &&
	    accept_loss(s, "what was committed during the restore is not in the result", "stop the clients", e) != ERR_OK)
		return state->job.retries == 0 ? STEP_RETRY : STEP_FAILED;
	return restore_job_store(&state->restore, &state->job);
}

enum step_outcome group_restore_switch(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	struct repo_state *state = &s->state;
	enum step_outcome outcome = restore_job_switch(&state->restore, &state->job, s->context->view, e);

	if (state->restore.is_switched && !state->details.is_switched) {
		state->details.is_switched = true;
		replaced_record(s);
		state->undo = state->staged_undo;
		backup_target_set(&state->origin, state->staged_target);
		state->origin_at = repo_wall_ms(s);
	}
	return outcome;
}

/* Until the restored primary has shipped its first logs, a rebuild would bring the replaced data back. */
static enum step_outcome await_first_logs(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	struct job *j = &s->state.job;
	bool has_round = s->shipping.epoch == repo_group(s)->epoch && s->shipping.round_ms != 0 && s->shipping.run.task == NULL;

	if (!repo_is_on(s->context) || !repo_logs_is_initialized(s) || (has_round && s->shipping.error.code == ERR_OK))
		return STEP_DONE;
	if (!has_round && j->now_ms - j->step_ms < RECORD_MS && repo_check_group(repo_group(s), e) == ERR_OK)
		return STEP_WAITING;
	repo_steps_warn(s, "the repository has not recorded this restore yet, so a rebuild would undo it");
	return STEP_DONE;
}

/* The last round of shipping leaves little that an undo has to wait for (drivers/backup/tail.h). */
const struct job_step group_restore_steps[] = {
        {repo_steps_await_quiet, "waiting", REPO_WAIT_MS, STEP_OPTIONAL},
        {copy_config, "preparing", REPO_WAIT_MS, 0},
        {replaced_find, "preparing", REPO_WAIT_MS, STEP_OPTIONAL},
        {ship, "shipping", REPO_WAIT_MS, STEP_OPTIONAL},
        {salvage_logs, "shipping", 0, 0},
        {list, "listing", 0, 0},
        {repo_steps_protect, "copying", 0, STEP_OPTIONAL},
        {repo_steps_confirm_protection, "shipping", REPO_WAIT_MS, STEP_OPTIONAL},
        {choose_source, "preparing", REPO_WAIT_MS, 0},
        {stage, "restoring", 0, 0},
        {extend_config, "restoring", REPO_WAIT_MS, 0},
        {ship, "shipping", REPO_WAIT_MS, STEP_OPTIONAL},
        {store_copy, "switching", JOB_SAVE_MS, 0},
        {group_restore_switch, "switching", RESTORE_SWITCH_MS, STEP_CHECKPOINT},
        {await_first_logs, "switching", REPO_WAIT_MS, STEP_OPTIONAL},
        {0},
};

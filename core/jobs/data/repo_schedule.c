#include "core/jobs/data/repo_schedule.h"

#include "core/jobs/data/repo_access.h"
#include "core/jobs/data/repo_doubt.h"
#include "core/jobs/data/repo_jobs.h"
#include "core/jobs/data/repo_logs.h"
#include "core/jobs/data/repo_steps.h"
#include "core/jobs/data/restore_point.h"

#include <assert.h>
#include <sys/param.h>

#define RETRY_ROUNDS   20     /* log intervals after a failed base backup */
#define YIELDS_MAX     3      /* of a sweep to urgent backups; to others it yields once */
#define REPEATS_MAX    5      /* base backups in quick succession that are taken without a rest */
#define REST_FACTOR    9      /* later ones take at most a tenth of the time */
#define LOST_LEADER_MS 120000 /* the pause after a job that has cost its leaders; each further one quadruples it */
#define DAY_MS         INT64_C(86400000)
#define HOUR_MS        3600000

/* --- the timetable --- */

/* Counts the times that the local clock has passed the time of day and, with a shorter interval, its multiples from there. */
static int64_t count_slots(const struct repo_subject *s, int64_t at, int64_t time_ms, int64_t every_ms)
{
	return (s->context->effects->local_ms(at) - time_ms) / MIN(every_ms, DAY_MS);
}

/* A time that was missed or skipped has passed too. One that summer time repeats belongs to the same slot. */
static bool has_time_passed(const struct repo_subject *s, int64_t since_at, int64_t time_ms, int64_t every_ms)
{
	int64_t now = repo_wall_ms(s);

	if (now < since_at - HOUR_MS) /* the clock was set back */
		return true;
	return count_slots(s, now, time_ms, every_ms) - count_slots(s, since_at, time_ms, every_ms) >=
	       MAX(every_ms / DAY_MS, 1);
}

/* kind: REPO_BACKUP or REPO_DRILL. The first drill is due within a day. */
static bool is_regularly_due(const struct repo_subject *s, enum repo_kind kind)
{
	const struct repo_settings *settings = &s->context->settings;
	const struct job_record *last = &s->state.last[kind].record;
	int64_t every_ms = kind == REPO_DRILL ? settings->drill_interval_ms : settings->interval_ms;
	int64_t minute = kind == REPO_DRILL ? settings->drill_minute : settings->minute, time_ms = (minute - 1) * 60000;
	bool has_time = minute != 0 && every_ms != 0;

	if (kind == REPO_DRILL && last->result == JOB_NONE) {
		every_ms = MIN(every_ms, DAY_MS);
		return has_time ? has_time_passed(s, s->state.since, time_ms, every_ms)
		                : job_has_passed(s->state.since, every_ms, repo_wall_ms(s));
	}
	/* The end of summer time would lengthen a short interval by an hour. */
	if ((!has_time || every_ms < DAY_MS) && job_is_due(last, every_ms, repo_wall_ms(s)))
		return true;
	return has_time && has_time_passed(s, last->ended_at, time_ms, every_ms);
}

/* --- chores --- */

static enum step_outcome follow_chore(struct repo_subject *s, struct err *e)
{
	enum step_outcome outcome = repo_run_poll(&s->run, e);

	job_note_progress(&s->chore, repo_run_progress_ms(&s->run));
	return outcome;
}

node_set repo_schedule_leftovers(const struct repo_subject *s)
{
	const struct group_record *g = repo_group(s);

	if (g == NULL || g->goal.kind == GOAL_RESTORE)
		return 0;
	return s->state.staged & repo_nodes(s);
}

static enum step_outcome discard(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (s->run.task == NULL)
		repo_steps_start(s, repo_steps_order(s, BACKUP_OP_DISCARD), repo_schedule_leftovers(s));
	return follow_chore(s, e);
}

static void discarded(void *owner)
{
	struct repo_subject *s = owner;

	if (s->chore.record.result == JOB_CANCELLED)
		return;
	if (s->chore.record.result == JOB_FAILED)
		repo_report(s, REPO_LOG_WARNING, "group %s: could not remove the files of a restore: %s", s->name,
		            s->chore.record.error);
	s->state.staged &= repo_group(s)->instances & ~(s->run.nodes & repo_nodes(s));
	job_mark_unsaved(s->state.job.saving);
}

/* Removes the files of base backups that have expired or were never completed. No round may be about to record one. */
static enum step_outcome sweep(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	struct backup_order *order;

	if (s->chore.retries > 0) /* the lost worker may still run, so this waits for the next expiry */
		return STEP_DONE;
	if (s->run.task != NULL)
		return follow_chore(s, e);
	order = repo_steps_order(s, BACKUP_OP_EXPIRE);
	if (s->is_store)
		repo_logs_add_expiry(s, order);
	order->audit = BACKUP_AUDIT_ALL;
	repo_doubt_begin_audit(s);
	repo_steps_start_on_writer(s, order);
	return STEP_WAITING;
}

static void swept(void *owner)
{
	struct repo_subject *s = owner;
	const struct job_record *r = &s->chore.record;

	if (r->result != JOB_CANCELLED) {
		s->expiry.is_sweep_due = false;
		s->expiry.yields = 0;
	}
	if (r->result != JOB_CANCELLED && s->chore.retries == 0 && s->expiry.auditing != 0) {
		s->state.unaudited &= ~s->expiry.auditing;
		s->expiry.returned &= ~s->expiry.auditing;
		job_mark_unsaved(s->state.job.saving);
	}
	s->expiry.is_sweep_due |= s->expiry.returned != 0;
	if (s->run.task != NULL) {
		repo_doubt_take_answer(s, repo_run_answer(&s->run));
		repo_logs_take_findings(s, repo_run_answer(&s->run));
	}
	repo_doubt_end_audit(s, r->result == JOB_OK && s->run.task != NULL && !repo_run_answer(&s->run)->is_audit_due);
	if (s->is_store)
		repo_logs_request(s);
	if (r->result != JOB_CANCELLED && s->chore.retries == 0)
		(void)err_set(&s->expiry.sweep_error, r->result == JOB_OK ? ERR_OK : ERR_IO, "%s", r->error);
}

static const struct job_step discard_steps[] = {{discard, "discarding", 0, 0}, {0}};
static const struct job_step sweep_steps[] = {{sweep, "expiring", 0, 0}, {0}};
static const struct job_type discard_chore = {.steps = discard_steps, .leave = repo_jobs_leave, .end = discarded};
static const struct job_type sweep_chore = {.steps = sweep_steps, .leave = repo_jobs_leave, .end = swept};

/* --- the schedule --- */

static bool is_sweep_due(const struct repo_subject *s)
{
	if (!repo_is_quiet(s))
		return false;
	if (!s->is_store)
		return s->expiry.is_sweep_due && s->shipping.run.task == NULL && !repo_is_being_read(s);
	if (s->is_in_init || !repo_logs_is_initialized(s) || s->shipping.answered < s->shipping.requests)
		return false;
	return s->expiry.is_sweep_due || repo_logs_is_expiry_due(s);
}

/* The pause grows while drills fail, because a damaged database gives the same result again. */
static bool is_retry_due(const struct repo_subject *s, const struct job_record *last)
{
	int64_t pause_ms = MIN(s->context->settings.log_interval_ms * RETRY_ROUNDS, DAY_MS / 24);

	for (unsigned i = 1; i < s->drill.failures && pause_ms < DAY_MS; i++)
		pause_ms *= 2;
	if (s->is_store && last == &s->state.last[REPO_BACKUP].record)
		pause_ms = s->context->settings.log_interval_ms;
	for (enum repo_kind kind = REPO_BACKUP; kind < REPO_KIND_COUNT; kind++) {
		int64_t lost = s->state.last[kind].details.lost_leaders;

		if (last == &s->state.last[kind].record && lost >= REPO_LOST_LEADERS)
			pause_ms = MAX(pause_ms, (int64_t)LOST_LEADER_MS << 2 * MIN(lost - REPO_LOST_LEADERS, 5));
	}
	return job_has_passed(last->ended_at, MIN(pause_ms, DAY_MS), repo_wall_ms(s));
}

/* An application may keep making changes that cannot be replayed. Its server must not be copied without a break. */
static bool has_rested(const struct repo_subject *s)
{
	const struct job_record *last = &s->state.last[REPO_BACKUP].record;
	int64_t rest_ms = MAX(REST_FACTOR * (last->ended_at - last->started_at), 1);

	return is_retry_due(s, last) && job_has_passed(last->ended_at, MIN(rest_ms, DAY_MS), repo_wall_ms(s));
}

static void forget_repeats(struct repo_subject *s)
{
	if (repo_logs_range(s) == NULL || repo_summary(s)->is_damaged || (!repo_summary(s)->needs_base && has_rested(s)))
		s->backup.repeats = 0;
}

/* A failure from before a restore or a gap in the logs does not delay the backup that protects new writes again. */
static bool is_need_new(const struct repo_subject *s)
{
	int64_t history = repo_unprotected_history(s);

	return history != REPO_NO_HISTORY && history != s->backup.needed_history;
}

static bool is_backup_due(const struct repo_subject *s)
{
	const struct job_record *last = &s->state.last[REPO_BACKUP].record;

	if (last->result == JOB_CANCELLED && last->error[0] != '\0') /* by a stop of the group */
		return true;
	if (last->result != JOB_NONE && last->result != JOB_OK) {
		if (!is_retry_due(s, last) && !is_need_new(s))
			return false;
		if (s->is_store || last->result == JOB_FAILED)
			return true;
	}
	if (repo_summary(s)->is_damaged)
		return true;
	if (last->result == JOB_OK && s->summary != NULL &&
	    backup_summary_find(s->summary, s->state.last[REPO_BACKUP].details.backup) == NULL && s->is_store)
		return true;
	if (s->is_store && s->context->store->has_changed(s))
		return true;
	if (!repo_logs_is_initialized(s))
		return true;
	if (!s->is_store && repo_summary(s)->needs_base && (s->backup.repeats < REPEATS_MAX || has_rested(s)))
		return true;
	return is_regularly_due(s, REPO_BACKUP);
}

/* A drill that has failed, or that a new base had no space for, is repeated once a node seems able. */
static bool is_drill_owed(const struct repo_subject *s)
{
	const struct repo_result *drill = &s->state.last[REPO_DRILL], *backup = &s->state.last[REPO_BACKUP];
	bool has_new_base = !s->is_store && backup->record.result == JOB_OK && backup->record.id > drill->record.id;

	if (repo_access_check_base(s, repo_newest_base(s), NULL) != ERR_OK)
		return false;
	if (repo_jobs_failure(s, REPO_DRILL) != NULL)
		return has_new_base || is_retry_due(s, &drill->record);
	return has_new_base && backup->details.has_no_space && is_retry_due(s, &backup->record);
}

static bool is_drill_due(const struct repo_subject *s)
{
	if (s->is_store ? repo_summary(s)->backup_count == 0 : repo_logs_range(s) == NULL)
		return false;
	if (s->shipping.error.code != ERR_OK) /* that has its own alert */
		return false;
	return is_drill_owed(s) || is_regularly_due(s, REPO_DRILL);
}

static bool is_turn_taken(struct repo_context *c)
{
	const struct repo_subject *s;

	for (size_t i = 0; (s = repo_group_at(c, i)) != NULL; i++)
		if (job_has_turn(&s->state.job, repo_now_ms(s)))
			return true;
	return false;
}

/* An audit can take hours, so a backup comes first. But a series of backups must not keep the old ones from being removed. */
static bool must_sweep_yield(const struct repo_subject *s)
{
	bool is_urgent = repo_summary(s)->needs_base || repo_summary(s)->is_damaged;

	if (s->is_store) /* they take turns */
		return s->chore.begun_ms > s->state.job.begun_ms && is_backup_due(s);
	if (s->expiry.yields >= (is_urgent ? YIELDS_MAX : 1))
		return false;
	return repo_is_on(s->context) && repo_logs_is_serving(s) && is_backup_due(s) && !is_turn_taken(s->context);
}

/* Only a lock on its node keeps the sweep's repairs apart from the rounds, so it cannot go on under another primary. */
static void interrupt_sweep(struct repo_subject *s)
{
	if (s->is_store || !repo_is_sweeping(s))
		return;
	if ((uint64_t)s->run.order->epoch != repo_group(s)->epoch || must_sweep_yield(s))
		job_end(&s->chore, JOB_CANCELLED, "", s->context->time);
}

/* The first drill after a new base ends the alert about a failed one, which should not last as long as an audit. */
static bool is_drill_urgent(const struct repo_subject *s)
{
	return !s->is_store && s->state.details.kind == REPO_BACKUP && is_drill_owed(s) && is_drill_due(s) && !is_backup_due(s);
}

static void follow_schedule(struct repo_subject *s)
{
	struct repo_details details = {.kind = REPO_BACKUP};

	if (repo_schedule_leftovers(s) != 0) {
		job_start(&s->chore, &discard_chore, 0, true, s->context->time);
		return;
	}
	if (!repo_is_on(s->context) || !repo_logs_is_serving(s))
		return;
	if (!s->is_store)
		forget_repeats(s);
	if (is_sweep_due(s) && !must_sweep_yield(s) && !is_drill_urgent(s)) {
		job_start(&s->chore, &sweep_chore, 0, true, s->context->time);
		return;
	}
	/* A busy store always has a backup due, so its drills and backups take turns. */
	if (is_drill_due(s) && ((s->is_store && s->state.details.kind != REPO_DRILL) || !is_backup_due(s)))
		details.kind = REPO_DRILL;
	else if (!is_backup_due(s))
		return;
	if (!s->is_store && is_turn_taken(s->context))
		return;
	if (s->expiry.is_sweep_due && details.kind == REPO_BACKUP)
		s->expiry.yields++;
	if (repo_summary(s)->needs_base && details.kind == REPO_BACKUP)
		s->backup.repeats++;
	repo_jobs_add(s, &details, NODE_NONE, true);
}

/* A restore ends by its own steps, which know whether it has switched. */
static void end_if_stopped(struct repo_subject *s)
{
	struct job *j = &s->state.job;
	struct err e = ERR_INIT;

	if (repo_is_running(s, REPO_BACKUP) && !repo_is_on(s->context))
		repo_jobs_cancel(s);
	if (repo_check_group(repo_group(s), &e) == ERR_OK)
		return;
	if (job_is_running(j) && !repo_jobs_replaces_data(s))
		job_end(j, j->record.is_scheduled ? JOB_SKIPPED : JOB_CANCELLED, e.text, s->context->time);
	if (job_is_running(&s->chore) && s->chore.type == &sweep_chore)
		job_end(&s->chore, JOB_CANCELLED, "", s->context->time);
}

void repo_schedule_note_init(struct repo_subject *s)
{
	if (repo_logs_is_initialized(s))
		return;
	STR_COPY(s->state.token, s->context->settings.token);
	s->state.last[REPO_BACKUP] = (struct repo_result){0};
	s->shipping.shipped_ms = repo_now_ms(s);
	s->shipping.round_ms = 0;
	s->shipping.error = (struct err)ERR_INIT;
}

void repo_schedule_tick(struct repo_subject *s)
{
	const struct repo_context *c = s->context;

	assert(s->is_store || repo_group(s) != NULL);
	end_if_stopped(s);
	if (s->is_store)
		restore_point_tick(s);
	/* A round starts only after the job has run: the first one after a switch names the restore's target. */
	if (s->shipping.run.task != NULL)
		repo_logs_tick(s);
	interrupt_sweep(s);
	if (!job_is_running(&s->state.job) && !job_is_running(&s->chore))
		follow_schedule(s);
	s->state.job.stall_ms = s->chore.stall_ms = c->settings.stall_limit_ms;
	job_tick(&s->state.job, c->time);
	job_tick(&s->chore, c->time);
	if (c->settings.mode != REPO_NOT_SET_UP)
		repo_logs_tick(s);
	assert(s->run.task == NULL || job_is_running(&s->state.job) || job_is_running(&s->chore));
}

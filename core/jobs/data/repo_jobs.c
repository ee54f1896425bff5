#include "core/jobs/data/repo_jobs.h"

#include "core/base/try.h"
#include "core/jobs/data/drill.h"
#include "core/jobs/data/group_backup.h"
#include "core/jobs/data/group_restore.h"
#include "core/jobs/data/major_upgrade.h"
#include "core/jobs/data/repo_access.h"
#include "core/jobs/data/repo_logs.h"
#include "core/jobs/data/repo_ticket.h"
#include "core/jobs/data/repo_worker.h"
#include "core/jobs/data/store_backup.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* --- jobs --- */

bool repo_jobs_replaces_data(const struct repo_subject *s)
{
	return s->state.details.kind == REPO_RESTORE || s->state.details.kind == REPO_UPGRADE;
}

static enum step_outcome check(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	const struct group_record *g = repo_group(s);
	const struct restore_job *restore = &s->state.restore;
	enum step_outcome outcome = STEP_DONE;

	if (repo_jobs_replaces_data(s) && !s->is_store)
		outcome = restore_job_check(restore, &s->state.job, s->context->view, e);
	/* A new controller may not have the node's report yet. */
	if (outcome == STEP_RETRY && s->run.task != NULL && s->run.is_adopted &&
	    repo_now_ms(s) - s->state.job.begun_ms < TASK_SILENCE_MS)
		return STEP_WAITING;
	if (outcome != STEP_DONE || g == NULL || restore->is_staged || restore->is_switched)
		return outcome;
	if (s->state.job.step == 0) {
		s->attempt.epoch = g->epoch;
		s->restore.is_without_primary = false;
		s->attempt.request = 0;
		s->restore.salvaged = 0;
		s->restore.has_all_logs = false;
	}
	/* A primary that has returned has later logs than those that were restored. */
	if (s->attempt.epoch == g->epoch && !(s->restore.is_without_primary && repo_logs_is_serving(s)))
		return STEP_DONE;
	(void)err_set(e, ERR_REFUSED, "the primary changed");
	return STEP_RETRY;
}

void repo_jobs_leave(void *owner, bool is_done)
{
	struct repo_subject *s = owner;

	if (is_done)
		repo_run_end(&s->run);
	else
		repo_abandon(s, &s->run);
}

static void release(struct repo_subject *s)
{
	if (repo_jobs_replaces_data(s) && !s->is_store) {
		restore_job_release(&s->state.restore, &s->state.job, s->context->view);
		repo_find(s->context, s->state.details.source)->shipping.salvage = 0;
	}
	s->state.worker.task = 0;
	s->drill = (struct repo_drill){.failures = s->drill.failures};
	backup_base_set(&s->backup.base, NULL);
	if (s->is_store)
		s->context->store->release(s, !job_is_running(&s->state.job));
}

static void retry(void *owner, const char *why)
{
	struct repo_subject *s = owner;

	repo_report(s, REPO_LOG_INFO, "%s: %s -> starting the %s again", s->label, why, repo_kind_name(s->state.details.kind));
	release(s);
}

static void record_event(struct repo_subject *s)
{
	const struct job_record *r = &s->state.job.record;
	enum repo_kind kind = s->state.details.kind;
	AUTO(buf_done) struct buf text = {};

	if (s->is_store && r->is_scheduled && kind == REPO_BACKUP && r->result == s->state.last[kind].record.result)
		return;
	buf_printf(&text, "%s%s of %s: %s", repo_kind_name(kind), s->state.details.is_check ? " check" : "", s->label,
	           job_result_name(r->result));
	if (r->error[0] != '\0')
		buf_printf(&text, ": %s", r->error);
	repo_report(s, r->error[0] != '\0' ? REPO_EVENT_WARNING : REPO_EVENT_INFO, "%s", text.data);
}

const char *repo_jobs_failure(const struct repo_subject *s, enum repo_kind kind)
{
	const struct repo_result *last = &s->state.last[kind];

	/* Earlier releases stored a scheduled drill without space as skipped. */
	if (last->record.result == JOB_FAILED || (last->record.result == JOB_SKIPPED && last->details.has_no_space))
		return last->record.error;
	return last->details.earlier_error[0] != '\0' ? last->details.earlier_error : NULL;
}

static void ended(void *owner)
{
	struct repo_subject *s = owner;
	struct job_record *r = &s->state.job.record;
	struct repo_details *d = &s->state.details;
	const char *earlier_error = repo_jobs_failure(s, d->kind);

	release(s);
	s->backup.repair = REPAIR_NONE;
	if (s->attempt.is_counted)
		d->lost_leaders = 0;
	s->attempt.is_counted = s->attempt.is_resumed = false;
	if (r->result == JOB_SKIPPED) /* it has given way, and stays due */
		return;
	if (r->result == JOB_OK)
		s->state.ok_at[d->kind] = r->started_at;
	else if (r->result != JOB_FAILED && earlier_error != NULL) /* it has disproved nothing */
		STR_COPY(d->earlier_error, earlier_error);
	if (d->kind == REPO_DRILL && earlier_error != NULL && d->backup[0] == '\0') /* the base that failed stays known */
		STR_COPY(d->backup, s->state.last[REPO_DRILL].details.backup);
	record_event(s);
	if (r->result == JOB_OK && (d->kind == REPO_DRILL || repo_jobs_failure(s, REPO_DRILL) == NULL))
		s->drill.failures = 0;
	if (d->kind == REPO_BACKUP && r->result != JOB_CANCELLED)
		s->backup.last_ms = s->state.job.begun_ms;
	if (d->kind == REPO_RESTORE)
		s->restore.result_change = s->state.job.saving->changes;
	backup_target_set(&s->state.last[d->kind].details.target, NULL);
	s->state.last[d->kind] = (struct repo_result){*r, *d};
	d->target = NULL;
}

static const struct job_step *steps_of(const struct repo_subject *s)
{
	switch (s->state.details.kind) {
	case REPO_BACKUP:
		return s->is_store ? store_backup_steps : group_backup_steps;
	case REPO_DRILL:
		return drill_steps;
	case REPO_RESTORE:
		return s->is_store ? s->context->store->restore_steps : group_restore_steps;
	case REPO_EXPORT:
		assert(s->is_store);
		return s->context->store->export_steps;
	case REPO_UPGRADE:
		assert(!s->is_store);
		return s->state.details.is_check ? major_upgrade_check_steps : major_upgrade_steps;
	default:
		abort();
	}
}

static const struct job_type *choose_type(struct repo_subject *s)
{
	s->type = (struct job_type){steps_of(s), check, repo_jobs_leave, retry, ended};
	return &s->type;
}

/* False only for a damaged row. */
static bool can_resume(const struct repo_subject *s)
{
	const struct repo_details *d = &s->state.details;

	if (d->target == NULL && (d->kind == REPO_RESTORE || d->kind == REPO_EXPORT))
		return false;
	if (s->is_store)
		return d->kind != REPO_UPGRADE;
	return d->kind != REPO_EXPORT && (!repo_jobs_replaces_data(s) || d->source[0] != '\0');
}

static void resume(struct repo_subject *s)
{
	struct restore_job *r = &s->state.restore;
	bool is_switching =
	        repo_jobs_replaces_data(s) && (r->is_staged || r->is_switched || s->state.details.undo_backup[0] != '\0');

	if (!can_resume(s)) {
		repo_report(s, REPO_LOG_WARNING, "the stored %s of %s is invalid, and is not continued",
		            repo_kind_name(s->state.details.kind), s->label);
		s->state.job.record.result = JOB_NONE;
		backup_target_set(&s->state.details.target, NULL);
		return;
	}
	job_resume(&s->state.job, choose_type(s), is_switching, s->context->time);
	s->attempt.is_resumed = true;
	if (!is_switching && !repo_worker_adopt(s)) {
		r->copy = 0;
		s->state.worker.task = 0;
		s->state.job.record.error[0] = '\0';
	}
}

void repo_jobs_load(struct repo_subject *s, struct repo_context *c, const char *group, struct job_saving *saving,
                    const json_t *state, const json_t *tickets)
{
	struct err e = ERR_INIT;

	assert(s->context == NULL);
	s->context = c;
	s->is_store = group == NULL;
	STR_COPY(s->label, "the store");
	if (group != NULL) {
		STR_COPY(s->name, group);
		snprintf(s->label, sizeof s->label, "group %s", group);
	}
	s->state.job = (struct job){.owner = s, .saving = saving};
	s->chore = (struct job){.owner = s, .saving = &s->chore_saving};
	s->backup.needed_history = REPO_NO_HISTORY;
	repo_state_read(c->config, state, &s->state, &e);
	if (e.code != ERR_OK)
		repo_report(s, REPO_LOG_WARNING, "%s: %s", s->label, e.text);
	repo_ticket_read(s, tickets);
	STR_COPY(s->state.restore.group, s->name);
	if (job_is_running(&s->state.job))
		resume(s);
	s->shipping.shipped_ms = s->shipping.serving_ms = s->state.calendar.set_ms = c->time.now_ms;
	if (s->state.token[0] != '\0') /* the previous controller's workers may still run */
		s->quiet_ms = c->time.now_ms + TASK_SILENCE_MS + REPO_EXIT_MS;
}

void repo_jobs_unload(struct repo_subject *s)
{
	repo_run_end(&s->shipping.run);
	repo_run_end(&s->shipping.holds);
	repo_worker_detach(s);
	repo_run_end(&s->run);
	for (int node = 0; node < MAX_NODES; node++)
		repo_access_reset(&s->access[node]);
	repo_state_done(&s->state);
	free(s->tickets.issued);
	backup_summary_set(&s->summary, NULL);
	backup_base_set(&s->backup.base, NULL);
	json_decref(s->restore.settings);
}

/* --- for the API --- */

bool repo_jobs_is_switch_failing(const struct repo_subject *s)
{
	const struct instance_report *r = repo_primary(s);

	return s->state.details.is_switched && (r == NULL || r->error[0] != '\0');
}

/* A backup or a drill would only wait for a lost primary. */
static bool yields_to_restore(const struct repo_subject *s)
{
	return repo_jobs_is_switch_failing(s) || (!s->is_store && !repo_jobs_replaces_data(s) && repo_primary(s) == NULL);
}

int repo_jobs_check(const struct repo_subject *s, enum repo_kind kind, struct err *e)
{
	const struct repo_points *points = &repo_find_store(s->context)->state.points;
	const struct job *j = &s->state.job;
	const char *running = repo_kind_name(s->state.details.kind);

	if (kind == REPO_BACKUP && !repo_is_on(s->context))
		return err_set(e, ERR_REFUSED, "backups are turned off: run `mha-shell backup init` to turn them on");
	TRY(repo_check_group(repo_group(s), e));

	/* The point would get parts from before and after the restore. */
	if (kind == REPO_RESTORE && points->phase != POINT_ENDED)
		return err_set(e, ERR_REFUSED, "restore point %s is being created: wait, or delete it", points->attempt.name);
	if (!job_is_running(j) || j->record.is_scheduled || (kind == REPO_RESTORE && yields_to_restore(s)))
		return ERR_OK;
	TRY(repo_jobs_check_cancel(s, e));
	return err_set(e, ERR_REFUSED, "%s %s of %s is in progress: wait, or run `mha-shell backup cancel%s%s`",
	               strchr("aeiou", running[0]) != NULL ? "an" : "a", running, s->label, !s->is_store ? " " : "", s->name);
}

int64_t repo_jobs_add(struct repo_subject *s, const struct repo_details *details, int node, bool is_scheduled)
{
	struct repo_state *state = &s->state;
	struct job_time now = s->context->time;

	if (job_is_running(&s->chore))
		job_end(&s->chore, JOB_CANCELLED, "", now);
	if (job_is_running(&state->job) && state->job.record.is_scheduled)
		job_end(&state->job, JOB_SKIPPED, "", now);
	if (job_is_running(&state->job) && !repo_jobs_replaces_data(s))
		job_end(&state->job, JOB_CANCELLED, "the primary is lost, and a restore has begun", now);
	if (job_is_running(&state->job)) {
		assert(state->details.is_switched);
		job_end(&state->job, JOB_FAILED, "the new data is not being served, and a restore replaces it", now);
	}
	assert(s->run.task == NULL);
	assert((details->target != NULL) == (details->kind == REPO_RESTORE || details->kind == REPO_EXPORT));
	state->details = *details;
	state->details.target = NULL;
	state->details.lost_leaders = state->last[details->kind].details.lost_leaders;
	backup_target_set(&state->details.target, details->target);
	state->restore = (struct restore_job){.wanted_node = node, .node = NODE_NONE};
	STR_COPY(state->restore.group, s->name);
	if (state->since == 0 && details->kind != REPO_UPGRADE)
		state->since = now.wall_ms;
	if (details->kind == REPO_BACKUP)
		s->backup.needed_history = repo_unprotected_history(s);
	job_start(&state->job, choose_type(s), ++state->id, is_scheduled, now);
	return state->id;
}

int repo_jobs_check_cancel(const struct repo_subject *s, struct err *e)
{
	if (s->state.details.undo_backup[0] != '\0')
		return err_set(e, ERR_REFUSED, "a restore of the store is committing: wait until it has ended");
	if (restore_job_can_cancel(&s->state.restore, s->context->view))
		return ERR_OK;
	return err_set(e, ERR_REFUSED, "group %s has already switched to the new data: wait until that %s has ended", s->name,
	               repo_kind_name(s->state.details.kind));
}

void repo_jobs_cancel(struct repo_subject *s)
{
	job_end(&s->state.job, JOB_CANCELLED, "", s->context->time);
}

#include "core/backup/repo_jobs.h"

#include "core/backup/major_upgrade.h"
#include "core/backup/repo_logs.h"
#include "core/backup/repo_restore.h"
#include "core/backup/repo_steps.h"
#include "core/backup/repo_store.h"
#include "core/backup/repo_worker.h"
#include "core/backup/store_restore.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/leader/leadership.h"
#include "core/link/message.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

#define RETRY_ROUNDS 20 /* log intervals after a failed base backup */
#define DAY_MS       86400000

static bool has_flag(const json_t *o, const char *key)
{
	return json_is_true(json_object_get(o, key));
}

/* --- jobs --- */

static bool replaces_data(const struct repo_subject *s)
{
	return s->state.details.kind == REPO_RESTORE || s->state.details.kind == REPO_UPGRADE;
}

static enum step_outcome check(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	const struct group_record *g = ctl_find_group(leader_view(), s->name);
	const struct restore_job *restore = &s->state.restore;
	enum step_outcome outcome = STEP_DONE;

	if (replaces_data(s) && s->name[0] != '\0')
		outcome = restore_job_check(restore, &s->state.job, leader_view(), e);
	/* A new controller may not have the node's report yet. */
	if (outcome == STEP_RETRY && s->run.task != NULL && s->run.task->is_adopted &&
	    clock_now_ms() - s->state.job.begun_ms < TASK_SILENCE_MS)
		return STEP_WAITING;
	if (outcome != STEP_DONE || g == NULL || restore->is_staged || restore->is_switched)
		return outcome;
	if (s->state.job.step == 0) {
		s->epoch = g->epoch;
		s->is_without_primary = false;
		s->request = 0;
		s->salvaged = 0;
		s->has_all_logs = false;
	}
	/* A primary that has returned has later logs than those that were restored. */
	if (s->epoch == g->epoch && !(s->is_without_primary && repo_logs_is_serving(s)))
		return STEP_DONE;
	(void)err_set(e, ERR_REFUSED, "the primary changed");
	return STEP_RETRY;
}

static void leave(void *owner, bool is_done)
{
	struct repo_subject *s = owner;

	if (is_done)
		repo_run_end(&s->run);
	else
		repo_abandon(s, &s->run);
}

static void release(struct repo_subject *s)
{
	if (replaces_data(s)) {
		restore_job_release(&s->state.restore, &s->state.job, leader_view());
		repo_subject(s->state.details.source)->salvage = 0;
	}
	s->state.worker.task = 0;
	s->drill_error = (struct err)ERR_INIT;
	json_decref(s->base);
	s->base = NULL;
	if (s->name[0] == '\0')
		store_restore_release();
}

static void retry(void *owner, const char *why)
{
	struct repo_subject *s = owner;

	log_info("backup", "%s: %s -> starting the %s again", repo_label(s->name), why, repo_kind_name(s->state.details.kind));
	release(s);
}

static void record_event(struct repo_subject *s)
{
	const struct job_record *r = &s->state.job.record;
	enum repo_kind kind = s->state.details.kind;
	struct buf text = {0};

	if (s->name[0] == '\0' && r->is_scheduled && kind == REPO_BACKUP && r->result == s->state.last[kind].record.result)
		return;
	buf_printf(&text, "%s%s of %s: %s", repo_kind_name(kind), s->state.details.is_check ? " check" : "",
	           repo_label(s->name), job_result_name(r->result));
	if (r->error[0] != '\0')
		buf_printf(&text, ": %s", r->error);
	job_rows_add_event(&s->row, r->error[0] != '\0', text.data);
	buf_done(&text);
}

const char *repo_jobs_failure(const struct repo_subject *s, enum repo_kind kind)
{
	const struct repo_result *last = &s->state.last[kind];

	if (last->record.result == JOB_FAILED)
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
	s->repair = REPAIR_NONE;
	if (s->name[0] == '\0')
		repo_store_remove_files();
	if (r->result == JOB_SKIPPED) /* it has given way, and stays due */
		return;
	if (r->result == JOB_FAILED && d->has_no_space && r->is_scheduled && d->kind == REPO_DRILL)
		r->result = JOB_SKIPPED;
	if (r->result == JOB_OK)
		s->state.ok_at[d->kind] = r->started_at;
	else if (r->result != JOB_FAILED && earlier_error != NULL) /* it has disproved nothing */
		str_copy(d->earlier_error, sizeof d->earlier_error, earlier_error);
	record_event(s);
	if (r->result == JOB_OK && (d->kind == REPO_DRILL || repo_jobs_failure(s, REPO_DRILL) == NULL))
		s->failed_drills = 0;
	if (d->kind == REPO_BACKUP && r->result != JOB_CANCELLED)
		s->backup_ms = s->state.job.begun_ms;
	if (d->kind == REPO_RESTORE)
		s->restore_change = s->row.saving.changes;
	json_decref(s->state.last[d->kind].details.target);
	s->state.last[d->kind] = (struct repo_result){*r, *d};
	d->target = NULL;
}

static const struct job_type *type_of(const struct repo_subject *s)
{
	static const struct job_type store_backup = {repo_store_steps, check, leave, retry, ended};
	static const struct job_type store_restore = {store_restore_steps, check, leave, retry, ended};
	static const struct job_type upgrade_check = {major_upgrade_check_steps, check, leave, retry, ended};
	static const struct job_type types[REPO_KIND_COUNT] = {
	        [REPO_BACKUP] = {repo_backup_steps, check, leave, retry, ended},
	        [REPO_DRILL] = {repo_drill_steps, check, leave, retry, ended},
	        [REPO_RESTORE] = {repo_restore_steps, check, leave, retry, ended},
	        [REPO_EXPORT] = {store_export_steps, check, leave, retry, ended},
	        [REPO_UPGRADE] = {major_upgrade_steps, check, leave, retry, ended},
	};

	if (s->name[0] == '\0' && s->state.details.kind == REPO_BACKUP)
		return &store_backup;
	if (s->name[0] == '\0' && s->state.details.kind == REPO_RESTORE)
		return &store_restore;
	if (s->state.details.is_check)
		return &upgrade_check;
	return &types[s->state.details.kind];
}

void repo_jobs_resume(struct repo_subject *s)
{
	struct restore_job *r = &s->state.restore;
	bool is_switching = replaces_data(s) && (r->is_staged || r->is_switched || s->state.details.undo_backup[0] != '\0');

	job_resume(&s->state.job, type_of(s), is_switching, job_rows_now());
	if (!is_switching && !repo_worker_adopt(s)) {
		r->copy = 0;
		s->state.worker.task = 0;
		s->state.job.record.error[0] = '\0';
	}
}

/* --- chores --- */

static enum step_outcome follow_chore(struct repo_subject *s, struct err *e)
{
	job_note_progress(&s->chore, repo_run_progress_ms(&s->run));
	return repo_run_poll(&s->run, e);
}

node_set repo_jobs_leftovers(const struct repo_subject *s)
{
	const struct group_record *g = ctl_find_group(leader_view(), s->name);

	if (g == NULL || g->goal.kind == GOAL_RESTORE)
		return 0;
	/* After a switch by an earlier release, the primary has yet to install its copy. */
	if (!group_has_served(g) && !group_awaits_restore(g) && g->goal.kind != GOAL_REMOVE)
		return s->state.staged & repo_nodes(s->name) & ~node_bit(g->primary);
	return s->state.staged & repo_nodes(s->name);
}

static enum step_outcome discard(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (s->run.task == NULL)
		repo_steps_start(s, "discard", repo_jobs_leftovers(s));
	return follow_chore(s, e);
}

static void discarded(void *owner)
{
	struct repo_subject *s = owner;

	if (s->chore.record.result == JOB_CANCELLED)
		return;
	if (s->chore.record.result == JOB_FAILED)
		log_warn("backup", "group %s: could not remove the files of a restore: %s", s->name, s->chore.record.error);
	s->state.staged &= ctl_find_group(leader_view(), s->name)->instances & ~(s->run.task->nodes & repo_nodes(s->name));
	job_mark_unsaved(&s->row.saving);
}

/* Removes the files of base backups that have expired or were never completed. No round may be about to record one. */
static enum step_outcome sweep(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	json_t *order;

	if (s->chore.retries > 0) /* the lost worker may still run, so this waits for the next expiry */
		return STEP_DONE;
	if (s->run.task != NULL)
		return follow_chore(s, e);
	order = repo_steps_start(s, "expire", node_bit(repo_writer(s->name)));
	if (s->name[0] == '\0')
		repo_logs_add_expiry(s, order);
	return STEP_WAITING;
}

static void swept(void *owner)
{
	struct repo_subject *s = owner;
	const struct job_record *r = &s->chore.record;

	s->is_sweep_due = false;
	if (s->run.task != NULL)
		repo_logs_take_findings(s, s->run.task->report);
	if (s->name[0] == '\0')
		repo_logs_request(s);
	if (r->result != JOB_CANCELLED && s->chore.retries == 0)
		(void)err_set(&s->sweep_error, r->result == JOB_OK ? ERR_OK : ERR_IO, "%s", r->error);
}

static const struct job_step discard_steps[] = {{discard, "discarding", 0, 0}, {0}};
static const struct job_step sweep_steps[] = {{sweep, "expiring", 0, 0}, {0}};
static const struct job_type discard_chore = {.steps = discard_steps, .leave = leave, .end = discarded};
static const struct job_type sweep_chore = {.steps = sweep_steps, .leave = leave, .end = swept};

/* --- the schedule --- */

static bool is_sweep_due(const struct repo_subject *s)
{
	if (s->name[0] == '\0')
		return !s->is_in_init && repo_logs_is_initialized(s) && repo_logs_is_expiry_due(s) &&
		       s->answered == s->requests;
	return s->is_sweep_due && s->logs.task == NULL && clock_now_ms() >= s->quiet_ms && !repo_is_being_read(s);
}

/* The pause grows while drills fail, because a damaged database gives the same result again. */
static bool is_retry_due(const struct repo_subject *s, const struct job_record *last)
{
	int64_t pause_ms = MIN(repo_duration_ms("log_interval") * RETRY_ROUNDS, DAY_MS / 24);

	for (unsigned i = 1; i < s->failed_drills && pause_ms < DAY_MS; i++)
		pause_ms *= 2;
	if (s->name[0] == '\0' && last == &s->state.last[REPO_BACKUP].record)
		pause_ms = repo_duration_ms("log_interval");
	return job_has_passed(last->ended_at, MIN(pause_ms, DAY_MS), clock_wall_ms());
}

static bool is_backup_due(const struct repo_subject *s)
{
	const struct job_record *last = &s->state.last[REPO_BACKUP].record;
	const json_t *backups = json_object_get(s->summary, "backups");
	bool is_store = s->name[0] == '\0';

	if (last->result == JOB_CANCELLED && last->error[0] != '\0') /* by a stop of the group */
		return true;
	if (last->result != JOB_NONE && last->result != JOB_OK) {
		if (!is_retry_due(s, last))
			return false;
		if (is_store || last->result == JOB_FAILED)
			return true;
	}
	if (has_flag(s->summary, "damaged") && repo_require_upgrade(NULL) == ERR_OK)
		return true;
	if (last->result == JOB_OK && backups != NULL &&
	    object_find(backups, "name", s->state.last[REPO_BACKUP].details.backup) == NULL && is_store)
		return true;
	if (is_store && repo_store_has_changed())
		return true;
	if (!repo_logs_is_initialized(s) || (!is_store && has_flag(s->summary, "needs_base")))
		return true;
	return job_is_due(last, repo_duration_ms("interval"), clock_wall_ms());
}

static bool is_drill_due(const struct repo_subject *s)
{
	const struct job_record *last = &s->state.last[REPO_DRILL].record;
	const struct job_record *backup = &s->state.last[REPO_BACKUP].record;
	bool has_new_base = s->name[0] != '\0' && backup->result == JOB_OK && backup->id > last->id;

	if (s->name[0] != '\0' ? repo_logs_range(s) == NULL : json_array_size(json_object_get(s->summary, "backups")) == 0)
		return false;
	if (s->round_error.code != ERR_OK) /* that has its own alert */
		return false;
	if (repo_jobs_failure(s, REPO_DRILL) != NULL && (is_retry_due(s, last) || has_new_base))
		return true;
	if (last->result != JOB_NONE)
		return job_is_due(last, repo_duration_ms("drill_interval"), clock_wall_ms());
	return job_has_passed(s->state.since, MIN(repo_duration_ms("drill_interval"), DAY_MS), clock_wall_ms());
}

static bool is_turn_taken(void)
{
	const struct repo_subject *s;

	for (size_t i = 1; (s = repo_subject_at(i)) != NULL; i++)
		if (job_has_turn(&s->state.job, clock_now_ms()))
			return true;
	return false;
}

static void follow_schedule(struct repo_subject *s)
{
	struct repo_details details = {.kind = REPO_BACKUP};

	if (repo_jobs_leftovers(s) != 0) {
		job_start(&s->chore, &discard_chore, 0, true, job_rows_now());
		return;
	}
	if (!repo_is_on() || !repo_logs_is_serving(s))
		return;
	if (is_sweep_due(s) && !(s->chore.begun_ms > s->state.job.begun_ms && is_backup_due(s))) { /* they take turns */
		job_start(&s->chore, &sweep_chore, 0, true, job_rows_now());
		return;
	}
	/* A busy store always has a backup due, so its drills and backups take turns. */
	if (is_drill_due(s) && ((s->name[0] == '\0' && s->state.details.kind != REPO_DRILL) || !is_backup_due(s)))
		details.kind = REPO_DRILL;
	else if (!is_backup_due(s))
		return;
	if (s->name[0] == '\0' || !is_turn_taken())
		repo_jobs_add(s, &details, NODE_NONE, true);
}

/* A restore ends by its own steps, which know whether it has switched. */
static void end_if_stopped(struct repo_subject *s)
{
	struct job *j = &s->state.job;
	struct err e = ERR_INIT;

	if (repo_is_running(s, REPO_BACKUP) && !repo_is_on())
		repo_jobs_cancel(s);
	if (job_rows_check_group(s->name, &e) == ERR_OK)
		return;
	if (job_is_running(j) && !replaces_data(s))
		job_end(j, j->record.is_scheduled ? JOB_SKIPPED : JOB_CANCELLED, e.text, job_rows_now());
	if (job_is_running(&s->chore) && s->chore.type == &sweep_chore)
		job_end(&s->chore, JOB_CANCELLED, "", job_rows_now());
}

static void take_new_settings(struct repo_subject *s)
{
	if (repo_logs_is_initialized(s) || !has_flag(json_object_get(repo_settings(), "checked"), s->name))
		return;
	str_copy(s->state.token, sizeof s->state.token, object_text(repo_settings(), "token"));
	s->state.last[REPO_BACKUP] = (struct repo_result){0};
	s->shipped_ms = clock_now_ms();
	s->round_ms = 0;
	s->round_error = (struct err)ERR_INIT;
}

void repo_jobs_tick(void)
{
	struct err e = ERR_INIT;
	struct repo_subject *s;

	if (repo_settings() != NULL && repo_require(&e) != ERR_OK)
		return;
	for (size_t i = 0; leader_view() != NULL && (s = repo_subject_at(i)) != NULL; i++) {
		take_new_settings(s);
		end_if_stopped(s);
		/* A round starts only after the job has run: the first one after a switch names the restore's target. */
		if (s->logs.task != NULL)
			repo_logs_tick(s);
		if (!job_is_running(&s->state.job) && !job_is_running(&s->chore))
			follow_schedule(s);
		s->state.job.stall_ms = s->chore.stall_ms = repo_duration_ms("stall_limit");
		job_tick(&s->state.job, job_rows_now());
		job_tick(&s->chore, job_rows_now());
		if (repo_settings() != NULL)
			repo_logs_tick(s);
	}
}

/* --- for the API --- */

/* Restored data that does not come up can be replaced by another restore. */
static bool is_switch_failing(const struct repo_subject *s)
{
	const struct instance_report *r = repo_primary(s->name);

	return s->state.details.is_switched && (r == NULL || r->error[0] != '\0');
}

int repo_jobs_check(const struct repo_subject *s, enum repo_kind kind, struct err *e)
{
	const struct job *j = &s->state.job;
	const char *running = repo_kind_name(s->state.details.kind);

	if (kind == REPO_BACKUP && !repo_is_on())
		return err_set(e, ERR_REFUSED, "backups are turned off: run `mha-shell backup init` to turn them on");
	if (job_rows_check_group(s->name, e) != ERR_OK)
		return ERR_REFUSED;
	if (!job_is_running(j) || j->record.is_scheduled || (kind == REPO_RESTORE && is_switch_failing(s)))
		return ERR_OK;
	if (repo_jobs_check_cancel(s, e) != ERR_OK)
		return ERR_REFUSED;
	return err_set(e, ERR_REFUSED, "%s %s of %s is in progress: wait, or run `mha-shell backup cancel%s%s`",
	               strchr("aeiou", running[0]) != NULL ? "an" : "a", running, repo_label(s->name),
	               s->name[0] != '\0' ? " " : "", s->name);
}

int64_t repo_jobs_add(struct repo_subject *s, const struct repo_details *details, int node, bool is_scheduled)
{
	struct repo_state *state = &s->state;
	struct job_time now = job_rows_now();

	if (job_is_running(&s->chore))
		job_end(&s->chore, JOB_CANCELLED, "", now);
	if (job_is_running(&state->job) && state->job.record.is_scheduled)
		job_end(&state->job, JOB_SKIPPED, "", now);
	if (job_is_running(&state->job)) {
		assert(state->details.is_switched);
		job_end(&state->job, JOB_FAILED, "the restored data is not being served, and another restore replaces it", now);
	}
	state->details = *details;
	json_incref(details->target);
	state->restore = (struct restore_job){.wanted_node = node, .node = NODE_NONE};
	str_copy(state->restore.group, sizeof state->restore.group, s->name);
	if (state->since == 0 && details->kind != REPO_UPGRADE)
		state->since = now.wall_ms;
	job_start(&state->job, type_of(s), ++state->id, is_scheduled, now);
	return state->id;
}

int repo_jobs_check_cancel(const struct repo_subject *s, struct err *e)
{
	if (s->state.details.undo_backup[0] != '\0')
		return err_set(e, ERR_REFUSED, "a restore of the store is committing: wait until it has ended");
	if (restore_job_can_cancel(&s->state.restore, leader_view()))
		return ERR_OK;
	return err_set(e, ERR_REFUSED, "group %s has already switched to the new data: wait until that %s has ended", s->name,
	               repo_kind_name(s->state.details.kind));
}

void repo_jobs_cancel(struct repo_subject *s)
{
	job_end(&s->state.job, JOB_CANCELLED, "", job_rows_now());
}

json_t *repo_jobs_progress(const struct repo_subject *s)
{
	const json_t *report = s->run.task != NULL ? s->run.task->report : NULL;
	const char *phase = object_text(report, "phase");
	const struct job *j = &s->state.job;
	json_t *o;

	if (!job_is_running(j))
		return NULL;
	o = repo_state_job_json(&j->record, &s->state.details);
	json_object_del(o, "error"); /* a warning belongs to the result */
	if (j->waiting.text[0] != '\0' && (j->step == 0 || is_switch_failing(s)))
		json_object_set_new(o, "error", api_text(j->waiting.text));
	if (phase[0] == '\0')
		phase = job_phase(j);
	json_object_update_new(o, json_pack("{s:s,s:I,s:I}", "phase", phase, "bytes", object_number(report, "bytes"),
	                                    "total_bytes", object_number(report, "total_bytes")));
	return o;
}

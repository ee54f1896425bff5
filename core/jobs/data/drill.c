#include "core/jobs/data/drill.h"

#include "core/jobs/data/repo_logs.h"
#include "core/jobs/data/repo_steps.h"
#include "core/jobs/data/repo_worker.h"

/* A failure is left to drill_await_finding. */
static enum step_outcome follow_drill(struct repo_subject *s, struct err *e)
{
	enum step_outcome outcome = repo_steps_follow(s, e);

	if (outcome == STEP_WAITING)
		repo_worker_store(s);
	if (outcome == STEP_WAITING || outcome == STEP_RETRY)
		return outcome;
	if (outcome == STEP_FAILED)
		s->drill.error = *e;
	if (outcome == STEP_FAILED && s->shipping.error.code == ERR_OK)
		s->drill.failures++;
	return STEP_DONE;
}

static enum step_outcome drill(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (s->run.task == NULL) {
		struct backup_order *order = repo_steps_order(s, BACKUP_OP_DRILL);

		if (s->is_store)
			backup_text_set(&order->file, s->context->store->file);
		repo_steps_start_on_writer(s, order);
	}
	s->state.details.restore_ms = repo_now_ms(s) - s->run.begun_ms;
	return follow_drill(s, e);
}

/* The workers of earlier releases cannot drill a given backup. Without space for a drill, the backup has only been read back.
 */
enum step_outcome drill_check_base(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (repo_require_upgrade(s->context, NULL) != ERR_OK)
		return STEP_DONE;
	if (s->run.task == NULL) {
		struct backup_order *order = repo_steps_order(s, BACKUP_OP_DRILL);

		backup_target_set(&order->target, &(struct backup_target){.backup = s->state.details.backup});
		repo_steps_start_on_writer(s, order);
	}
	if (s->state.job.is_first_call)
		s->drill.begun_ms = s->run.begun_ms;
	if (repo_run_poll(&s->run, e) == STEP_WAITING || !repo_run_answer(&s->run)->has_no_space)
		return follow_drill(s, e);
	repo_steps_warn(s, "its pages were not checked, because set_aside_dir has no space for a second copy");
	repo_logs_request(s);
	return STEP_DONE;
}

/* When the job ends, the list shows what it has found. */
enum step_outcome drill_await_finding(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	job_note_progress(&s->state.job, repo_run_progress_ms(&s->shipping.run));
	if (s->shipping.answered < s->shipping.requests && repo_logs_can_answer(s))
		return STEP_WAITING;
	if (s->drill.begun_ms != 0)
		s->state.details.check_ms = repo_now_ms(s) - s->drill.begun_ms;
	*e = s->drill.error;
	return e->code == ERR_OK ? STEP_DONE : STEP_FAILED;
}

static enum step_outcome confirm_drill(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	/* A failure of the shipping has its own alert, which ends with it. A scheduled drill's would last until the next. */
	if (repo_is_on(s->context) && s->shipping.error.code != ERR_OK && !s->is_store && !s->state.job.record.is_scheduled) {
		(void)err_set(e, ERR_REFUSED,
		              "only an earlier state could be restored, because the latest logs are not in the repository: %s",
		              s->shipping.error.text);
		return STEP_FAILED;
	}
	if (!repo_logs_needs_base(s))
		return STEP_DONE;
	(void)err_set(e, ERR_REFUSED,
	              "only an earlier state could be restored, because the present data has no base backup: run `mha-shell "
	              "backup create`");
	return STEP_FAILED;
}

const struct job_step drill_steps[] = {
        {repo_steps_await_primary, "waiting", REPO_WAIT_MS, 0},
        {repo_steps_await_quiet, "waiting", REPO_WAIT_MS, STEP_OPTIONAL},
        {repo_steps_try_to_ship, "shipping", REPO_WAIT_MS, STEP_OPTIONAL},
        {repo_steps_protect, "copying", 0, 0},
        {repo_steps_confirm_protection, "shipping", REPO_WAIT_MS, STEP_OPTIONAL},
        {drill, "restoring", 0, 0},
        {drill_await_finding, "restoring", 0, 0},
        {confirm_drill, "restoring", 0, 0},
        {0},
};

#include "core/jobs/data/repo_steps.h"

#include "core/base/try.h"
#include "core/jobs/data/repo_doubt.h"
#include "core/jobs/data/repo_logs.h"
#include "core/jobs/data/repo_ticket.h"
#include "core/jobs/data/repo_worker.h"

#include <assert.h>

#define FAILOVER_MS 20000 /* after which a group counts as having no primary */
#define FLUSH_MS    2000  /* between two calls of repo_flush */

struct backup_order *repo_steps_order(struct repo_subject *s, enum backup_op op)
{
	struct backup_order *order = repo_order(repo_source(s), op);

	repo_logs_add_unlock(s, order);
	repo_ticket_add(s, order);
	return order;
}

void repo_steps_start(struct repo_subject *s, struct backup_order *order, node_set nodes)
{
	assert(s->run.task == NULL);
	assert(job_is_running(&s->state.job) != job_is_running(&s->chore));
	repo_run_start(&s->run, s->context, s->name, LANE_BACKUP_JOB, nodes, order);
}

void repo_steps_start_on_writer(struct repo_subject *s, struct backup_order *order)
{
	repo_steps_start(s, order, node_bit(repo_writer(s)));
}

/* A failing primary shows as an error of the worker before the controller knows of it, and a repository that is full or damaged
 * may be repaired. */
static enum step_outcome retry_backup(struct repo_subject *s, enum step_outcome outcome, const struct backup_answer *answer)
{
	bool is_spoilt = answer->is_damaged;

	if (outcome != STEP_FAILED || !repo_is_running(s, REPO_BACKUP) || s->state.job.retries > (is_spoilt ? 1 : 0))
		return outcome;
	if (!is_spoilt && answer->is_recorded) /* the database itself is damaged */
		return outcome;
	s->backup.repair = is_spoilt ? REPAIR_SPOILT : REPAIR_CHECK;
	return STEP_RETRY;
}

void repo_steps_warn(struct repo_subject *s, const char *text)
{
	struct job_record *r = &s->state.job.record;
	AUTO(buf_done) struct buf all = {};

	buf_printf(&all, "%s%s%s", text, r->error[0] != '\0' ? "; " : "", r->error);
	STR_COPY(r->error, all.data);
}

enum step_outcome repo_steps_follow(struct repo_subject *s, struct err *e)
{
	enum step_outcome outcome = repo_run_poll(&s->run, e);
	const struct backup_answer *answer = repo_run_answer(&s->run);
	const char *name = answer->name[0] != '\0' ? answer->name : answer->backup;
	struct repo_details *d = &s->state.details;
	struct repo_subject *source = repo_source(s);

	job_note_progress(&s->state.job, repo_run_progress_ms(&s->run));
	if (outcome == STEP_WAITING)
		return outcome;
	if (name[0] != '\0')
		STR_COPY(d->backup, name);
	if (d->kind != REPO_BACKUP) {
		d->reached_at = answer->reached_ms;
		d->commit_at = answer->commit_ms;
	}
	if (answer->warning[0] != '\0')
		repo_steps_warn(s, answer->warning);
	repo_doubt_take_answer(source, answer);
	repo_logs_take_findings(source, answer);
	source->expiry.is_wanted |= answer->is_damaged;
	d->has_no_space = answer->has_no_space;
	if (outcome == STEP_DONE && !s->is_store && answer->base != NULL)
		backup_base_set(&s->backup.base, answer->base);
	if (s->is_store)
		repo_logs_take_summary(s, answer);
	if (s->run.order->op == BACKUP_OP_DRILL && (answer->has_no_space || answer->has_no_programs))
		return outcome;
	return retry_backup(s, outcome, answer);
}

enum step_outcome repo_steps_await_primary(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (repo_logs_is_serving(s) || (repo_is_running(s, REPO_DRILL) && repo_primary(s) != NULL))
		return STEP_DONE;
	(void)err_set(e, ERR_REFUSED, "the primary on %s is not available", repo_node_name(s->context, repo_group(s)->primary));
	return STEP_WAITING;
}

enum step_outcome repo_steps_await_quiet(void *owner, struct err *)
{
	struct repo_subject *s = owner;

	if (s->is_store || repo_is_quiet(s) || s->shipping.error.code != ERR_OK)
		return STEP_DONE;
	return STEP_WAITING;
}

enum step_outcome repo_steps_count_attempt(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	struct repo_details *d = &s->state.details;

	if (!s->is_store)
		return STEP_DONE;
	if (!s->attempt.is_counted && s->attempt.is_resumed && d->lost_leaders >= REPO_LOST_LEADERS) {
		(void)err_set(e, ERR_REFUSED, "its leader was lost %d times in a row: check the nodes' memory and logs",
		              (int)d->lost_leaders);
		return STEP_FAILED;
	}
	if (!s->attempt.is_counted) {
		s->attempt.is_counted = true;
		d->lost_leaders++;
		job_mark_unsaved(s->state.job.saving);
	}
	return job_is_saved(s->state.job.saving) ? STEP_DONE : STEP_WAITING;
}

enum step_outcome repo_steps_ship(void *owner, struct err *e)
{
	struct repo_subject *s = owner, *source = repo_source(s);

	if (s->state.job.is_first_call)
		s->attempt.request = repo_logs_request(source);
	job_note_progress(&s->state.job, repo_run_progress_ms(&source->shipping.run));
	if (source->shipping.answered < s->attempt.request)
		return STEP_WAITING;
	*e = source->shipping.error;
	return e->code == ERR_OK ? STEP_DONE : retry_backup(s, STEP_FAILED, &(struct backup_answer){0});
}

/* A repository that has become full or read-only can still be restored from, and so can a group without a primary. */
enum step_outcome repo_steps_try_to_ship(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	const struct repo_subject *source = repo_source(s);
	const struct group_record *g = repo_group(source);

	if (g == NULL || group_has_unlogged_commits(g) || repo_steps_ship(s, e) != STEP_WAITING)
		return STEP_DONE;
	if (repo_logs_can_answer(source) || g->op == OP_SWITCHOVER ||
	    (g->state == STATE_PROMOTING && repo_primary(source) != NULL))
		return STEP_WAITING;
	return g->state != STATE_NEW && repo_now_ms(s) - source->shipping.serving_ms < FAILOVER_MS ? STEP_WAITING : STEP_DONE;
}

enum step_outcome repo_steps_copy_base(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	enum step_outcome outcome;

	if (s->run.task == NULL) {
		struct backup_order *order = repo_steps_order(s, BACKUP_OP_BASE);

		if (s->shipping.is_summary_exact && s->shipping.run.task == NULL && s->shipping.epoch == repo_group(s)->epoch)
			backup_summary_set(&order->summary, s->summary);
		repo_steps_start(s, order, node_bit(repo_group(s)->primary));
	}
	outcome = repo_steps_follow(s, e);
	if (repo_is_running(s, REPO_BACKUP))
		repo_worker_store(s);
	return outcome;
}

/* A drill and an undo need a base backup of the present data, which it lacks after a restore or a gap in the logs. */
enum step_outcome repo_steps_protect(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (s->run.task == NULL && !repo_logs_needs_base(s))
		return STEP_DONE;
	if (repo_steps_copy_base(s, e) == STEP_WAITING)
		return STEP_WAITING;
	if (e->code != ERR_OK) /* damaged data is a reason to restore */
		repo_report(s, REPO_LOG_WARNING, "group %s: could not back up the present data: %s", s->name, e->text);
	return STEP_DONE;
}

enum step_outcome repo_steps_confirm_protection(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	return repo_logs_needs_base(s) ? repo_steps_try_to_ship(s, e) : STEP_DONE;
}

bool repo_steps_is_flushing(const struct repo_subject *s)
{
	return s->backup.flush_ms != 0 && repo_now_ms(s) - s->backup.flush_ms < FLUSH_MS;
}

enum step_outcome repo_steps_repair_bases(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (s->run.task == NULL && s->backup.repair != REPAIR_NONE && !repo_is_being_read(s) && !s->is_in_init &&
	    !repo_steps_is_flushing(s)) {
		struct backup_order *order = repo_steps_order(s, BACKUP_OP_EXPIRE);

		repo_logs_add_expiry(s, order);
		repo_steps_start_on_writer(s, order);
	}
	if (s->run.task != NULL && repo_steps_follow(s, e) == STEP_WAITING)
		return STEP_WAITING;
	s->backup.repair = REPAIR_NONE;
	return STEP_DONE;
}

enum step_outcome repo_steps_list(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	struct repo_subject *source = repo_source(s);
	enum step_outcome outcome;

	if (source->summary != NULL)
		return STEP_DONE;
	if (s->run.task == NULL)
		repo_steps_start_on_writer(s, repo_steps_order(s, BACKUP_OP_LIST));
	outcome = repo_steps_follow(s, e);
	if (outcome == STEP_DONE) {
		repo_logs_take_summary(source, repo_run_answer(&s->run));
		source->shipping.is_summary_exact = false;
	}
	return outcome;
}

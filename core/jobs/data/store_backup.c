#include "core/jobs/data/store_backup.h"

#include "core/jobs/data/repo_logs.h"
#include "core/jobs/data/repo_steps.h"
#include "core/jobs/data/repo_ticket.h"

#define DUMP_MS 3600000

/* A copy of the cluster may change its store before the original does. Its groups show that it is a copy. */
static enum step_outcome ask_groups(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	const struct repo_subject *group;

	for (size_t i = 0; (group = repo_group_at(s->context, i)) != NULL; i++) {
		if (group->shipping.error.code == ERR_EXISTS) {
			*e = group->shipping.error;
			return STEP_FAILED;
		}
		if (repo_summary(group)->cursor == NULL && group->shipping.error.code == ERR_OK &&
		    repo_logs_is_initialized(group) && repo_check_group(repo_group(group), NULL) == ERR_OK &&
		    !repo_steps_is_flushing(s))
			return STEP_WAITING;
	}
	return STEP_DONE;
}

/* The store does not report the progress of a dump. */
static enum step_outcome dump_store(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	struct job *j = &s->state.job;

	if (j->now_ms - j->step_ms < DUMP_MS)
		job_note_progress(j, j->now_ms);
	return s->context->store->dump(s, e);
}

/* So that a later step may remove locks. */
static enum step_outcome await_store_workers(void *owner, struct err *)
{
	struct repo_subject *s = owner;

	if (repo_steps_is_flushing(s) || (s->shipping.run.task == NULL && repo_is_quiet(s)))
		return STEP_DONE;
	return STEP_WAITING;
}

bool store_backup_start_put(struct repo_subject *s, bool is_pinned)
{
	struct backup_order *order;

	if (s->run.task != NULL)
		return true;
	if (!repo_ticket_is_ready(s))
		return false;
	order = repo_steps_order(s, BACKUP_OP_PUT);
	s->context->store->add_dump(s, order);
	order->is_pinned = is_pinned;
	order->point = s->state.details.point;
	if (order->point.id[0] != '\0')
		order->groups = json_deep_copy(s->state.points.groups);
	repo_steps_start_on_writer(s, order);
	return true;
}

static enum step_outcome put_store(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	enum step_outcome outcome;

	if (!store_backup_start_put(s, false))
		return STEP_WAITING;
	outcome = repo_steps_follow(s, e);
	if (outcome == STEP_DONE)
		repo_ticket_spend(s, repo_run_answer(&s->run));
	return outcome;
}

const struct job_step store_backup_steps[] = {
        {ask_groups, "waiting", REPO_WAIT_MS, STEP_OPTIONAL},
        {await_store_workers, "waiting", REPO_WAIT_MS, STEP_OPTIONAL},
        REPO_COUNT_ATTEMPT_STEP,
        {dump_store, "copying", 0, 0},
        {repo_steps_repair_bases, "expiring", 0, 0},
        {put_store, "copying", 0, 0},
        {0},
};

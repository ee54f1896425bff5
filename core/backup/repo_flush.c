#include "core/backup/repo_flush.h"

#include "core/backup/repo.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/jobs/data/repo_jobs.h"
#include "core/jobs/data/repo_logs.h"
#include "core/jobs/data/repo_schedule.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"

#include <sys/param.h>

#define STALL_MS 10000

static enum flush_outcome await_progress(int64_t asked_ms, int64_t progress_ms, struct err *e)
{
	if (clock_now_ms() - MAX(asked_ms, progress_ms) < STALL_MS)
		return FLUSH_PENDING;
	(void)err_set(e, ERR_TIMEOUT, "the repository did not respond within %d s", STALL_MS / 1000);
	return FLUSH_FAILED;
}

/* A stop is itself a change of the store, so there is always something to back up. */
static enum flush_outcome flush_store(struct repo_subject *s, int64_t asked_ms, struct err *e)
{
	const struct job *j = &s->state.job;

	s->backup.flush_ms = clock_now_ms();
	if (s->backup.last_ms >= asked_ms && repo_jobs_failure(s, REPO_BACKUP) == NULL)
		return FLUSH_DONE;
	if (s->backup.last_ms >= asked_ms) {
		(void)err_set(e, ERR_IO, "%s", repo_jobs_failure(s, REPO_BACKUP));
		return FLUSH_FAILED;
	}
	/* A running backup is left to finish, because it may have the store's only dump in progress. */
	if (!job_is_running(j) || (repo_is_running(s, REPO_DRILL) && j->record.is_scheduled))
		repo_jobs_add(s, &(struct repo_details){.kind = REPO_BACKUP}, NODE_NONE, true);
	return await_progress(asked_ms, j->progress_ms, e);
}

static enum flush_outcome flush_logs(struct repo_subject *s, const struct group_record *g, int64_t asked_ms, struct err *e)
{
	bool is_answered = s->shipping.answered_ms >= asked_ms;

	if (!group_has_served(g))
		return FLUSH_DONE;
	if (is_answered && s->shipping.error.code != ERR_OK) {
		*e = s->shipping.error;
		return FLUSH_FAILED;
	}
	if (is_answered && repo_logs_range(s) != NULL)
		return FLUSH_DONE;
	if (is_answered || !repo_logs_is_initialized(s)) {
		(void)err_set(e, ERR_REFUSED, "its present data has no base backup yet");
		return FLUSH_FAILED;
	}
	if (!repo_logs_can_answer(s)) {
		(void)err_set(e, ERR_REFUSED, "the data of its last primary, %s, is not available", node_name(g->primary));
		return FLUSH_FAILED;
	}
	if (s->shipping.answered == s->shipping.requests) {
		repo_logs_request(s);
		s->backup.flush_ms = clock_now_ms();
	}
	return await_progress(asked_ms, MAX(s->backup.flush_ms, repo_run_progress_ms(&s->shipping.run)), e);
}

enum flush_outcome repo_flush(const char *name, int64_t asked_ms, struct err *e)
{
	const struct group_record *g = ctl_find_group(leader_view(), name);
	enum flush_outcome outcome = FLUSH_DONE;
	struct repo_subject *s;

	if (repo_settings() == NULL)
		return FLUSH_DONE;
	if (repo_require(e) != ERR_OK)
		return FLUSH_FAILED;
	s = repo_subject(name);
	if (repo_is_on(repo_context()) && s->is_store)
		outcome = flush_store(s, asked_ms, e);
	else if (repo_is_on(repo_context()) && g != NULL)
		outcome = flush_logs(s, g, asked_ms, e);
	/* A removed group has no workers that could discard a staged copy. */
	if (repo_schedule_leftovers(s) != 0 && await_progress(asked_ms, s->chore.progress_ms, NULL) == FLUSH_PENDING)
		return FLUSH_PENDING;
	return outcome;
}

bool repo_flush_all(int64_t asked_ms)
{
	const struct group_record *g;
	struct err e = ERR_INIT;
	bool is_pending = repo_flush("", asked_ms, &e) == FLUSH_PENDING;

	for (size_t i = 0; (g = ctl_group(leader_view(), i)) != NULL; i++)
		if (repo_primary(repo_subject(g->name)) != NULL && repo_flush(g->name, asked_ms, &e) == FLUSH_PENDING)
			is_pending = true;
	if (!is_pending && e.code != ERR_OK)
		log_warn("backup", "the last changes before this shutdown were not backed up: %s", e.text);
	return !is_pending;
}

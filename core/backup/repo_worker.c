#include "core/backup/repo_worker.h"

#include "core/base/clock.h"
#include "core/base/object.h"

#include <string.h>
#include <sys/param.h>

void repo_worker_store(struct repo_subject *s)
{
	struct repo_worker *w = &s->state.worker;
	const struct task *t = s->run.task;

	if (s->name[0] == '\0' || s->is_without_primary || t->report == NULL || t->id == w->task)
		return;
	*w = (struct repo_worker){.task = t->id,
	                          .node = __builtin_ctz(t->nodes),
	                          .started_at = clock_wall_ms(),
	                          .epoch = s->epoch,
	                          .staged_position = s->staged_position};
	str_copy(w->op, sizeof w->op, object_text(s->run.order, "op"));
	str_copy(w->token, sizeof w->token, object_text(s->run.order, "token"));
	str_copy(w->phase, sizeof w->phase, job_phase(&s->state.job));
	job_mark_unsaved(&s->row.saving);
}

/* After `backup init`, it may be using another repository. */
static bool is_current(const struct repo_worker *w)
{
	return w->task != 0 && w->node != NODE_NONE && strcmp(w->token, object_text(repo_settings(), "token")) == 0;
}

void repo_worker_detach(struct repo_subject *s)
{
	if (s->run.task != NULL && s->run.task->id == s->state.worker.task && is_current(&s->state.worker))
		tasks_detach(s->run.task);
}

bool repo_worker_adopt(struct repo_subject *s)
{
	const struct repo_worker *w = &s->state.worker;

	if (!is_current(w) || !job_skip_to(&s->state.job, w->phase))
		return false;
	s->epoch = w->epoch;
	s->staged_position = w->staged_position;
	s->run = (struct repo_run){.task = tasks_adopt(s->name, LANE_BACKUP_JOB, w->node, w->task),
	                           .order = json_pack("{s:s}", "op", w->op),
	                           .sent = node_bit(w->node),
	                           .begun_ms = clock_now_ms() - MAX(clock_wall_ms() - w->started_at, 0)};
	return true;
}

#include "core/backup/repo_status.h"

#include "core/backup/repo_password.h"
#include "core/base/object.h"
#include "core/jobs/data/repo_access.h"
#include "core/jobs/data/repo_doubt.h"
#include "core/jobs/data/repo_jobs.h"
#include "core/jobs/data/repo_problem.h"
#include "core/jobs/data/restore_point.h"
#include "core/leader/leadership.h"
#include "core/link/message.h"

#include <string.h>
#include <sys/param.h>

static void find_problem(const struct repo_subject *s, struct buf *ret)
{
	struct err e = ERR_INIT;

	if (repo_is_on(s->context) && repo_require(&e) != ERR_OK)
		buf_puts(ret, e.text);
	else
		repo_problem_find(s, ret);
	if (ret->len == 0 && s->is_store && repo_is_on(s->context))
		repo_password_problem(ret);
}

void repo_status_problem(const char *name, struct buf *ret)
{
	if (leader_view() == NULL)
		return;
	if (repo_settings() != NULL)
		find_problem(repo_subject(name), ret);
	else if (name[0] == '\0' && strcmp(object_text(repo_former_settings(), "mode"), "on") == 0)
		buf_puts(ret, "backups are off since the store was restored: run `mha-shell backup init`");
}

const char *repo_status_mode(void)
{
	return repo_settings() != NULL ? object_text(repo_settings(), "mode") : "none";
}

bool repo_status_is_copy(const char *name)
{
	return repo_settings() != NULL && leader_view() != NULL && strcmp(repo_last_source(repo_subject(name)), name) != 0;
}

/* The workers that have not finished. */
static json_t *nodes_json(const struct repo_subject *s)
{
	json_t *nodes = json_array();

	for (int node = 0; node < MAX_NODES; node++) {
		const struct backup_answer *a = s->run.answers[node];

		if (a != NULL && !a->is_done && a->phase[0] != '\0')
			json_array_append_new(nodes, json_pack("{s:s,s:s,s:I,s:I}", "node", repo_node_name(s->context, node),
			                                       "phase", a->phase, "bytes", (json_int_t)a->bytes, "total_bytes",
			                                       (json_int_t)a->total_bytes));
	}
	return nodes;
}

/* Of several workers, that of the primary's node has the most to do. */
static const struct backup_answer *leading_answer(const struct repo_subject *s)
{
	const struct backup_answer *answer = node_set_count(s->run.nodes) > 1 ? s->run.answers[repo_writer(s)] : NULL;

	return answer != NULL ? answer : repo_run_answer(&s->run);
}

/* NULL if no job is running. */
static json_t *progress_json(const struct repo_subject *s)
{
	const struct backup_answer *answer = leading_answer(s);
	const struct job *j = &s->state.job;
	const char *phase = answer->phase;
	json_t *o;

	if (!job_is_running(j))
		return NULL;
	o = repo_state_job_json(s->context->config, &j->record, &s->state.details);
	json_object_del(o, "error"); /* a warning belongs to the result */
	if (j->waiting.text[0] != '\0' && (j->step == 0 || repo_jobs_is_switch_failing(s)))
		json_object_set_new(o, "error", api_text(j->waiting.text));
	if (phase[0] == '\0')
		phase = job_phase(j);
	json_object_update_new(o, json_pack("{s:s,s:I,s:I}", "phase", phase, "bytes", (json_int_t)answer->bytes, "total_bytes",
	                                    (json_int_t)answer->total_bytes));
	if (node_set_count(s->run.nodes) > 1)
		json_object_set_new(o, "nodes", nodes_json(s));
	return o;
}

/* Marks the backups that no node can restore, those that a prune may damage, and those of restore points. */
static void add_marks(const struct repo_subject *s, json_t *backups)
{
	struct err e = ERR_INIT;

	for (size_t i = 0; i < json_array_size(backups); i++) {
		const struct backup_pin *pin = restore_point_of_backup(s, repo_summary(s)->backups[i].name);

		if (pin != NULL)
			json_object_set_new(json_array_get(backups, i), "point", api_text(pin->point.name));
		if (repo_access_check_base(s, &repo_summary(s)->backups[i], &e) != ERR_OK)
			json_object_set_new(json_array_get(backups, i), "obstacle", api_text(e.text));
		if (repo_doubt_covers(s, repo_summary(s)->backups[i].at_ms))
			json_object_set_new(json_array_get(backups, i), "in_doubt", json_true());
	}
}

/* obstacle: NULL if the range is restorable. */
static void add_range(json_t *ranges, int64_t history, int64_t from_ms, int64_t to_ms, const char *obstacle)
{
	json_t *range = json_pack("{s:I,s:I,s:I}", "history", (json_int_t)history, "from", (json_int_t)from_ms, "to",
	                          (json_int_t)to_ms);

	if (obstacle != NULL)
		json_object_set_new(range, "obstacle", api_text(obstacle));
	json_array_append_new(ranges, range);
}

/* The part of a range from its first base that has passed its check. */
static void add_proven_range(const struct repo_subject *s, json_t *ranges, const struct backup_range *r, int64_t from_ms)
{
	static const char doubt[] = "the repository has not been checked since a prune was interrupted";

	if (!repo_doubt_covers(s, r->to_ms)) {
		add_range(ranges, r->history, from_ms, r->to_ms, NULL);
		return;
	}
	if (!repo_doubt_covers(s, from_ms))
		add_range(ranges, r->history, from_ms, s->state.intact_at, NULL);
	add_range(ranges, r->history, MAX(from_ms, s->state.intact_at), r->to_ms, doubt);
}

/* A range is split at its first base that has passed its check. */
static json_t *ranges_json(const struct repo_subject *s)
{
	json_t *ranges = json_array();

	for (size_t i = 0; i < repo_summary(s)->range_count; i++) {
		const struct backup_range *r = &repo_summary(s)->ranges[i];
		struct err e = ERR_INIT;
		int64_t proven_ms = repo_access_find_proven(s, r, &e);

		if (repo_access_check_range(s, r, &e) != ERR_OK || proven_ms > r->to_ms) {
			add_range(ranges, r->history, r->from_ms, r->to_ms, e.text);
			continue;
		}
		if (proven_ms > r->from_ms)
			add_range(ranges, r->history, r->from_ms, proven_ms, e.text);
		add_proven_range(s, ranges, r, proven_ms);
	}
	return ranges;
}

static void add_lists(const struct repo_subject *s, bool has_backups, json_t *o)
{
	struct backup_summary shown = *repo_summary(s);
	json_auto_t *lists = NULL;

	for (size_t i = shown.backup_count; i-- > 0 && json_object_get(o, "checked_at") == NULL;)
		if (shown.backups[i].is_checked && !shown.backups[i].is_abandoned &&
		    !repo_doubt_covers(s, shown.backups[i].at_ms))
			json_object_set_new(o, "checked_at", json_integer(shown.backups[i].at_ms));
	json_object_set_new(o, "ranges", ranges_json(s));
	if (!has_backups)
		return;
	shown.cursor = NULL;
	lists = backup_summary_json(&shown);
	add_marks(s, json_object_get(lists, "backups"));
	json_object_set(o, "refuted", json_object_get(lists, "refuted"));
	json_object_set(o, "backups", json_object_get(lists, "backups"));
}

json_t *repo_status_json(const char *name, bool has_list)
{
	const struct repo_subject *s;
	struct buf problem = {0};
	json_t *o;

	if (leader_view() == NULL)
		return NULL;
	s = repo_subject(name);
	/* An upgrade and its undo need no repository. */
	if (repo_settings() == NULL && !job_is_running(&s->state.job) && (!has_list || s->state.id == 0))
		return NULL;
	o = json_pack("{s:s,s:b,s:[],s:o,s:o*}", "name", name, "listed", s->summary != NULL, "ranges", "last",
	              repo_state_last_json(s->context->config, &s->state), "running", progress_json(s));
	/* Until the end of a restore is stored, the next controller would continue it. */
	if (s->state.job.saving->stored < s->restore.result_change)
		json_object_del(json_object_get(o, "last"), "restore");
	add_lists(s, has_list, o);
	find_problem(s, &problem);
	if (problem.len == 0 && s->summary == NULL)
		buf_puts(&problem, s->shipping.error.text);
	json_object_set_new(o, "problem", api_text(problem.len > 0 ? problem.data : ""));
	buf_done(&problem);
	return o;
}

#include "core/backup/repo_status.h"

#include "core/backup/repo_access.h"
#include "core/backup/repo_jobs.h"
#include "core/backup/repo_logs.h"
#include "core/backup/repo_password.h"
#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/leader/leadership.h"
#include "core/link/message.h"

#include <string.h>

#define LATE_MS      120000
#define LATE_BASE_MS 3600000

static bool is_overdue(const struct repo_subject *s)
{
	int64_t every_ms = repo_duration_ms("interval"), at = s->state.ok_at[REPO_BACKUP];
	const struct job_record *last = &s->state.last[REPO_BACKUP].record;

	if (last->result == JOB_OK) /* the clock may have jumped since it began */
		at = last->ended_at;
	if (at == 0)
		at = s->state.since;
	if (s->stopped_ms != 0 && clock_now_ms() - s->stopped_ms < LATE_BASE_MS)
		return false;
	return every_ms != 0 && at != 0 && clock_wall_ms() - at > 2 * every_ms + LATE_BASE_MS;
}

static void find_problem(const struct repo_subject *s, struct buf *ret)
{
	bool is_group = s->name[0] != '\0', is_shipping = is_group && repo_logs_is_initialized(s) && repo_logs_is_serving(s);
	const struct job_record *restore = &s->state.last[REPO_RESTORE].record;
	struct err e = ERR_INIT;

	if (!is_group && strcmp(object_text(repo_settings(), "mode"), "read_only") == 0)
		buf_puts(ret, "backups are off since the rebuild: run `mha-shell backup init`");
	if (!repo_is_on())
		return;
	if (repo_require(&e) != ERR_OK)
		buf_puts(ret, e.text);
	else if (is_shipping && s->round_error.code != ERR_OK)
		buf_printf(ret, "logs are not reaching the repository: %s", s->round_error.text);
	else if (is_shipping && clock_now_ms() - s->shipped_ms > repo_duration_ms("log_interval") + LATE_MS)
		buf_puts(ret, "logs are not reaching the repository: it is slow or not responding");
	else if (repo_jobs_failure(s, REPO_BACKUP) != NULL)
		buf_printf(ret, "the last backup of %s failed: %s", repo_label(s->name), repo_jobs_failure(s, REPO_BACKUP));
	else if (repo_jobs_failure(s, REPO_DRILL) != NULL)
		buf_printf(ret, "the last restore drill failed: %s", repo_jobs_failure(s, REPO_DRILL));
	else if (json_is_true(json_object_get(s->summary, "damaged")))
		buf_printf(ret, "the repository has damaged backups of %s, and a new one has not been checked yet",
		           repo_label(s->name));
	else if (restore->is_stalled && restore->id == s->state.id)
		buf_printf(ret, "the last restore failed: %s", restore->error);
	else if (is_shipping && json_is_true(json_object_get(s->summary, "needs_base")) &&
	         (repo_logs_range(s) != NULL || !job_is_running(&s->state.job)))
		buf_puts(ret, "new writes cannot be restored until a base backup has finished");
	else if (s->expiry_error.code != ERR_OK)
		buf_printf(ret, "the logs could not be checked or old ones removed: %s", s->expiry_error.text);
	else if (s->sweep_error.code != ERR_OK)
		buf_printf(ret, "the base backups could not be checked or old ones removed: %s", s->sweep_error.text);
	else if (is_overdue(s))
		buf_printf(ret, "the backup of %s is overdue", repo_label(s->name));
	if (ret->len == 0)
		repo_access_problem(s, ret);
	if (ret->len == 0 && !is_group)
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

bool repo_status_is_copy(const char *name)
{
	return repo_settings() != NULL && leader_view() != NULL && strcmp(repo_last_source(repo_subject(name)), name) != 0;
}

json_t *repo_status_json(const char *name, bool has_list)
{
	const struct repo_subject *s;
	struct buf problem = {0};
	json_t *o;

	if (leader_view() == NULL)
		return NULL;
	s = repo_subject(name);
	if (repo_settings() == NULL && (!has_list || s->state.id == 0)) /* an upgrade needs no repository */
		return NULL;
	o = json_pack("{s:s,s:b,s:[],s:o,s:o*}", "name", name, "listed", s->summary != NULL, "ranges", "last",
	              repo_state_last_json(&s->state), "running", repo_jobs_progress(s));
	/* Until the end of a restore is stored, the next controller would continue it. */
	if (s->row.saving.stored < s->restore_change)
		json_object_del(json_object_get(o, "last"), "restore");
	json_array_extend(json_object_get(o, "ranges"), json_object_get(s->summary, "ranges"));
	if (has_list) {
		json_object_set(o, "refuted", json_object_get(s->summary, "refuted"));
		json_object_set_new(o, "backups", json_array());
		json_array_extend(json_object_get(o, "backups"), json_object_get(s->summary, "backups"));
	}
	find_problem(s, &problem);
	if (problem.len == 0 && s->summary == NULL)
		buf_puts(&problem, s->round_error.text);
	json_object_set_new(o, "problem", api_text(problem.len > 0 ? problem.data : ""));
	buf_done(&problem);
	return o;
}

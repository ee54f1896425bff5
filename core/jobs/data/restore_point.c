#include "core/jobs/data/restore_point.h"

#include "core/base/try.h"
#include "core/jobs/data/repo_jobs.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

bool restore_point_is_deleted(const struct repo_subject *s, const char *id)
{
	const char *deleted = repo_find_store(s->context)->state.points.deleted;

	return deleted != nullptr && strstr(deleted, id) != nullptr;
}

const struct backup_pin *restore_point_of_backup(const struct repo_subject *s, const char *backup)
{
	for (size_t i = 0; i < repo_summary(s)->pin_count; i++) {
		const struct backup_pin *pin = &repo_summary(s)->pins[i];

		if (strcmp(pin->backup, backup) == 0 && !restore_point_is_deleted(s, pin->point.id))
			return pin;
	}
	return nullptr;
}

static bool is_working_on(const struct repo_subject *s, const char *id)
{
	return repo_is_running(s, REPO_BACKUP) && strcmp(s->state.details.point.id, id) == 0;
}

static void cancel_jobs(struct repo_subject *store, const char *id)
{
	size_t index = 0;

	for (struct repo_subject *s = store; s != nullptr; s = repo_group_at(store->context, index++))
		if (is_working_on(s, id))
			repo_jobs_cancel(s);
}

static void forget_attempt(struct repo_subject *store)
{
	struct repo_points *points = &store->state.points;

	json_decref(points->groups);
	*points = (struct repo_points){.failed = points->failed, .deleted = points->deleted};
	job_mark_unsaved(store->state.job.saving);
}

static void keep_failed_attempt(struct repo_points *points)
{
	if (points->attempt.id[0] == '\0')
		return;
	if (points->failed == nullptr)
		points->failed = json_object();
	/* json_string() rejects an error that was cut within a character. */
	json_object_set_new(points->failed, points->attempt.id,
	                    json_pack("{s:s,s:I,s:o*}", "name", points->attempt.name, "at", (json_int_t)points->started_at,
	                              "error", json_string(points->error)));
}

static bool is_stopped(const struct repo_subject *s)
{
	return repo_check_group(repo_group(s), nullptr) != ERR_OK;
}

int restore_point_check(struct repo_subject *store, struct err *e)
{
	const struct repo_points *points = &store->state.points;
	size_t index = 0;

	if (points->phase != POINT_ENDED)
		return err_set(e, ERR_REFUSED, "restore point %s is being created: wait, or delete it", points->attempt.name);
	for (const struct repo_subject *s = store; s != nullptr; s = repo_group_at(store->context, index++))
		if (!is_stopped(s))
			TRY(repo_jobs_check(s, REPO_BACKUP, e));
	return ERR_OK;
}

static void add_job(struct repo_subject *s, const struct backup_point *point)
{
	repo_jobs_add(s, &(struct repo_details){.kind = REPO_BACKUP, .point = *point}, NODE_NONE, false);
}

void restore_point_begin(struct repo_subject *store, const char *name)
{
	struct repo_points *points = &store->state.points;
	struct repo_context *c = store->context;
	struct repo_subject *s;

	assert(points->phase == POINT_ENDED);
	keep_failed_attempt(points);
	forget_attempt(store);
	STR_COPY(points->attempt.name, name);
	snprintf(points->attempt.id, sizeof points->attempt.id, "%016" PRIx64, c->effects->random(c));
	points->phase = POINT_GROUPS;
	points->started_at = repo_wall_ms(store);
	points->groups = json_object();
	for (size_t i = 0; (s = repo_group_at(c, i)) != nullptr; i++) {
		if (is_stopped(s))
			continue;
		json_object_set_new(points->groups, s->name, json_string(""));
		add_job(s, &points->attempt);
	}
}

/* A job that started again may have stored several. */
static const struct backup_entry *find_checked_part(const struct repo_subject *s, const char *id)
{
	for (size_t i = repo_summary(s)->pin_count; i-- > 0;) {
		const struct backup_pin *pin = &repo_summary(s)->pins[i];
		const struct backup_entry *base = backup_summary_find(s->summary, pin->backup);

		if (strcmp(pin->point.id, id) == 0 && base != nullptr && base->is_checked)
			return base;
	}
	return nullptr;
}

/* The subject's job has ended without a checked backup. */
static int explain_failure(const struct repo_subject *s, const char *id, struct err *e)
{
	const struct repo_result *last = &s->state.last[REPO_BACKUP];
	bool is_known = strcmp(last->details.point.id, id) == 0;

	if (is_known && last->record.result == JOB_CANCELLED && last->record.error[0] == '\0')
		return err_set(e, ERR_REFUSED, "the backup of %s was cancelled", s->label);
	if (is_known && last->record.error[0] != '\0')
		return err_set(e, ERR_REFUSED, "the backup of %s: %s", s->label, last->record.error);
	if (s->shipping.error.code != ERR_OK)
		return err_set(e, ERR_REFUSED, "%s: %s", s->label, s->shipping.error.text);
	return err_set(e, ERR_REFUSED, "the repository has no checked backup of %s for it", s->label);
}

/* Notes the group's backup once it has one. */
static int follow_group(struct repo_subject *store, const char *group, json_t *backup, struct err *e)
{
	const char *id = store->state.points.attempt.id;

	if (ctl_find_group(store->context->view, group) == nullptr)
		return err_set(e, ERR_REFUSED, "group %s was removed", group);

	const struct repo_subject *s = repo_find(store->context, group);
	if (is_working_on(s, id) ||
	    (s->summary == nullptr && s->shipping.error.code == ERR_OK && s->state.last[REPO_BACKUP].record.result == JOB_OK))
		return ERR_OK;

	const struct backup_entry *part = find_checked_part(s, id);
	if (part == nullptr)
		return explain_failure(s, id, e);
	json_string_set(backup, part->name);
	job_mark_unsaved(store->state.job.saving);
	return ERR_OK;
}

static int follow_groups(struct repo_subject *store, struct err *e)
{
	struct repo_points *points = &store->state.points;
	bool has_all = true;
	const char *group;
	json_t *backup;

	if (!repo_is_on(store->context))
		return err_set(e, ERR_REFUSED, "backups were turned off");
	json_object_foreach(points->groups, group, backup) {
		if (json_string_length(backup) == 0)
			TRY(follow_group(store, group, backup, e));
		has_all &= json_string_length(backup) > 0;
	}
	if (has_all && repo_jobs_check(store, REPO_BACKUP, nullptr) == ERR_OK) {
		points->phase = POINT_STORE;
		add_job(store, &points->attempt);
	}
	return ERR_OK;
}

static int follow_store(struct repo_subject *store, struct err *e)
{
	const struct backup_point *point = &store->state.points.attempt;
	const struct repo_result *last = &store->state.last[REPO_BACKUP];

	if (is_working_on(store, point->id))
		return ERR_OK;
	if (last->record.result != JOB_OK || strcmp(last->details.point.id, point->id) != 0)
		return explain_failure(store, point->id, e);
	repo_report(store, REPO_EVENT_INFO, "restore point %s is complete", point->name);
	forget_attempt(store);
	return ERR_OK;
}

/* A failed attempt is never continued, because the application may have been upgraded since. */
void restore_point_tick(struct repo_subject *store)
{
	struct repo_points *points = &store->state.points;
	struct err e = ERR_INIT;
	int rc = ERR_OK;

	if (points->phase == POINT_GROUPS)
		rc = follow_groups(store, &e);
	else if (points->phase == POINT_STORE)
		rc = follow_store(store, &e);
	if (rc == ERR_OK)
		return;
	points->phase = POINT_ENDED;
	STR_COPY(points->error, e.text);
	cancel_jobs(store, points->attempt.id);
	repo_report(store, REPO_EVENT_WARNING, "restore point %s is incomplete: %s", points->attempt.name, e.text);
	job_mark_unsaved(store->state.job.saving);
}

void restore_point_delete(struct repo_subject *store, const char *id)
{
	const size_t limit = (size_t)RESTORE_POINTS_MAX * BACKUP_POINT_SIZE;
	struct repo_points *points = &store->state.points;
	AUTO(buf_done) struct buf ids = {};
	size_t index = 0;

	buf_printf(&ids, "%s%s ", points->deleted != nullptr ? points->deleted : "", id);
	backup_text_set(&points->deleted, ids.len > limit ? ids.data + ids.len - limit : ids.data);
	cancel_jobs(store, id);
	json_object_del(points->failed, id);
	if (strcmp(points->attempt.id, id) == 0)
		forget_attempt(store);
	/* The next expiry records the deletion in each repository. */
	for (struct repo_subject *s = store; s != nullptr; s = repo_group_at(store->context, index++))
		s->expiry.is_wanted = true;
	job_mark_unsaved(store->state.job.saving);
}

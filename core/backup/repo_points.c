#include "core/backup/repo_points.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "core/jobs/data/repo_access.h"
#include "core/jobs/data/repo_doubt.h"
#include "core/jobs/data/restore_point.h"
#include "core/leader/leadership.h"
#include "core/link/message.h"

#include <string.h>

int repo_points_require_listed(struct err *e)
{
	const struct repo_subject *store = repo_subject("");

	TRY(repo_require(e));
	if (store->summary != nullptr)
		return ERR_OK;
	if (store->shipping.error.code != ERR_OK)
		return err_set(e, ERR_REFUSED, "could not read the repository: %s", store->shipping.error.text);
	return err_set(e, ERR_REFUSED, "the repository has not been read yet: try again");
}

/* Returns the new element of points. Borrowed. */
static json_t *add_point(json_t *points, const struct backup_point *point, int64_t at_ms, const char *state,
                         const char *problem)
{
	json_t *o = json_pack("{s:o,s:o,s:s,s:I,s:o,s:[]}", "name", api_text(point->name), "id", api_text(point->id), "state",
	                      state, "at", (json_int_t)at_ms, "problem", api_text(problem), "backups");

	json_array_append_new(points, o);
	return o;
}

static void add_part(json_t *point, const char *group, const char *backup)
{
	json_array_append_new(json_object_get(point, "backups"),
	                      json_pack("{s:s,s:o}", "group", group, "backup", api_text(backup)));
}

/* NULL if the subject's repository has not been read, or the group was removed. */
static const struct repo_subject *find_listed(const char *group)
{
	if (group[0] != '\0' && ctl_find_group(leader_view(), group) == nullptr)
		return nullptr;
	return repo_subject(group)->summary != nullptr ? repo_subject(group) : nullptr;
}

/* Fails only on evidence that a part of a completed point is lost. */
static int check_part(const char *group, const char *backup, struct err *e)
{
	const struct repo_subject *s = find_listed(group);

	if (s == nullptr)
		return ERR_OK;
	for (size_t i = 0; i < s->summary->refuted_count; i++)
		if (strcmp(s->summary->refuted[i].name, backup) == 0)
			return err_set(e, ERR_REFUSED, "backup %s of %s is not restorable, because %s", backup, s->label,
			               s->summary->refuted[i].fault);
	if (backup_summary_find(s->summary, backup) == nullptr || restore_point_of_backup(s, backup) == nullptr)
		return err_set(e, ERR_REFUSED, "the repository no longer keeps backup %s of %s", backup, s->label);
	return ERR_OK;
}

/* Why a part that has passed check_part may not be restorable now. */
static int find_obstacle(const char *group, const char *backup, struct err *e)
{
	const struct repo_subject *s = find_listed(group);

	if (s == nullptr && ctl_find_group(leader_view(), group) == nullptr)
		return err_set(e, ERR_REFUSED, "group %s was removed, so its backup is no longer checked", group);
	if (s == nullptr)
		return err_set(e, ERR_REFUSED, "the backups of group %s have not been read yet", group);

	const struct backup_entry *base = backup_summary_find(s->summary, backup);
	if (repo_access_check_base(s, base, e) != ERR_OK)
		return err_wrap(e, "no node can restore the backup of %s", s->label);
	if (repo_doubt_covers(s, base->at_ms))
		return err_set(e, ERR_REFUSED, "an interrupted prune may have damaged the backup of %s", s->label);
	return ERR_OK;
}

static void judge(json_t *point)
{
	const json_t *parts = json_object_get(point, "backups");
	struct err e = ERR_INIT;

	for (size_t i = 0; i < json_array_size(parts); i++) {
		const char *group = object_text(json_array_get(parts, i), "group");
		const char *backup = object_text(json_array_get(parts, i), "backup");

		if (check_part(group, backup, &e) != ERR_OK) {
			json_object_update_new(point, json_pack("{s:s,s:o}", "state", "damaged", "problem", api_text(e.text)));
			return;
		}
		if (find_obstacle(group, backup, &e) != ERR_OK)
			json_object_set_new(point, "problem", api_text(e.text));
	}
}

/* A job that another leader has started again stores a second backup, and the later one counts. */
static bool is_superseded(const struct backup_summary *summary, size_t index)
{
	for (size_t i = index + 1; i < summary->pin_count; i++)
		if (strcmp(summary->pins[i].point.id, summary->pins[index].point.id) == 0)
			return true;
	return false;
}

static void add_completed(json_t *points, const struct repo_subject *store)
{
	const struct repo_points *own = &store->state.points;

	for (size_t i = 0; i < store->summary->pin_count; i++) {
		const struct backup_pin *pin = &store->summary->pins[i];
		bool is_running = own->phase != POINT_ENDED && strcmp(own->attempt.id, pin->point.id) == 0;
		const char *group;
		json_t *backup;

		if (is_running || is_superseded(store->summary, i) || restore_point_is_deleted(store, pin->point.id))
			continue;

		json_t *point = add_point(points, &pin->point, pin->at_ms, "complete", "");
		json_object_foreach(pin->groups, group, backup) {
			add_part(point, group, object_text(pin->groups, group));
		}
		add_part(point, "", pin->backup);
		judge(point);
	}
}

static void add_attempts(json_t *points, const struct repo_points *own)
{
	const char *id;
	json_t *failed;

	json_object_foreach(own->failed, id, failed) {
		struct backup_point point = {};

		STR_COPY(point.id, id);
		STR_COPY(point.name, object_text(failed, "name"));
		if (object_find(points, "id", id) == nullptr)
			add_point(points, &point, object_number(failed, "at"), "incomplete", object_text(failed, "error"));
	}
	if (own->attempt.id[0] != '\0' && object_find(points, "id", own->attempt.id) == nullptr)
		add_point(points, &own->attempt, own->started_at, own->phase != POINT_ENDED ? "creating" : "incomplete",
		          own->error);
}

/* The backups of a group whose points have none of the store. */
static void add_loose_parts(json_t *points, const struct repo_subject *s)
{
	for (size_t i = 0; i < repo_summary(s)->pin_count; i++) {
		const struct backup_pin *pin = &s->summary->pins[i];
		json_t *point = (json_t *)object_find(points, "id", pin->point.id);

		if (restore_point_is_deleted(s, pin->point.id) || repo_points_was_completed(point))
			continue;
		if (point == nullptr)
			point = add_point(points, &pin->point, pin->at_ms, "incomplete", "it has no backup of the store");
		add_part(point, s->name, pin->backup);
	}
}

json_t *repo_points_list(void)
{
	const struct repo_subject *store = repo_subject(""), *s;
	json_t *points = json_array();

	add_completed(points, store);
	add_attempts(points, &store->state.points);
	for (size_t i = 1; (s = repo_subject_at(i)) != nullptr; i++)
		add_loose_parts(points, s);
	return points;
}

bool repo_points_was_completed(const json_t *point)
{
	return str_is_one_of(object_text(point, "state"), "complete|damaged");
}

/* A name is ambiguous only after a rebuild has brought a deleted point back. */
const json_t *repo_points_find(const json_t *points, const char *name)
{
	for (size_t i = json_array_size(points); i-- > 0;) {
		const json_t *point = json_array_get(points, i);

		if (repo_points_was_completed(point) && strcmp(object_text(point, "name"), name) == 0)
			return point;
	}
	return object_find(points, "name", name);
}

int repo_points_resolve(json_t *target, const char *group, struct err *e)
{
	const char *name = object_text(target, "point");

	if (json_object_get(target, "point") == nullptr)
		return ERR_OK;
	if (json_object_size(target) != 1 || name[0] == '\0')
		return err_set(e, ERR_INVAL,
		               "\"point\" must be the name of a restore point, and the only member of \"target\"");
	TRY(repo_points_require_listed(e));

	json_auto_t *points = repo_points_list();
	const json_t *point = repo_points_find(points, name);
	const json_t *part = object_find(json_object_get(point, "backups"), "group", group);

	if (point == nullptr)
		return err_set(e, ERR_NOTFOUND, "restore point \"%.64s\" does not exist: see `mha-shell restore-point list`",
		               name);
	if (!repo_points_was_completed(point))
		return err_set(e, ERR_REFUSED, "restore point %s is not complete: see `mha-shell restore-point list`", name);
	if (part == nullptr)
		return err_set(e, ERR_NOTFOUND, "restore point %s has no backup of group %s, which was not running then", name,
		               group);
	if (check_part(group, object_text(part, "backup"), e) != ERR_OK)
		return err_wrap(e, "restore point %s is damaged", name);
	json_object_set(target, "backup", json_object_get(part, "backup"));
	json_object_del(target, "point");
	return ERR_OK;
}

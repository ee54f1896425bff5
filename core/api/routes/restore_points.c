/* /v1/restore-points. */
#include "core/api/routes/handlers.h"

#include "core/api/request/change.h"
#include "core/backup/repo_points.h"
#include "core/base/clock.h"
#include "core/base/downgrade.h"
#include "core/base/try.h"
#include "core/jobs/data/restore_point.h"
#include "core/leader/leadership.h"
#include "core/node/heartbeats.h"
#include "core/records/txn.h"

#include <stdio.h>
#include <string.h>

#define LETTERS_AND_DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define SEE_LIST           "see `mha-shell restore-point list`"

void api_restore_points(struct http_request *r)
{
	struct err e = ERR_INIT;

	if (repo_settings() == nullptr)
		api_json(r, 200, json_pack("{s:[]}", "points"));
	else if (repo_points_require_listed(&e) == ERR_OK)
		api_json(r, 200, json_pack("{s:o}", "points", repo_points_list()));
	else
		api_error(r, e.code, e.text, nullptr);
}

static int check_name(const char *name, struct err *e)
{
	size_t len = strlen(name);

	if (strspn(name, LETTERS_AND_DIGITS) > 0 && strspn(name, LETTERS_AND_DIGITS "._-") == len && len < BACKUP_NAME_SIZE)
		return ERR_OK;
	return err_set(e, ERR_INVAL,
	               "the name of a restore point has 1 to %d of the characters A-Z, a-z, 0-9, \".\", \"_\" and \"-\", and "
	               "begins with a letter or a digit",
	               BACKUP_NAME_SIZE - 1);
}

static void delete_named(const json_t *points, const char *name)
{
	for (size_t i = 0; i < json_array_size(points); i++)
		if (strcmp(object_text(json_array_get(points, i), "name"), name) == 0)
			restore_point_delete(repo_subject(""), object_text(json_array_get(points, i), "id"));
}

/* Commits the states of the store and the groups. body is taken. */
static void record(struct http_request *r, const char *verb, const char *name, json_t *body)
{
	const struct change_answer answer = {.body = body, .hint = SEE_LIST};
	const struct repo_subject *s;
	struct buf sql = {};
	char event[200];

	txn_begin(&sql);
	for (size_t i = 0; (s = repo_subject_at(i)) != nullptr; i++)
		repo_put_state(&sql, s->name, &s->state);
	snprintf(event, sizeof event, "%s of restore point %s requested by %.40s", verb, name, http_name(r));
	change_submit(r, &sql, "", event, &answer);
	node_hurry();
}

/* --- create --- */

static bool is_being_created(const char *name)
{
	const struct repo_points *own = &repo_subject("")->state.points;

	return own->phase != POINT_ENDED && strcmp(own->attempt.name, name) == 0;
}

/* A point that was completed is never replaced, nor is one that may have been: a script that runs again would lose the state
 * before the upgrade. */
static int check_new(const json_t *points, const char *name, struct err *e)
{
	const json_t *point = repo_points_find(points, name);
	AUTO(buf_done) struct buf unused = {};
	char at[32];

	if (repo_points_was_completed(point)) {
		bool is_damaged = strcmp(object_text(point, "state"), "damaged") == 0;

		return err_set(e, is_damaged ? ERR_REFUSED : ERR_EXISTS,
		               "restore point %s already exists, from %s%s: choose another name, or delete it first", name,
		               clock_format_wall(object_number(point, "at"), at), is_damaged ? ", and is damaged" : "");
	}
	if (point != nullptr && strcmp(object_text(point, "id"), repo_subject("")->state.points.attempt.id) != 0)
		return err_set(e, ERR_REFUSED,
		               "an earlier restore point %s is incomplete: choose another name, or delete it first", name);
	if (point == nullptr && json_array_size(points) >= RESTORE_POINTS_MAX)
		return err_set(e, ERR_REFUSED, "a cluster can have at most %d restore points: delete one", RESTORE_POINTS_MAX);
	TRY(restore_point_check(repo_subject(""), e));
	return repo_put_points_version(&unused, e);
}

static bool closes_downgrade(void)
{
	return heartbeats_own()->schema_store <= DOWNGRADE_SCHEMA;
}

/* What the operator should know before a point is begun. Returned: json_decref. */
static json_t *describe_new(const char *name)
{
	json_t *warnings = json_array();
	const struct group_record *g;
	struct err e = ERR_INIT;

	if (closes_downgrade())
		json_array_append_new(warnings,
		                      json_string("with its first restore point, the cluster can no longer go back to "
		                                  "release " DOWNGRADE_RELEASE ", which would remove the point's backups"));
	for (size_t i = 0; (g = ctl_group(leader_view(), i)) != nullptr; i++)
		if (repo_check_group(g, &e) != ERR_OK)
			json_array_append_new(warnings, json_sprintf("%s, and is left out of the restore point", e.text));
	return json_pack("{s:s,s:b,s:o}", "name", name, "closes_downgrade", closes_downgrade(), "warnings", warnings);
}

static int create_point(struct http_request *r, const json_t *body, struct err *e)
{
	const struct repo_points *own = &repo_subject("")->state.points;
	const json_t *check = json_object_get(body, "check");
	const char *name = object_text(body, "name");

	TRY(check_name(name, e));
	if (is_being_created(name)) {
		api_json(r, 200, json_pack("{s:s,s:s}", "name", name, "id", own->attempt.id));
		return ERR_OK;
	}
	TRY(repo_points_require_listed(e));

	json_auto_t *points = repo_points_list();
	TRY(check_new(points, name, e));

	json_t *answer = describe_new(name);
	if (check != nullptr && !json_is_false(check)) {
		api_json(r, 200, answer);
		return ERR_OK;
	}
	/* All parts of an incomplete point are taken again, so that they belong to one moment. */
	delete_named(points, name);
	restore_point_begin(repo_subject(""), name);
	json_object_set_new(answer, "id", json_string(own->attempt.id));
	record(r, "creation", name, answer);
	return ERR_OK;
}

void api_restore_points_create(struct http_request *r, const json_t *body)
{
	struct err e = ERR_INIT;

	if (create_point(r, body, &e) != ERR_OK)
		api_error(r, e.code, e.text, nullptr);
}

/* --- delete --- */

static int delete_point(struct http_request *r, const char *name, struct err *e)
{
	TRY(check_name(name, e));
	TRY(repo_points_require_listed(e));

	json_auto_t *points = repo_points_list();
	if (repo_points_find(points, name) == nullptr)
		return err_set(e, ERR_NOTFOUND, "restore point \"%s\" does not exist: " SEE_LIST, name);
	delete_named(points, name);
	record(r, "deletion", name,
	       json_pack("{s:o}", "text",
	                 json_sprintf("deleted restore point %s; its backups now expire like any others", name)));
	return ERR_OK;
}

void api_restore_points_delete(struct http_request *r, const json_t *body)
{
	struct err e = ERR_INIT;

	if (delete_point(r, object_text(body, "name"), &e) != ERR_OK)
		api_error(r, e.code, e.text, nullptr);
}

/* /v1/backup and POST /v1/groups/GROUP/{restore,upgrade}. */
#include "core/api/routes/handlers.h"

#include "core/api/request/change.h"
#include "core/backup/repo_exposed.h"
#include "core/backup/repo_init.h"
#include "core/backup/repo_password.h"
#include "core/backup/repo_points.h"
#include "core/backup/repo_status.h"
#include "core/backup/store_restore.h"
#include "core/base/clock.h"
#include "core/base/downgrade.h"
#include "core/base/try.h"
#include "core/jobs/data/group_restore.h"
#include "core/jobs/data/major_upgrade.h"
#include "core/jobs/data/repo_jobs.h"
#include "core/jobs/data/repo_logs.h"
#include "core/jobs/upgrade.h"
#include "core/leader/leadership.h"
#include "core/link/codec.h"
#include "core/records/txn.h"
#include "core/telemetry/alert_rows.h"

#include <stdio.h>
#include <string.h>

#define STOPPED "stopped the backups; the repository is kept"

static bool is_set_up(struct http_request *r)
{
	struct err e = ERR_INIT;

	if (repo_require(&e) != ERR_OK)
		api_error(r, e.code, e.text, NULL);
	return e.code == ERR_OK;
}

void api_backup(struct http_request *r)
{
	json_t *groups = json_array();
	const struct group_record *g;

	for (size_t i = 0; (g = ctl_group(leader_view(), i)) != NULL; i++)
		json_array_append_new(groups, repo_status_json(g->name, true));
	api_json(r, 200,
	         json_pack("{s:s,s:s,s:o,s:o*,s:o,s:o*}", "repository", object_text(repo_settings(), "repository"), "mode",
	                   repo_status_mode(), "settings", repo_durations(), "store", repo_status_json("", true), "groups",
	                   groups, "password_change", repo_password_json()));
}

/* --- settings --- */

static int put_settings(struct buf *sql, json_t *settings, struct err *e)
{
	TRY(repo_put_settings(sql, settings, e));
	if (repo_has_long_term(settings))
		TRY(upgrade_put_version(sql, LONG_TERM_SCHEMA, "long_term_backups", e));
	/* The cluster that writes to the original's repository has replaced it, and so inherits its sinks. */
	if (strcmp(object_text(settings, "mode"), "on") == 0)
		sql_add(sql, "DELETE FROM policy WHERE name GLOB '" SINK_HOLD "*' AND value = ?;",
		        object_text(settings, "repository"));
	return ERR_OK;
}

/* sql: further statements; taken. */
static void record_settings_with(struct http_request *r, json_t *settings, struct buf sql, const char *text)
{
	struct err e = ERR_INIT;

	if (put_settings(&sql, settings, &e) != ERR_OK) {
		api_error(r, e.code, e.text, NULL);
		buf_done(&sql);
		return;
	}
	change_record(r, &sql, "", text, CHANGE_BARRIER);
}

static void record_settings(struct http_request *r, json_t *settings, const char *text)
{
	record_settings_with(r, settings, (struct buf){}, text);
}

static void checked(void *arg, json_t *settings, struct err *e)
{
	if (e->code == ERR_EXISTS)
		api_error(arg, ERR_REFUSED, e->text, "choose another repository, or pass --force to take this one over");
	else if (e->code != ERR_OK)
		api_error(arg, e->code, e->text, "the backup settings were not changed");
	else
		record_settings(arg, settings, "set up the backup repository");
}

void api_backup_init(struct http_request *r, const json_t *body)
{
	struct err e = ERR_INIT;

	if (repo_init_start(body, checked, r, &e) != ERR_OK)
		api_error(r, e.code, e.text, NULL);
}

void api_backup_set(struct http_request *r, const json_t *body)
{
	struct err e = ERR_INIT;

	if (!is_set_up(r))
		return;

	json_auto_t *settings = json_copy(repo_settings());

	if (repo_init_set(settings, json_object_get(body, "settings"), &e) == ERR_OK)
		record_settings(r, settings, "changed the backup settings");
	else
		api_error(r, e.code, e.text, NULL);
}

void api_backup_password(struct http_request *r, const json_t *body)
{
	json_auto_t *settings = NULL;
	struct err e = ERR_INIT;
	struct buf sql = {0};

	if (!is_set_up(r))
		return;
	settings = json_deep_copy(repo_settings());
	if (repo_password_request(settings, object_text(body, "password"), &e) != ERR_OK) {
		api_error(r, e.code, e.text, NULL);
	} else if (json_object_get(json_object_get(settings, "credentials"), REPO_CHANGE) == NULL) {
		api_json(r, 200, json_pack("{s:s}", "text", "the backup repository already has this password"));
	} else {
		repo_exposed_put_changing(&sql);
		record_settings_with(r, settings, sql, "began to change the password of the backup repository");
	}
}

void api_backup_stop(struct http_request *r, const json_t *)
{
	if (repo_former_settings() != NULL) {
		struct buf sql = {0};

		repo_put_former_stopped(&sql);
		change_record(r, &sql, "", STOPPED, CHANGE_BARRIER);
		return;
	}
	if (!is_set_up(r))
		return;

	json_auto_t *settings = json_copy(repo_settings());

	json_object_set_new(settings, "mode", json_string("stopped"));
	record_settings(r, settings, STOPPED);
}

/* --- jobs --- */

/* "" if the jobs concern the store or several groups. */
static const char *only_group(const json_t *jobs)
{
	const char *name = object_text(json_array_get(jobs, 0), "group");

	return json_array_size(jobs) == 1 ? name : "";
}

/* jobs is taken. */
static void record_jobs(struct http_request *r, json_t *jobs, const char *what)
{
	struct change_answer answer = {json_pack("{s:o}", "jobs", jobs),
	                               .hint = "`mha-shell backup list` shows what is running"};
	struct buf sql = {0};
	char event[120];

	txn_begin(&sql);
	for (size_t i = 0; i < json_array_size(jobs); i++) {
		const char *name = object_text(json_array_get(jobs, i), "group");

		repo_put_state(&sql, name, &repo_subject(name)->state);
	}
	snprintf(event, sizeof event, "%s requested by %.40s", what, http_name(r));
	change_submit(r, &sql, only_group(jobs), event, &answer);
	node_hurry();
}

static json_t *job_json(const struct repo_subject *s, json_int_t id)
{
	return json_pack("{s:s,s:I}", "group", s->name, "id", id);
}

/* "All" leaves out the stopped groups. */
static bool is_chosen(const struct repo_subject *s, const json_t *body)
{
	if (json_object_get(body, "group") == NULL)
		return repo_check_group(repo_group(s), NULL) == ERR_OK;
	return strcmp(object_text(body, "group"), s->name) == 0;
}

static int check_choice(const json_t *body, bool is_cancel, struct err *e)
{
	if (json_object_get(body, "group") != NULL && ctl_find_group(leader_view(), object_text(body, "group")) == NULL)
		return err_set(e, ERR_NOTFOUND, "group \"%.40s\" does not exist", object_text(body, "group"));
	return is_cancel ? ERR_OK : repo_require(e);
}

static int add_jobs(const json_t *body, enum repo_kind kind, json_t *jobs, struct err *e)
{
	const struct repo_details details = {.kind = kind};
	struct repo_subject *s;

	TRY(check_choice(body, false, e));
	for (size_t i = 0; (s = repo_subject_at(i)) != NULL; i++)
		if (is_chosen(s, body))
			TRY(repo_jobs_check(s, kind, e));
	for (size_t i = 0; (s = repo_subject_at(i)) != NULL; i++)
		if (is_chosen(s, body))
			json_array_append_new(jobs, job_json(s, repo_jobs_add(s, &details, NODE_NONE, false)));
	return ERR_OK;
}

static void begin_jobs(struct http_request *r, const json_t *body, enum repo_kind kind)
{
	json_auto_t *jobs = json_array();
	struct err e = ERR_INIT;

	if (add_jobs(body, kind, jobs, &e) == ERR_OK)
		record_jobs(r, json_incref(jobs), repo_kind_name(kind));
	else
		api_error(r, e.code, e.text, NULL);
}

void api_backup_create(struct http_request *r, const json_t *body)
{
	begin_jobs(r, body, REPO_BACKUP);
}

void api_backup_drill(struct http_request *r, const json_t *body)
{
	begin_jobs(r, body, REPO_DRILL);
}

static int cancel_jobs(const json_t *body, json_t *jobs, struct err *e)
{
	struct repo_subject *s;

	TRY(check_choice(body, true, e));
	for (size_t i = 0; (s = repo_subject_at(i)) != NULL; i++)
		if (is_chosen(s, body) && job_is_running(&s->state.job))
			TRY(repo_jobs_check_cancel(s, e));
	for (size_t i = 0; (s = repo_subject_at(i)) != NULL; i++) {
		if (!is_chosen(s, body) || !job_is_running(&s->state.job))
			continue;
		repo_jobs_cancel(s);
		json_array_append_new(jobs, job_json(s, s->state.id));
	}
	if (json_array_size(jobs) == 0)
		return err_set(e, ERR_REFUSED, "no backup, drill, restore or upgrade is in progress");
	return ERR_OK;
}

void api_backup_cancel(struct http_request *r, const json_t *body)
{
	json_auto_t *jobs = json_array();
	struct err e = ERR_INIT;

	if (cancel_jobs(body, jobs, &e) == ERR_OK)
		record_jobs(r, json_incref(jobs), "cancellation");
	else
		api_error(r, e.code, e.text, NULL);
}

/* Sets details->target, also if a later check fails. */
static int check_restore(const struct group_record *g, const json_t *body, int node, struct repo_details *details,
                         struct err *e)
{
	if (repo_settings() != NULL)
		TRY(repo_require(e));
	TRY(repo_points_resolve(json_object_get(body, "target"), details->source, e));
	details->target = backup_target_read_request(json_object_get(body, "target"), e);
	if (details->target == NULL)
		return ERR_INVAL;
	TRY(group_restore_check(repo_subject(details->source), details, e));
	if (json_object_get(body, "node") != NULL && (g->instances & node_bit(node)) == 0)
		return err_set(e, ERR_NOTFOUND, "group %s has no instance on node \"%.40s\"", g->name,
		               object_text(body, "node"));
	TRY(ctl_check_goal(leader_view(), g->name, GOAL_RESTORE, e));
	if (restore_job_find_node(leader_view(), g->name, node, clock_now_ms(), e) == NODE_NONE)
		return e->code;
	return repo_jobs_check(repo_subject(g->name), REPO_RESTORE, e);
}

void api_group_restore(struct http_request *r, const struct group_record *g, const json_t *body)
{
	struct repo_details details = {.kind = REPO_RESTORE, .is_forced = json_is_true(json_object_get(body, "force"))};
	int node = codec_node(this_node->config, object_text(body, "node"));
	struct repo_subject *s = repo_subject(g->name);
	struct err e = ERR_INIT;

	/* Another attempt after `--as` has failed reads the same backups. */
	STR_COPY(details.source, group_has_served(g) ? g->name : repo_last_source(s));
	if (check_restore(g, body, node, &details, &e) != ERR_OK)
		api_error(r, e.code, e.text, "nothing was changed; see `mha-shell backup list`");
	else if (json_object_get(body, "check") != NULL && !json_is_false(json_object_get(body, "check")))
		api_json(r, 200, json_pack("{s:[]}", "jobs"));
	else
		record_jobs(r, json_pack("[o]", job_json(s, repo_jobs_add(s, &details, node, false))), "restore");
	backup_target_set(&details.target, NULL);
}

static int check_upgrade(const struct repo_subject *s, unsigned major, struct err *e)
{
	TRY(repo_jobs_check(s, REPO_UPGRADE, e));
	return major_upgrade_check(s, major, e);
}

void api_group_upgrade(struct http_request *r, const struct group_record *g, const json_t *body)
{
	const json_t *check = json_object_get(body, "check");
	json_int_t major = object_number(body, "to");
	struct repo_details details = {.kind = REPO_UPGRADE,
	                               .major = (unsigned)major,
	                               .is_check = check != NULL && !json_is_false(check)};
	struct repo_subject *s = repo_subject(g->name);
	struct err e = ERR_INIT;

	STR_COPY(details.source, g->name);
	if (major < 1 || major > UINT8_MAX)
		api_error(r, ERR_INVAL, "\"to\" must be a major version, such as 17", NULL);
	else if (check_upgrade(s, details.major, &e) != ERR_OK)
		api_error(r, e.code, e.text, "nothing was changed");
	else
		record_jobs(r, json_pack("[o]", job_json(s, repo_jobs_add(s, &details, NODE_NONE, false))),
		            details.is_check ? "upgrade check" : "upgrade");
}

/* Sets details->target, also if a later check fails. */
static int check_store_job(const json_t *body, struct repo_details *details, struct err *e)
{
	TRY(repo_points_resolve(json_object_get(body, "target"), "", e));
	details->target = backup_target_read_request(json_object_get(body, "target"), NULL);
	return store_restore_check(details, e);
}

static void begin_store_job(struct http_request *r, const json_t *body, enum repo_kind kind)
{
	struct repo_details details = {.kind = kind, .is_forced = json_is_true(json_object_get(body, "force"))};
	struct repo_subject *s = repo_subject("");
	struct err e = ERR_INIT;

	if (check_store_job(body, &details, &e) != ERR_OK)
		api_error(r, e.code, e.text, "nothing was changed; see `mha-shell backup list`");
	else if (json_object_get(body, "check") != NULL && !json_is_false(json_object_get(body, "check")))
		api_json(r, 200, json_pack("{s:[]}", "jobs"));
	else
		record_jobs(r, json_pack("[o]", job_json(s, repo_jobs_add(s, &details, NODE_NONE, false))),
		            repo_kind_name(kind));
	backup_target_set(&details.target, NULL);
}

void api_store_restore(struct http_request *r, const json_t *body)
{
	begin_store_job(r, body, REPO_RESTORE);
}

void api_store_export(struct http_request *r, const json_t *body)
{
	begin_store_job(r, body, REPO_EXPORT);
}

void api_store_download(struct http_request *r)
{
	uint64_t id = 0, offset = 0;
	struct err e = ERR_INIT;
	json_t *piece;

	if (!api_query_number(r, "id", INT64_MAX, &id))
		return;
	if (!api_query_number(r, "offset", INT64_MAX / 2, &offset))
		return;
	if (store_export_read((int64_t)id, (int64_t)offset, &piece, &e) == ERR_OK)
		api_json(r, 200, piece);
	else
		api_error(r, e.code, e.text, NULL);
}

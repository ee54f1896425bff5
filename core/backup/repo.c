#include "core/backup/repo.h"

#include "core/backup/repo_config.h"
#include "core/backup/repo_store.h"
#include "core/backup/repo_tasks.h"
#include "core/backup/store_restore.h"
#include "core/base/downgrade.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/random.h"
#include "core/crypto/repository.h"
#include "core/jobs/data/repo_access.h"
#include "core/jobs/data/repo_jobs.h"
#include "core/jobs/data/repo_schedule.h"
#include "core/jobs/data/repo_ticket.h"
#include "core/jobs/upgrade.h"
#include "core/leader/leadership.h"
#include "core/node/heartbeats.h"
#include "core/node/node.h"
#include "core/records/policy_rows.h"
#include "core/records/secrets.h"
#include "core/records/txn.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#define COMMIT_MS 5000

struct subject_row {
	struct job_row row;
	struct repo_subject subject;
};

struct pending_ticket {
	struct repo_subject *subject;
	char ticket[BACKUP_TICKET_SIZE];
};

static struct {
	struct repo_context context;
	json_t *settings, *former;
	bool has_moved; /* the settings that were read last name another repository */
} repo;

/* --- settings --- */

/* A restored store has the rows of another cluster, whose backups and jobs are not ours. */
static json_t *read_row(const char *name)
{
	json_t *row = json_loads(policy_row(name), 0, NULL);

	if (strcmp(object_text(row, "cluster"), this_node->member.uuid) == 0)
		return row;
	json_decref(row);
	return NULL;
}

static void put_row(struct buf *sql, const char *name, json_t *row)
{
	json_object_set_new(row, "cluster", json_string(this_node->member.uuid));
	policy_put_json(sql, name, row);
}

json_t *repo_settings(void)
{
	return repo.settings;
}

const json_t *repo_former_settings(void)
{
	return repo.former;
}

int repo_require(struct err *e)
{
	const char *stored = object_text(repo.settings, "credentials");
	char *plain = NULL;

	if (repo.settings == NULL)
		return err_set(e, ERR_REFUSED, "backups are not set up: run `mha-shell backup init REPOSITORY`");
	if (stored[0] == '\0')
		return ERR_OK;
	if (secrets_decrypt(SECRETS_CONTEXT_REPO, stored, &plain, e) != ERR_OK)
		return err_wrap(e, "could not read the repository's credentials");
	json_object_set_new(repo.settings, "credentials", json_loads(plain, 0, NULL));
	mem_free_secret(plain);
	return ERR_OK;
}

static int64_t read_number(const json_t *row, const char *name)
{
	return policy_read(POLICY_BACKUP, name, object_text(row, name)).number;
}

static struct repo_settings read_settings(const json_t *row)
{
	struct repo_settings settings = {0};

	if (row == NULL)
		return settings;
	settings.mode = REPO_READ_ONLY;
	if (strcmp(object_text(row, "mode"), "on") == 0)
		settings.mode = REPO_ON;
	if (strcmp(object_text(row, "mode"), "stopped") == 0)
		settings.mode = REPO_STOPPED;
	STR_COPY(settings.token, object_text(row, "token"));
	settings.keep_ms = read_number(row, "keep");
	settings.interval_ms = read_number(row, "interval");
	settings.log_interval_ms = read_number(row, "log_interval");
	settings.drill_interval_ms = read_number(row, "drill_interval");
	settings.stall_limit_ms = read_number(row, "stall_limit");
	settings.minute = read_number(row, "time");
	settings.drill_minute = read_number(row, "drill_time");
	settings.weeks = read_number(row, "keep_weekly");
	settings.months = read_number(row, "keep_monthly");
	return settings;
}

bool repo_has_long_term(const json_t *settings)
{
	return read_number(settings, "keep_weekly") != 0 || read_number(settings, "keep_monthly") != 0;
}

json_t *repo_durations(void)
{
	json_t *o = json_object();

	for (const struct policy *p = NULL; repo.settings != NULL && (p = policy_next(POLICY_BACKUP, p)) != NULL;) {
		struct policy_value v = policy_read(POLICY_BACKUP, p->name, object_text(repo.settings, p->name));

		json_object_set_new(o, p->name, json_string(policy_format(p, &v)));
	}
	return o;
}

int repo_put_settings(struct buf *sql, json_t *settings, struct err *e)
{
	char *plain = json_dumps(json_object_get(settings, "credentials"), JSON_COMPACT), *stored = NULL;
	int rc = secrets_encrypt(SECRETS_CONTEXT_REPO, plain, &stored, e);
	json_t *row = json_copy(settings);

	if (rc == ERR_OK) {
		json_object_set_new(row, "credentials", json_string(stored));
		put_row(sql, REPO_ROW, row);
	}
	json_decref(row);
	mem_free_secret(plain);
	free(stored);
	return rc;
}

void repo_put_former_stopped(struct buf *sql)
{
	json_auto_t *row = json_copy(repo.former);

	json_object_set_new(row, "mode", json_string("stopped"));
	policy_put_json(sql, REPO_ROW, row);
}

/* --- subjects --- */

static const char *row_of(const char *name)
{
	return name[0] != '\0' ? policy_name(name, NULL, REPO_ROW) : REPO_ROW "_store";
}

static const char *tickets_row_of(const char *name)
{
	return name[0] != '\0' ? policy_name(name, NULL, REPO_ROW "_tickets") : REPO_ROW "_store_tickets";
}

static void load(void *state)
{
	struct subject_row *r = state;
	const char *name = r->row.group;
	json_auto_t *row = read_row(row_of(name));
	json_auto_t *tickets = read_row(tickets_row_of(name));

	repo_jobs_load(&r->subject, &repo.context, name[0] != '\0' ? name : NULL, &r->row.saving, row, tickets);
}

int repo_put_points_version(struct buf *sql, struct err *e)
{
	return upgrade_put_version(sql, RESTORE_POINTS_SCHEMA, downgrade_feature(RESTORE_POINTS_SCHEMA)->name, e);
}

void repo_put_state(struct buf *sql, const char *name, const struct repo_state *state)
{
	json_auto_t *row = repo_state_json(this_node->config, state);

	put_row(sql, row_of(name), row);
	/* A job runs once its row is stored, also if its request has failed to commit. That request has checked the nodes. */
	if (job_is_running(&state->job) && state->details.point.id[0] != '\0')
		(void)repo_put_points_version(sql, NULL);
}

static void put(const void *state, struct buf *sql)
{
	const struct subject_row *r = state;

	repo_put_state(sql, r->row.group, &r->subject.state);
}

static void done(void *state)
{
	struct subject_row *r = state;

	repo_jobs_unload(&r->subject);
	if (r->subject.is_store)
		store_restore_release();
}

static bool is_needed(const void *state)
{
	const struct subject_row *r = state;

	return repo_is_being_read(repo_subject(r->row.group));
}

static const struct job_row_type subject_type = {sizeof(struct subject_row), load, put, done, is_needed};

/* --- effects --- */

static struct repo_subject *find_subject(struct repo_context *, const char *group)
{
	struct subject_row *r = job_rows_find(&subject_type, group != NULL ? group : "");

	return &r->subject;
}

static void locate(const struct repo_subject *s, struct backup_order *order)
{
	struct buf work_dir = {0};

	STR_COPY(order->cluster, this_node->member.uuid);
	order->repo = repository_for(object_text(repo.settings, "repository"), json_object_get(repo.settings, "credentials"),
	                             s->name);
	if (repo_group(s) == NULL)
		buf_printf(&work_dir, "%s/backup", this_node->config->state_dir);
	order->work_dir = work_dir.data;
}

static void tickets_saved(void *arg, const struct store_answer *got)
{
	struct pending_ticket *p = arg;
	struct repo_subject *s = p->subject;

	repo_ticket_saved(s, p->ticket, got->outcome == STORE_DONE);
	if (got->outcome == STORE_DONE && (job_is_running(&s->state.job) || s->shipping.answered < s->shipping.requests))
		node_hurry();
	free(p);
}

static void save_tickets(struct repo_subject *s, const char *newest)
{
	struct pending_ticket *p = mem_alloc(sizeof *p);
	json_auto_t *row = repo_ticket_json(s);
	struct buf sql = {0};

	p->subject = s;
	STR_COPY(p->ticket, newest);
	txn_begin(&sql);
	put_row(&sql, tickets_row_of(s->name), row);
	txn_commit(&sql, COMMIT_MS, tickets_saved, p);
}

static uint64_t draw_random(struct repo_context *)
{
	uint64_t number;

	random_fill(&number, sizeof number);
	return number;
}

static int64_t local_ms(int64_t wall_ms)
{
	struct tm tm = {0};

	localtime_r(&(time_t){wall_ms / 1000}, &tm);
	return wall_ms + tm.tm_gmtoff * 1000;
}

static void report(struct repo_subject *s, enum repo_report kind, const char *text)
{
	if (kind == REPO_LOG_INFO)
		log_info("backup", "%s", text);
	else if (kind == REPO_LOG_WARNING)
		log_warn("backup", "%s", text);
	else
		job_rows_add_event(job_rows_find(&subject_type, s->name), kind == REPO_EVENT_WARNING, text);
}

static void release_store(const struct repo_subject *s, bool has_ended)
{
	store_restore_release();
	if (s->state.details.kind == REPO_BACKUP && s->state.job.record.result == JOB_OK)
		repo_store_note_saved();
	if (has_ended)
		repo_store_remove_files();
}

static const struct repo_effects effects = {
        .subject = find_subject,
        .locate = locate,
        .start = repo_tasks_start,
        .poll = repo_tasks_poll,
        .end = repo_tasks_end,
        .save_tickets = save_tickets,
        .random = draw_random,
        .local_ms = local_ms,
        .report = report,
        .copy_config = repo_config_copy,
        .extend_config = repo_config_extend,
};

static const struct repo_store_effects store_effects = {
        .has_changed = repo_store_has_changed,
        .waiting_ms = repo_store_waiting_ms,
        .dump = repo_store_dump,
        .add_dump = repo_store_add_dump,
        .release = release_store,
        .restore_steps = store_restore_steps,
        .export_steps = store_export_steps,
        .file = REPOSITORY_STORE_FILE,
};

/* --- inputs --- */

struct repo_context *repo_context(void)
{
	struct repo_context *c = &repo.context;

	c->effects = &effects;
	c->store = &store_effects;
	c->time = job_rows_now();
	c->view = leader_view();
	c->config = this_node->config;
	c->self = this_node->self;
	c->is_controller = node_is_controller();
	return c;
}

struct repo_subject *repo_subject(const char *name)
{
	return find_subject(repo_context(), name);
}

struct repo_subject *repo_subject_at(size_t index)
{
	return index == 0 ? repo_find_store(repo_context()) : repo_group_at(repo_context(), index - 1);
}

void repo_tick(void)
{
	struct err e = ERR_INIT;
	struct repo_subject *s;

	if (repo.settings != NULL && repo_require(&e) != ERR_OK)
		return;
	if (leader_view() != NULL && repo_is_on(repo_context()))
		repo_store_watch(repo_context());
	for (int node = 0; leader_view() != NULL && node < (int)this_node->config->nodes_count; node++)
		repo_access_tick(repo_context(), node, heartbeats_of(node)->heartbeat.incarnation);
	for (size_t i = 0; leader_view() != NULL && (s = repo_subject_at(i)) != NULL; i++) {
		if (json_is_true(json_object_get(json_object_get(repo.settings, "checked"), s->name)))
			repo_schedule_note_init(s);
		repo_schedule_tick(s);
	}
}

/* The job of a new group is stored with that group. */
static bool is_outdated(const void *state)
{
	const struct subject_row *r = state;
	json_auto_t *row = read_row(row_of(r->row.group));

	return repo.has_moved || object_number(row, "id") > r->subject.state.id;
}

void repo_begin(const json_t *records)
{
	json_t *before = repo.settings;

	repo.context.has_long_term = object_number(records, "has_long_term") != 0;
	repo.settings = read_row(REPO_ROW);
	repo.context.settings = read_settings(repo.settings);
	json_decref(repo.former);
	repo.former = repo.settings == NULL ? json_loads(policy_row(REPO_ROW), 0, NULL) : NULL;
	repo.has_moved = strcmp(object_text(before, "repository"), object_text(repo.settings, "repository")) != 0;
	job_rows_forget(&subject_type, is_outdated);
	json_decref(before);
}

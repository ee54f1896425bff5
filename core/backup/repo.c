#include "core/backup/repo.h"

#include "core/backup/repo_jobs.h"
#include "core/backup/repo_worker.h"
#include "core/backup/store_restore.h"
#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/crypto/repository.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"
#include "core/records/policy_rows.h"
#include "core/records/secrets.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define LEGACY_MS 86400000
#define EXIT_MS   3000 /* for a worker whose connection has ended */

static struct {
	json_t *settings, *former;
	int64_t schema;
	char *deferred; /* an address */
	bool has_moved; /* the settings that were read last name another repository */
} repo;

/* --- orders --- */

void repo_run_start(struct repo_run *r, const char *group, enum task_lane lane, node_set nodes, json_t *order)
{
	repo_run_end(r);
	*r = (struct repo_run){.task = tasks_start(group, lane, nodes), .order = order, .begun_ms = clock_now_ms()};
}

void repo_run_defer(const char *address)
{
	free(repo.deferred);
	repo.deferred = address != NULL ? mem_strdup(address) : NULL;
}

static bool is_deferred(const struct repo_run *r)
{
	if (repo.deferred == NULL || r->task->lane == LANE_BACKUP_KEYS || r->task->lane == LANE_BACKUP_HOLD)
		return false;
	return strcmp(object_text(json_object_get(r->order, "repo"), "address"), repo.deferred) == 0;
}

enum step_outcome repo_run_poll(struct repo_run *r, struct err *e)
{
	enum step_outcome outcome = STEP_DONE;
	const struct task *t = r->task;

	for (int node = 0; node < MAX_NODES; node++) {
		if ((t->started & ~r->sent & node_bit(node)) == 0 || is_deferred(r))
			continue;
		r->sent |= node_bit(node);
		tasks_send(t, node, json_copy(r->order));
	}
	for (int node = 0; node < MAX_NODES; node++) {
		const char *error = object_text(t->reports[node], "error");

		if (error[0] != '\0') {
			bool is_foreign = object_number(t->reports[node], "code") == ERR_EXISTS;

			(void)err_set(e, is_foreign ? ERR_EXISTS : ERR_REFUSED, "node %s: %s", node_name(node), error);
			return STEP_FAILED;
		}
		if ((t->nodes & node_bit(node)) == 0 || json_is_true(json_object_get(t->reports[node], "done")))
			continue;
		if ((t->lost & node_bit(node)) != 0) {
			(void)err_set(e, ERR_REFUSED, "the backup worker on %s exited or did not start: see that node's log",
			              node_name(node));
			return STEP_RETRY;
		}
		outcome = STEP_WAITING;
	}
	return outcome;
}

/* The workers of earlier releases report no activity, so theirs is assumed for a day. */
int64_t repo_run_progress_ms(const struct repo_run *r)
{
	if (r->task == NULL)
		return 0;
	if (repo.schema < GOAL_SCHEMA && json_object_get(r->task->report, "activity") == NULL)
		return MIN(clock_now_ms(), r->task->progress_ms + LEGACY_MS);
	return r->task->progress_ms;
}

void repo_run_end(struct repo_run *r)
{
	tasks_end(r->task);
	json_decref(r->order);
	*r = (struct repo_run){0};
}

json_t *repo_order(const json_t *settings, const char *group, const char *op)
{
	const struct group_record *g = ctl_find_group(leader_view(), group);
	json_t *order =
	        json_pack("{s:s,s:s,s:s,s:o}", "op", op, "cluster", this_node->member.uuid, "token",
	                  object_text(settings, "token"), "repo",
	                  repository_of(object_text(settings, "repository"), json_object_get(settings, "credentials"), group));

	if (g != NULL)
		json_object_update_new(order, json_pack("{s:I,s:I}", "history", (json_int_t)g->history, "epoch",
		                                        (json_int_t)g->epoch));
	else
		json_object_set_new(order, "work_dir", json_sprintf("%s/backup", this_node->config->state_dir));
	return order;
}

node_set repo_nodes(const char *group)
{
	const struct group_record *g = ctl_find_group(leader_view(), group);
	node_set nodes = 0;

	for (int node = 0; node < (int)this_node->config->nodes_count; node++)
		if (ctl_is_online(leader_view(), node, clock_now_ms()) &&
		    strcmp(this_node->config->nodes[node].role, "arbiter") != 0)
			nodes |= node_bit(node);
	return g != NULL ? nodes & g->instances : nodes;
}

int repo_writer(const char *group)
{
	const struct group_record *g = ctl_find_group(leader_view(), group);
	node_set nodes = repo_nodes(group);

	if (g == NULL)
		return this_node->self;
	if (nodes == 0 || (nodes & node_bit(g->primary)) != 0)
		return g->primary;
	return __builtin_ctz(nodes);
}

const struct instance_report *repo_instance(const char *group, int node)
{
	const struct group_record *g;

	for (size_t i = 0; (g = ctl_group(leader_view(), i)) != NULL; i++)
		if (strcmp(g->name, group) == 0 && (repo_nodes(group) & node_bit(node)) != 0)
			return ctl_instance(leader_view(), i, node);
	return NULL;
}

const struct instance_report *repo_primary(const char *group)
{
	const struct group_record *g = ctl_find_group(leader_view(), group);

	return g != NULL ? repo_instance(group, g->primary) : NULL;
}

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

bool repo_is_on(void)
{
	return strcmp(object_text(repo.settings, "mode"), "on") == 0;
}

bool repo_is_supported(void)
{
	return repo.schema >= REPO_SCHEMA && secrets_are_encrypted();
}

int repo_require_upgrade(struct err *e)
{
	if (repo.schema >= GOAL_SCHEMA)
		return ERR_OK;
	return err_set(e, ERR_REFUSED, "a group cannot be restored until all nodes are upgraded: see `mha-shell store status`");
}

int repo_require(struct err *e)
{
	const char *stored = object_text(repo.settings, "credentials");
	char *plain = NULL;

	if (repo.settings == NULL)
		return err_set(e, ERR_REFUSED, "backups are not set up: run `mha-shell backup init REPOSITORY`");
	if (stored[0] == '\0')
		return ERR_OK;
	if (secrets_decrypt(REPO_SECRET, stored, &plain, e) != ERR_OK)
		return err_wrap(e, "could not read the repository's credentials");
	json_object_set_new(repo.settings, "credentials", json_loads(plain, 0, NULL));
	mem_free_secret(plain);
	return ERR_OK;
}

int64_t repo_duration_ms(const char *name)
{
	return repo.settings != NULL ? policy_read(POLICY_BACKUP, name, object_text(repo.settings, name)).number : 0;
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
	int rc = secrets_encrypt(REPO_SECRET, plain, &stored, e);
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
	struct repo_subject *s = state;
	json_auto_t *row = read_row(row_of(s->row.group));

	s->name = s->row.group;
	s->state.job = (struct job){.owner = s, .saving = &s->row.saving};
	s->chore = (struct job){.owner = s, .saving = &s->chore_saving};
	repo_state_read(row, &s->state);
	str_copy(s->state.restore.group, sizeof s->state.restore.group, s->name);
	if (job_is_running(&s->state.job))
		repo_jobs_resume(s);
	s->shipped_ms = s->serving_ms = s->state.calendar.set_ms = clock_now_ms();
	s->tickets = json_pack("{s:[]}", "issued");
	json_object_update_new(s->tickets, read_row(tickets_row_of(s->name)));
	if (s->state.token[0] != '\0') /* the previous controller's workers may still run */
		s->quiet_ms = clock_now_ms() + TASK_SILENCE_MS + EXIT_MS;
}

static void put(const void *state, struct buf *sql)
{
	const struct repo_subject *s = state;

	repo_put_state(sql, s->name, &s->state);
}

static void done(void *state)
{
	struct repo_subject *s = state;

	repo_run_end(&s->logs);
	repo_run_end(&s->holds);
	repo_worker_detach(s);
	repo_run_end(&s->run);
	if (s->name[0] == '\0')
		store_restore_release();
	for (int node = 0; node < MAX_NODES; node++)
		repo_run_end(&s->access[node].run);
	repo_state_done(&s->state);
	json_decref(s->summary);
	json_decref(s->tickets);
	json_decref(s->base);
	json_decref(s->copy_settings);
}

static bool is_needed(const void *state)
{
	return repo_is_being_read(state);
}

static const struct job_row_type subject_type = {sizeof(struct repo_subject), load, put, done, is_needed};

struct repo_subject *repo_subject(const char *name)
{
	return job_rows_find(&subject_type, name);
}

struct repo_subject *repo_subject_at(size_t index)
{
	const struct group_record *g;

	if (index == 0)
		return repo_subject("");
	g = ctl_group(leader_view(), index - 1);
	return g != NULL ? repo_subject(g->name) : NULL;
}

bool repo_is_running(const struct repo_subject *s, enum repo_kind kind)
{
	return job_is_running(&s->state.job) && s->state.details.kind == kind;
}

const char *repo_label(const char *name)
{
	static char label[NAME_SIZE + 8];

	if (name[0] == '\0')
		return "the store";
	snprintf(label, sizeof label, "group %s", name);
	return label;
}

void repo_put_state(struct buf *sql, const char *name, const struct repo_state *state)
{
	json_auto_t *row = repo_state_json(state);

	put_row(sql, row_of(name), row);
}

void repo_put_tickets(struct buf *sql, const struct repo_subject *s)
{
	put_row(sql, tickets_row_of(s->name), s->tickets);
}

const char *repo_source(const struct repo_subject *s)
{
	return repo_is_running(s, REPO_RESTORE) ? s->state.details.source : s->name;
}

const char *repo_last_source(const struct repo_subject *s)
{
	const char *last = s->state.last[REPO_RESTORE].details.source;

	return repo_is_running(s, REPO_RESTORE) || last[0] == '\0' ? repo_source(s) : last;
}

bool repo_is_being_read(const struct repo_subject *source)
{
	const struct repo_subject *s;

	for (size_t i = 1; (s = repo_subject_at(i)) != NULL; i++)
		if ((repo_is_running(s, REPO_DRILL) || strcmp(object_text(s->run.order, "op"), "drill") == 0 ||
		     repo_is_running(s, REPO_RESTORE)) &&
		    strcmp(repo_source(s), source->name) == 0)
			return true;
	return false;
}

void repo_abandon(struct repo_subject *s, struct repo_run *r)
{
	int64_t quiet_ms = clock_now_ms() + EXIT_MS;

	if (r->task == NULL)
		return;
	if ((r->task->nodes & ~repo_nodes(s->name)) != 0)
		quiet_ms += TASK_SILENCE_MS;
	s->quiet_ms = MAX(s->quiet_ms, quiet_ms);
	s->is_summary_exact = false;
	repo_run_end(r);
}

/* The job of a new group is stored with that group. */
static bool is_outdated(const void *state)
{
	const struct repo_subject *s = state;
	json_auto_t *row = read_row(row_of(s->name));

	return repo.has_moved || object_number(row, "id") > s->state.id;
}

void repo_begin(const json_t *records)
{
	json_t *before = repo.settings;

	repo.schema = object_number(records, "schema");
	repo.settings = read_row(REPO_ROW);
	json_decref(repo.former);
	repo.former = repo.settings == NULL ? json_loads(policy_row(REPO_ROW), 0, NULL) : NULL;
	repo.has_moved = strcmp(object_text(before, "repository"), object_text(repo.settings, "repository")) != 0;
	job_rows_forget(&subject_type, is_outdated);
	json_decref(before);
}

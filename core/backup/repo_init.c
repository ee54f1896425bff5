#include "core/backup/repo_init.h"

#include "core/backup/repo.h"
#include "core/base/object.h"
#include "core/base/random.h"
#include "core/base/try.h"
#include "core/config/policy.h"
#include "core/crypto/repository.h"
#include "core/host/nodes.h"
#include "core/jobs/data/repo_doubt.h"
#include "core/jobs/data/repo_jobs.h"
#include "core/jobs/data/repo_ticket.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"
#include "core/records/secrets.h"

#include <string.h>

#define ORDER_MS 120000

/* The job is not stored: under a new leader, the command is repeated. Its steps run once for each subject. */
static struct {
	struct job job;
	struct job_saving saving;
	json_t *settings;
	bool is_forced;
	bool must_exist; /* the credentials have to open the store's repository before anything is written */
	size_t turn;
	struct repo_run run;
	struct repo_subject *subject; /* whose other writers wait */
	enum err_code code;           /* of a failure */
	repo_init_cb *cb;
	void *arg;
} init = {.job = {.saving = &init.saving, .stall_ms = ORDER_MS}};

/* --- the job --- */

/* The store comes last. Its backups change rarely, so it may be only a group that shows this cluster to be a copy.
 * NULL: none is left. */
static struct repo_subject *subject_in_turn(void)
{
	struct repo_subject *group;

	if (repo_subject_at(init.turn) == NULL || strcmp(object_text(init.settings, "mode"), "on") != 0)
		return NULL;
	group = repo_subject_at(init.turn + 1);
	return group != NULL ? group : repo_subject("");
}

/* For the new settings, which are not in effect yet. */
static struct backup_order *new_order(const struct repo_subject *s, enum backup_op op)
{
	struct backup_order *order = repo_order(s, op);

	STR_COPY(order->token, object_text(init.settings, "token"));
	backup_repo_set(&order->repo, NULL);
	order->repo = repository_for(object_text(init.settings, "repository"), json_object_get(init.settings, "credentials"),
	                             s->name);
	return order;
}

static enum step_outcome follow(struct err *e)
{
	enum step_outcome outcome;

	if (init.run.task == NULL)
		return STEP_DONE;
	outcome = repo_run_poll(&init.run, e);
	repo_doubt_take_answer(repo_subject(init.run.group), repo_run_answer(&init.run));
	if (outcome == STEP_DONE)
		return outcome;
	if (outcome == STEP_WAITING)
		(void)err_set(e, ERR_REFUSED, "the repository did not respond");
	(void)err_wrap(e, "%s", repo_subject(init.run.group)->label);
	init.code = e->code;
	return outcome == STEP_WAITING ? STEP_WAITING : STEP_FAILED;
}

static enum step_outcome open_store(void *, struct err *e)
{
	if (init.job.is_first_call && init.must_exist && init.turn == 0 && subject_in_turn() != NULL)
		repo_run_start(&init.run, repo_context(), "", LANE_BACKUP_INIT, node_bit(repo_writer(repo_subject(""))),
		               new_order(repo_subject(""), BACKUP_OP_LIST));
	return follow(e);
}

static enum step_outcome create_repository(void *, struct err *e)
{
	struct repo_subject *s = subject_in_turn();
	struct backup_order *order;

	if (!init.job.is_first_call || s == NULL)
		return follow(e);
	init.subject = s;
	s->is_in_init = true;
	repo_abandon(s, &s->shipping.run);
	order = new_order(s, BACKUP_OP_INIT);
	repo_ticket_add(s, order);
	order->may_take_over = init.is_forced;
	order->must_announce = false; /* the repository may be another one than the state describes */
	order->may_unlock = init.is_forced && !repo_is_on(repo_context());
	repo_run_start(&init.run, repo_context(), s->name, LANE_BACKUP_INIT, node_bit(repo_writer(s)), order);
	return follow(e);
}

static enum step_outcome check_other_nodes(void *, struct err *e)
{
	const struct repo_subject *s = subject_in_turn();

	if (init.job.is_first_call && s != NULL) {
		json_object_set_new(json_object_get(init.settings, "checked"), s->name, json_true());
		repo_run_start(&init.run, repo_context(), s->name, LANE_BACKUP_INIT, repo_nodes(s) & ~node_bit(repo_writer(s)),
		               new_order(s, BACKUP_OP_CHECK));
	}
	return follow(e);
}

static enum step_outcome take_next_subject(void *, struct err *)
{
	struct repo_subject *s;

	init.turn++;
	if (subject_in_turn() != NULL)
		return STEP_REPEAT;
	/* New backups follow, and those under the old settings would be in their way. */
	for (size_t i = 0; (s = repo_subject_at(i)) != NULL; i++)
		if (repo_is_running(s, REPO_BACKUP))
			repo_jobs_cancel(s);
	return STEP_DONE;
}

static enum step_outcome require_leader(void *, struct err *e)
{
	if (leader_view() != NULL)
		return STEP_DONE;
	init.code = err_set(e, ERR_REFUSED, "the leader changed during the check of the repository: try again");
	return STEP_FAILED;
}

static void leave_step(void *, bool)
{
	if (init.subject != NULL)
		init.subject->is_in_init = false;
	init.subject = NULL;
	repo_run_end(&init.run);
}

static void respond(void *)
{
	struct err e = ERR_INIT;

	if (init.job.record.result != JOB_OK)
		(void)err_set(&e, init.code, "%s", init.job.record.error);
	init.cb(init.arg, init.settings, &e);
	json_decref(init.settings);
	init.settings = NULL;
}

static const struct job_step steps[] = {
        {open_store, "checking", 0, 0},
        {create_repository, "preparing", 0, 0},
        {check_other_nodes, "checking", 0, 0},
        {take_next_subject, "checking", 0, 0},
        {0},
};

static const struct job_type init_type = {.steps = steps, .check = require_leader, .leave = leave_step, .end = respond};

void repo_init_tick(void)
{
	if (this_node->leadership != LEADERSHIP_REFRESHING)
		job_tick(&init.job, repo_context()->time);
}

/* --- the request --- */

int repo_init_set(json_t *settings, json_t *changes, struct err *e)
{
	const char *name;
	json_t *value;

	if (changes != NULL && !json_is_object(changes))
		return err_set(e, ERR_INVAL, "\"settings\" must be an object");
	json_object_foreach(changes, name, value) {
		const char *text = object_text(changes, name);
		const struct policy *p = policy_find(POLICY_BACKUP, name, e);
		struct policy_value v;

		if (p == NULL) {
			e->code = ERR_INVAL;
			return ERR_INVAL;
		}
		/* keep=7 must not mean seven seconds. */
		if (p->type == POLICY_DURATION && text[strspn(text, "0123456789. ")] == '\0')
			return err_set(e, ERR_INVAL, "%s must be a duration with a unit, such as %s", name, p->standard);
		if (policy_parse(p, text, &v, e) != ERR_OK)
			return ERR_INVAL;
		json_object_set_new(settings, name, json_string(v.text));
	}
	return ERR_OK;
}

static int check_cluster(const char *address, struct err *e)
{
	const struct repo_subject *s;

	if (!secrets_are_encrypted())
		return err_set(e, ERR_REFUSED,
		               "backups cannot be set up until every data node has the encryption key: see `mha-shell node "
		               "list`");
	if (repo_init_is_running())
		return err_set(e, ERR_REFUSED, "another `backup init` is in progress");
	for (int node = 0; node < (int)this_node->config->nodes_count; node++)
		if (node != this_node->self && nodes_is_member(node_name(node)) &&
		    (repo_nodes(repo_subject("")) & node_bit(node)) == 0 && this_node->config->nodes[node].role != NODE_ARBITER)
			return err_set(e, ERR_REFUSED, "node %s is offline, and every data node must check the repository",
			               node_name(node));
	for (size_t i = 0; (s = repo_subject_at(i)) != NULL; i++)
		if (repo_is_running(s, REPO_RESTORE) && strcmp(address, object_text(repo_settings(), "repository")) != 0)
			return err_set(e, ERR_REFUSED, "group %s is being restored: wait until that has finished", s->name);
	return ERR_OK;
}

/* New access keys may be what an unfinished change of the password is waiting for. */
static int keep_change(const char *address, json_t *credentials, struct err *e)
{
	struct err ignored = ERR_INIT;
	const json_t *stored;

	if (repo_require(&ignored) != ERR_OK || strcmp(address, object_text(repo_settings(), "repository")) != 0)
		return ERR_OK;
	stored = json_object_get(repo_settings(), "credentials");
	if (json_object_get(stored, REPO_CHANGE) == NULL)
		return ERR_OK;
	if (strcmp(object_text(stored, "RESTIC_PASSWORD"), object_text(credentials, "RESTIC_PASSWORD")) != 0)
		return err_set(e, ERR_REFUSED,
		               "the password is being changed: give the one that the cluster uses now, or wait");
	json_object_set(credentials, REPO_CHANGE, json_object_get(stored, REPO_CHANGE));
	return ERR_OK;
}

bool repo_init_is_running(void)
{
	return job_is_running(&init.job);
}

int repo_init_start(const json_t *request, repo_init_cb *cb, void *arg, struct err *e)
{
	json_t *credentials = json_object_get(request, "credentials");
	bool is_read_only = json_is_true(json_object_get(request, "read_only"));
	char address[REPOSITORY_ADDRESS_SIZE], token[17];

	TRY(repository_check(object_text(request, "repository"), credentials, address, e));
	TRY(check_cluster(address, e));
	TRY(keep_change(address, credentials, e));
	random_hex(8, token);
	json_auto_t *settings = json_pack("{s:s,s:O,s:s,s:s,s:{}}", "repository", address, "credentials", credentials, "token",
	                                  token, "mode", is_read_only ? "read_only" : "on", "checked");
	json_object_update_missing(settings, repo_settings());
	for (const struct policy *p = NULL; (p = policy_next(POLICY_BACKUP, p)) != NULL;) {
		struct policy_value v = policy_read(POLICY_BACKUP, p->name, object_text(repo_former_settings(), p->name));

		json_object_update_missing_new(settings, json_pack("{s:s}", p->name, v.text));
	}
	TRY(repo_init_set(settings, json_object_get(request, "settings"), e));
	init.settings = json_incref(settings);
	init.is_forced = json_is_true(json_object_get(request, "force"));
	init.must_exist = json_is_true(json_object_get(request, "must_exist"));
	init.turn = 0;
	init.cb = cb;
	init.arg = arg;
	job_start(&init.job, &init_type, 0, true, job_rows_now());
	return ERR_OK;
}

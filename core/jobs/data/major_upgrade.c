#include "core/jobs/data/major_upgrade.h"

#include "core/base/try.h"
#include "core/jobs/data/group_restore.h"
#include "core/jobs/data/repo_logs.h"
#include "core/jobs/data/repo_steps.h"

#include <string.h>

#define SETTLE_MS 20000 /* for a failover, or the first reports to a new controller */

int major_upgrade_check(const struct repo_subject *s, unsigned major, struct err *e)
{
	const struct group_record *g = repo_group(s);
	node_set offline = g->instances & ~repo_nodes(s);

	if (!engine_of(g->engine)->has_majors)
		return err_set(e, ERR_REFUSED, "group %s runs %s, and only PostgreSQL is upgraded in this way", g->name,
		               g->engine);
	TRY(ctl_check_goal(s->context->view, g->name, GOAL_RESTORE, e));
	if (offline != 0)
		return err_set(e, ERR_REFUSED, "node %s is offline: start or remove it",
		               repo_node_name(s->context, __builtin_ctz(offline)));
	if (!repo_logs_is_serving(s))
		return err_set(e, ERR_REFUSED, "group %s has no running primary", g->name);
	if (repo_primary(s)->major >= major)
		return err_set(e, ERR_REFUSED, "group %s already runs PostgreSQL %u", g->name, repo_primary(s)->major);
	return ERR_OK;
}

/* Each node's check asks its own server, so all of them must run. */
static int check_ready(const struct repo_subject *s, struct err *e)
{
	const struct group_record *g = repo_group(s);

	TRY(major_upgrade_check(s, s->state.details.major, e));
	for (int node = 0; node < MAX_NODES; node++) {
		const struct instance_report *r = repo_instance(s, node);

		if ((g->instances & node_bit(node)) != 0 && (r == NULL || r->process != DBD_PROC_RUNNING))
			return err_set(e, ERR_REFUSED, "the server on %s is not running", repo_node_name(s->context, node));
	}
	return ERR_OK;
}

static enum step_outcome await_group(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	s->state.restore.wanted_node = repo_group(s)->primary;
	s->state.restore.origin = COPY_UPGRADED;
	if (check_ready(s, e) != ERR_OK)
		return STEP_WAITING;
	return STEP_DONE;
}

/* A finding that several nodes share appears once, and without a name if the primary's node is among them. */
static void add_findings(const struct repo_subject *s, int node, struct buf *all)
{
	const char *at = s->run.answers[node] != NULL ? s->run.answers[node]->warning : "";

	while (*at != '\0') {
		const char *end = strstr(at, "; ");
		size_t len = end != NULL ? (size_t)(end - at) : strlen(at);

		if (all->len == 0 || memmem(all->data, all->len, at, len) == NULL) {
			buf_puts(all, all->len > 0 ? "; " : "");
			if (node != repo_group(s)->primary)
				buf_printf(all, "node %s: ", repo_node_name(s->context, node));
			buf_add(all, at, len);
		}
		at = end != NULL ? end + strlen("; ") : "";
	}
}

static void take_results(struct repo_subject *s)
{
	int primary = repo_group(s)->primary;
	AUTO(buf_done) struct buf findings = {};

	s->state.details.outage_ms = s->run.answers[primary]->outage_ms;
	s->state.details.needed_bytes = s->run.answers[primary]->needed_bytes;
	add_findings(s, primary, &findings);
	for (int node = 0; node < MAX_NODES; node++)
		add_findings(s, node, &findings);
	if (findings.len > 0)
		repo_steps_warn(s, findings.data);
}

/* Except in a check, the primary's node also stages the new database. */
static enum step_outcome check_nodes(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	const struct group_record *g = repo_group(s);
	enum step_outcome outcome;

	if (s->run.task == NULL) {
		struct backup_order *order = repo_steps_order(s, BACKUP_OP_UPGRADE);

		order->major = s->state.details.major;
		order->copy_id = s->state.restore.copy;
		backup_cursor_set(&order->cursor, repo_summary(s)->cursor);
		if (!s->state.details.is_check)
			STR_COPY(order->node, repo_node_name(s->context, g->primary));
		repo_steps_start(s, order, g->instances);
	}
	outcome = repo_run_poll(&s->run, e);
	job_note_progress(&s->state.job, repo_run_progress_ms(&s->run));
	if (outcome == STEP_DONE)
		take_results(s);
	return outcome;
}

static enum step_outcome ship(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	return repo_is_on(s->context) ? repo_steps_try_to_ship(s, e) : STEP_DONE;
}

static enum step_outcome store_copy(void *owner, struct err *)
{
	struct repo_subject *s = owner;

	s->state.staged_undo = (int64_t)repo_group(s)->history;
	backup_target_set(&s->state.staged_target, NULL);
	return restore_job_store(&s->state.restore, &s->state.job);
}

/* The upgrade has taken effect, so a failure is only a warning, and the job must not start again. */
static enum step_outcome analyze(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	enum step_outcome outcome;

	if (s->run.task == NULL && !repo_logs_is_serving(s) && s->state.job.now_ms - s->state.job.step_ms < SETTLE_MS)
		return STEP_WAITING;
	if (s->run.task == NULL)
		repo_steps_start(s, repo_steps_order(s, BACKUP_OP_ANALYZE), node_bit(repo_writer(s)));
	outcome = repo_run_poll(&s->run, e);
	job_note_progress(&s->state.job, repo_run_progress_ms(&s->run));
	if (outcome == STEP_WAITING || outcome == STEP_DONE)
		return outcome;
	if (outcome == STEP_RETRY) /* a worker's own error says what to run */
		(void)err_wrap(e, "run ANALYZE in each database, because statistics are missing");
	else
		(void)err_wrap(e, "statistics are missing");
	repo_steps_warn(s, e->text);
	return STEP_DONE;
}

/* Promise 5: the new primary may have been lost since the switch. */
static enum step_outcome confirm_serving(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	const char *reason = repo_group(s)->reason;

	if (repo_logs_is_serving(s) && repo_primary(s)->is_leased && repo_primary(s)->is_accepting)
		return STEP_DONE;
	(void)err_set(e, ERR_REFUSED, "the data was upgraded, but the group is not serving: %s",
	              reason[0] != '\0' ? reason : "see `cluster status`");
	return s->state.job.now_ms - s->state.job.step_ms < SETTLE_MS ? STEP_WAITING : STEP_FAILED;
}

const struct job_step major_upgrade_check_steps[] = {
        {await_group, "waiting", SETTLE_MS, 0},
        {check_nodes, "checking", 0, 0},
        {0},
};

const struct job_step major_upgrade_steps[] = {
        {await_group, "waiting", SETTLE_MS, 0},
        {ship, "shipping", REPO_WAIT_MS, STEP_OPTIONAL},
        {group_restore_choose, "checking", REPO_WAIT_MS, 0},
        {check_nodes, "checking", 0, 0},
        {store_copy, "upgrading", JOB_SAVE_MS, 0},
        {group_restore_switch, "upgrading", RESTORE_SWITCH_MS, STEP_CHECKPOINT},
        {analyze, "analyzing", 0, STEP_OPTIONAL},
        {confirm_serving, "waiting", REPO_WAIT_MS, 0},
        {0},
};

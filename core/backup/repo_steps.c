#include "core/backup/repo_steps.h"

#include "core/backup/repo_logs.h"
#include "core/backup/repo_store.h"
#include "core/backup/repo_ticket.h"
#include "core/backup/repo_worker.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/crypto/repository.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"

#include <string.h>

#define FAILOVER_MS 20000 /* after which a group counts as having no primary */
#define FLUSH_MS    2000  /* between two calls of repo_flush */
#define DUMP_MS     3600000

json_t *repo_steps_start(struct repo_subject *s, const char *op, node_set nodes)
{
	json_t *order = repo_order(repo_settings(), repo_source(s), op);

	repo_logs_add_unlock(s, order);
	repo_ticket_add(s, order);
	repo_run_start(&s->run, s->name, LANE_BACKUP_JOB, nodes, order);
	return order;
}

static json_t *start(struct repo_subject *s, const char *op)
{
	return repo_steps_start(s, op, node_bit(repo_writer(s->name)));
}

/* A failing primary shows as an error of the worker before the controller knows of it, and a repository that is full or damaged
 * may be repaired. */
static enum step_outcome retry_backup(struct repo_subject *s, enum step_outcome outcome, const json_t *answer)
{
	bool is_spoilt = json_is_true(json_object_get(answer, "damaged"));

	if (outcome != STEP_FAILED || !repo_is_running(s, REPO_BACKUP) || s->state.job.retries > (is_spoilt ? 1 : 0))
		return outcome;
	if (!is_spoilt && json_is_true(json_object_get(answer, "recorded"))) /* the database itself is damaged */
		return outcome;
	s->repair = is_spoilt ? REPAIR_SPOILT : REPAIR_CHECK;
	return STEP_RETRY;
}

void repo_steps_warn(struct repo_subject *s, const char *text)
{
	struct job_record *r = &s->state.job.record;
	struct buf all = {0};

	buf_printf(&all, "%s%s%s", text, r->error[0] != '\0' ? "; " : "", r->error);
	str_copy(r->error, sizeof r->error, all.data);
	buf_done(&all);
}

enum step_outcome repo_steps_follow(struct repo_subject *s, struct err *e)
{
	enum step_outcome outcome = repo_run_poll(&s->run, e);
	const json_t *answer = s->run.task->report;
	const char *name = object_text(answer, json_object_get(answer, "name") != NULL ? "name" : "backup");
	struct repo_details *d = &s->state.details;
	struct repo_subject *source = repo_subject(repo_source(s));

	job_note_progress(&s->state.job, repo_run_progress_ms(&s->run));
	if (outcome == STEP_WAITING)
		return outcome;
	if (name[0] != '\0')
		str_copy(d->backup, sizeof d->backup, name);
	if (d->kind != REPO_BACKUP) {
		d->reached_at = object_number(answer, "reached_at");
		d->commit_at = object_number(answer, "commit_at");
	}
	if (json_object_get(answer, "warning") != NULL)
		repo_steps_warn(s, object_text(answer, "warning"));
	repo_logs_take_findings(source, answer);
	source->is_expiry_wanted |= json_is_true(json_object_get(answer, "damaged"));
	d->has_no_space |= json_is_true(json_object_get(answer, "no_space"));
	if (outcome == STEP_DONE && s->name[0] != '\0' && json_object_get(answer, "base") != NULL) {
		json_decref(s->base);
		s->base = json_incref(json_object_get(answer, "base"));
	}
	if (s->name[0] == '\0')
		repo_logs_take_summary(s, answer);
	return retry_backup(s, outcome, answer);
}

static enum step_outcome await_primary(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (repo_logs_is_serving(s) || (repo_is_running(s, REPO_DRILL) && repo_primary(s->name) != NULL))
		return STEP_DONE;
	(void)err_set(e, ERR_REFUSED, "the primary on %s is not available",
	              node_name(ctl_find_group(leader_view(), s->name)->primary));
	return STEP_WAITING;
}

enum step_outcome repo_steps_await_quiet(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	(void)e;
	if (s->name[0] == '\0' || clock_now_ms() >= s->quiet_ms || s->round_error.code != ERR_OK)
		return STEP_DONE;
	return STEP_WAITING;
}

/* The next two are for a group that was created after `backup init`. */
static enum step_outcome create_repository(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (repo_logs_is_initialized(s))
		return STEP_DONE;
	if (s->run.task == NULL)
		start(s, "init");
	return repo_steps_follow(s, e);
}

static enum step_outcome check_repository(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	enum step_outcome outcome;

	if (repo_logs_is_initialized(s))
		return STEP_DONE;
	if (s->run.task == NULL)
		repo_steps_start(s, "check", repo_nodes(s->name) & ~node_bit(repo_writer(s->name)));
	outcome = repo_steps_follow(s, e);
	if (outcome == STEP_DONE)
		str_copy(s->state.token, sizeof s->state.token, object_text(repo_settings(), "token"));
	return outcome;
}

static enum step_outcome ship(struct repo_subject *s, struct err *e)
{
	struct repo_subject *source = repo_subject(repo_source(s));

	if (s->state.job.is_first_call)
		s->request = repo_logs_request(source);
	job_note_progress(&s->state.job, repo_run_progress_ms(&source->logs));
	if (source->answered < s->request)
		return STEP_WAITING;
	*e = source->round_error;
	return e->code == ERR_OK ? STEP_DONE : retry_backup(s, STEP_FAILED, NULL);
}

/* The server keeps the logs that a base backup needs once a round has succeeded on it. */
static enum step_outcome await_shipping(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (!s->is_summary_exact || s->round_epoch != s->epoch || s->round_ms == 0)
		return ship(s, e);
	job_note_progress(&s->state.job, repo_run_progress_ms(&s->logs));
	return s->logs.task != NULL ? STEP_WAITING : STEP_DONE;
}

/* A repository that has become full or read-only can still be restored from, and so can a group without a primary. */
enum step_outcome repo_steps_try_to_ship(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	const struct repo_subject *source = repo_subject(repo_source(s));
	const struct group_record *g = ctl_find_group(leader_view(), source->name);

	if (g == NULL || ship(s, e) != STEP_WAITING)
		return STEP_DONE;
	if (repo_logs_can_answer(source) || g->op == OP_SWITCHOVER ||
	    (g->state == STATE_PROMOTING && repo_primary(g->name) != NULL))
		return STEP_WAITING;
	return g->state != STATE_NEW && clock_now_ms() - source->serving_ms < FAILOVER_MS ? STEP_WAITING : STEP_DONE;
}

static enum step_outcome copy_base(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (s->run.task == NULL)
		repo_steps_start(s, "base", node_bit(ctl_find_group(leader_view(), s->name)->primary));
	if (repo_is_running(s, REPO_BACKUP))
		repo_worker_store(s);
	return repo_steps_follow(s, e);
}

static enum step_outcome confirm_base(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	enum step_outcome outcome = ship(s, e);

	if (outcome != STEP_DONE ||
	    object_find(json_object_get(s->summary, "backups"), "name", s->state.details.backup) != NULL)
		return outcome;
	if (json_is_true(json_object_get(s->summary, "damaged")))
		s->repair = REPAIR_SPOILT;
	(void)err_set(e, ERR_REFUSED, "the logs that the base backup needs did not reach the repository");
	return STEP_RETRY;
}

/* A drill and an undo need a base backup of the present data, which it lacks after a restore or a gap in the logs. */
enum step_outcome repo_steps_protect(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (s->run.task == NULL && !repo_logs_needs_base(s))
		return STEP_DONE;
	if (copy_base(s, e) == STEP_WAITING)
		return STEP_WAITING;
	if (e->code != ERR_OK) /* damaged data is a reason to restore */
		log_warn("backup", "group %s: could not back up the present data: %s", s->name, e->text);
	return STEP_DONE;
}

enum step_outcome repo_steps_confirm_protection(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	return repo_logs_needs_base(s) ? repo_steps_try_to_ship(s, e) : STEP_DONE;
}

static bool is_flushing(const struct repo_subject *s)
{
	return s->flush_ms != 0 && clock_now_ms() - s->flush_ms < FLUSH_MS;
}

/* The next two run after damage was found or an attempt has failed. The backup then reports whatever they could not repair. */
static enum step_outcome repair_logs(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (s->repair == REPAIR_NONE && s->is_expiry_wanted)
		s->repair = REPAIR_CHECK;
	if (s->repair == REPAIR_NONE)
		return STEP_DONE;
	s->is_expiry_wanted |= s->state.job.is_first_call;
	return ship(s, e) == STEP_WAITING ? STEP_WAITING : STEP_DONE;
}

static enum step_outcome repair_bases(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (s->run.task == NULL && s->repair != REPAIR_NONE && !repo_is_being_read(s) && !s->is_in_init && !is_flushing(s))
		repo_logs_add_expiry(s, start(s, "expire"));
	if (s->run.task != NULL && repo_steps_follow(s, e) == STEP_WAITING)
		return STEP_WAITING;
	s->repair = REPAIR_NONE;
	return STEP_DONE;
}

enum step_outcome repo_steps_list(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	struct repo_subject *source = repo_subject(repo_source(s));
	enum step_outcome outcome;

	if (source->summary != NULL)
		return STEP_DONE;
	if (s->run.task == NULL)
		start(s, "list");
	outcome = repo_steps_follow(s, e);
	if (outcome == STEP_DONE) {
		repo_logs_take_summary(source, s->run.task->report);
		source->is_summary_exact = false;
	}
	return outcome;
}

/* The store does not report the progress of a dump. */
static enum step_outcome dump_store(void *owner, struct err *e)
{
	struct job *j = &((struct repo_subject *)owner)->state.job;

	if (j->now_ms - j->step_ms < DUMP_MS)
		job_note_progress(j, j->now_ms);
	return repo_store_dump(j->is_first_call, e);
}

/* A copy of the cluster may change its store before the original does. Its groups show that it is a copy. */
static enum step_outcome ask_groups(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	const struct repo_subject *group;

	for (size_t i = 1; (group = repo_subject_at(i)) != NULL; i++) {
		if (group->round_error.code == ERR_EXISTS) {
			*e = group->round_error;
			return STEP_FAILED;
		}
		if (json_object_get(group->summary, "cursor") == NULL && group->round_error.code == ERR_OK &&
		    repo_logs_is_initialized(group) && job_rows_check_group(group->name, NULL) == ERR_OK && !is_flushing(s))
			return STEP_WAITING;
	}
	return STEP_DONE;
}

/* So that the next step may remove locks. */
static enum step_outcome await_store_workers(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	(void)e;
	if (is_flushing(s) || (s->logs.task == NULL && clock_now_ms() >= s->quiet_ms))
		return STEP_DONE;
	return STEP_WAITING;
}

static enum step_outcome put_store(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	enum step_outcome outcome;

	if (s->run.task == NULL && !repo_ticket_is_ready(s))
		return STEP_WAITING;
	if (s->run.task == NULL)
		repo_store_add_dump(start(s, "put"));
	outcome = repo_steps_follow(s, e);
	if (outcome == STEP_DONE)
		repo_ticket_spend(s, s->run.task->report);
	return outcome;
}

/* A failure is left to await_finding. */
static enum step_outcome follow_drill(struct repo_subject *s, struct err *e)
{
	enum step_outcome outcome = repo_steps_follow(s, e);

	if (outcome == STEP_WAITING)
		repo_worker_store(s);
	if (outcome == STEP_WAITING || outcome == STEP_RETRY)
		return outcome;
	if (outcome == STEP_FAILED)
		s->drill_error = *e;
	if (outcome == STEP_FAILED && s->round_error.code == ERR_OK)
		s->failed_drills++;
	return STEP_DONE;
}

static enum step_outcome drill(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (s->run.task == NULL)
		json_object_set_new(start(s, "drill"), "file", json_string(REPOSITORY_STORE_FILE));
	s->state.details.restore_ms = clock_now_ms() - s->run.begun_ms;
	return follow_drill(s, e);
}

/* The workers of earlier releases cannot drill a given backup. Without space for a drill, the backup has only been read back.
 */
static enum step_outcome check_base(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (repo_require_upgrade(NULL) != ERR_OK)
		return STEP_DONE;
	if (s->run.task == NULL)
		json_object_set_new(start(s, "drill"), "target", json_pack("{s:s}", "backup", s->state.details.backup));
	if (!json_is_true(json_object_get(s->run.task->report, "no_space")))
		return follow_drill(s, e);
	repo_steps_warn(s, "its pages were not checked, because set_aside_dir has no space for a second copy");
	repo_logs_request(s);
	return STEP_DONE;
}

/* When the job ends, the list shows what it has found. */
static enum step_outcome await_finding(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	job_note_progress(&s->state.job, repo_run_progress_ms(&s->logs));
	if (s->answered < s->requests && repo_logs_can_answer(s))
		return STEP_WAITING;
	*e = s->drill_error;
	return e->code == ERR_OK ? STEP_DONE : STEP_FAILED;
}

static enum step_outcome confirm_drill(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	/* A failure of the shipping has its own alert, which ends with it. A scheduled drill's would last until the next. */
	if (repo_is_on() && s->round_error.code != ERR_OK && s->name[0] != '\0' && !s->state.job.record.is_scheduled) {
		(void)err_set(e, ERR_REFUSED,
		              "only an earlier state could be restored, because the latest logs are not in the repository: %s",
		              s->round_error.text);
		return STEP_FAILED;
	}
	if (!repo_logs_needs_base(s))
		return STEP_DONE;
	(void)err_set(e, ERR_REFUSED,
	              "only an earlier state could be restored, because the present data has no base backup: run `mha-shell "
	              "backup create`");
	return STEP_FAILED;
}

const struct job_step repo_store_steps[] = {
        {ask_groups, "waiting", REPO_WAIT_MS, STEP_OPTIONAL},
        {dump_store, "copying", 0, 0},
        {await_store_workers, "copying", REPO_WAIT_MS, STEP_OPTIONAL},
        {repair_bases, "expiring", 0, 0},
        {put_store, "copying", 0, 0},
        {0},
};

const struct job_step repo_backup_steps[] = {
        {await_primary, "waiting", REPO_WAIT_MS, 0},
        {repo_steps_await_quiet, "waiting", REPO_WAIT_MS, STEP_OPTIONAL},
        {create_repository, "preparing", 0, 0},
        {check_repository, "preparing", 0, 0},
        {repair_logs, "expiring", 0, 0},
        {repair_bases, "expiring", 0, 0},
        {await_shipping, "shipping", 0, 0},
        {copy_base, "copying", 0, 0},
        {confirm_base, "shipping", 0, 0},
        {check_base, "checking", 0, 0},
        {await_finding, "checking", 0, 0},
        {0},
};

const struct job_step repo_drill_steps[] = {
        {await_primary, "waiting", REPO_WAIT_MS, 0},
        {repo_steps_await_quiet, "waiting", REPO_WAIT_MS, STEP_OPTIONAL},
        {repo_steps_try_to_ship, "shipping", REPO_WAIT_MS, STEP_OPTIONAL},
        {repo_steps_protect, "copying", 0, 0},
        {repo_steps_confirm_protection, "shipping", REPO_WAIT_MS, STEP_OPTIONAL},
        {drill, "restoring", 0, 0},
        {await_finding, "restoring", 0, 0},
        {confirm_drill, "restoring", 0, 0},
        {0},
};

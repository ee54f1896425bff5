#include "core/backup/repo_jobs.h"

#include "core/backup/repo_config.h"
#include "core/backup/repo_logs.h"
#include "core/backup/repo_restore.h"
#include "core/backup/repo_store.h"
#include "core/backup/repo_ticket.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/crypto/repository.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"
#include "core/records/txn.h"

#include <string.h>
#include <sys/param.h>

#define COMMIT_MS    5000
#define WAIT_MS      120000 /* for a primary, and for the logs that a restore can do without */
#define RECORD_MS    60000  /* for the first logs after a restore */
#define RETRY_ROUNDS 20     /* log intervals after a failed base backup */
#define ATTEMPTS_MAX 5
#define DAY_MS       86400000

/* Called at each tick until it has an outcome. s->step_ms is 0 at the first call. */
typedef enum repo_outcome step_fn(struct repo_subject *s, struct err *e);

static bool is_kind(const json_t *job, const char *kind)
{
	return strcmp(object_text(job, "kind"), kind) == 0;
}

static bool has_flag(const json_t *o, const char *key)
{
	return json_is_true(json_object_get(o, key));
}

static bool is_late(const struct repo_subject *s)
{
	return s->step_ms != 0 && clock_now_ms() - s->step_ms > WAIT_MS;
}

static uint64_t epoch_of(const struct repo_subject *s)
{
	const struct group_record *g = ctl_find_group(leader_view(), s->name);

	return g != NULL ? g->epoch : 0;
}

/* --- steps --- */

/* Returns the order, which can be completed until the next tick. */
static json_t *start_on(struct repo_subject *s, const char *op, node_set nodes)
{
	json_t *order = repo_order(repo_settings(), repo_source(s), op);

	repo_logs_add_unlock(s, order);
	repo_ticket_add(s, order);
	repo_run_start(&s->run, s->name, LANE_BACKUP_JOB, nodes, order);
	return order;
}

static json_t *start(struct repo_subject *s, const char *op)
{
	return start_on(s, op, node_bit(repo_writer(s->name)));
}

static enum repo_outcome follow(struct repo_subject *s, struct err *e)
{
	static const char *const results[] = {"backup", "reached_at", "no_space"};
	enum repo_outcome outcome = repo_run_poll(&s->run, e);
	const json_t *answer = s->run.task->report;

	if (outcome == REPO_WAITING)
		return outcome;
	for (size_t i = 0; i < sizeof results / sizeof results[0]; i++)
		json_object_set(repo_job(s), results[i], json_object_get(answer, results[i]));
	json_object_set(repo_job(s), "backup", json_object_get(answer, "name"));
	if (outcome == REPO_DONE && s->name[0] != '\0' && json_object_get(answer, "base") != NULL) {
		json_decref(s->base);
		s->base = json_incref(json_object_get(answer, "base"));
	}
	if (s->name[0] == '\0')
		repo_logs_take_summary(s, answer);
	return outcome;
}

static enum repo_outcome await_node(struct repo_subject *s, struct err *e)
{
	const struct group_record *g = ctl_find_group(leader_view(), s->name);
	bool is_ready = repo_primary(s->name) != NULL;

	if (g == NULL || is_kind(repo_job(s), "backup"))
		is_ready = repo_logs_is_serving(s);
	s->epoch = epoch_of(s);
	if (is_ready && (g == NULL || clock_now_ms() >= s->quiet_ms || is_late(s) || s->round_error.code != ERR_OK))
		return REPO_DONE;
	if (!is_late(s))
		return REPO_WAITING;
	(void)err_set(e, ERR_REFUSED, "the primary on %s is not available", node_name(repo_writer(s->name)));
	return REPO_FAILED;
}

/* The next two are for a group that was created after `backup init`. */
static enum repo_outcome create_repository(struct repo_subject *s, struct err *e)
{
	if (repo_logs_is_initialized(s))
		return REPO_DONE;
	if (s->run.task == NULL)
		start(s, "init");
	return follow(s, e);
}

static enum repo_outcome check_repository(struct repo_subject *s, struct err *e)
{
	enum repo_outcome outcome;

	if (repo_logs_is_initialized(s))
		return REPO_DONE;
	if (s->run.task == NULL)
		start_on(s, "check", repo_nodes(s->name) & ~node_bit(repo_writer(s->name)));
	outcome = follow(s, e);
	if (outcome == REPO_DONE)
		json_object_set(s->state, "token", json_object_get(repo_settings(), "token"));
	return outcome;
}

static enum repo_outcome ship(struct repo_subject *s, struct err *e)
{
	struct repo_subject *source = repo_subject(repo_source(s));

	if (s->step_ms == 0)
		repo_logs_request(source);
	if (source->rounds < source->rounds_wanted)
		return REPO_WAITING;
	*e = source->round_error;
	return e->code == ERR_OK ? REPO_DONE : REPO_FAILED;
}

/* The server keeps the logs that a base backup needs once a round has succeeded on it. */
static enum repo_outcome await_shipping(struct repo_subject *s, struct err *e)
{
	if (!s->is_summary_exact || s->round_epoch != s->epoch || s->round_ms == 0)
		return ship(s, e);
	return s->logs.task != NULL ? REPO_WAITING : REPO_DONE;
}

/* A repository that has become full or read-only can still be restored from. */
static enum repo_outcome try_to_ship(struct repo_subject *s, struct err *e)
{
	if (ctl_find_group(leader_view(), repo_source(s)) != NULL && ship(s, e) == REPO_WAITING && !is_late(s))
		return REPO_WAITING;
	return REPO_DONE;
}

static enum repo_outcome copy_base(struct repo_subject *s, struct err *e)
{
	if (s->run.task == NULL)
		start(s, "base");
	return follow(s, e);
}

static enum repo_outcome confirm_base(struct repo_subject *s, struct err *e)
{
	enum repo_outcome outcome = ship(s, e);

	if (outcome != REPO_DONE ||
	    object_find(json_object_get(s->summary, "backups"), "name", object_text(repo_job(s), "backup")) != NULL)
		return outcome;
	(void)err_set(e, ERR_REFUSED, "the logs that the base backup needs did not reach the repository");
	return REPO_LOST;
}

/* A drill and an undo need a base backup of the present data, which it lacks after a restore or a gap in the logs. */
static enum repo_outcome protect(struct repo_subject *s, struct err *e)
{
	if (s->run.task == NULL && !repo_logs_needs_base(s))
		return REPO_DONE;
	if (copy_base(s, e) == REPO_WAITING)
		return REPO_WAITING;
	if (e->code != ERR_OK) /* damaged data is a reason to restore */
		log_warn("backup", "group %s: could not back up the present data: %s", s->name, e->text);
	return REPO_DONE;
}

static enum repo_outcome confirm_protection(struct repo_subject *s, struct err *e)
{
	return repo_logs_needs_base(s) ? try_to_ship(s, e) : REPO_DONE;
}

static enum repo_outcome expire_store(struct repo_subject *s, struct err *e)
{
	enum repo_outcome outcome;

	if (json_object_get(s->state, "expired_at") == NULL)
		repo_logs_note_expiry(s);
	if (s->run.task == NULL) {
		if (!repo_logs_is_expiry_due(s) || s->is_in_init)
			return REPO_DONE;
		json_object_set_new(start(s, "expire"), "keep_ms", json_integer(repo_duration_ms("keep")));
		/* Backups that are being removed must not stay listed. */
		json_decref(s->summary);
		s->summary = NULL;
	}
	outcome = follow(s, e);
	if (outcome == REPO_DONE)
		repo_logs_note_expiry(s);
	if (outcome == REPO_FAILED)
		(void)err_wrap(e, "the backup was stored, but old backups could not be removed");
	return outcome;
}

static enum repo_outcome list(struct repo_subject *s, struct err *e)
{
	struct repo_subject *source = repo_subject(repo_source(s));
	enum repo_outcome outcome;

	if (source->summary != NULL)
		return REPO_DONE;
	if (s->run.task == NULL)
		start(s, "list");
	outcome = follow(s, e);
	if (outcome == REPO_DONE) {
		repo_logs_take_summary(source, s->run.task->report);
		source->is_summary_exact = false;
	}
	return outcome;
}

static enum repo_outcome dump_store(struct repo_subject *s, struct err *e)
{
	return repo_store_dump(s->step_ms == 0, e);
}

/* A copy of the cluster may change its store before the original does. Its groups show that it is a copy. */
static enum repo_outcome ask_groups(struct repo_subject *s, struct err *e)
{
	const struct repo_subject *group;

	for (size_t i = 1; (group = repo_subject_at(i)) != NULL; i++) {
		if (group->round_error.code == ERR_EXISTS) {
			*e = group->round_error;
			return REPO_FAILED;
		}
		if (json_object_get(group->summary, "cursor") == NULL && group->round_error.code == ERR_OK &&
		    repo_logs_is_initialized(group) && !is_late(s))
			return REPO_WAITING;
	}
	return REPO_DONE;
}

static enum repo_outcome put_store(struct repo_subject *s, struct err *e)
{
	enum repo_outcome outcome;

	if (s->run.task == NULL && (s->logs.task != NULL || clock_now_ms() < s->quiet_ms) && !is_late(s))
		return REPO_WAITING;
	if (s->run.task == NULL && !repo_ticket_is_ready(s))
		return REPO_WAITING;
	if (s->run.task == NULL)
		json_object_set_new(start(s, "put"), "dir", json_string(repo_store_dir()));
	outcome = follow(s, e);
	if (outcome == REPO_DONE)
		repo_ticket_spend(s, s->run.task->report);
	return outcome;
}

static enum repo_outcome drill(struct repo_subject *s, struct err *e)
{
	if (s->run.task == NULL)
		json_object_set_new(start(s, "drill"), "file", json_string(REPOSITORY_STORE_FILE));
	json_object_set_new(repo_job(s), "restore_ms", json_integer(clock_now_ms() - s->run.begun_ms));
	return follow(s, e);
}

static enum repo_outcome confirm_drill(struct repo_subject *s, struct err *e)
{
	/* A failure of the shipping has its own alert, which ends with it. A scheduled drill's would last until the next. */
	if (repo_is_on() && s->round_error.code != ERR_OK && s->name[0] != '\0' && !has_flag(repo_job(s), "scheduled")) {
		(void)err_set(e, ERR_REFUSED,
		              "only an earlier state could be restored, because the latest logs are not in the repository: %s",
		              s->round_error.text);
		return REPO_FAILED;
	}
	if (!repo_logs_needs_base(s))
		return REPO_DONE;
	(void)err_set(e, ERR_REFUSED,
	              "only an earlier state could be restored, because the present data has no base backup: run `mha-shell "
	              "backup create`");
	return REPO_FAILED;
}

static enum repo_outcome recover(struct repo_subject *s, struct err *e)
{
	struct repo_subject *source = repo_subject(repo_source(s));
	json_t *target, *order;

	if (s->run.task != NULL) {
		if (source == s) /* the worker may have resolved "latest" to an earlier restore's target */
			json_object_set(s->state, "staged_target", json_object_get(s->run.task->report, "origin"));
		return follow(s, e);
	}
	if (source != s && repo_job(source) == NULL && strcmp(object_text(source->run.order, "op"), "expire") == 0)
		repo_abandon(source, &source->run);
	if (repo_restore_resolve(source, json_object_get(repo_job(s), "target"), &target, e) != ERR_OK)
		return REPO_FAILED;
	order = start(s, "restore");
	json_object_update_new(order, json_pack("{s:o,s:I,s:b}", "target", target, "create_epoch", (json_int_t)s->epoch + 1,
	                                        "copy", group_awaits_restore(ctl_find_group(leader_view(), s->name))));
	if (source == s) {
		json_object_set(order, "cursor", json_object_get(s->summary, "cursor"));
		json_object_set(s->state, "staged_target", target);
	}
	json_object_set_new(s->state, "staged", json_true());
	s->is_unsaved = true;
	return REPO_WAITING;
}

static enum repo_outcome switch_data(struct repo_subject *s, struct err *e)
{
	if (s->step_ms == 0) {
		repo_restore_switch(s);
		return REPO_WAITING;
	}
	(void)err_set(e, ERR_REFUSED, "the switch to the restored data could not be committed");
	return REPO_LOST;
}

static const struct step {
	step_fn *run;
	const char *phase;
} store_steps[] = {{await_node, "waiting"},
                   {ask_groups, "waiting"},
                   {dump_store, "copying"},
                   {put_store, "copying"},
                   {expire_store, "expiring"},
                   {list, "listing"},
                   {NULL, NULL}};

static const struct step backup_steps[] = {{await_node, "waiting"},
                                           {create_repository, "preparing"},
                                           {check_repository, "preparing"},
                                           {await_shipping, "shipping"},
                                           {copy_base, "copying"},
                                           {confirm_base, "shipping"},
                                           {NULL, NULL}};

static const struct step drill_steps[] =
        {{await_node, "waiting"}, {try_to_ship, "shipping"},    {protect, "copying"}, {confirm_protection, "shipping"},
         {drill, "restoring"},    {confirm_drill, "restoring"}, {NULL, NULL}};

/* The last round of shipping leaves little that an undo has to wait for (drivers/backup/tail.h). */
static const struct step restore_steps[] = {{await_node, "waiting"},    {repo_config_copy, "preparing"},
                                            {try_to_ship, "shipping"},  {list, "listing"},
                                            {protect, "copying"},       {confirm_protection, "shipping"},
                                            {recover, "restoring"},     {try_to_ship, "shipping"},
                                            {switch_data, "switching"}, {NULL, NULL}};

static const struct step *step_of(const struct repo_subject *s)
{
	if (is_kind(repo_job(s), "restore"))
		return &restore_steps[s->step];
	if (is_kind(repo_job(s), "drill"))
		return &drill_steps[s->step];
	if (s->name[0] == '\0')
		return &store_steps[s->step];
	return &backup_steps[s->step];
}

/* --- running a job --- */

static void rewind_job(struct repo_subject *s)
{
	repo_abandon(s, &s->run);
	json_decref(s->base);
	s->base = NULL;
	s->step = 0;
	s->step_ms = 0;
}

static void record_event(const struct repo_subject *s, const json_t *job, const json_t *before)
{
	const char *error = object_text(job, "error");
	struct buf text = {0};

	if (s->name[0] == '\0' && has_flag(job, "scheduled") && is_kind(job, "backup") &&
	    strcmp(object_text(job, "result"), object_text(before, "result")) == 0)
		return;
	buf_printf(&text, "%s of %s: %s", object_text(job, "kind"), repo_label(s->name), object_text(job, "result"));
	if (error[0] != '\0')
		buf_printf(&text, ": %s", error);
	log_info("backup", "%s", text.data);
	txn_note(error[0] != '\0' ? "warning" : "info", s->name, text.data, COMMIT_MS);
	buf_done(&text);
}

const char *repo_jobs_failure(const struct repo_subject *s, const char *kind)
{
	const json_t *job = json_object_get(json_object_get(s->state, "last"), kind);

	return json_string_value(
	        json_object_get(job, strcmp(object_text(job, "result"), "failed") == 0 ? "error" : "earlier_error"));
}

static void end_job(struct repo_subject *s, const char *result, const char *error)
{
	json_t *job = repo_job(s), *last = json_object_get(s->state, "last");
	const char *kind = object_text(job, "kind");
	char *text = str_utf8(error);

	if (has_flag(job, "no_space") && has_flag(job, "scheduled") && is_kind(job, "drill"))
		result = "skipped";
	json_object_update_new(job, json_pack("{s:s,s:s,s:I}", "result", result, "error", text, "ended_at",
	                                      (json_int_t)clock_wall_ms()));
	free(text);
	if (strcmp(result, "ok") == 0)
		json_object_set(json_object_get(s->state, "ok_at"), kind, json_object_get(job, "started_at"));
	else if (strcmp(result, "failed") != 0) /* it has disproved nothing */
		json_object_set_new(job, "earlier_error", json_string(repo_jobs_failure(s, kind)));
	record_event(s, job, json_object_get(last, kind));
	json_object_set(last, kind, job);
	json_object_del(s->state, "job");
	s->is_unsaved = true;
	rewind_job(s);
	if (s->name[0] == '\0')
		repo_store_remove_files();
}

/* Until the restored primary has shipped its first logs, a rebuild would bring the replaced data back. */
static void await_primary(struct repo_subject *s)
{
	enum group_state state = ctl_find_group(leader_view(), s->name)->state;
	bool has_round = s->round_epoch == epoch_of(s) && s->round_ms != 0 && s->logs.task == NULL;

	if (state == STATE_NEW || state == STATE_CREATING || s->step_ms == 0)
		s->step_ms = clock_now_ms();
	else if (!repo_is_on() || !repo_logs_is_initialized(s) || (has_round && s->round_error.code == ERR_OK))
		end_job(s, "ok", "");
	else if (has_round || clock_now_ms() - s->step_ms > RECORD_MS)
		end_job(s, "ok", "the repository has not recorded this restore yet, so a rebuild would undo it");
}

/* Returns whether the next step can begin. */
static bool run_step(struct repo_subject *s)
{
	enum repo_outcome outcome = REPO_LOST;
	struct err e = ERR_INIT;

	if (s->step > 0 && s->epoch != epoch_of(s))
		(void)err_set(&e, ERR_REFUSED, "the primary changed");
	else
		outcome = step_of(s)->run(s, &e);
	if (s->step_ms == 0)
		s->step_ms = clock_now_ms();
	/* A failing primary shows as an error of the worker before the controller knows of it. */
	if (outcome == REPO_FAILED && is_kind(repo_job(s), "backup") && s->step > 0 && s->attempts == 0)
		outcome = REPO_LOST;
	if (outcome == REPO_DONE) {
		repo_run_end(&s->run);
		s->step++;
		s->step_ms = 0;
		if (step_of(s)->run == NULL)
			end_job(s, "ok", "");
	} else if (outcome == REPO_LOST && ++s->attempts < ATTEMPTS_MAX) {
		log_info("backup", "%s: %s -> starting the %s again", repo_label(s->name), e.text,
		         object_text(repo_job(s), "kind"));
		rewind_job(s);
	} else if (outcome != REPO_WAITING) {
		end_job(s, "failed", e.text);
	}
	return outcome == REPO_DONE && repo_job(s) != NULL;
}

static void run_job(struct repo_subject *s)
{
	while (run_step(s))
		;
	/* A step may have requested a round. The switch to restored data drops the view until it is reloaded. */
	if (leader_view() != NULL)
		repo_logs_tick(s);
}

/* After a restore that did not lead to a switch. */
static void discard(struct repo_subject *s)
{
	struct err e = ERR_INIT;

	if (s->run.task == NULL && clock_now_ms() >= s->quiet_ms)
		start_on(s, "discard", repo_nodes(s->name));
	if (s->run.task == NULL || repo_run_poll(&s->run, &e) == REPO_WAITING)
		return;
	if (e.code != ERR_OK)
		log_warn("backup", "group %s: could not remove the files of a restore: %s", s->name, e.text);
	repo_run_end(&s->run);
	json_object_del(s->state, "staged");
	s->is_unsaved = true;
}

/* Removes the files of base backups that have expired or were never completed. No round may be about to record one. */
static void sweep(struct repo_subject *s)
{
	struct err e = ERR_INIT;
	enum repo_outcome outcome;

	if (s->run.task == NULL) {
		s->is_sweep_due = false;
		start(s, "expire");
	}
	outcome = repo_run_poll(&s->run, &e);
	if (outcome == REPO_WAITING)
		return;
	if (outcome == REPO_DONE)
		repo_run_end(&s->run);
	else
		repo_abandon(s, &s->run);
	if (outcome != REPO_LOST)
		s->sweep_error = e;
}

static bool should_sweep(const struct repo_subject *s)
{
	return s->is_sweep_due && repo_is_on() && s->logs.task == NULL && s->round_error.code == ERR_OK &&
	       clock_now_ms() >= s->quiet_ms && !repo_is_being_read(s);
}

/* --- the schedule --- */

static bool has_passed(int64_t since_at, int64_t every_ms)
{
	return every_ms != 0 && llabs(clock_wall_ms() - since_at) >= every_ms;
}

static bool is_backup_due(const struct repo_subject *s)
{
	const json_t *last = json_object_get(json_object_get(s->state, "last"), "backup");
	const json_t *last_drill = json_object_get(json_object_get(s->state, "last"), "drill");
	int64_t retry_ms = repo_duration_ms("log_interval");
	bool is_store = s->name[0] == '\0';

	if (!is_store)
		retry_ms = MIN(retry_ms * RETRY_ROUNDS, DAY_MS / 24);
	if (last != NULL && strcmp(object_text(last, "result"), "ok") != 0) {
		if (!has_passed(object_number(last, "ended_at"), retry_ms))
			return false;
		if (is_store || strcmp(object_text(last, "result"), "failed") == 0)
			return true;
	}
	/* The drill may have failed at a log that a new base backup does not need. */
	if (strcmp(object_text(last_drill, "result"), "failed") == 0 && has_flag(last_drill, "scheduled") &&
	    object_number(last_drill, "id") > object_number(last, "id"))
		return true;
	if (is_store && repo_store_has_changed())
		return true;
	if (!repo_logs_is_initialized(s) || (!is_store && has_flag(s->summary, "needs_base")))
		return true;
	return has_passed(object_number(last, "started_at"), repo_duration_ms("interval"));
}

static bool is_drill_due(const struct repo_subject *s)
{
	const json_t *last = json_object_get(json_object_get(s->state, "last"), "drill");

	if (s->name[0] != '\0' ? repo_logs_range(s) == NULL : json_array_size(json_object_get(s->summary, "backups")) == 0)
		return false;
	if (last != NULL)
		return has_passed(object_number(last, "started_at"), repo_duration_ms("drill_interval"));
	return has_passed(object_number(s->state, "since"), MIN(repo_duration_ms("drill_interval"), DAY_MS));
}

/* Groups share hosts, so they take turns. */
static bool is_any_group_busy(void)
{
	const struct repo_subject *s;

	for (size_t i = 1; (s = repo_subject_at(i)) != NULL; i++)
		if (has_flag(repo_job(s), "scheduled"))
			return true;
	return false;
}

static void follow_schedule(struct repo_subject *s)
{
	const char *kind = NULL;

	if (!repo_is_on() || !repo_logs_is_serving(s))
		return;
	/* A busy store always has a backup due. */
	if (is_drill_due(s) && (s->name[0] == '\0' || !is_backup_due(s)))
		kind = "drill";
	else if (is_backup_due(s))
		kind = "backup";
	if (kind != NULL && (s->name[0] == '\0' || !is_any_group_busy()))
		repo_jobs_add(s, json_pack("{s:s,s:b}", "kind", kind, "scheduled", true));
}

void repo_jobs_tick(void)
{
	struct err e = ERR_INIT;
	struct repo_subject *s;

	if (repo_settings() == NULL || repo_require(&e) != ERR_OK)
		return;
	for (size_t i = 0; leader_view() != NULL && (s = repo_subject_at(i)) != NULL; i++) {
		if (!repo_logs_is_initialized(s) && has_flag(json_object_get(repo_settings(), "checked"), s->name)) {
			json_object_set(s->state, "token", json_object_get(repo_settings(), "token"));
			json_object_del(json_object_get(s->state, "last"), "backup");
			s->shipped_ms = clock_now_ms();
			s->round_ms = 0;
			s->round_error = (struct err)ERR_INIT;
		}
		repo_logs_tick(s);
		if (is_kind(repo_job(s), "backup") && !repo_is_on())
			end_job(s, "cancelled", "");
		else if (has_flag(repo_job(s), "switched"))
			await_primary(s);
		else if (repo_job(s) != NULL)
			run_job(s);
		else if (has_flag(s->state, "staged"))
			discard(s);
		else if (s->run.task != NULL || should_sweep(s))
			sweep(s);
		else
			follow_schedule(s);
	}
}

/* --- for the API --- */

static bool is_switch_failing(const struct repo_subject *s)
{
	const struct instance_report *r = repo_primary(s->name);

	return has_flag(repo_job(s), "switched") && r != NULL && r->error[0] != '\0';
}

int repo_jobs_check(const struct repo_subject *s, const char *kind, struct err *e)
{
	const json_t *job = repo_job(s);

	if (strcmp(kind, "backup") == 0 && !repo_is_on())
		return err_set(e, ERR_REFUSED, "backups are turned off: run `mha-shell backup init` to turn them on");
	/* Restored data that does not start can be replaced by another restore. */
	if (job == NULL || has_flag(job, "scheduled") || (is_switch_failing(s) && strcmp(kind, "restore") == 0))
		return ERR_OK;
	return err_set(e, ERR_REFUSED, "a %s of %s is in progress: wait, or run `mha-shell backup cancel`",
	               object_text(job, "kind"), repo_label(s->name));
}

int64_t repo_jobs_add(struct repo_subject *s, json_t *job)
{
	json_int_t id = object_number(s->state, "id") + 1, now = clock_wall_ms();

	if (has_flag(repo_job(s), "switched"))
		end_job(s, "cancelled", "");
	rewind_job(s);
	json_object_update_new(job, json_pack("{s:I,s:I}", "id", id, "started_at", now));
	json_object_update_new(s->state, json_pack("{s:I,s:o}", "id", id, "job", job));
	json_object_update_missing_new(s->state, json_pack("{s:I}", "since", now));
	s->attempts = 0;
	s->is_unsaved = true;
	return id;
}

int repo_jobs_cancel(struct repo_subject *s, struct err *e)
{
	if (has_flag(repo_job(s), "switched"))
		return err_set(e, ERR_REFUSED,
		               "group %s is already switching to the restored data: use `mha-shell group restore %s --undo`",
		               s->name, s->name);
	end_job(s, "cancelled", "");
	return ERR_OK;
}

json_t *repo_jobs_progress(const struct repo_subject *s)
{
	const json_t *report = s->run.task != NULL ? s->run.task->report : NULL;
	const char *phase = object_text(report, "phase");
	json_t *job = json_copy(repo_job(s));

	if (job == NULL)
		return NULL;
	if (is_switch_failing(s))
		json_object_set_new(job, "error", json_string(repo_primary(s->name)->error));
	if (has_flag(job, "switched"))
		phase = "switching";
	else if (phase[0] == '\0')
		phase = step_of(s)->phase;
	json_object_update_new(job, json_pack("{s:s,s:I,s:I}", "phase", phase, "bytes", object_number(report, "bytes"),
	                                      "total_bytes", object_number(report, "total_bytes")));
	return job;
}

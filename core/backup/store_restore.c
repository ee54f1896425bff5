#include "core/backup/store_restore.h"

#include "core/backup/backups.h"
#include "core/backup/repo_store.h"
#include "core/base/clock.h"
#include "core/base/file.h"
#include "core/base/log.h"
#include "core/base/save.h"
#include "core/crypto/repository.h"
#include "core/crypto/token.h"
#include "core/jobs/data/repo_doubt.h"
#include "core/jobs/data/repo_jobs.h"
#include "core/jobs/data/repo_logs.h"
#include "core/jobs/data/repo_steps.h"
#include "core/jobs/data/repo_ticket.h"
#include "core/jobs/data/store_backup.h"
#include "core/node/node.h"
#include "core/records/records.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define CALL_MS     3600000 /* the store limits each of its own statements */
#define STALL_MS    30000   /* while writers or backups wait for this job */
#define PIECE_BYTES ((size_t)256 << 10)
#define EXPORT_FILE "config.db"

static struct {
	struct store_session *session; /* holds the transaction (store/frontend/session/restoring.h) */
	enum { CALL_NONE, CALL_SENT, CALL_ANSWERED } call;
	struct err answer, commit_error;
	bool is_extracted;
} job;

static const char *path_of(const char *file, char ret[PATH_MAX])
{
	snprintf(ret, PATH_MAX, "%s/backup/.incoming%s", this_node->config->state_dir, file);
	return ret;
}

void store_restore_release(void)
{
	struct err e = ERR_INIT;
	char dir[PATH_MAX];

	store_session_close(job.session);
	memset(&job, 0, sizeof job);
	if (!save_is_absent(path_of("", dir)) && file_remove_tree(dir, true, &e) != ERR_OK)
		log_warn("backup", "%s", e.text);
}

static bool is_valid(const struct backup_target *target)
{
	if (target == NULL || target->base != NULL)
		return false;
	return target->time_ms > 0 || target->is_undo || (target->backup != NULL && strlen(target->backup) < BACKUP_NAME_SIZE);
}

/* A time stands for the last backup before it. That is the state of that time only if the backups kept up with the changes. */
static int check_backed_up(int64_t time_ms, struct err *e)
{
	const struct repo_subject *s = repo_subject("");
	const struct backup_entry *newest = repo_newest_base(s);
	int64_t waited_ms = s->context->store->waiting_ms(s) - (clock_wall_ms() - time_ms);
	char at[32];

	if (newest == NULL || time_ms <= newest->at_ms)
		return ERR_OK;
	if (repo_is_on(s->context) && repo_jobs_failure(s, REPO_BACKUP) == NULL &&
	    waited_ms <= s->context->settings.log_interval_ms + REPO_STORE_PAUSE_MS)
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "backups of the store are off, late or failing, so commits after %s may be missing: give --backup %s, "
	               "or "
	               "accept the loss with --force",
	               clock_format_wall(newest->at_ms, at), newest->name);
}

int store_restore_check(const struct repo_details *details, struct err *e)
{
	const struct backup_target *target = details->target;
	char now[32];

	if (!is_valid(target))
		return err_set(e, ERR_INVAL,
		               "\"target\" must have one of \"time\" (ms since 1970), \"backup\" (a listed name) and \"undo\"");
	if (repo_require(e) != ERR_OK)
		return e->code;
	if (details->kind == REPO_RESTORE && repo_context()->settings.mode == REPO_READ_ONLY)
		return err_set(e, ERR_REFUSED,
		               "backups are off since the rebuild, so the restore could not be undone: run `mha-shell backup "
		               "init`");
	if (target->is_undo && repo_subject("")->state.undo_backup[0] == '\0')
		return err_set(e, ERR_REFUSED, "the store has no restore to undo");
	if (target->time_ms > clock_wall_ms())
		return err_set(e, ERR_REFUSED, "the time is in the future: the leader's clock shows %s",
		               clock_format_wall(clock_wall_ms(), now));
	if (details->kind == REPO_RESTORE && !details->is_forced && check_backed_up(target->time_ms, e) != ERR_OK)
		return ERR_REFUSED;
	return repo_jobs_check(repo_subject(""), details->kind, e);
}

/* --- calls to the store --- */

static void answered(void *, const struct store_answer *got)
{
	enum err_code code = ERR_NOQUORUM;

	if (got->outcome == STORE_DONE)
		code = ERR_OK;
	else if (strcmp(got->sqlstate, "42710") == 0)
		code = ERR_EXISTS;
	else if (strcmp(got->sqlstate, "55000") == 0)
		code = ERR_REFUSED;
	job.call = CALL_ANSWERED;
	(void)err_set(&job.answer, code, "%s", got->message);
}

static void disconnected(void *, const char *reason)
{
	log_debug("backup", "lost the session of a restore: %s", reason);
}

/* An attempt that is repeated warns again. */
static void warned(void *, const char *text)
{
	struct repo_subject *s = repo_subject("");

	if (strstr(s->state.job.record.error, text) == NULL)
		repo_steps_warn(s, text);
}

/* Repeat it until it has an outcome. */
static enum step_outcome call(const char *sql, struct err *e)
{
	static const struct store_handlers handlers = {.disconnected = disconnected, .warned = warned};

	if (job.session == NULL)
		job.session = store_session_new(this_node->loop, this_node->config, "mha", &handlers);
	if (job.call == CALL_NONE && store_session_is_connected(job.session)) {
		job.call = CALL_SENT;
		store_session_query(job.session, sql, CALL_MS, answered, NULL);
	}
	if (job.call != CALL_ANSWERED)
		return STEP_WAITING;
	job.call = CALL_NONE;
	*e = job.answer;
	if (e->code == ERR_OK)
		return STEP_DONE;
	return e->code == ERR_NOQUORUM ? STEP_RETRY : STEP_FAILED;
}

/* --- restore --- */

static enum step_outcome fetch(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	const struct backup_target *target = s->state.details.target;
	enum step_outcome outcome;
	char dir[PATH_MAX];

	if (s->run.task == NULL) {
		struct backup_order *order = repo_steps_order(s, BACKUP_OP_GET);

		store_restore_release();
		backup_text_set(&order->dir, path_of("", dir));
		order->time_ms = target->time_ms;
		backup_text_set(&order->name, target->is_undo ? s->state.undo_backup : target->backup);
		repo_steps_start_on_writer(s, order);
	}
	outcome = repo_steps_follow(s, e);
	if (outcome == STEP_DONE)
		s->state.details.reached_at = repo_run_answer(&s->run)->at_ms;
	return outcome;
}

/* Whatever could delay the backup of the present data is awaited while clients can still write. */
static enum step_outcome await_backups(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (!backups_is_busy() && repo_is_quiet(s) && repo_ticket_is_ready(s))
		return STEP_DONE;
	(void)err_set(e, ERR_REFUSED, "another backup of the store is in progress");
	return STEP_WAITING;
}

/* A restore that overloads every leader must not go on without end. */
static enum step_outcome count_attempt(void *owner, struct err *e)
{
	struct repo_subject *s = owner;

	if (s->state.details.attempts >= JOB_ATTEMPTS) {
		(void)err_set(e, ERR_REFUSED, "nothing was changed, because the restore was interrupted %d times",
		              JOB_ATTEMPTS);
		return STEP_FAILED;
	}
	s->state.details.attempts++;
	job_mark_unsaved(s->state.job.saving);
	return STEP_DONE;
}

static enum step_outcome begin(void *, struct err *e)
{
	(void)err_set(e, ERR_TIMEOUT, "another transaction is writing: see `mha-shell store sessions`");
	return call("CALL mha_restore_begin('')", e);
}

static enum step_outcome load(void *, struct err *e)
{
	char path[PATH_MAX];

	return call(sql_bind("CALL mha_restore_load(?)", path_of("/" REPOSITORY_STORE_FILE, path)), e);
}

/* The open transaction excludes all writers, and a dump does not see it. So the dump is exactly what the commit replaces. */
static enum step_outcome dump_present(void *owner, struct err *e)
{
	return repo_store_dump(owner, e);
}

static enum step_outcome put_present(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	enum step_outcome outcome;

	if (!store_backup_start_put(s, true))
		return STEP_WAITING;
	outcome = repo_run_poll(&s->run, e);
	job_note_progress(&s->state.job, repo_run_progress_ms(&s->run));
	repo_doubt_take_answer(s, repo_run_answer(&s->run));
	if (outcome == STEP_FAILED)
		(void)err_wrap(e, "nothing was changed, because the present data could not be backed up");
	if (outcome != STEP_DONE)
		return outcome;
	repo_ticket_spend(s, repo_run_answer(&s->run));
	repo_logs_take_summary(s, repo_run_answer(&s->run));
	STR_COPY(s->state.details.undo_backup, repo_run_answer(&s->run)->name);
	job_mark_unsaved(s->state.job.saving);
	return STEP_DONE;
}

static enum step_outcome await_saved(void *owner, struct err *)
{
	struct repo_subject *s = owner;

	job_note_progress(&s->state.job, clock_now_ms());
	return job_is_saved(s->state.job.saving) ? STEP_DONE : STEP_WAITING;
}

/* As for a group, a restore that only repeats the last one is not what an undo returns to. */
static void note_committed(struct repo_subject *s)
{
	const struct repo_result *last = &s->state.last[REPO_RESTORE];
	const struct repo_details *d = &s->state.details;
	bool is_repeat = last->record.result == JOB_OK && !d->target->is_undo &&
	                 backup_target_equals(d->target, last->details.target) &&
	                 !job_has_passed(last->record.ended_at, REPO_REPEAT_MS, clock_wall_ms());

	if (!is_repeat)
		STR_COPY(s->state.undo_backup, d->undo_backup);
	job_mark_unsaved(s->state.job.saving);
	repo_store_note_change();
}

/* The name of the undo's backup identifies the transaction. */
static enum step_outcome commit(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	enum step_outcome outcome;

	assert(s->state.details.undo_backup[0] != '\0');
	job_note_progress(&s->state.job, clock_now_ms());
	outcome = call(sql_bind("CALL mha_restore_commit(?)", s->state.details.undo_backup), e);
	if (outcome == STEP_WAITING)
		return outcome;
	if (outcome == STEP_DONE)
		note_committed(s);
	job.commit_error = *e;
	return STEP_DONE;
}

/* A second commit would remove the writes since the first, so the job neither ends nor starts again without an answer. */
static enum step_outcome learn_outcome(void *owner, struct err *e)
{
	struct repo_subject *s = owner;
	char *id = s->state.details.undo_backup;

	if (strcmp(id, s->state.undo_backup) == 0)
		return STEP_DONE;
	job_note_progress(&s->state.job, clock_now_ms());
	if (call(sql_bind("CALL mha_restore_begin(?)", id), e) == STEP_DONE) {
		id[0] = '\0';
		job_mark_unsaved(s->state.job.saving);
		(void)err_set(e, ERR_REFUSED, "the restore did not commit: %s",
		              job.commit_error.code != ERR_OK ? job.commit_error.text : "the leader changed");
		return STEP_RETRY;
	}
	if (e->code != ERR_EXISTS)
		return STEP_WAITING;
	note_committed(s);
	return STEP_DONE;
}

static enum step_outcome forget(void *, struct err *e)
{
	return call("CALL mha_restore_forget()", e) == STEP_DONE ? STEP_DONE : STEP_WAITING;
}

const struct job_step store_restore_steps[] = {
        {fetch, "fetching", 0, 0},
        {await_backups, "waiting", 0, 0},
        {count_attempt, "waiting", 0, 0},
        {begin, "waiting", 0, 0},
        {load, "restoring", CALL_MS, 0},
        {dump_present, "copying", 0, 0},
        {put_present, "copying", STALL_MS, 0},
        {await_saved, "switching", 0, 0},
        {commit, "switching", 0, 0},
        {learn_outcome, "switching", 0, STEP_CHECKPOINT},
        {await_saved, "switching", 0, 0},
        {forget, "switching", STALL_MS, STEP_OPTIONAL},
        {0},
};

/* --- export --- */

/* The rest of a backup holds the cluster's keys, and stays on this node. */
static enum step_outcome extract(void *, struct err *e)
{
	char from[PATH_MAX], to[PATH_MAX];

	return call(sql_bind("CALL mha_extract(?, ?)", path_of("/" REPOSITORY_STORE_FILE, from), path_of("/" EXPORT_FILE, to)),
	            e);
}

static enum step_outcome await_download(void *, struct err *e)
{
	job.is_extracted = true;
	(void)err_set(e, ERR_TIMEOUT, "the client stopped reading");
	return STEP_WAITING;
}

const struct job_step store_export_steps[] = {
        REPO_COUNT_ATTEMPT_STEP,
        {fetch, "fetching", 0, 0},
        {extract, "fetching", 0, 0},
        {await_download, "copying", STALL_MS, 0},
        {0},
};

static int read_piece(int64_t offset, json_t **ret, struct err *e)
{
	char path[PATH_MAX], *piece = mem_alloc(PIECE_BYTES);
	int fd = open(path_of("/" EXPORT_FILE, path), O_RDONLY | O_CLOEXEC), rc = ERR_OK;
	ssize_t count = fd >= 0 ? pread(fd, piece, PIECE_BYTES, offset) : -1;
	struct stat st;

	if (count < 0 || fstat(fd, &st) != 0) {
		rc = err_sys(e, errno, "could not read %s", path);
	} else {
		char *text = token_base64_encode(piece, (size_t)count);

		*ret = json_pack("{s:s,s:I}", "data", text, "bytes", (json_int_t)st.st_size);
		if (offset + count == st.st_size)
			job_end(&repo_subject("")->state.job, JOB_OK, "", job_rows_now());
		free(text);
	}
	if (fd >= 0)
		close(fd);
	free(piece);
	return rc;
}

int store_export_read(int64_t id, int64_t offset, json_t **ret, struct err *e)
{
	struct repo_subject *s = repo_subject("");
	const struct job_record *last = &s->state.last[REPO_EXPORT].record;

	if (last->id == id && last->result == JOB_FAILED)
		return err_set(e, ERR_REFUSED, "%s", last->error);
	if (!repo_is_running(s, REPO_EXPORT) || s->state.id != id)
		return err_set(e, ERR_REFUSED, "this export is not in progress: start it again");
	if (!job.is_extracted) {
		*ret = json_object();
		return ERR_OK;
	}
	job_note_progress(&s->state.job, clock_now_ms());
	return read_piece(offset, ret, e);
}

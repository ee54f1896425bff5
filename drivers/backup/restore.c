#include "drivers/backup/restore.h"

#include "core/base/object.h"
#include "core/base/tool.h"
#include "drivers/backup/install.h"
#include "drivers/backup/plan.h"
#include "drivers/backup/staged.h"
#include "drivers/backup/tail.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/file.h"
#include "drivers/host/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NAMES_SHOWN  10
#define FETCHERS     3
#define BLOCK_BYTES  65536
#define TRIAL_WAIT_S 60

struct fetch {
	pthread_t thread;
	const struct restic *restic;
	const char *id;
	char dir[PATH_MAX];
	struct err error;
};

/* A log that was closed early ends in zeros, and a day has thousands of them. */
static int make_sparse(const char *path, const char *name, const void *arg, struct err *e)
{
	static const char zeros[BLOCK_BYTES];
	char block[BLOCK_BYTES];
	int fd = open(path, O_RDWR | O_CLOEXEC), rc = ERR_OK;
	off_t size, end;

	(void)name;
	(void)arg;
	if (fd < 0)
		return err_sys(e, errno, "open \"%s\"", path);
	size = end = lseek(fd, 0, SEEK_END);
	while (end >= BLOCK_BYTES && pread(fd, block, BLOCK_BYTES, end - BLOCK_BYTES) == BLOCK_BYTES &&
	       memcmp(block, zeros, BLOCK_BYTES) == 0)
		end -= BLOCK_BYTES;
	if (ftruncate(fd, end) != 0 || ftruncate(fd, size) != 0)
		rc = err_sys(e, errno, "resize \"%s\"", path);
	close(fd);
	return rc;
}

static void *fetch_batch(void *arg)
{
	struct fetch *f = arg;
	int rc = restic_fetch(f->restic, f->id, f->dir, &f->error);

	if (rc == ERR_OK)
		rc = file_each_entry(f->dir, make_sparse, NULL, &f->error);
	f->error.code = (enum err_code)rc;
	return NULL;
}

static int fetch_logs(struct job *j, const struct restore_plan *plan, struct backup_recovery *r, struct err *e)
{
	const struct manifest *m = plan->base->first;
	int rc = ERR_OK;

	while (rc == ERR_OK && m != plan->last->next && (rc = job_check(e)) == ERR_OK) {
		struct fetch fetches[FETCHERS];
		size_t count = 0;

		for (; rc == ERR_OK && count < FETCHERS && m != plan->last->next; m = m->next) {
			struct fetch *f = &fetches[count];

			*f = (struct fetch){.restic = &j->restic, .id = m->id};
			backup_batch_dir(r, r->batch_count++, f->dir);
			if (pthread_create(&f->thread, NULL, fetch_batch, f) == 0)
				count++;
			else
				rc = err_set(e, ERR_NOMEM, "could not start a thread");
		}
		for (size_t i = 0; i < count; i++) {
			pthread_join(fetches[i].thread, NULL);
			if (fetches[i].error.code != ERR_OK)
				rc = err_set(e, fetches[i].error.code, "%s", fetches[i].error.text);
		}
	}
	return rc;
}

/* The latest state is not the one that a restore has replaced, unless that restore's target has expired. */
static int make_plan(struct job *j, const json_t *target, struct restore_plan *ret, struct err *e)
{
	json_t *origin = json_object_size(target) == 0 ? manifests_origin(&j->manifests) : NULL;
	struct err expired = ERR_INIT;

	json_object_set_new(j->answer, "origin", origin); /* the plan borrows from it */
	if (origin != NULL && manifests_plan(&j->manifests, origin, ret, &expired) == ERR_OK)
		return ERR_OK;
	return manifests_plan(&j->manifests, target, ret, e);
}

static int recover(struct job *j, const json_t *target, struct backup_recovery *r, struct err *e)
{
	struct backup_outcome outcome = {0};
	struct restore_plan plan;
	int rc;

	if ((rc = job_list(j, e)) != ERR_OK || (rc = make_plan(j, target, &plan, e)) != ERR_OK)
		return rc;
	if (strcmp(plan.base->engine, j->ctx->inst->engine) != 0)
		return err_set(e, ERR_REFUSED, "backup %s is of %s, but the group runs %s", plan.base->name, plan.base->engine,
		               j->ctx->inst->engine);
	if ((rc = job_make_work_dir(j, e)) != ERR_OK ||
	    (rc = job_require_space(j, j->work_dir, (uint64_t)plan.base->bytes, e)) != ERR_OK)
		return rc;
	r->name = object_text(j->order, "op");
	r->work_dir = j->work_dir;
	r->base_from = plan.base->from;
	r->base_to = plan.base->to;
	r->base_ms = plan.base->at_ms;
	r->outcome = &outcome;
	r->end = plan.last->to;
	r->end_ms = plan.last->at_ms;
	r->time_ms = plan.time_ms;
	r->position = plan.position;
	backup_path(j->work_dir, "data", r->data_dir);
	json_object_set_new(j->answer, "backup", json_string(plan.base->name));
	json_object_set_new(j->answer, "reached_at", json_integer(plan.reached_ms));

	job_progress("fetching", 0, plan.base->bytes);
	if ((rc = restic_fetch(&j->bases, plan.base->data, r->data_dir, e)) != ERR_OK ||
	    (plan.base->extra[0] != '\0' && (rc = restic_fetch(&j->bases, plan.base->extra, r->data_dir, e)) != ERR_OK))
		return rc;
	job_progress("fetching", plan.base->bytes, plan.base->bytes);
	if ((rc = fetch_logs(j, &plan, r, e)) != ERR_OK)
		return rc;
	job_progress("replaying", 0, 0);
	if (j->steps->recover(j->ctx, r, e) != ERR_OK)
		return err_wrap(e, "could not recover backup %s", plan.base->name);
	json_object_set_new(j->answer, "commit_at", json_integer(outcome.commit_ms));
	return job_check(e);
}

int restore_drill(struct job *j, struct err *e)
{
	struct backup_recovery r = {.must_check = true, .is_drill = true};

	return recover(j, NULL, &r, e);
}

/* Also removes what a killed restore has left. A trial removes its staged copy itself. */
int restore_discard(struct job *j, struct err *e)
{
	int rc = set_aside_work_dir(j->ctx, JOB_RESTORE, j->work_dir, PATH_MAX, e);

	if (rc != ERR_OK || install_on_trial(j->ctx) != 0)
		return rc;
	return staged_discard(j->ctx, e);
}

/* Checked while the group still serves. */
static int check_install_space(struct job *j, const struct tree *copy, struct err *e)
{
	const char *data_dir = j->ctx->inst->data_dir;
	uint64_t bytes;
	int rc;

	if ((rc = tree_measure(copy, data_dir, &bytes, e)) != ERR_OK ||
	    (rc = job_require_space(j, data_dir, bytes, e)) != ERR_OK)
		return rc;
	/* Other errors come from files that the running server removes meanwhile. */
	if (j->steps->set_aside(j->ctx, NULL, e) == ERR_UNREACHABLE)
		return err_wrap(e, "the current data could not be kept");
	return ERR_OK;
}

/* A restore that has just failed may still be returning to the old data. */
static int wait_for_trial(const struct job *j, struct err *e)
{
	for (int waited_s = 0; install_on_trial(j->ctx) != 0; waited_s++) {
		if (waited_s == TRIAL_WAIT_S || job_check(e) != ERR_OK)
			return err_set(e, ERR_REFUSED, "the copy of an earlier restore is still installed on this node");
		sleep(1);
	}
	return ERR_OK;
}

int restore_stage(struct job *j, struct err *e)
{
	struct backup_recovery r = {.is_copy = json_is_true(json_object_get(j->order, "copy"))};
	uint64_t id = (uint64_t)object_number(j->order, "copy_id");
	int rc = wait_for_trial(j, e);

	if (rc == ERR_OK)
		rc = file_make_dirs(j->ctx->inst->data_dir, 0700, e);
	if (rc == ERR_OK)
		rc = staged_discard(j->ctx, e);
	if (rc == ERR_OK)
		rc = recover(j, json_object_get(j->order, "target"), &r, e);
	if (rc == ERR_OK)
		rc = check_install_space(j, &(struct tree){r.data_dir, NULL}, e);
	if (rc == ERR_OK)
		rc = tail_prepare(j, e);
	if (rc != ERR_OK)
		return rc;
	if (id == 0)
		return staged_put(j->ctx, r.data_dir, STAGED_FOR_EPOCH, (uint64_t)object_number(j->order, "create_epoch"), e);
	return staged_put(j->ctx, r.data_dir, STAGED_AS_COPY, id, e);
}

/* No cluster is left to list them. */
static int refuse_name(const struct job *j, struct err *e)
{
	struct buf names = {0};
	size_t shown = 0, skipped = 0;

	buf_puts(&names, "");
	/* The gaps double, so that the names span all that is kept. */
	for (size_t i = j->manifests.count; i-- > 0 && shown < NAMES_SHOWN;) {
		if (!j->manifests.all[i].is_usable || ++skipped < ((size_t)1 << shown) / 4)
			continue;
		buf_printf(&names, "%s%s", shown++ > 0 ? ", " : "", j->manifests.all[i].name);
		skipped = 0;
	}
	err_set(e, ERR_NOTFOUND, "the store has no backup \"%.40s\"; its backups include: %s", object_text(j->order, "name"),
	        names.data);
	buf_done(&names);
	return ERR_NOTFOUND;
}

static int fetch_store(struct job *j, const char *dir, struct err *e)
{
	json_t *target = json_pack("{sO*}", "backup", json_object_get(j->order, "name"));
	struct restore_plan plan;
	int rc = job_list(j, e);

	if (rc == ERR_OK && (rc = manifests_plan(&j->manifests, target, &plan, e)) == ERR_OK) {
		json_object_set_new(j->answer, "name", json_string(plan.base->name));
		json_object_set_new(j->answer, "at", json_integer(plan.base->at_ms));
		if ((rc = job_require_space(j, j->private_dir, (uint64_t)plan.base->bytes, e)) == ERR_OK)
			rc = restic_fetch(&j->bases, plan.base->data, dir, e);
	} else if (rc == ERR_NOTFOUND && json_object_size(target) > 0) {
		rc = refuse_name(j, e);
	}
	json_decref(target);
	return rc;
}

int restore_store(struct job *j, struct err *e)
{
	return fetch_store(j, object_text(j->order, "dir"), e);
}

int restore_drill_store(struct job *j, struct err *e)
{
	char self[PATH_MAX] = "", program[PATH_MAX], dir[PATH_MAX], file[PATH_MAX];
	const char *argv[] = {program, "--verify", file, NULL};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS};
	int rc;

	if (readlink("/proc/self/exe", self, sizeof self - 1) < 0)
		return err_sys(e, errno, "find mha-stored");
	backup_path(dirname(self), "mha-stored", program);
	if ((rc = fetch_store(j, backup_path(j->private_dir, "files", dir), e)) != ERR_OK ||
	    (rc = object_copy(j->order, "file", self, sizeof self, e)) != ERR_OK)
		return rc;
	backup_path(dir, basename(self), file);
	return tool_run(&t, NULL, e);
}

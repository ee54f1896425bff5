/* One backup order while it runs: its repository, its temporary directories and its cancellation. */
#ifndef DRIVERS_BACKUP_JOB_H
#define DRIVERS_BACKUP_JOB_H

#include "drivers/backup/manifest.h"
#include "drivers/backup/restic.h"

#define JOB_RESTORE "restore" /* the name of the jobs that stage and discard copies */

struct job {
	struct driver_ctx *ctx; /* NULL for the store, like steps */
	const struct backup_steps *steps;
	const struct backup_order *order;
	struct backup_answer *answer; /* owns what it points to */
	bool uses_repository;
	/* A group has two repositories, so that neither copying nor pruning a base backup holds its logs up. The store has one.
	 */
	struct restic restic;       /* the manifests and the logs */
	struct restic bases;        /* the data snapshots */
	struct manifests manifests; /* of `restic` */
	char private_dir[PATH_MAX]; /* for small files */
	char work_dir[PATH_MAX];    /* for a copy of the database; "" before job_make_work_dir */
};

typedef int job_fn(struct job *j, struct err *e);

/* Call fn, and remove the directories afterwards. Jobs with the same name take turns. If the task ends or the disk of work_dir
 * fills up, every program that this process runs is killed. */
int job_run(struct job *j, const char *name, job_fn *fn, struct err *e) MUST_USE;

/* Keep jobs of this name from running until *ret_fd is closed. Fails if none has ever run, or one runs and !may_wait. */
int job_lock(const struct driver_ctx *ctx, const char *name, bool may_wait, int *ret_fd, struct err *e) MUST_USE;

/* Fails once the job has to stop. */
int job_check(struct err *e) MUST_USE;

/* Sent now and then every second, with "activity", which grows while the job works. phase: a constant. */
void job_progress(const char *phase, int64_t bytes, int64_t total_bytes);

/* Append to the answer's warning. */
void job_warn(struct job *j, const char *text);

/* The driver's step `admit`, if there is one. */
int job_admit(const struct job *j, struct err *e) MUST_USE;

int job_make_work_dir(struct job *j, struct err *e) MUST_USE;

/* UINT64_MAX if it is unknown. */
uint64_t job_free_bytes(const char *dir);
int job_require_space(struct job *j, const char *dir, uint64_t bytes, struct err *e) MUST_USE;

int job_read(const struct restic *r, struct manifests *ret, struct err *e) MUST_USE;
/* Fails if a snapshot could not be read, because it may be the newest one, or name files that look unused. */
int job_require_complete(const struct manifests *s, struct err *e) MUST_USE;
/* Read j->manifests. */
int job_list(struct job *j, struct err *e) MUST_USE;
/* The same, but ERR_EXISTS if the repository belongs to another cluster. */
int job_list_as_owner(struct job *j, struct err *e) MUST_USE;
/* The same, but also ERR_EXISTS if another copy of this cluster has written to it. No other job may be writing manifests. */
int job_list_as_writer(struct job *j, struct err *e) MUST_USE;

/* Before a write: locks_remove_dead. The order says whether our other workers are gone. */
int job_unlock(const struct job *j, const struct restic *r, struct err *e) MUST_USE;

/* A manifest for now, which follows everything in j->manifests. */
struct manifest job_manifest(const struct job *j, enum manifest_kind kind);

/* Store a snapshot in the repository of its kind. ret may be NULL. */
int job_store(struct job *j, const struct backup_files *files, const struct manifest *m, struct restic_stored *ret,
              struct err *e) MUST_USE;
/* The same for one without files. */
int job_store_manifest(struct job *j, const struct manifest *m, struct err *e) MUST_USE;

#endif

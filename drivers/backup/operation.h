/* One backup order while it runs: its repository, its temporary directories and its cancellation. */
#ifndef DRIVERS_BACKUP_OPERATION_H
#define DRIVERS_BACKUP_OPERATION_H

#include "drivers/backup/contents/manifest.h"
#include "drivers/backup/restic/restic.h"

#define OPERATION_LOGS    "logs"    /* the name of the rounds of shipping */
#define OPERATION_BASE    "base"    /* the name of a group's base backups and sweeps */
#define OPERATION_RESTORE "restore" /* the name of the operations that stage and discard copies */

struct operation {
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
	char work_dir[PATH_MAX];    /* for a copy of the database; "" before operation_make_work_dir */
};

typedef int operation_fn(struct operation *op, struct err *e);

/* Call fn, and remove the directories afterwards. Operations with the same name take turns. If the task ends or the disk of
 * work_dir fills up, every program that this process runs is killed. */
[[nodiscard]] int operation_run(struct operation *op, const char *name, operation_fn *fn, struct err *e);

/* Keep operations of this name from running until operation_unlock. Fails if none has ever run, or one runs and !may_wait. */
[[nodiscard]] int operation_lock(const struct driver_ctx *ctx, const char *name, bool may_wait, int *ret_fd, struct err *e);
void operation_unlock(int fd);

/* For AUTO; -1: not locked. */
static inline void operation_unlock_local(const int *fd)
{
	if (*fd >= 0)
		operation_unlock(*fd);
}

/* Whether this node runs an operation of another name for op's group, or for the store. */
bool operation_is_running(const struct operation *op, const char *name);

/* Fails once the operation has to stop. */
[[nodiscard]] int operation_check(struct err *e);

/* Sent now and then every second, with "activity", which grows while the operation works. phase: a constant. */
void operation_progress(const char *phase, int64_t bytes, int64_t total_bytes);

/* Append to the answer's warning. */
void operation_warn(struct operation *op, const char *text);

/* The driver's step `admit`, if there is one. */
[[nodiscard]] int operation_admit(const struct operation *op, struct err *e);

[[nodiscard]] int operation_make_work_dir(struct operation *op, struct err *e);

[[nodiscard]] int operation_require_space(struct operation *op, const char *dir, uint64_t bytes, struct err *e);

#endif

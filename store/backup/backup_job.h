/* The part of a backup that blocks: the file, the check of what was written, the clearing away of old ones. For a worker
 * thread. */
#ifndef STORE_BACKUP_JOB_H
#define STORE_BACKUP_JOB_H

#include "core/config/config.h"
#include "core/base/err.h"
#include "store/backup/backup_source.h"

#include <limits.h>
#include <stdbool.h>

struct backup_job {
	const struct config *config; /* borrowed */
	char path[PATH_MAX];         /* of the finished file */
	bool is_in_dir;              /* path is in backup.dir, where `keep` holds */
	struct backup_info info;
	struct backup_db databases[BACKUP_PARTS]; /* from backup_job_pin until backup_job_run or backup_job_unpin */
	uint64_t bytes;                           /* of the file, when it is there */
	unsigned removed;                         /* old ones */
	struct err e;
};

/* Where it is to be written: `to` (absolute, or relative to backup.dir) or, with NULL or "", a name of its own in backup.dir.
 */
int backup_job_place(struct backup_job *j, const char *to, struct err *e) MUST_USE;

/* Creates backup.dir if needed, and checks that the name is free. It blocks while that file system hangs. */
int backup_job_prepare(const struct backup_job *j, struct err *e) MUST_USE;

/* Fixes the instant of the backup. */
int backup_job_pin(struct backup_job *j, struct dqlite_node *n, struct err *e) MUST_USE;
void backup_job_unpin(struct backup_job *j);

/* Written beside (.part) and synced. It gets its name only if the databases pass PRAGMA integrity_check, and the file reads
 * back as the same bytes. The outcome is in j->e. */
void backup_job_run(struct backup_job *j);

#endif

/* The target of a restore, and the steps of its job. A target has at most one of "time", "backup", "position"
 * or "undo". Without one it is the latest state. "base" names the backup to start from. */
#ifndef JOBS_REPO_RESTORE_H
#define JOBS_REPO_RESTORE_H

#include "core/backup/repo.h"

/* Refuses what is already known to fail, although the newest logs have not been shipped. */
int repo_restore_check(const struct repo_subject *source, json_t *target, struct err *e) MUST_USE;

/* Appends the statement that stores the job of a new group. restore: {"source", "target"}. */
void repo_restore_put_new(struct buf *sql, const char *group, const json_t *restore);

/* Shared with upgrades. */
step_fn repo_restore_choose, repo_restore_switch;

extern const struct job_step repo_restore_steps[];

#endif

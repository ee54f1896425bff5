/* The request for a restore that creates its group. The job is in core/jobs/data/group_restore.h. */
#ifndef BACKUP_REPO_RESTORE_H
#define BACKUP_REPO_RESTORE_H

#include "core/backup/repo.h"

/* As group_restore_check, for a request's {"source", "target", "force"}. It passes the target to repo_points_resolve. */
[[nodiscard]] int repo_restore_check(const struct repo_subject *source, const json_t *restore, struct err *e);

/* Appends the statement that stores the job of a new group. restore: the same. node: NODE_NONE for any. */
void repo_restore_put_new(struct buf *sql, const char *group, const json_t *restore, int node);

#endif

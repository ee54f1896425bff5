/* Creates and deletes restore points (ADR 0131). The groups are backed up and checked first. The store's backup comes last and
 * names theirs, so a point is complete exactly if the repository has that backup. */
#ifndef JOBS_RESTORE_POINT_H
#define JOBS_RESTORE_POINT_H

#include "core/jobs/data/repo_subject.h"

/* Also the number of deletions that are remembered for a repository which has not recorded them yet. */
#define RESTORE_POINTS_MAX 50

/* Whether a point can be begun now. */
[[nodiscard]] int restore_point_check(struct repo_subject *store, struct err *e);
/* Starts the backups of the groups that are not stopped. The name is valid, and no other point has it. */
void restore_point_begin(struct repo_subject *store, const char *name);
void restore_point_tick(struct repo_subject *store);
/* Ends its jobs, and lets its backups expire like any others. */
void restore_point_delete(struct repo_subject *store, const char *id);

bool restore_point_is_deleted(const struct repo_subject *s, const char *id);
/* The pin of one of the subject's backups; NULL: it has none, or its point was deleted. Borrowed. */
const struct backup_pin *restore_point_of_backup(const struct repo_subject *s, const char *backup);

#endif

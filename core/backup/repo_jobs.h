/* Backups, drills and restores, on request or by schedule. A subject runs one job at a time. The job is stored, so the next
 * controller continues it. */
#ifndef JOBS_REPO_JOBS_H
#define JOBS_REPO_JOBS_H

#include "core/backup/repo.h"

void repo_jobs_tick(void);
/* For the running job of a subject that has just been loaded. */
void repo_jobs_resume(struct repo_subject *s);

/* Whether a job of this kind can begin. Scheduled jobs do not block it. */
int repo_jobs_check(const struct repo_subject *s, enum repo_kind kind, struct err *e) MUST_USE;
/* The target in details is borrowed. node: for a restore, or NODE_NONE. Returns the job's id. */
int64_t repo_jobs_add(struct repo_subject *s, const struct repo_details *details, int node, bool is_scheduled);
/* For a running job. */
int repo_jobs_check_cancel(const struct repo_subject *s, struct err *e) MUST_USE;
void repo_jobs_cancel(struct repo_subject *s);

/* The online nodes that have a restore's files which are no longer needed. */
node_set repo_jobs_leftovers(const struct repo_subject *s);

/* The running job with its progress; NULL: none. Returned: json_decref. */
json_t *repo_jobs_progress(const struct repo_subject *s);

/* The error of the last job of this kind that succeeded or failed; NULL: there is none. */
const char *repo_jobs_failure(const struct repo_subject *s, enum repo_kind kind);

#endif

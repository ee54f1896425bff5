/* Backups, drills and restores, on request or by schedule. A subject runs one job at a time. The job is stored, so the next
 * controller starts it again. */
#ifndef JOBS_REPO_JOBS_H
#define JOBS_REPO_JOBS_H

#include "core/backup/repo.h"

void repo_jobs_tick(void);

/* Whether a job of this kind ("backup", "drill" or "restore") can begin. Scheduled jobs do not block it. */
int repo_jobs_check(const struct repo_subject *s, const char *kind, struct err *e) MUST_USE;
/* job is taken: {"kind"}, and for a restore "source" and "target". Returns its id. */
int64_t repo_jobs_add(struct repo_subject *s, json_t *job);
int repo_jobs_cancel(struct repo_subject *s, struct err *e) MUST_USE;

/* The running job with its progress; NULL: none. Returned: json_decref. */
json_t *repo_jobs_progress(const struct repo_subject *s);

/* The error of the last job of this kind that succeeded or failed; NULL: there is none. */
const char *repo_jobs_failure(const struct repo_subject *s, const char *kind);

#endif

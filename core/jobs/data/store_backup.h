/* The job that puts a dump of the store into the repository. */
#ifndef JOBS_STORE_BACKUP_H
#define JOBS_STORE_BACKUP_H

#include "core/jobs/runner/job.h"

extern const struct job_step store_backup_steps[];

struct repo_subject;

/* Starts the task that stores the dump, unless it is running. Returns false while it waits for a ticket. */
bool store_backup_start_put(struct repo_subject *s, bool is_pinned);

#endif

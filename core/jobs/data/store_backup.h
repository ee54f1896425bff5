/* The job that puts a dump of the store into the repository. */
#ifndef JOBS_STORE_BACKUP_H
#define JOBS_STORE_BACKUP_H

#include "core/jobs/runner/job.h"

extern const struct job_step store_backup_steps[];

#endif

/* The job that takes a base backup of a group, and checks it. */
#ifndef JOBS_GROUP_BACKUP_H
#define JOBS_GROUP_BACKUP_H

#include "core/jobs/runner/job.h"

extern const struct job_step group_backup_steps[];

#endif

/* Carries the jobs' orders and answers as tasks (core/jobs/tasks.h). */
#ifndef BACKUP_REPO_TASKS_H
#define BACKUP_REPO_TASKS_H

#include "core/jobs/data/repo_run.h"

/* The effects of these names. */
void repo_tasks_start(struct repo_run *r);
void repo_tasks_poll(struct repo_run *r);
void repo_tasks_end(struct repo_run *r);

/* New orders for the repository at this address wait until the next call; NULL: none do. */
void repo_tasks_defer(const char *address);

#endif

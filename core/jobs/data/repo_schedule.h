/* Decides when a subject's backups, drills and removals are due, and advances all its work. */
#ifndef JOBS_REPO_SCHEDULE_H
#define JOBS_REPO_SCHEDULE_H

#include "core/jobs/data/repo_subject.h"

/* Call at least twice a second, and after each answer or commit. */
void repo_schedule_tick(struct repo_subject *s);
/* Before a tick, if `backup init` has set up this subject's repository. Otherwise its first backup does that. */
void repo_schedule_note_init(struct repo_subject *s);

/* The online nodes that have a restore's files which are no longer needed. */
node_set repo_schedule_leftovers(const struct repo_subject *s);

#endif

/* Runs the real jobs of core/jobs/data beside each controller, and stores their state, as core/backup does in mhad. */
#ifndef SIM_BACKUP_JOBS_H
#define SIM_BACKUP_JOBS_H

#include "core/jobs/data/repo_subject.h"
#include "tests/sim/world.h"

/* Local days are short, so that a run has nine weeks and two months. */
#define JOBS_DAY_MS 10000
#define JOBS_WEEKS  3 /* keep_weekly */

/* As after `backup init`. The first backup of each group creates its repository. */
void jobs_start(struct world *w);
void jobs_done(void);

/* The leader's subject, ready for a call into core/jobs/data. NULL without backups or a running controller. */
struct repo_subject *jobs_subject(struct world *w, int group);
/* As the API does. Returns false if the job is refused. */
bool jobs_add(struct world *w, int group, const struct repo_details *details, int node);
/* The group has been removed. */
void jobs_forget(int group);

#endif

/* The job that restores the latest state in a scratch directory, to prove that a restore would work. */
#ifndef JOBS_DRILL_H
#define JOBS_DRILL_H

#include "core/jobs/runner/job.h"

extern const struct job_step drill_steps[];

/* The last steps of a backup: a drill of the new base, and of one that a restore has taken. */
step_fn drill_check_base, drill_check_replaced_base, drill_await_finding;

#endif

/* Lets the copying and recovery of a group's data go on under the next controller. */
#ifndef JOBS_REPO_WORKER_H
#define JOBS_REPO_WORKER_H

#include "core/jobs/data/repo_subject.h"

/* Stores the worker of s->run once it has its order. The step must be the first of its phase, and the later steps must need
 * only the stored state and the worker's answer. */
void repo_worker_store(struct repo_subject *s);
/* Before this controller forgets the subject: leaves the stored worker running. */
void repo_worker_detach(struct repo_subject *s);
/* After job_resume: moves the job to the step of the stored worker. False: there is none. */
bool repo_worker_adopt(struct repo_subject *s);

#endif

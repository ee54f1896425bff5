/* The health of a subject's backups. */
#ifndef JOBS_REPO_PROBLEM_H
#define JOBS_REPO_PROBLEM_H

#include "core/jobs/data/repo_subject.h"

/* Appends the most urgent problem, if there is one. */
void repo_problem_find(const struct repo_subject *s, struct buf *ret);

#endif

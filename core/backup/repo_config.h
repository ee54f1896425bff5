/* Gives a group that is restored under another name the configuration document of its source. */
#ifndef JOBS_REPO_CONFIG_H
#define JOBS_REPO_CONFIG_H

#include "core/backup/repo.h"

/* A step of the restore: call until it no longer returns REPO_WAITING. s->step_ms is 0 at the first call. */
enum repo_outcome repo_config_copy(struct repo_subject *s, struct err *e);

#endif

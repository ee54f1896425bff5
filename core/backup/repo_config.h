/* Gives a group that is restored under another name the configuration document of its source. */
#ifndef JOBS_REPO_CONFIG_H
#define JOBS_REPO_CONFIG_H

#include "core/backup/repo.h"

/* A step of the restore. */
step_fn repo_config_copy;

#endif

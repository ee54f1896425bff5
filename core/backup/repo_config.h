/* Gives a group that is restored under another name the configuration document of its source. */
#ifndef JOBS_REPO_CONFIG_H
#define JOBS_REPO_CONFIG_H

#include "core/backup/repo.h"

/* Steps of the restore. The second adds the settings that the recovery has asked for, and waits until its node has them. */
step_fn repo_config_copy, repo_config_extend;

#endif

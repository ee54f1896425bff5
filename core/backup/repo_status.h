/* The state of the backups, for the API, the verdict and the metrics. Controller only. */
#ifndef JOBS_REPO_STATUS_H
#define JOBS_REPO_STATUS_H

#include "core/backup/repo.h"

/* The schema Backups of docs/openapi.yaml; NULL before `backup init`. Returned: json_decref. */
json_t *repo_status_json(const char *name, bool has_list);

/* Appends what is wrong with the subject's backups, if anything. */
void repo_status_problem(const char *name, struct buf *ret);

/* Is the group's running or last restore from the backups of another group? */
bool repo_status_is_copy(const char *name);

/* "none" before `backup init`; then "on", "stopped", or "read_only" after a rebuild. */
const char *repo_status_mode(void);

#endif

/* What the repositories show of the restore points (core/jobs/data/restore_point.h). */
#ifndef JOBS_REPO_POINTS_H
#define JOBS_REPO_POINTS_H

#include "core/backup/repo.h"

/* ERR_REFUSED with the reason while it is unknown which points are complete. */
[[nodiscard]] int repo_points_require_listed(struct err *e);

/* An array of the schema RestorePoint of docs/openapi.yaml. The complete ones come first, from the oldest. Requires
 * repo_points_require_listed. Returned: json_decref. */
json_t *repo_points_list(void);
/* The one that a name stands for, in that array; NULL: there is none. Borrowed. */
const json_t *repo_points_find(const json_t *points, const char *name);
/* Whether all of its backups were taken, although some may be damaged by now. */
bool repo_points_was_completed(const json_t *point);

/* Changes a request's target {"point": NAME} into {"backup": BACKUP} for a group, or for the store if that is "". Leaves any
 * other target, or NULL, as it is. */
[[nodiscard]] int repo_points_resolve(json_t *target, const char *group, struct err *e);

#endif

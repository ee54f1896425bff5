/* The target of a restore, and the switch to the restored data. A target has at most one member: "time", "backup", "position"
 * or "undo". Without one it is the latest state. */
#ifndef JOBS_REPO_RESTORE_H
#define JOBS_REPO_RESTORE_H

#include "core/backup/repo.h"

/* Refuses what is already known to fail, although the newest logs have not been shipped. */
int repo_restore_check(const struct repo_subject *source, json_t *target, struct err *e) MUST_USE;
/* *ret is the target for the worker; returned: json_decref. */
int repo_restore_resolve(const struct repo_subject *source, json_t *target, json_t **ret, struct err *e) MUST_USE;

/* Appends the statements that make a new group wait for its data. restore: {"source", "target"}. */
void repo_restore_put_new(struct buf *sql, const char *group, const json_t *restore);

/* Has the controller create the group again, from the staged data. The controller's view is invalid afterwards. When it is
 * back, the job has "switched" if the change was committed. */
void repo_restore_switch(struct repo_subject *s);

#endif

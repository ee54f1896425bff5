/* Checks regularly that every data node can use the repository, so that a fault shows before that node becomes the primary or
 * the leader. The results are not stored: a new controller checks again. */
#ifndef BACKUP_REPO_ACCESS_H
#define BACKUP_REPO_ACCESS_H

#include "core/backup/repo.h"

void repo_access_tick(void);
/* Makes the order of a check name the subject's newest backup, which an old copy of the repository lacks. */
void repo_access_add_name(const struct repo_subject *s, json_t *order);
/* Appends the nodes that cannot use the subject's repository, and why; nothing if all can. */
void repo_access_problem(const struct repo_subject *s, struct buf *ret);

#endif

/* Checks regularly that every data node can use the repository, so that a fault shows before that node becomes the primary or
 * the leader. The results are not stored: a new controller checks again. */
#ifndef JOBS_REPO_ACCESS_H
#define JOBS_REPO_ACCESS_H

#include "core/jobs/data/repo_subject.h"

/* incarnation: of the node's agent. Its checks begin again when that changes. */
void repo_access_tick(struct repo_context *c, int node, uint64_t incarnation);
/* Makes the order of a check name the subject's newest backup, which an old copy of the repository lacks. */
void repo_access_add_name(const struct repo_subject *s, struct backup_order *order);
/* Appends the nodes that cannot use the subject's repository, and why; nothing if all can. */
void repo_access_problem(const struct repo_subject *s, struct buf *ret);

#endif

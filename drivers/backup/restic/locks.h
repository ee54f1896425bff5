/* Removes the locks that dead processes have left in a repository. */
#ifndef DRIVERS_BACKUP_LOCKS_H
#define DRIVERS_BACKUP_LOCKS_H

#include "drivers/backup/restic/restic.h"

/* Removes nothing while another program has a lock, and fails with ERR_REFUSED if that lock is exclusive. Otherwise it removes
 * all locks if are_workers_gone, or else those that restic knows to be stale. */
int locks_remove_dead(const struct restic *r, bool are_workers_gone, struct err *e) MUST_USE;

#endif

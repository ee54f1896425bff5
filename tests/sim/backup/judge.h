/* The invariants of backups, judged by what the modelled snapshots really hold:
 *
 * - What is listed as restorable can be restored, unless it was damaged after its last check.
 * - The last proven backup is never removed.
 * - A recent week that has a proven backup keeps one. */
#ifndef SIM_BACKUP_JUDGE_H
#define SIM_BACKUP_JUDGE_H

#include "core/ipc/backup_msg.h"
#include "tests/sim/world.h"

/* Begins to compare the list and the health with the free space of the disks. */
void judge_start(struct world *w);

/* The running worker has finished. */
void judge_answer(const struct backup_order *order, const struct backup_answer *answer);

/* Whether the running worker's group has a proven base with its manifest and its logs, none of them known to be damaged. */
bool judge_has_proven_backup(void);
/* Bit N: the week that is N weeks before now_ms has such a base. 0 if the repository has any damage. */
unsigned judge_proven_weeks(int64_t now_ms);

#endif

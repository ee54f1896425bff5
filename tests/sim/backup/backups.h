/* Backups in a simulated cluster: the real jobs (jobs.h) and the workers' real decisions (workers.h), around modelled
 * repositories, databases and disks. judge.h has the invariants. */
#ifndef SIM_BACKUP_BACKUPS_H
#define SIM_BACKUP_BACKUPS_H

#include "tests/sim/world.h"

/* Whether the run with this seed also has full disks, damaged files and pages, and steps of clocks. */
bool backups_has_faults(uint64_t seed);

void backups_start(struct world *w);
void backups_done(struct world *w);

/* Prints w->counts. Returns false if one of them is 0. */
bool backups_print_counts(const struct world *w);

#endif

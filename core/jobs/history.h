/* Removes old events and operations. */
#ifndef JOBS_HISTORY_H
#define JOBS_HISTORY_H

void history_tick(void);
/* SQL: {"counts": [[what, n, ms]...]} of all operations that have ended since the cluster was made; what is [group, kind,
 * result], or [kind, phase] with the time that those phases took. Static. */
const char *history_counts_sql(void);

#endif

/* Events about the leader, the nodes and recovered groups. */
#ifndef JOBS_STANDING_H
#define JOBS_STANDING_H

void standing_tick(void);

#endif

/* Free space under each node's store. */
#ifndef JOBS_DISK_H
#define JOBS_DISK_H

void disk_tick(void);

#endif

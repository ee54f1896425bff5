/* Keeps the processes that renew and enforce leases in memory: an evicted page would make them wait for a stalled disk.
 * Both calls are best effort. */
#ifndef OS_MEMORY_LOCK_H
#define OS_MEMORY_LOCK_H

/* In the supervisor, before it drops CAP_SYS_RESOURCE: removes the hard limit on locked memory. The soft limit stays. */
void memory_lock_permit(void);

/* Locks the program and the C library completely, and every other page from its first use. If the hard limit is finite, it
 * locks only as much code and constant data as fits. No later allocation fails because of it.
 * Call it once, before a system call filter is installed. Forked children inherit no locks, and get the original soft limit. */
void memory_lock(void);

#endif

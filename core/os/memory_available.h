/* How much more memory this process can use before the kernel swaps, throttles or kills. Any thread. */
#ifndef OS_MEMORY_AVAILABLE_H
#define OS_MEMORY_AVAILABLE_H

#include <stdint.h>

#define MEMORY_UNLIMITED INT64_MAX

/* The least of the host's available memory and of what remains in the process's cgroup (v1 or v2) and in its ancestors. Cached
 * files count as available. MEMORY_UNLIMITED: none of these could be read. */
int64_t memory_available_bytes(void);

/* The same with another directory in the place of /proc. */
int64_t memory_available_from(const char *proc);

#endif

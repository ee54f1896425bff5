#ifndef BASE_OPEN_FILES_H
#define BASE_OPEN_FILES_H

#include <sys/types.h>

/* How many descriptors a process has open. 0: this process may not know. */
unsigned open_files(pid_t pid);

#endif

/* Copies a database of the leader in this process. Blocks. */
#ifndef STORE_BACKUP_READ_H
#define STORE_BACKUP_READ_H

#include "core/base/err.h"

#include <stddef.h>

/* The committed state of one instant. *ret is returned: free(). */
int backup_read(const char *address, const char *database, void **ret, size_t *ret_bytes, struct err *e) MUST_USE;

#endif

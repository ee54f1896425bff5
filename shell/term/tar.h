/* Files into a tar archive, from memory. */
#ifndef SHELL_TAR_H
#define SHELL_TAR_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

/* name: at most 99 bytes. Errors show in ferror(f). */
void tar_add(FILE *f, const char *name, const void *data, size_t len, int64_t mtime_s);

/* The end of the archive. */
void tar_end(FILE *f);

#endif

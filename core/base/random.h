/* Random bytes from the kernel, fit for secrets. Both calls wait until they succeed. */
#ifndef BASE_RANDOM_H
#define BASE_RANDOM_H

#include <stddef.h>

void random_fill(void *ret, size_t size);
/* At most 32 bytes, as lower-case hexadecimal: 2 * bytes + 1 characters. */
void random_hex(size_t bytes, char *ret);

#endif

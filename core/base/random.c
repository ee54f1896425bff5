#include "core/base/random.h"

#include "core/base/str.h"

#include <assert.h>
#include <string.h>
#include <sys/random.h>

void random_fill(void *ret, size_t size)
{
	while (getrandom(ret, size, 0) != (ssize_t)size)
		;
}

void random_hex(size_t bytes, char *ret)
{
	unsigned char b[32];

	assert(bytes <= sizeof b);
	random_fill(b, bytes);
	str_hex(b, bytes, ret);
	explicit_bzero(b, sizeof b);
}

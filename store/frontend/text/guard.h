/* What may not reach dqlite. Pure. */
#ifndef STORE_GUARD_H
#define STORE_GUARD_H

#include <stdbool.h>

struct guard_refusal {
	const char *sqlstate;
	char text[256];
	char hint[160];
};

/* May a statement do this? action, a and b are what SQLite's authorizer is told. */
bool guard_allows(int action, const char *a, const char *b, struct guard_refusal *ret);

#endif

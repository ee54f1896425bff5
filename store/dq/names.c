#include "store/dq/names.h"

#include <string.h>
#include <strings.h>

const char *names_first(const char *set)
{
	return set != NULL && *set != '\0' ? set : NULL;
}

const char *names_next(const char *name)
{
	return names_first(name + strlen(name) + 1);
}

bool names_have(const char *set, const char *name)
{
	const char *n;

	for (n = names_first(set); n != NULL; n = names_next(n))
		if (strcasecmp(n, name) == 0)
			return true;
	return false;
}

size_t names_size(const char *set)
{
	const char *n, *end = set;

	for (n = names_first(set); n != NULL; n = names_next(n))
		end = n + strlen(n) + 1;
	return set != NULL ? (size_t)(end - set) + 1 : 0;
}

void names_add(struct buf *b, const char *name)
{
	if (*name != '\0' && !names_have(b->data, name))
		buf_add(b, name, strlen(name) + 1);
}

void names_add_all(struct buf *b, const char *set)
{
	const char *n;

	for (n = names_first(set); n != NULL; n = names_next(n))
		names_add(b, n);
}

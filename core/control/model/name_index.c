#include "core/control/model/name_index.h"

#include "core/base/str.h"

#include <assert.h>
#include <string.h>

#define SLOTS ((size_t)2 * NAME_INDEX_MAX)

void name_index_append(struct name_index *index, const char *name)
{
	size_t slot = str_hash(name, strlen(name)) % SLOTS;

	assert(index->count < NAME_INDEX_MAX);
	while (index->slots[slot] != 0)
		slot = (slot + 1) % SLOTS;
	index->slots[slot] = ++index->count;
}

void *name_index_find(const struct name_index *index, const char *name, void *array, size_t size, size_t offset)
{
	for (size_t slot = str_hash(name, strlen(name)) % SLOTS; index->slots[slot] != 0; slot = (slot + 1) % SLOTS) {
		char *element = (char *)array + (index->slots[slot] - 1U) * size;

		if (strcmp(element + offset, name) == 0)
			return element;
	}
	return NULL;
}

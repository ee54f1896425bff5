/* A hash index over the names in an array of structs. It stores positions, so the array may be reallocated. */
#ifndef CONTROL_NAME_INDEX_H
#define CONTROL_NAME_INDEX_H

#include <stddef.h>
#include <stdint.h>

#define NAME_INDEX_MAX 512

/* All zeros is the empty index. To remove an element, empty the index and append the others again. */
struct name_index {
	uint16_t count;
	uint16_t slots[2 * NAME_INDEX_MAX]; /* a position plus 1; 0: free */
};

/* Adds the name of the array's next element. */
void name_index_append(struct name_index *index, const char *name);

/* The first element with this name, or NULL. Each element has `size` bytes, with its name at `offset`. */
void *name_index_find(const struct name_index *index, const char *name, void *array, size_t size, size_t offset);

#endif

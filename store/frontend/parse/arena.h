/* Memory that is freed all at once: the syntax tree of one statement and the pieces of its translation. */
#ifndef STORE_FRONTEND_ARENA_H
#define STORE_FRONTEND_ARENA_H

#include <stddef.h>

struct arena_block;

/* Zero-initialised is empty. */
struct arena {
	struct arena_block *last;
	size_t total_bytes;
};
void arena_done(struct arena *a);

void *arena_alloc(struct arena *a, size_t size); /* zeroed */
char *arena_text(struct arena *a, const char *s, size_t len);

/* A growing list of pointers. Zero-initialised is empty. */
struct list {
	void **items;
	size_t count;
};
void list_add(struct arena *a, struct list *l, void *item);
bool list_has_text(const struct list *texts, const char *text);

#endif

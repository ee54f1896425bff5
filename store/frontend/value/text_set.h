/* A set of texts of one type, which remembers the ones that it has been asked for. Add all, sort once, then mark. */
#ifndef STORE_FRONTEND_TEXT_SET_H
#define STORE_FRONTEND_TEXT_SET_H

#include <stddef.h>
#include <stdint.h>

/* Initialise it with the type, whose equality it uses, and end it with text_set_done. */
struct text_set {
	uint32_t oid;
	size_t count, marked_count;
	struct text_set_item *items;
};

void text_set_add(struct text_set *set, const char *text, size_t len); /* borrowed */
void text_set_sort(struct text_set *set);                              /* also removes duplicates */

/* Returns whether the text is in the set. */
bool text_set_mark(struct text_set *set, const char *text, size_t len);

void text_set_done(struct text_set *set);

#endif

#include "store/frontend/value/text_set.h"

#include "core/base/mem_count.h"
#include "store/frontend/value/value.h"
#include "store/shim/budget.h"

#include <stdlib.h>

struct text_set_item {
	struct dq_value text;
	bool is_marked;
};

void text_set_add(struct text_set *set, const char *text, size_t len)
{
	set->items = mem_grow(set->items, set->count, sizeof(*set->items));
	set->items[set->count++] = (struct text_set_item){.text = {.type = DQ_TEXT, .u.s = {text, len}}};
}

static int compare_cb(const void *a, const void *b, void *arg)
{
	const struct text_set_item *x = a, *y = b;
	const struct text_set *set = arg;

	return budget_is_spent() ? 0 : value_compare(set->oid, &x->text, &y->text);
}

void text_set_sort(struct text_set *set)
{
	size_t kept = 1;

	if (set->count < 2)
		return;
	qsort_r(set->items, set->count, sizeof(*set->items), compare_cb, set);
	for (size_t i = 1; i < set->count; i++)
		if (compare_cb(&set->items[kept - 1], &set->items[i], set) != 0)
			set->items[kept++] = set->items[i];
	set->count = kept;
}

bool text_set_mark(struct text_set *set, const char *text, size_t len)
{
	const struct dq_value wanted = {.type = DQ_TEXT, .u.s = {text, len}};

	for (size_t low = 0, high = set->count; low < high;) {
		size_t middle = (low + high) / 2;
		struct text_set_item *item = &set->items[middle];
		int order = value_compare(set->oid, &wanted, &item->text);

		if (order == 0) {
			set->marked_count += !item->is_marked;
			item->is_marked = true;
			return true;
		}
		if (order < 0)
			high = middle;
		else
			low = middle + 1;
	}
	return false;
}

void text_set_done(struct text_set *set)
{
	mem_free(set->items);
}

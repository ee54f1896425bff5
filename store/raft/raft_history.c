#include "store/raft/raft_history.h"

#include <string.h>

uint64_t history_first(const struct raft_history *h)
{
	return h->count > 0 ? h->ranges[0].first : 0;
}

uint64_t history_last(const struct raft_history *h)
{
	return h->count > 0 ? h->ranges[h->count - 1].last : 0;
}

void history_add(struct raft_history *h, uint64_t index, uint64_t term)
{
	if (h->count > 0 && h->ranges[h->count - 1].term == term && history_last(h) + 1 == index) {
		h->ranges[h->count - 1].last = index;
		return;
	}
	if (h->count == HISTORY_RANGES)
		memmove(h->ranges, h->ranges + 1, --h->count * sizeof *h->ranges);
	h->ranges[h->count++] = (struct history_range){.term = term, .first = index, .last = index};
}

void history_truncate(struct raft_history *h, uint64_t index)
{
	while (h->count > 0 && h->ranges[h->count - 1].first > index)
		h->count--;
	if (history_last(h) > index)
		h->ranges[h->count - 1].last = index;
}

bool history_set_leader(struct raft_history *h, uint64_t term, uint64_t run)
{
	if (h->count == 0 || h->ranges[h->count - 1].term != term || h->ranges[h->count - 1].leader_run != 0 || run == 0)
		return false;
	h->ranges[h->count - 1].leader_run = run;
	return true;
}

uint64_t history_term(const struct raft_history *h, uint64_t index)
{
	for (unsigned i = h->count; i > 0 && index <= h->ranges[i - 1].last; i--)
		if (index >= h->ranges[i - 1].first)
			return h->ranges[i - 1].term;
	return 0;
}

/* Raft takes entries with the same index and term for equal. They are not if a restored voter gave the term a second leader. */
static bool is_different(const struct history_range *a, const struct history_range *b)
{
	return a->term != b->term || (a->leader_run != 0 && b->leader_run != 0 && a->leader_run != b->leader_run);
}

uint64_t history_fork(const struct raft_history *a, const struct raft_history *b)
{
	for (unsigned i = 0, k = 0; i < a->count && k < b->count;) {
		const struct history_range *x = &a->ranges[i], *y = &b->ranges[k];

		if (x->first <= y->last && y->first <= x->last && is_different(x, y))
			return x->first > y->first ? x->first : y->first;
		if (x->last < y->last)
			i++;
		else
			k++;
	}
	return 0;
}

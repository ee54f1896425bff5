#include "store/db/yield.h"

#include <stddef.h>

#define IDLE_MS     500
#define STREAK_MS   4000
#define BRIEF_MS    25 /* no more than a slow commit takes */
#define STREAK_MAX  5
#define SHAPE_BYTES 4096

uint32_t yield_shape(const char *sql)
{
	uint32_t hash = 2166136261U; /* FNV-1a */
	bool is_quoted = false;

	for (size_t i = 0; i < SHAPE_BYTES && sql[i] != '\0'; i++) {
		if (sql[i] == '\'')
			is_quoted = !is_quoted;
		if (!is_quoted && (sql[i] < '0' || sql[i] > '9'))
			hash = (hash ^ (unsigned char)sql[i]) * 16777619U;
	}
	return hash | 0x80000000U;
}

static struct yield_query look_up(const struct yield_history *h, uint32_t shape)
{
	if (shape != 0 && h->queries[shape % YIELD_QUERIES].shape == shape)
		return h->queries[shape % YIELD_QUERIES];
	return (struct yield_query){.shape = shape};
}

static int64_t blocking_ms(const struct yield_holder *holder)
{
	return holder->waited_ms < holder->held_ms ? holder->waited_ms : holder->held_ms;
}

/* A query that has preceded a write gets more time to show that it usually does not. */
static bool is_wasteful(const struct yield_query *query)
{
	return query->wasted_ms >= (query->has_written ? 4 * IDLE_MS : IDLE_MS);
}

/* Whoever waits now came after the holder, and so has lost no more time to other readers than the holder has. The holder gets
 * a share of the rest. Each transaction of a streak gets half the time of the one before, so many cost about as much as two. */
bool yield_is_due(const struct yield_history *h, const struct yield_holder *holder, int64_t now_ms)
{
	struct yield_query query = look_up(h, holder->shape);
	int64_t share_ms = (YIELD_LIMIT_MS - holder->wasted_ms) * IDLE_MS / YIELD_LIMIT_MS;

	if (holder->waited_ms == 0)
		return holder->idle_ms >= IDLE_MS;
	if (is_wasteful(&query) && holder->waited_ms >= BRIEF_MS)
		return true;
	if (!query.has_written && now_ms < h->streak_until_ms && share_ms > IDLE_MS >> h->streak)
		share_ms = IDLE_MS >> h->streak;
	return holder->idle_ms >= share_ms || blocking_ms(holder) >= share_ms;
}

bool yield_may_write(const struct yield_history *h, uint32_t shape)
{
	return shape == 0 || look_up(h, shape).has_written;
}

void yield_note_write(struct yield_history *h, uint32_t shape)
{
	if (shape != 0)
		h->queries[shape % YIELD_QUERIES] = (struct yield_query){.shape = shape, .has_written = true};
}

/* False: its kind was known already. */
static bool add_waste(struct yield_history *h, uint32_t shape, int64_t ms)
{
	struct yield_query query = look_up(h, shape);

	if (is_wasteful(&query))
		return false;
	query.wasted_ms = (uint16_t)(query.wasted_ms + (ms < IDLE_MS ? ms : IDLE_MS));
	h->queries[shape % YIELD_QUERIES] = query;
	return true;
}

void yield_note_yield(struct yield_history *h, const struct yield_holder *holder, int64_t now_ms)
{
	if (holder->waited_ms == 0 || !add_waste(h, holder->shape, holder->held_ms))
		return;
	if (now_ms >= h->streak_until_ms)
		h->streak = 0;
	if (h->streak < STREAK_MAX)
		h->streak++;
	h->streak_until_ms = now_ms + (STREAK_MS >> h->streak);
}

void yield_note_end(struct yield_history *h, const struct yield_holder *holder)
{
	if (blocking_ms(holder) >= BRIEF_MS)
		(void)add_waste(h, holder->shape, blocking_ms(holder));
}

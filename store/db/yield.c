#include "store/db/yield.h"

#include <stddef.h>

#define IDLE_MS     500
#define BLOCKING_MS 2000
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

/* Each transaction of a streak gets half the time of the one before, so many cost about as much as two. */
bool yield_is_due(const struct yield_history *h, const struct yield_holder *holder, int64_t now_ms)
{
	struct yield_query query = look_up(h, holder->shape);
	unsigned halvings = 0;

	if (!query.has_written && query.wasted_ms >= IDLE_MS && holder->waited_ms >= BRIEF_MS)
		return true;
	if (!query.has_written && holder->waited_ms > 0 && now_ms < h->streak_until_ms)
		halvings = h->streak;
	return holder->idle_ms >= IDLE_MS >> halvings || blocking_ms(holder) >= BLOCKING_MS >> halvings;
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

	if (query.has_written || query.wasted_ms >= IDLE_MS)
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
	h->streak_until_ms = now_ms + (2 * BLOCKING_MS >> h->streak);
}

void yield_note_end(struct yield_history *h, const struct yield_holder *holder)
{
	if (blocking_ms(holder) >= BRIEF_MS)
		(void)add_waste(h, holder->shape, blocking_ms(holder));
}

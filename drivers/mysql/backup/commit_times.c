#include "drivers/mysql/backup/commit_times.h"

#include <sys/param.h>

#define ROUNDING_MS 1000
#define JITTER_MS   2000
#define CLOSING_MS  60000    /* a batch can have commits this long after its own time */
#define PAUSE_MS    86400000 /* stamps that are further apart are not taken for readings of one clock */

/* A clock that was set back stays behind when it passes the time again. After a backdated commit, the stamps go on from where
 * they were. */
static void add(struct commit_times *t, int64_t ms)
{
	struct crossing *c = &t->crossing;

	if (t->backdated_ms != 0 && ms > c->time_ms && ms < c->last_ms - JITTER_MS && ms - t->backdated_ms < PAUSE_MS)
		crossing_add(c, t->backdated_ms, t->count);
	t->backdated_ms = 0;
	if (ms <= c->time_ms)
		t->before_ms = MAX(t->before_ms, ms);
	crossing_add(c, ms, t->count);
}

void commit_times_init(struct commit_times *t, int64_t time_ms, int64_t base_ms, int64_t end_ms)
{
	*t = (struct commit_times){.crossing.time_ms = time_ms, .base_ms = base_ms, .end_ms = end_ms};
}

/* The base's stamp comes first, but only once the caller has set the doubt. */
static void begin(struct commit_times *t)
{
	if (t->count == 0)
		add(t, t->base_ms);
}

/* Whether its own duration explains why it follows a later stamp. */
static bool was_overtaken(const struct commit_times *t, const struct commit_stamp *s)
{
	if (s->ms >= t->crossing.last_ms || t->crossing.last_ms > t->end_ms + CLOSING_MS)
		return false;
	if (s->xid == 0 || s->server != t->front.server)
		return s->is_slow;
	return s->xid < t->front.xid || s->ms + JITTER_MS >= t->front.begin_ms;
}

/* A stamp that continues those before the time counts: the ones in between may be from a clock that was ahead. */
void commit_times_add(struct commit_times *t, const struct commit_stamp *stamp)
{
	bool is_doubtful;

	begin(t);
	is_doubtful = !stamp->is_exact && t->crossing.count > 0 && t->crossing.last_ms > t->crossing.time_ms;
	/* Any stamp may be from the clock that was set back. */
	if (t->crossing.doubt.step_ms != 0 || t->crossing.doubt.near_step_ms != 0)
		is_doubtful = false;
	if (!is_doubtful || !was_overtaken(t, stamp)) {
		if (is_doubtful && stamp->ms < t->before_ms - ROUNDING_MS)
			t->backdated_ms = stamp->ms;
		else
			add(t, stamp->ms);
	}
	if (stamp->server != t->front.server)
		t->front = *stamp;
	t->front.xid = MAX(t->front.xid, stamp->xid);
	t->front.begin_ms = MAX(t->front.begin_ms, stamp->begin_ms);
	t->count++;
}

int commit_times_find(struct commit_times *t, uint64_t *ret_count, struct err *e)
{
	begin(t);
	if (t->end_ms > t->crossing.time_ms || t->crossing.last_ms > t->end_ms + CLOSING_MS)
		add(t, t->end_ms);
	return crossing_find(&t->crossing, t->count, ret_count, e);
}

#include "drivers/common/crossing.h"

#include "core/base/clock.h"

#include <sys/param.h>

#define JUMP_MS 60000 /* a smaller step cannot be told from a pause between two commits */

static void cross(struct crossing *c, int64_t gap_ms, uint64_t place)
{
	if (c->count == 0 || gap_ms < c->gap_ms) {
		c->second_gap_ms = c->gap_ms;
		c->gap_ms = gap_ms;
		c->place = place;
	} else if (c->count == 1 || gap_ms < c->second_gap_ms) {
		c->second_gap_ms = gap_ms;
	}
	c->count++;
	c->forward_ms += gap_ms;
	c->is_reached = true;
}

/* The clock was set back at some instant between the last stamp and this one, so the times that it repeated are known only
 * to within that pause. */
static bool clears_near_step(const struct crossing *c, int64_t stamp_ms)
{
	int64_t step_ms = c->doubt.near_step_ms, seen_ms = c->last_ms - stamp_ms;

	if (seen_ms <= step_ms / 2 || seen_ms > step_ms + CROSSING_JITTER_MS)
		return false;
	return c->time_ms < c->last_ms - step_ms || c->time_ms > stamp_ms + step_ms;
}

static void add(struct crossing *c, int64_t stamp_ms, uint64_t place)
{
	int64_t step_ms = c->last_ms - stamp_ms;

	c->has_near_step |= clears_near_step(c, stamp_ms);
	c->high_ms = MAX(c->high_ms, stamp_ms);
	if (c->high_ms > c->time_ms && stamp_ms <= c->time_ms)
		c->descent_ms = MAX(c->descent_ms, c->high_ms - stamp_ms);
	if (c->stamps++ > 0 && c->last_ms <= c->time_ms && stamp_ms > c->time_ms)
		cross(c, -step_ms, place);
	if (c->count > 0 && c->last_ms > c->time_ms && stamp_ms <= c->time_ms) {
		if (step_ms <= CROSSING_JITTER_MS)
			return;
		if (c->step_ms == 0 || step_ms < c->step_ms)
			c->step_ms = step_ms;
		c->back_ms += step_ms;
	}
	c->last_ms = stamp_ms;
}

void crossing_add(struct crossing *c, int64_t stamp_ms, uint64_t place)
{
	bool is_outside = c->doubt.to_ms != 0 && (stamp_ms < c->doubt.from_ms || stamp_ms > c->doubt.to_ms);

	if (is_outside && !c->has_left)
		c->left_place = place;
	c->has_left = is_outside;
	c->is_reached |= is_outside && c->stamps > 0;
	if (is_outside)
		return;
	if (c->doubt.to_ms != 0 && c->stamps == 0)
		add(c, c->doubt.from_ms, place);
	add(c, stamp_ms, place);
}

/* A series that ends before the time crosses it at its end. */
static struct crossing finish(struct crossing c, uint64_t end)
{
	if (c.stamps > 0 && c.last_ms <= c.time_ms)
		cross(&c, c.time_ms - c.last_ms, c.has_left ? c.left_place : end);
	return c;
}

bool crossing_defer(const struct crossing *c, struct crossing_doubt *ret)
{
	*ret = (struct crossing_doubt){.step_ms = c->step_ms, .second_gap_ms = finish(*c, 0).second_gap_ms};
	return ret->step_ms >= JUMP_MS && ret->second_gap_ms >= JUMP_MS;
}

/* A clock that was wrong for a while has jumped forward at least as far as it is seen to step back. So a crossing with such a
 * gap is that jump, and the clock did not show the time there. */
static bool is_jump(const struct crossing *c)
{
	int64_t second_gap_ms = c->second_gap_ms;

	if (c->doubt.step_ms != 0) {
		if (c->descent_ms < c->doubt.step_ms / 2) /* this is another step */
			return false;
		if (c->forward_ms < c->back_ms) /* one of several steps has no jump */
			return false;
		if (second_gap_ms > c->step_ms + JUMP_MS) /* a pause explains this gap as well as a jump does */
			return false;
		second_gap_ms = MIN(second_gap_ms, c->doubt.second_gap_ms);
	}
	return c->step_ms >= MAX(JUMP_MS, c->spacing_ms) && c->gap_ms < c->step_ms / 2 &&
	       second_gap_ms >= c->step_ms - c->gap_ms;
}

int crossing_refuse(int64_t time_ms, int64_t step_ms, struct err *e)
{
	char time[32];

	return err_set(e, ERR_AMBIGUOUS,
	               "%s is ambiguous, because the clock was set back by about %lld s and may have shown it twice: "
	               "choose another time, a backup or a position",
	               clock_format_wall(time_ms, time), (long long)(step_ms / 1000));
}

int crossing_find(const struct crossing *series, uint64_t end, uint64_t *ret_place, struct err *e)
{
	struct crossing c = finish(*series, end);
	int64_t step_ms = c.count > 1 ? c.step_ms : c.doubt.step_ms;
	char time[32];

	if (c.count == 0 && c.doubt.to_ms != 0)
		return err_set(e, ERR_AMBIGUOUS,
		               "%s is ambiguous, because the clock was set back and nothing was committed near that time: "
		               "choose another time, a backup or a position",
		               clock_format_wall(c.time_ms, time));
	if (c.count == 0)
		return err_set(e, ERR_NOTFOUND, "%s is outside the restorable range: see `backup list`",
		               clock_format_wall(c.time_ms, time));
	if (step_ms != 0 && !is_jump(&c))
		return crossing_refuse(c.time_ms, step_ms, e);
	if (c.doubt.near_step_ms != 0 && !c.has_near_step)
		return crossing_refuse(c.time_ms, c.doubt.near_step_ms, e);
	*ret_place = c.place;
	return ERR_OK;
}

#include "store/frontend/session/slice.h"

#include "core/base/clock.h"
#include "store/frontend/session/session.h"
#include "store/shim/budget.h"

#include <sys/param.h>

#define SLICE_MS 4
#define LATE_MS  100

/* A failover is a chain of commits, and each passes several nodes' loops. All fit into the pause after a long step. */
#define LONG_STEP_MS      150
#define LONG_PAUSE_FACTOR 5

/* The loop's own clock, which uv_now() read at the beginning of the iteration. */
static int64_t read_now_ms(void)
{
	return (int64_t)uv_hrtime() / CLOCK_NS_PER_MS;
}

void slices_init(struct slices *all, uv_loop_t *loop)
{
	*all = (struct slices){};
	TAILQ_INIT(&all->waiting);
	uv_timer_init(loop, &all->timer);
	uv_idle_init(loop, &all->next);
	all->timer.data = all->next.data = all;
}

/* Handles finish closing in the reverse order. */
void slices_close(struct slices *all, uv_close_cb cb)
{
	uv_close((uv_handle_t *)&all->timer, cb);
	uv_close((uv_handle_t *)&all->next, nullptr);
}

/* The pause is limited by the CPU time, because an iteration is also long when other processes have the CPU. */
static bool is_over(struct slices *all)
{
	int64_t now_ms = read_now_ms();
	int64_t overrun_ms = now_ms - (int64_t)uv_now(all->timer.loop) - SLICE_MS;

	if (overrun_ms > 0) {
		int64_t pause_ms = MIN(overrun_ms, budget_thread_ms() - all->sampled_cpu_ms - SLICE_MS);

		if (pause_ms >= LONG_STEP_MS)
			pause_ms *= LONG_PAUSE_FACTOR;
		all->paused_until_ms = MAX(all->paused_until_ms, now_ms + pause_ms);
		return true;
	}
	if (now_ms - all->sampled_ms >= SLICE_MS) {
		all->sampled_ms = now_ms;
		all->sampled_cpu_ms = budget_thread_ms();
	}
	return now_ms < all->paused_until_ms;
}

bool slice_is_over(struct session *s)
{
	return !s->is_control && is_over(&s->f->slices);
}

bool slice_is_late(struct session *s)
{
	int64_t now_ms = read_now_ms();

	return slice_is_over(s) && MAX(now_ms - (int64_t)uv_now(s->f->loop), s->f->slices.paused_until_ms - now_ms) >= LATE_MS;
}

static void serve_cb(uv_idle_t *next);

static void resume_cb(uv_timer_t *timer)
{
	struct slices *all = timer->data;

	uv_idle_start(&all->next, serve_cb);
}

/* Without a pause, the loop only polls before it goes on. A timer would leave it asleep for a millisecond after each slice. */
static void serve_later(struct slices *all)
{
	int64_t pause_ms = all->paused_until_ms - read_now_ms();

	if (pause_ms <= 0) {
		uv_idle_start(&all->next, serve_cb);
		return;
	}
	uv_idle_stop(&all->next);
	uv_timer_start(&all->timer, resume_cb, (uint64_t)(all->paused_until_ms - (int64_t)uv_now(all->timer.loop)), 0);
}

static void serve_cb(uv_idle_t *next)
{
	struct slices *all = next->data;
	struct slice_waiter *w;

	uv_update_time(next->loop); /* the queue has a slice of its own, so new arrivals cannot starve it */
	while (!is_over(all) && (w = TAILQ_FIRST(&all->waiting)) != nullptr) {
		void (*cb)(struct session *s) = w->cb;

		slice_leave(w->session);
		cb(w->session);
	}
	if (TAILQ_EMPTY(&all->waiting))
		uv_idle_stop(next);
	else
		serve_later(all);
}

void slice_wait(struct session *s, void (*cb)(struct session *s))
{
	struct slices *all = &s->f->slices;

	slice_leave(s);
	s->slice = (struct slice_waiter){.session = s, .cb = cb};
	TAILQ_INSERT_TAIL(&all->waiting, &s->slice, link);
	serve_later(all);
}

void slice_leave(struct session *s)
{
	if (s->slice.cb != nullptr)
		TAILQ_REMOVE(&s->f->slices.waiting, &s->slice, link);
	s->slice.cb = nullptr;
}

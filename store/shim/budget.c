#include "store/shim/budget.h"

#include "store/shim/memory_limit.h"

#include <assert.h>
#include <sqlite3.h>
#include <time.h>

#define NOT_BEGUN (-1)

void sqlite3_stop_handler(int (*should_stop)(sqlite3 *db)); /* store/sqlite/patches */

static thread_local struct budget *current;
static thread_local int64_t checked_ms;

static int64_t read_clock_ms(clockid_t clock)
{
	struct timespec ts;

	clock_gettime(clock, &ts);
	return (int64_t)ts.tv_sec * 1000 + ts.tv_nsec / 1000000;
}

int64_t budget_thread_ms(void)
{
	return read_clock_ms(CLOCK_THREAD_CPUTIME_ID);
}

void budget_begin(struct budget *b)
{
	b->state = BUDGET_LEFT;
	b->begun_ms = NOT_BEGUN;
	b->outer = current;
	current = b;
	if (b->outer == nullptr) {
		checked_ms = read_clock_ms(CLOCK_MONOTONIC_COARSE);
		memory_limit_begin(b->is_read, b->is_soft, b->held_bytes);
	} else if (!b->is_exempt) {
		b->state = b->outer->state;
	}
}

enum budget_state budget_end(struct budget *b)
{
	assert(current == b);
	current = b->outer;
	if (!b->is_exempt && memory_limit_was_exceeded())
		b->state = BUDGET_OUT_OF_MEMORY;
	if (b->outer == nullptr)
		b->held_bytes = memory_limit_end();
	return b->state;
}

/* The CPU time counts from the first check after a tick of the clock, so short work makes no system call. */
static enum budget_state check(struct budget *b)
{
	if (b == nullptr || b->is_exempt)
		return BUDGET_LEFT;
	if (b->state == BUDGET_LEFT)
		b->state = check(b->outer);
	if (b->state == BUDGET_LEFT && b->should_stop != nullptr && b->should_stop(b->arg))
		b->state = BUDGET_STOPPED;
	if (b->state != BUDGET_LEFT || b->cpu_ms == 0)
		return b->state;
	if (b->begun_ms == NOT_BEGUN)
		b->begun_ms = budget_thread_ms();
	else if (budget_thread_ms() - b->begun_ms >= b->cpu_ms)
		b->state = BUDGET_OUT_OF_TIME;
	return b->state;
}

bool budget_is_spent(void)
{
	struct budget *b = current;
	int64_t now_ms;

	if (b == nullptr || b->is_exempt)
		return false;
	if (b->state == BUDGET_LEFT && memory_limit_check())
		b->state = BUDGET_OUT_OF_MEMORY;
	if (b->state != BUDGET_LEFT)
		return true;
	now_ms = read_clock_ms(CLOCK_MONOTONIC_COARSE);
	if (now_ms == checked_ms)
		return false;
	checked_ms = now_ms;
	return check(b) != BUDGET_LEFT;
}

void budget_skip_try(void)
{
	if (current != nullptr && !current->is_exempt && current->cpu_ms == BUDGET_TRY_MS && current->state == BUDGET_LEFT)
		current->state = BUDGET_OUT_OF_TIME;
}

static int stop_cb(sqlite3 *)
{
	return budget_is_spent();
}

[[gnu::constructor]] static void install(void)
{
	sqlite3_stop_handler(stop_cb);
}

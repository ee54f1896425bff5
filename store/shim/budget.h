/* What a client's work may cost on the thread that does it: CPU time, memory, and the client's patience. SQLite's compiler
 * and programs, and our own loops, all ask budget_is_spent() (docs/adr/0112-statements-have-budgets.md).
 *
 * A spent budget stays spent. So a loop may simply stop early: whoever ends the budget discards the result. */
#ifndef STORE_BUDGET_H
#define STORE_BUDGET_H

#include <stdint.h>

/* Milliseconds of CPU time, which a busy machine does not affect. */
#define BUDGET_TRY_MS     20    /* on the event loop, for work that then moves to a worker thread */
#define BUDGET_LOOP_MS    200   /* on the event loop, for work that cannot move */
#define BUDGET_CONVERT_MS 750   /* the same for rare work that can be large, such as an array of a result */
#define BUDGET_WORKER_MS  10000 /* on a worker thread for which others may be waiting */

enum budget_state { BUDGET_LEFT, BUDGET_OUT_OF_TIME, BUDGET_OUT_OF_MEMORY, BUDGET_STOPPED };

struct budget {
	int cpu_ms;                     /* 0: no limit */
	bool (*should_stop)(void *arg); /* asked every few milliseconds; may be nullptr */
	void *arg;
	bool is_exempt; /* nothing is spent until its end, whatever budgets it is in */

	/* The outermost budget of a thread has the memory limit (memory_limit.h). */
	bool is_read;       /* it shares the limit of all reads */
	bool is_soft;       /* no allocation fails: the budget is only spent */
	int64_t held_bytes; /* allocated for this work earlier; at the end, what is allocated then */

	/* Private. */
	enum budget_state state;
	int64_t begun_ms;
	struct budget *outer;
};

/* b is borrowed until its end. Budgets nest, and an inner one is also spent when an outer one is. */
void budget_begin(struct budget *b);
enum budget_state budget_end(struct budget *b);

/* Cheap enough for every iteration of a loop. False outside a budget. */
[[nodiscard]] bool budget_is_spent(void);

/* The work has turned out to be long. If it is only being tried on the event loop, its budget is spent now. */
void budget_skip_try(void);

/* The CPU time that this thread has used. It costs a system call. */
[[nodiscard]] int64_t budget_thread_ms(void);

#endif

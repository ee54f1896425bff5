/* Waiting, bounded, for what a piece of work needs: a leader, the controller's lease, or just a moment. */
#ifndef STORE_FRONTEND_GATE_H
#define STORE_FRONTEND_GATE_H

#include "store/frontend/pg/sqlstate.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>
#include <uv.h>

struct works;

enum gate_need {
	GATE_NOTHING = 0,    /* but time */
	GATE_KNOWN = 1,      /* somebody leads */
	GATE_LEADER = 2,     /* this node leads */
	GATE_LEASE = 4,      /* the lease is valid now */
	GATE_LEASE_SEEN = 8, /* the lease was valid at some time since this node leads */
	GATE_EVENTS = 16,    /* the lease is valid, or this node tells each new event without it */
	GATE_CONTROL = 32 /* asked by the control process, which writes the generation before there is a lease: needs none, and
	                     has better things to do than to wait */
};

/* One that waits; lives inside of who waits. */
struct gate_waiter {
	TAILQ_ENTRY(gate_waiter) link;
	bool is_waiting;
	unsigned needs;
	int64_t from_ms, until_ms;
	void (*cb)(struct gate_waiter *g, bool is_open);
};
TAILQ_HEAD(gate_list, gate_waiter);

struct gate {
	struct works *ws;
	struct gate_list waiting;
	uv_timer_t timer;
};

void gate_init(struct gate *g, struct works *ws);
void gate_close(struct gate *g, uv_close_cb cb); /* nobody may wait any more */

bool gate_is_open(const struct works *ws, unsigned needs);

/* cb comes exactly once and never from inside this call: when the gate is open but not before from_ms, when waiting has become
 * hopeless, or at until_ms (CLOCK_BOOTTIME). */
void gate_wait(struct works *ws, struct gate_waiter *w, unsigned needs, int64_t from_ms, int64_t until_ms,
               void (*cb)(struct gate_waiter *w, bool is_open));
void gate_leave(struct works *ws, struct gate_waiter *w); /* cb will not come; harmless when nobody waits */

/* Leadership or lease has changed. */
void gate_poll(struct works *ws);

/* Why the gate is shut, as the client is told: 57P03. */
void gate_error(const struct works *ws, unsigned needs, struct sqlerr *e);

#endif

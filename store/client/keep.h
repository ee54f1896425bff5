/* A database server that nobody can replace is kept running: time and the messages of its mha-dbd come in, orders and news go
 * out. No clock, socket or process in here. */
#ifndef CLIENT_KEEP_H
#define CLIENT_KEEP_H

#include "core/ipc/dbd_msg.h"
#include "core/base/err.h"

#include <stdbool.h>
#include <stdint.h>

enum keep_state {
	KEEP_STARTING, /* or starting again */
	KEEP_SERVING,
	KEEP_GIVEN_UP /* reported as failed; attempts continue at long intervals */
};

enum keep_news { KEEP_NO_NEWS, KEEP_IS_DOWN, KEEP_SERVES, KEEP_ENDS };

struct keep {
	enum keep_state state;
	enum keep_news news; /* whoever tells it sets it back */
	struct err why;      /* it does not serve; OK: nothing is wrong */

	struct dbd_report report; /* the newest */
	bool is_known;            /* there is one from this mha-dbd */
	bool is_created, is_hung;
	unsigned failures;  /* in a row */
	int64_t retry_ms;   /* nothing is tried before */
	int64_t serving_ms; /* since */
	int64_t watched_ms; /* by this mha-dbd, since */
	int64_t leased_ms;  /* the last lease was given */
	uint32_t seq;       /* of the last order */
	uint16_t verb;      /* in progress, 0: none */
	uint32_t verb_seq;
};

/* The next order, if one is due. */
bool keep_step(struct keep *k, int64_t now_ms, struct dbd_msg *ret);
void keep_take(struct keep *k, int64_t now_ms, const struct dbd_msg *m);
/* The connection has ended, so the current order gets no reply. */
void keep_disconnected(struct keep *k);
/* mha-dbd has ended, or could not be started. is_final: a quick retry cannot help. */
void keep_lost(struct keep *k, int64_t now_ms, const struct err *why, bool is_final);

#endif

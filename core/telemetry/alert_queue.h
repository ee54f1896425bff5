/* The notifications that each sink has not accepted yet (docs/adr/0132-notification-queues.md). They are rows of the table
 * policy, so the next leader continues with them. A node without a leader keeps its own in memory. Each sink has its own thread
 * and its own back-off. */
#ifndef TELEMETRY_ALERT_QUEUE_H
#define TELEMETRY_ALERT_QUEUE_H

#include "core/base/str.h"

#include <jansson.h>

#define ALERT_QUEUE_MAX 500 /* notifications of one sink; the oldest are dropped */

/* An alert's `told` and `commanded` count its notifications that have been queued: 1 when it fires, 2 when it is resolved.
 * Release 0.5 counts what it has sent in the same columns, so neither release repeats the other's. */
#define ALERT_IS_DUE "min(told, commanded) < iif(ended_at > 0, 2, 1)"

/* An SQL expression for the argument of alert_queue_fill. */
#define ALERT_QUEUE_SQL                                                                                                        \
	"json_object('due', EXISTS (SELECT 1 FROM alert WHERE " ALERT_IS_DUE "), "                                             \
	"'waiting', EXISTS (SELECT 1 FROM policy WHERE name GLOB 'notify:*'))"

/* On the leader: queues the notifications that are due. */
void alert_queue_fill(const json_t *state);
/* Queues a copy of the alert in this node's memory, for each of the sinks [[name, target, secret]]. */
void alert_queue_add_local(const json_t *sinks, const json_t *alert);
/* Appends the statement that empties the queue of a sink, or of all sinks for "*". */
void alert_queue_clear(struct buf *sql, const char *sink);

/* Collects the results of attempts and starts the next ones. */
void alert_queue_tick(void);
/* Cuts the sink's back-off short. */
void alert_queue_retry_now(const char *sink);

[[nodiscard]] bool alert_queue_is_sending(void);
/* The notifications that this process has dropped. */
[[nodiscard]] uint64_t alert_queue_dropped(void);

#endif

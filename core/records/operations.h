/* Operations as traces: one trace for each, a span for each phase. */
#ifndef API_OPERATIONS_H
#define API_OPERATIONS_H

#include "core/run/control.h"

/* SQL expression: operations that fulfil condition, oldest first, as a JSON array with their phases. */
void operations_sql(struct buf *b, const char *condition);

/* The identifiers of W3C's Trace Context. Made of the cluster and the operation, so that nobody has to remember them; an
 * operation that was asked for with a traceparent belongs to that trace. ret: 33 and 17 bytes. */
void operations_trace_id(const struct control *c, const json_t *operation, char *ret);
void operations_span_id(const struct control *c, const json_t *operation, const char *phase, char *ret);

/* GET /v1/groups/GROUP/operations */
void api_operations(struct control *c, struct http_request *r, const char *group);

/* Tells finished operations to `api: {traces: URL}` as OTLP/JSON. Controller only. It goes on after the one that it sent last.
 */
#define TRACES_POSITION "traces_sent" /* policy: its number */
#define TRACES_SENT     "(SELECT CAST(value AS INTEGER) FROM policy WHERE name = '" TRACES_POSITION "')"
struct tracer;
struct tracer *tracer_new(struct control *c);
void tracer_tick(struct tracer *t, int64_t now_ms);
bool tracer_is_sending(const struct tracer *t);
uint64_t tracer_dropped_spans(const struct tracer *t); /* since this process started */

#endif

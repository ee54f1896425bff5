/* Finished operations go out as OTLP/JSON in the order in which they ended. How far that has come stands in the store, so a new
 * controller goes on there. An operation is sent again when its answer got lost: its identifiers are the same, so it is seen
 * once. */
#include "core/api/api.h"
#include "core/records/operations.h"

#include "core/link/message.h"
#include "core/telemetry/otlp.h"
#include "core/base/clock.h"
#include "core/base/log.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define EVERY_MS 2000
#define QUERY_MS 5000

struct tracer {
	struct control *c;
	bool is_busy;
	int64_t next_ms;
	uv_work_t work;
	char *body; /* what the worker thread sends */
	json_int_t last_id;
	size_t span_count; /* in body */
	struct http_post_reply reply;
	unsigned failures; /* consecutive ones that are retried */
	uint64_t dropped_spans;
};

struct tracer *tracer_new(struct control *c)
{
	struct tracer *t = mem_alloc(sizeof *t);

	t->c = c;
	t->work.data = t;
	return t;
}

bool tracer_is_sending(const struct tracer *t)
{
	return t != NULL && t->body != NULL;
}

uint64_t tracer_dropped_spans(const struct tracer *t)
{
	return t->dropped_spans;
}

/* --- OTLP --- */

static json_t *attribute(const char *key, const char *value)
{
	return json_pack("{s:s,s:{s:o}}", "key", key, "value", "stringValue", api_text(value));
}

static json_t *nanoseconds(const json_t *o, const char *key)
{
	char text[32];

	snprintf(text, sizeof text, "%" JSON_INTEGER_FORMAT "000000", json_integer_value(json_object_get(o, key)));
	return json_string(text);
}

/* o: the operation or one of its phases; parent: "" none. */
static json_t *span(const char *trace, const char *id, const char *parent, const char *name, const json_t *o)
{
	bool is_failed = strcmp(api_member(o, "result"), "failed") == 0;
	json_t *s =
	        json_pack("{s:s,s:s,s:s,s:i,s:o,s:o,s:[o],s:{s:i}}", "traceId", trace, "spanId", id, "name", name, "kind", 1,
	                  "startTimeUnixNano", nanoseconds(o, "started_ms"), "endTimeUnixNano", nanoseconds(o, "ended_ms"),
	                  "attributes", attribute("reason", api_member(o, "reason")), "status", "code", is_failed ? 2 : 1);

	if (parent[0] != '\0')
		json_object_set_new(s, "parentSpanId", json_string(parent));
	return s;
}

static void add_operation(const struct control *c, json_t *spans, const json_t *o)
{
	const char *asked = api_member(o, "traceparent");
	char trace[33], whole[17], part[17], parent[17] = "", name[80];
	const json_t *phase;
	json_t *s;
	size_t i;

	operations_trace_id(c, o, trace);
	operations_span_id(c, o, "", whole);
	if (strlen(asked) == 55 && strncmp(asked + 3, trace, 32) == 0)
		snprintf(parent, sizeof parent, "%.16s", asked + 36);
	snprintf(name, sizeof name, "%.32s of group %.32s", api_member(o, "kind"), api_member(o, "group"));
	s = span(trace, whole, parent, name, o);
	json_array_append_new(json_object_get(s, "attributes"), attribute("from", api_member(o, "from")));
	json_array_append_new(json_object_get(s, "attributes"), attribute("to", api_member(o, "to")));
	json_array_append_new(spans, s);
	json_array_foreach(json_object_get(o, "phases"), i, phase)
	{
		snprintf(name, sizeof name, "%zu %.32s", i, api_member(phase, "phase"));
		operations_span_id(c, o, name, part);
		json_array_append_new(spans, span(trace, part, whole, api_member(phase, "phase"), phase));
	}
}

static char *encode(const struct control *c, const json_t *operations, size_t *ret_span_count)
{
	json_t *spans = json_array(), *all;
	const json_t *o;
	char *text;
	size_t i;

	json_array_foreach(operations, i, o) add_operation(c, spans, o);
	*ret_span_count = json_array_size(spans);
	all = json_pack("{s:[{s:{s:[o,o]},s:[{s:{s:s},s:o}]}]}", "resourceSpans", "resource", "attributes",
	                attribute("service.name", "mha4rdb"), attribute("mha.cluster", c->config->cluster), "scopeSpans",
	                "scope", "name", "mha4rdb", "spans", spans);
	text = json_dumps(all, JSON_COMPACT);
	json_decref(all);
	return text;
}

/* --- sending, in a worker thread --- */

static void send_work(uv_work_t *work)
{
	struct tracer *t = work->data;

	http_post(t->c->config->api.traces, NULL, t->body, &t->reply);
}

static void retry_later(struct tracer *t, const char *why)
{
	int64_t delay_ms = otlp_retry_ms(&t->reply, ++t->failures, (uint32_t)clock_now_ns());

	log_warn("traces", "could not export to %s (%s); will retry in %" PRId64 " s", t->c->config->api.traces, why,
	         (delay_ms + 500) / 1000);
	t->next_ms = clock_now_ms() + delay_ms;
}

static void report_dropped(struct tracer *t, const struct otlp_outcome *o)
{
	char text[NOTE_SIZE];

	t->dropped_spans += o->dropped_spans;
	snprintf(text, sizeof text, "dropped %" PRIu64 " of %zu spans that the trace collector rejected: %s", o->dropped_spans,
	         t->span_count, o->text);
	log_warn("traces", "%s", text);
	notes_say(t->c, text, true);
}

static void sent(uv_work_t *work, int status)
{
	struct tracer *t = work->data;
	struct otlp_outcome outcome = otlp_outcome(&t->reply, t->span_count);
	char sql[160];

	(void)status;
	free(t->body);
	t->body = NULL;
	t->is_busy = false;
	if (outcome.is_retryable) {
		retry_later(t, outcome.text);
		return;
	}
	t->failures = 0;
	if (outcome.dropped_spans > 0)
		report_dropped(t, &outcome);
	else if (outcome.text[0] != '\0')
		log_warn("traces", "warning from the trace collector: %s", outcome.text);
	snprintf(sql, sizeof sql,
	         "INSERT OR REPLACE INTO policy (name, value) VALUES ('" TRACES_POSITION "', '%" JSON_INTEGER_FORMAT "')",
	         t->last_id);
	store_session_query(t->c->ledger, sql, QUERY_MS, NULL, NULL);
}

/* The list goes by their numbers. */
static json_int_t find_last(const json_t *list)
{
	json_int_t id = 0, ended_ms = 0;
	const json_t *o;
	size_t i;

	json_array_foreach(list, i, o)
	{
		if (json_integer_value(json_object_get(o, "ended_ms")) < ended_ms)
			continue;
		ended_ms = json_integer_value(json_object_get(o, "ended_ms"));
		id = json_integer_value(json_object_get(o, "id"));
	}
	return id;
}

static void read_cb(void *arg, enum store_outcome outcome, const PGresult *res, const char *sqlstate, const char *message)
{
	struct tracer *t = arg;
	json_t *list = api_value(outcome, res);
	size_t count = json_array_size(list);

	(void)sqlstate;
	(void)message;
	if (count == 0) {
		t->is_busy = false;
		json_decref(list);
		return;
	}
	t->last_id = find_last(list);
	t->body = encode(t->c, list, &t->span_count);
	json_decref(list);
	uv_queue_work(t->c->loop, &t->work, send_work, sent);
}

void tracer_tick(struct tracer *t, int64_t now_ms)
{
	struct buf b = {0};
	char condition[400];

	if (t->c->config->api.traces == NULL || t->is_busy || now_ms < t->next_ms || t->c->leadership != LEADERSHIP_ACTIVE ||
	    !t->c->has_phases)
		return;
	t->is_busy = true;
	t->next_ms = now_ms + EVERY_MS;
	/* A second later the audit knows which request began it. */
	snprintf(condition, sizeof condition,
	         "ended_at > 0 AND ended_at < %" PRId64
	         " AND (ended_at, id) > (coalesce((SELECT ended_at FROM operation WHERE id = " TRACES_SENT
	         "), 0), coalesce(" TRACES_SENT ", 0)) ORDER BY ended_at, id LIMIT 20",
	         clock_wall_ms() - 1000);
	buf_puts(&b, "SELECT ");
	operations_sql(&b, condition);
	store_session_query(t->c->ledger, b.data, QUERY_MS, read_cb, t);
	buf_done(&b);
}

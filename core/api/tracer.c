/* Finished operations go out as OTLP/JSON in the order in which they ended. How far that has come stands in the store, so a new
 * controller goes on there. An operation is sent again when its answer got lost: its identifiers are the same, so it is seen
 * once. */
#include "core/api/api.h"
#include "core/api/operations.h"

#include "core/api/message.h"
#include "core/base/clock.h"
#include "core/base/log.h"

#include <curl/curl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define EVERY_MS 2000
#define RETRY_MS 30000
#define QUERY_MS 5000
#define SEND_MS  5000L

struct tracer {
	struct control *c;
	bool is_busy;
	int64_t next_ms;
	uv_work_t work;
	char *body; /* what the worker thread sends */
	json_int_t last_id;
	long status;
	char error[CURL_ERROR_SIZE];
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

static char *encode(const struct control *c, const json_t *operations)
{
	json_t *spans = json_array(), *all;
	const json_t *o;
	char *text;
	size_t i;

	json_array_foreach(operations, i, o) add_operation(c, spans, o);
	all = json_pack("{s:[{s:{s:[o,o]},s:[{s:{s:s},s:o}]}]}", "resourceSpans", "resource", "attributes",
	                attribute("service.name", "mha4rdb"), attribute("mha.cluster", c->config->cluster), "scopeSpans",
	                "scope", "name", "mha4rdb", "spans", spans);
	text = json_dumps(all, JSON_COMPACT);
	json_decref(all);
	return text;
}

/* --- sending, in a worker thread --- */

static size_t forget(char *data, size_t size, size_t count, void *arg)
{
	(void)data;
	(void)arg;
	return size * count;
}

static void send_work(uv_work_t *work)
{
	struct tracer *t = work->data;
	struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/json");
	CURL *curl = curl_easy_init();
	CURLcode code = CURLE_FAILED_INIT;

	t->status = 0;
	t->error[0] = '\0';
	if (curl != NULL) {
		curl_easy_setopt(curl, CURLOPT_URL, t->c->config->api.traces);
		curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
		curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
		curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, SEND_MS);
		curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
		curl_easy_setopt(curl, CURLOPT_POSTFIELDS, t->body);
		curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, forget);
		curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, t->error);
		code = curl_easy_perform(curl);
		curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &t->status);
	}
	if (code != CURLE_OK && t->error[0] == '\0')
		str_copy(t->error, sizeof t->error, curl_easy_strerror(code));
	curl_easy_cleanup(curl);
	curl_slist_free_all(headers);
}

static void sent(uv_work_t *work, int status)
{
	struct tracer *t = work->data;
	char sql[160];

	(void)status;
	free(t->body);
	t->body = NULL;
	t->is_busy = false;
	if (t->status / 100 != 2) {
		log_warn("traces", "could not export to %s (status %ld%s%s); will retry", t->c->config->api.traces, t->status,
		         t->error[0] != '\0' ? ", " : "", t->error);
		t->next_ms = clock_now_ms() + RETRY_MS;
		return;
	}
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
	t->body = encode(t->c, list);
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

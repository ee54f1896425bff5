/* POST /v1/alerts/test: sends a test notification to the sinks, and answers with the result for each. */
#include "core/api/routes/handlers.h"

#include "core/api/request/rows.h"
#include "core/base/clock.h"
#include "core/records/records.h"
#include "core/telemetry/alert_queue.h"
#include "core/telemetry/alert_rows.h"
#include "core/telemetry/alert_sink.h"

#include <stdlib.h>

#define READ_MS 3000

struct test {
	struct http_request *http;
	char name[NAME_SIZE]; /* of the sink; "": all */
	uv_work_t work;
	struct alert_sink *sinks;
	size_t count;
	json_t *alert, *results;
};

static void free_test(struct test *t)
{
	for (size_t i = 0; i < t->count; i++)
		alert_sink_done(&t->sinks[i]);
	free(t->sinks);
	json_decref(t->alert);
	json_decref(t->results);
	free(t);
}

static void add_result(struct test *t, const char *name, const char *error)
{
	json_array_append_new(t->results, json_pack("{s:s,s:b,s:o}", "name", name, "delivered", error[0] == '\0', "error",
	                                            api_text(error)));
}

static void send_work(uv_work_t *work)
{
	struct test *t = work->data;

	for (size_t i = 0; i < t->count; i++) {
		struct err e = ERR_INIT;
		int rc = alert_sink_test(&t->sinks[i], t->alert, &e);

		add_result(t, t->sinks[i].name, rc == ERR_OK ? "" : e.text);
	}
}

static void sent_cb(uv_work_t *work, int)
{
	struct test *t = work->data;

	for (size_t i = 0; i < json_array_size(t->results); i++) {
		const json_t *result = json_array_get(t->results, i);

		if (json_is_true(json_object_get(result, "delivered")))
			alert_queue_retry_now(object_text(result, "name"));
	}
	api_json(t->http, 200, json_pack("{s:s,s:O}", "node", this_node->config->node, "sinks", t->results));
	free_test(t);
}

/* row: [name, target, secret, whether it is held back] */
static void take_sink(struct test *t, const json_t *row)
{
	const char *name = json_string_value(json_array_get(row, 0));
	struct err e = ERR_INIT;

	if (json_integer_value(json_array_get(row, 3)) != 0) {
		add_result(t, name, "it belongs to the cluster that this one was rebuilt from: see `mha-shell cluster status`");
	} else if (alert_sink_init(&t->sinks[t->count], row, &e) != ERR_OK) {
		add_result(t, name, e.text);
		alert_sink_done(&t->sinks[t->count]);
	} else {
		t->count++;
	}
}

static void start(struct test *t, const json_t *rows)
{
	json_int_t now_ms = clock_wall_ms();

	t->sinks = mem_alloc(json_array_size(rows) * sizeof *t->sinks);
	t->results = json_array();
	t->alert =
	        json_pack("{s:I,s:s,s:s,s:s,s:f,s:s,s:I,s:i,s:s,s:o,s:s}", "id", now_ms, "rule", "test", "labels", "",
	                  "severity", "info", "value", 1.0, "state", "firing", "started_ms", now_ms, "ended_ms", 0, "acked_by",
	                  "", "text", api_text("this is a test of the sink"), "cluster", this_node->config->cluster);
	for (size_t i = 0; i < json_array_size(rows); i++)
		take_sink(t, json_array_get(rows, i));
	t->work.data = t;
	uv_queue_work(this_node->loop, &t->work, send_work, sent_cb);
}

static void read_cb(void *arg, const struct store_answer *got)
{
	struct test *t = arg;
	json_auto_t *rows = records_value(got);

	if (json_array_size(rows) > 0) {
		start(t, rows);
		return;
	}
	if (api_has_answer(t->http, got)) {
		if (t->name[0] != '\0')
			api_errorf(t->http, ERR_NOTFOUND, "see `mha-shell alert sinks`", "sink \"%s\" does not exist", t->name);
		else
			api_error(t->http, ERR_NOTFOUND, "there is no sink", "add one with `mha-shell alert sink NAME TARGET`");
	}
	free_test(t);
}

void api_alerts_test(struct http_request *r, const json_t *body)
{
	const char *name = object_text(body, "name");
	struct test *t;

	if (name[0] != '\0' && !str_is_name(name)) {
		api_error(r, ERR_INVAL, "invalid name: " NAME_RULE, NULL);
		return;
	}
	t = mem_alloc(sizeof *t);
	t->http = r;
	STR_COPY(t->name, name);
	records_look(sql_bind("SELECT json_group_array(json_array(name, target, secret, " SINK_IS_HELD
	                      ")) FROM secret_alert_sink WHERE ? IN ('', name)",
	                      name),
	             READ_MS, read_cb, t);
}

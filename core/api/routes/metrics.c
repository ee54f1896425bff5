/* GET /metrics: the store is asked first, but not waited for. */
#include "core/api/routes/handlers.h"

#include "core/base/clock.h"
#include "core/jobs/history.h"
#include "core/records/records.h"
#include "core/telemetry/metrics.h"

#include <stdlib.h>
#include <string.h>

#define PATIENCE_MS 1000
#define READ_MS     5000

struct scrape {
	struct http_request *http; /* NULL: answered */
	json_t *stats, *operations;
	unsigned asked;
	uv_timer_t timer;
	bool is_timer_closed;
};

static void free_scrape(struct scrape *x)
{
	if (x->asked > 0 || !x->is_timer_closed)
		return;
	json_decref(x->stats);
	json_decref(x->operations);
	free(x);
}

static void timer_closed(uv_handle_t *h)
{
	struct scrape *x = h->data;

	x->is_timer_closed = true;
	free_scrape(x);
}

static void answer(struct scrape *x)
{
	const char *format = http_query(x->http, "format");
	struct samples s = {0};
	struct buf b = {0};

	metrics_collect_node(x->stats, &s);
	if (node_is_controller())
		metrics_collect_cluster(x->operations, &s);
	if (format != NULL && strcmp(format, "influx") == 0)
		samples_write_influx(&s, clock_wall_ms(), &b);
	else
		samples_write_prometheus(&s, &b);
	http_reply(x->http, 200, "text/plain; version=0.0.4", b.data);
	x->http = NULL;
	samples_done(&s);
	buf_done(&b);
	uv_close((uv_handle_t *)&x->timer, timer_closed);
}

static void patience_ended(uv_timer_t *t)
{
	answer(t->data);
}

static void came(struct scrape *x)
{
	if (--x->asked == 0 && x->http != NULL)
		answer(x);
	free_scrape(x);
}

static void stats_came(void *arg, const struct store_answer *got)
{
	struct scrape *x = arg;

	x->stats = records_value(got);
	came(x);
}

static void operations_came(void *arg, const struct store_answer *got)
{
	struct scrape *x = arg;

	x->operations = records_value(got);
	came(x);
}

void api_metrics(struct http_request *r)
{
	struct scrape *x = mem_alloc(sizeof *x);

	x->http = r;
	uv_timer_init(this_node->loop, &x->timer);
	x->timer.data = x;
	uv_timer_start(&x->timer, patience_ended, PATIENCE_MS, 0);
	x->asked = node_is_controller() ? 2 : 1;
	records_look("SHOW mha.stats", READ_MS, stats_came, x);
	if (x->asked == 2)
		records_look(history_counts_sql(), READ_MS, operations_came, x);
}

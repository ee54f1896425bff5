/* GET /metrics: the store is asked first, but not waited for. */
#include "core/api/routes/handlers.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "core/jobs/history.h"
#include "core/node/pending.h"
#include "core/records/records.h"
#include "core/telemetry/metrics.h"

#include <stdlib.h>
#include <string.h>

#define PATIENCE_MS 1000
#define READ_MS     5000

struct scrape {
	struct http_request *http;
	struct pending *pending; /* NULL: answered */
	json_t *stats, *operations;
	unsigned asked;
};

static void answer(const struct pending *p, enum pending_outcome)
{
	struct scrape *x = p->arg;
	const char *format = http_query(x->http, "format");
	struct samples s = {0};
	AUTO(buf_done) struct buf b = {};

	metrics_collect_node(x->stats, &s);
	if (node_is_controller())
		metrics_collect_cluster(x->operations, &s);
	if (format != NULL && strcmp(format, "influx") == 0)
		samples_write_influx(&s, clock_wall_ms(), &b);
	else
		samples_write_prometheus(&s, &b);
	http_reply(x->http, 200, "text/plain; version=0.0.4", b.data);
	x->pending = NULL;
	samples_done(&s);
}

static void came(struct scrape *x)
{
	if (--x->asked > 0)
		return;
	if (x->pending != NULL)
		pending_end(x->pending, PENDING_READY);
	json_decref(x->stats);
	json_decref(x->operations);
	free(x);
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
	static const struct pending_kind scrape = {.on_end = answer};
	struct scrape *x = mem_alloc(sizeof *x);

	x->http = r;
	x->pending = pending_begin(&scrape, x, clock_now_ms() + PATIENCE_MS);
	x->asked = node_is_controller() ? 2 : 1;
	records_look("SHOW mha.stats", READ_MS, stats_came, x);
	if (x->asked == 2)
		records_look(history_counts_sql(), READ_MS, operations_came, x);
}

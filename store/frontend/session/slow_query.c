#include "store/frontend/session/slow_query.h"

#include "store/dq/kept_rows.h"
#include "store/frontend/session/offload.h"
#include "store/frontend/session/session.h"
#include "store/shim/budget.h"

#include <stdlib.h>
#include <string.h>

#define RESULT_MAX ((size_t)64 << 20)

/* While it runs, the worker thread owns everything but the job. */
struct slow_query {
	struct offload job;
	bool has_run;
	struct shadow *shadow;
	struct settings settings;
	struct shadow_session facts;
	struct shadow_call call;
	struct dq_value **rows;
	size_t row_count, column_count, bytes;
	int rc;
	struct sqlerr error;
};

static void query_free(struct slow_query *q)
{
	for (size_t i = 0; i < q->row_count; i++)
		free(q->rows[i]);
	free((void *)q->rows);
	free((void *)q->call.sql);
	free((void *)q->call.params);
	free((void *)q->facts.user);
	json_decref((json_t *)q->facts.cursors);
	json_decref((json_t *)q->facts.sessions);
	json_decref(q->facts.facts);
	settings_done(&q->settings);
	shadow_free(q->shadow);
	free(q);
}

/* --- in the worker thread --- */

static int keep_row_cb(void *arg, const struct dq_value *values, size_t count, struct sqlerr *e)
{
	struct slow_query *q = arg;

	q->bytes += kept_values_size(values, count);
	if (q->bytes > RESULT_MAX)
		return sqlerr_set(e, "54000", "the result of a catalog query is larger than 64 MB: select fewer rows");
	if ((q->row_count & (q->row_count - 1)) == 0)
		q->rows = mem_resize(q->rows, (2 * q->row_count + 1) * sizeof(struct dq_value *));
	q->rows[q->row_count++] = kept_values_copy(values, count);
	q->column_count = count;
	return ERR_OK;
}

static void run_cb(void *arg)
{
	struct slow_query *q = arg;

	q->rc = shadow_run(q->shadow, &q->call, keep_row_cb, q, &q->error);
}

/* --- on the loop --- */

static const struct dq_value *get_row_cb(void *arg, uint64_t row)
{
	struct slow_query *q = arg;

	return q->rows[row];
}

static void end_cb(void *arg)
{
	struct slow_query *q = arg;
	struct session *s = q->job.session;
	struct sqlerr error = q->error; /* the end of the operation frees q */

	q->has_run = true;
	if (offload_is_abandoned(&q->job))
		query_free(q);
	else if (q->rc != ERR_OK)
		exec_finish(s, &error);
	else
		playback_start(s, &(struct playback){get_row_cb, q, q->row_count, q->column_count});
}

static const struct offload_kind kind = {.running_max = 16, .run = run_cb, .end = end_cb};

void slow_query_start(struct session *s, const struct shadow_session *facts)
{
	struct slow_query *q = mem_alloc(sizeof(*q));
	struct op *op = &s->op;

	q->shadow = shadow_copy(s->db->shadow);
	if (q->shadow == NULL) {
		free(q);
		exec_finish(s, &(struct sqlerr){.sqlstate = "53200", .text = "out of memory"});
		return;
	}
	settings_copy(&q->settings, facts->settings);
	q->facts = (struct shadow_session){.user = mem_strdup(facts->user),
	                                   .pid = facts->pid,
	                                   .settings = &q->settings,
	                                   .cursors = json_deep_copy(facts->cursors),
	                                   .sessions = json_deep_copy(facts->sessions),
	                                   .facts = json_deep_copy(facts->facts)};
	q->call = (struct shadow_call){.sql = mem_strdup(op->sql),
	                               .len = strlen(op->sql),
	                               .params = kept_values_copy(op->in.params, op->in.param_count),
	                               .param_count = op->in.param_count,
	                               .session = &q->facts,
	                               .budget_ms = BUDGET_WORKER_MS,
	                               .is_abandoned = &q->job.is_abandoned};
	op->slow_query = q;
	offload_start(&q->job, &s->f->slow_queries, &kind, s, q);
}

void slow_query_abandon(struct slow_query *q)
{
	if (q != NULL && q->has_run)
		query_free(q);
	else if (q != NULL)
		offload_abandon(&q->job);
}

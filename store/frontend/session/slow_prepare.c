#include "store/frontend/session/slow_prepare.h"

#include "store/frontend/pg/overrun.h"
#include "store/frontend/session/session.h"

#include <stdlib.h>
#include <string.h>

/* While it runs, the worker thread owns the members from `load` on. */
struct slow_prepare {
	struct offload offload;
	struct slow_prepares *all;
	void (*cb)(struct session *s);
	bool is_done;
	const char *database;
	uint64_t schema; /* shadow_identity() */

	struct shadow_load *load;
	struct shadow *shadow; /* that of its lane; nullptr: it has not run */
	struct statement_context cx;
	struct buf sql, param_oids;
	int rc;
	struct statement st;
	struct sqlerr error;
};

void slow_prepares_done(struct slow_prepares *all)
{
	for (size_t i = 0; i < SLOW_PREPARE_RUNNING_MAX; i++)
		shadow_free(all->shadows[i]);
}

static void job_free(struct slow_prepare *job)
{
	shadow_load_free(job->load);
	statement_done(&job->st);
	buf_done(&job->sql);
	buf_done(&job->param_oids);
	free(job);
}

/* --- in the worker thread --- */

static void update_shadow(struct slow_prepare *job)
{
	job->shadow = job->all->shadows[job->offload.lane];
	if (job->shadow != nullptr && shadow_database(job->shadow) != job->database) {
		shadow_free(job->shadow);
		job->shadow = nullptr;
	}
	if (job->shadow == nullptr)
		job->shadow = shadow_new(job->database);
	if (shadow_identity(job->shadow) != job->schema && shadow_load_finish(job->load, job->shadow))
		job->load = nullptr;
}

static void run_cb(void *arg)
{
	struct slow_prepare *job = arg;
	struct budget budget = {.cpu_ms = BUDGET_WORKER_MS,
	                        .should_stop = offload_is_abandoned,
	                        .arg = &job->offload,
	                        .is_soft = true};

	update_shadow(job);
	budget_begin(&budget);
	job->rc = statement_read_in(job->shadow, &job->cx, job->sql.data, job->sql.len, &job->st, &job->error);
	job->rc = overrun_end(&budget, "preparing the statement", job->rc, &job->error);
}

/* --- on the loop --- */

static void end_cb(void *arg)
{
	struct slow_prepare *job = arg;
	struct session *s = job->offload.session;

	if (job->shadow != nullptr) {
		shadow_take_catalog(s->db->shadow, job->shadow);
		job->all->shadows[job->offload.lane] = job->shadow;
	}
	job->is_done = true;
	if (offload_is_abandoned(&job->offload))
		job_free(job);
	else
		job->cb(s);
}

static const struct offload_kind kind = {.running_max = SLOW_PREPARE_RUNNING_MAX, .run = run_cb, .end = end_cb};

struct slow_prepare *slow_prepare_start(struct session *s, const struct shadow *sh, const struct statement_context *cx,
                                        const char *sql, size_t len, void (*cb)(struct session *s))
{
	struct slow_prepare *job = mem_alloc(sizeof(*job));

	job->all = &s->f->slow_prepares;
	job->cb = cb;
	job->database = shadow_database(sh);
	job->schema = shadow_identity(sh);
	job->load = shadow_load_copy(sh);
	buf_add(&job->sql, sql, statement_size(sql, len));
	buf_add(&job->param_oids, cx->param_oids, cx->param_count * sizeof(*cx->param_oids));
	job->cx = *cx;
	job->cx.param_oids = (const void *)job->param_oids.data;
	offload_start(&job->offload, &job->all->queue, &kind, s, job);
	return job;
}

void slow_prepare_free(struct slow_prepare *job)
{
	if (job == nullptr)
		return;
	if (job->is_done)
		job_free(job);
	else
		offload_abandon(&job->offload);
}

bool slow_prepare_is_done(const struct slow_prepare *job)
{
	return job->is_done;
}

bool slow_prepare_fits(const struct slow_prepare *job, const struct shadow *sh)
{
	return job->schema == shadow_identity(sh);
}

int slow_prepare_take(struct slow_prepare *job, const struct shadow *sh, struct statement *ret, struct sqlerr *e)
{
	if (job->rc != ERR_OK) {
		*e = job->error;
		return ERR_SQL;
	}
	*ret = job->st;
	job->st = (struct statement){};
	ret->info.epoch = slow_prepare_fits(job, sh) ? shadow_epoch(sh) : 0;
	return ERR_OK;
}

#include "store/frontend/session/slow_load.h"

#include "store/frontend/session/session.h"
#include "store/shim/budget.h"

#include <stdlib.h>

struct slow_load {
	struct offload offload;
	struct slow_loads *all;
	struct shadow *shadow, **spare;
	const char *database;
	struct shadow_load *load; /* nullptr: the spare has it */
	void (*cb)(struct session *s);
	uint64_t swap_count; /* when it was queued */
	bool may_skip;
};

void slow_loads_done(struct slow_loads *all)
{
	for (size_t i = 0; i < FRONTEND_DATABASES; i++)
		shadow_free(all->spares[i]);
}

/* The controller's own statements have no budget, and never wait for a worker thread. */
static bool load_on_loop(const struct session *s, struct shadow_load *l, struct shadow *sh)
{
	struct budget budget = {.cpu_ms = BUDGET_TRY_MS, .is_soft = true, .is_exempt = s->is_control && s->db->is_system};
	bool is_done;

	budget_begin(&budget);
	is_done = shadow_load_finish(l, sh);
	(void)budget_end(&budget);
	return is_done;
}

/* Many sessions load a new schema at once. Those behind the first find it loaded, and need not do that again.
 *
 * There is no budget, because the database is of no use without its schema. An abandoned job spares the next one the work. */
static void run_cb(void *arg)
{
	struct slow_load *job = arg;

	if (job->may_skip && job->swap_count != job->all->swap_count)
		return;
	if (*job->spare == nullptr)
		*job->spare = shadow_new(job->database);
	if (shadow_load_finish(job->load, *job->spare))
		job->load = nullptr;
}

static void end_cb(void *arg);

/* One at a time: so a job has the spares and swap_count to itself. */
static const struct offload_kind kind = {.running_max = 1, .run = run_cb, .end = end_cb};

static void end_cb(void *arg)
{
	struct slow_load *job = arg;
	struct session *s = job->offload.session;
	void (*cb)(struct session *) = job->cb;

	if (offload_is_abandoned(&job->offload)) {
		shadow_load_free(job->load);
		free(job);
		return;
	}
	if (job->load == nullptr) {
		shadow_swap(job->shadow, *job->spare);
		job->all->swap_count++;
	} else if (!load_on_loop(s, job->load, job->shadow)) {
		job->may_skip = false;
		offload_start(&job->offload, &job->all->queue, &kind, s, job);
		return;
	}
	free(job);
	cb(s);
}

bool slow_load_try(struct session *s, struct shadow_load *l, struct shadow *sh, void (*cb)(struct session *s),
                   struct slow_load **ret_job)
{
	struct slow_loads *all = &s->f->slow_loads;
	struct slow_load *job;

	if (load_on_loop(s, l, sh))
		return true;
	job = mem_alloc(sizeof(*job));
	*job = (struct slow_load){.all = all,
	                          .shadow = sh,
	                          .spare = &all->spares[s->db - s->f->works.databases],
	                          .database = shadow_database(sh),
	                          .load = shadow_load_complete(l, sh),
	                          .cb = cb,
	                          .swap_count = all->swap_count,
	                          .may_skip = true};
	offload_start(&job->offload, &all->queue, &kind, s, job);
	*ret_job = job;
	return false;
}

void slow_load_abandon(struct slow_load *job)
{
	if (job != nullptr)
		offload_abandon(&job->offload);
}

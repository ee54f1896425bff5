#include "store/frontend/session/convert.h"

#include "store/frontend/pg/overrun.h"
#include "store/frontend/session/offload.h"
#include "store/frontend/session/session.h"

#include <pthread.h>
#include <stdlib.h>

#define LOOP_BYTES ((size_t)256 << 10)
#define ACTIVITY   "converting the values"

struct conversion {
	struct offload job;
	int (*work)(struct session *s, struct sqlerr *e);
	void (*done)(struct session *s, const struct sqlerr *e);
	pthread_mutex_t lock; /* held while the worker thread uses the session's data */
	int rc;
	struct sqlerr error;
};

static void run_cb(void *arg)
{
	struct conversion *c = arg;
	struct budget budget = {.cpu_ms = BUDGET_WORKER_MS, .should_stop = offload_is_abandoned, .arg = &c->job};

	budget_begin(&budget);
	pthread_mutex_lock(&c->lock);
	if (!offload_is_abandoned(&c->job))
		c->rc = c->work(c->job.session, &c->error);
	pthread_mutex_unlock(&c->lock);
	c->rc = overrun_end(&budget, ACTIVITY, c->rc, &c->error);
}

static void end_cb(void *arg)
{
	struct conversion *c = arg;
	struct session *s = c->job.session;

	if (!offload_is_abandoned(&c->job)) {
		s->conversion = nullptr;
		c->done(s, c->rc == ERR_OK ? nullptr : &c->error);
	}
	pthread_mutex_destroy(&c->lock);
	free(c);
}

static const struct offload_kind kind = {.running_max = 8, .run = run_cb, .end = end_cb};

void convert_start(struct session *s, size_t bytes, int (*work)(struct session *s, struct sqlerr *e),
                   void (*done)(struct session *s, const struct sqlerr *e))
{
	struct conversion *c;

	if (bytes <= LOOP_BYTES || s->is_control) {
		struct budget budget = {.cpu_ms = BUDGET_LOOP_MS, .is_exempt = s->is_control};
		struct sqlerr e = SQLERR_INIT;
		int rc;

		budget_begin(&budget);
		rc = work(s, &e);
		rc = overrun_end(&budget, ACTIVITY, rc, &e);
		done(s, rc == ERR_OK ? nullptr : &e);
		return;
	}
	c = s->conversion = mem_alloc(sizeof(*c));
	c->work = work;
	c->done = done;
	pthread_mutex_init(&c->lock, nullptr);
	offload_start(&c->job, &s->f->conversions, &kind, s, c);
}

void convert_drop(struct session *s)
{
	struct conversion *c = s->conversion;

	s->conversion = nullptr;
	if (c == nullptr || !offload_abandon(&c->job))
		return;
	pthread_mutex_lock(&c->lock);
	pthread_mutex_unlock(&c->lock);
}

bool convert_cancel(struct session *s)
{
	void (*done)(struct session *s, const struct sqlerr *e);
	struct sqlerr e = SQLERR_INIT;

	if (s->conversion == nullptr)
		return false;
	done = s->conversion->done;
	convert_drop(s);
	sqlerr_set(&e, "57014", LIMIT_CANCEL_USER);
	done(s, &e);
	return true;
}

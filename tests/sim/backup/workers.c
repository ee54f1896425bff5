#include "tests/sim/backup/workers.h"

#include "drivers/backup/dispatch.h"
#include "drivers/backup/operation.h"
#include "tests/sim/backup/database.h"
#include "tests/sim/backup/judge.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <ucontext.h>

#define PROCESSES   128
#define STACK_BYTES (256 << 10)
#define SILENCE     (TASK_SILENCE_MS * MS)
#define HANG        (30 * SECOND)

struct process {
	struct worker worker; /* first */
	ucontext_t context;
	bool is_running;
	int64_t task;                    /* 0: it has been ended */
	uint64_t control_run, guard_run; /* it ends with either process */
	int64_t heard_us;                /* from a controller */
	const char *locks[2];            /* the names of its operation, and of another one that it keeps from running */
	struct backup_order *order;
	struct backup_answer *answer;
	int64_t activity;
};

struct task {
	uint64_t control_run;
	node_set started;
	int64_t heard_us[SIM_NODES], activity[SIM_NODES];
};

struct worker *worker;

static struct {
	struct process all[PROCESSES];
	struct process *lanes[SIM_NODES][SIM_GROUPS][LANE_COUNT];
	ucontext_t main;
} workers;

static char stacks[PROCESSES][STACK_BYTES];

/* --- processes --- */

static bool has_ended(const struct process *p)
{
	const struct world *w = p->worker.w;
	const struct host *h = &w->hosts[p->worker.node];
	const struct proc *guard = &h->guards[p->worker.group].proc;

	return p->task == 0 || !h->is_up || !h->control.is_up || h->control.run != p->control_run || !guard->is_up ||
	       guard->run != p->guard_run || w->q.now_us - p->heard_us > SILENCE;
}

static void resume(struct process *p)
{
	worker = &p->worker;
	swapcontext(&workers.main, &p->context);
	worker = NULL;
}

static void on_wake(void *world, const struct sim_event *e)
{
	struct world *w = world;
	struct process *p = e->p;

	if (!put_back(w, e, w->hosts[p->worker.node].frozen_until))
		resume(p);
}

static int pause_for(int64_t length_us, struct err *e)
{
	struct process *p = (struct process *)worker;

	if (!has_ended(p)) {
		sim_post(&worker->w->q, worker->w->q.now_us + length_us, (struct sim_event){.fn = on_wake, .p = p});
		swapcontext(&p->context, &workers.main);
	}
	return operation_check(e);
}

int worker_wait(int64_t max_us, struct err *e)
{
	struct world *w = worker->w;
	int64_t left_us;

	if (worker->is_judge)
		return ERR_OK;
	((struct process *)worker)->activity++;
	left_us = !w->is_calm && rng_one_in(&w->rng, 2000) ? HANG : rng_long_tail(&w->rng, max_us / 30, max_us);
	for (; left_us > SECOND; left_us -= SECOND)
		if (pause_for(SECOND, e) != ERR_OK)
			return ERR_REFUSED;
	return pause_for(left_us, e);
}

struct server *worker_server(void)
{
	return &worker->w->hosts[worker->node].servers[worker->group];
}

static struct backup_answer *run_order(const struct backup_order *order)
{
	static const struct driver driver = {.backup = &database_steps};
	struct group_record *rec = &worker->w->store.rec[worker->group];
	struct config_instance instance = {.engine = rec->engine, .data_dir = rec->name};
	struct driver_ctx ctx = {.driver = &driver, .inst = &instance, .obj = rec->name};

	return dispatch_order(&ctx, order);
}

struct backup_answer *workers_run_now(struct worker *judge, const struct backup_order *order)
{
	struct worker *caller = worker;
	struct backup_answer *answer;

	assert(judge->is_judge);
	worker = judge;
	answer = run_order(order);
	worker = caller;
	return answer;
}

static void serve(void)
{
	struct process *p = (struct process *)worker;

	p->answer = run_order(p->order);
	p->activity++;
	if (!has_ended(p))
		judge_answer(p->order, p->answer);
	p->is_running = false;
}

static void clear(struct process *p)
{
	backup_order_set(&p->order, NULL);
	backup_answer_set(&p->answer, NULL);
	*p = (struct process){0};
}

static struct process *spawn(struct world *w, int node, const struct repo_run *r)
{
	struct process *p = workers.all;

	for (; p->is_running || p->task != 0; p++)
		assert(p + 1 < workers.all + PROCESSES);
	clear(p);
	p->worker = (struct worker){w, node, group_index(r->group), ++w->last_run, .begun_us = w->q.now_us};
	p->is_running = true;
	p->task = r->id;
	p->control_run = w->hosts[node].control.run;
	p->guard_run = w->hosts[node].guards[p->worker.group].proc.run;
	p->heard_us = w->q.now_us;
	backup_order_set(&p->order, r->order);
	sim_post(&w->q, w->q.now_us + MS, (struct sim_event){.fn = on_wake, .p = p});
	return p;
}

static __attribute__((noinline)) void prepare_stack(struct process *p)
{
	getcontext(&p->context);
	p->context.uc_stack = (stack_t){.ss_sp = stacks[p - workers.all], .ss_size = STACK_BYTES};
	p->context.uc_link = &workers.main;
	makecontext(&p->context, serve, 0);
}

/* An ended worker waits for nothing, so it frees its memory at once. */
void workers_done(void)
{
	for (struct process *p = workers.all; p < workers.all + PROCESSES; p++) {
		p->task = 0;
		if (p->is_running)
			resume(p);
		assert(!p->is_running);
		clear(p);
	}
	memset((void *)workers.lanes, 0, sizeof workers.lanes);
}

/* --- drivers/backup/operation.h --- */

int operation_check(struct err *e)
{
	if (!worker->is_judge && has_ended((struct process *)worker))
		return err_set(e, ERR_REFUSED, "cancelled");
	return ERR_OK;
}

static bool is_locked(const char *name)
{
	for (const struct process *p = workers.all; p < workers.all + PROCESSES && p->order != NULL; p++)
		for (int i = 0; i < 2 && p->worker.node == worker->node && p->worker.group == worker->group; i++)
			if (p->locks[i] != NULL && strcmp(p->locks[i], name) == 0)
				return true;
	return false;
}

int operation_lock(const struct driver_ctx *, const char *name, bool may_wait, int *ret_fd, struct err *e)
{
	struct process *p = (struct process *)worker;

	if (worker->is_judge) {
		*ret_fd = 0;
		return ERR_OK;
	}
	if (!may_wait && is_locked(name))
		return ERR_REFUSED;
	while (is_locked(name))
		if (pause_for(100 * MS, e) != ERR_OK)
			return ERR_REFUSED;
	*ret_fd = p->locks[0] != NULL;
	p->locks[*ret_fd] = name;
	return ERR_OK;
}

bool operation_is_running(const struct operation *, const char *name)
{
	return !worker->is_judge && is_locked(name);
}

void operation_unlock(int fd)
{
	if (!worker->is_judge && fd >= 0)
		((struct process *)worker)->locks[fd] = NULL;
}

int operation_run(struct operation *op, const char *name, operation_fn *fn, struct err *e)
{
	int lock, rc = operation_lock(op->ctx, name, true, &lock, e);

	if (rc != ERR_OK)
		return rc;
	STR_COPY(op->bases.program, "base"); /* tells the two repositories apart */
	rc = operation_check(e);
	if (rc == ERR_OK)
		rc = fn(op, e);
	manifests_done(&op->manifests);
	operation_unlock(lock);
	return rc;
}

/* --- tasks --- */

static bool is_connected(const struct repo_run *r, int node)
{
	const struct world *w = r->context->owner;
	const struct host *h = &w->hosts[node];
	int self = r->context->self;

	if (!w->hosts[self].control.is_up || w->hosts[self].control.run != ((const struct task *)r->task)->control_run)
		return false;
	if (!h->is_up || !h->control.is_up || h->control.frozen_until > w->q.now_us)
		return false;
	return !net_is_cut(w, self, node) && !net_is_cut(w, node, self) && (w->unlinked[self] & node_bit(node)) == 0;
}

static void vacate(struct process **lane)
{
	if (*lane != NULL)
		(*lane)->task = 0;
	*lane = NULL;
}

void workers_start_task(struct repo_run *r)
{
	struct world *w = r->context->owner;
	struct task *t = mem_alloc(sizeof *t);

	t->control_run = w->hosts[r->context->self].control.run;
	for (int node = 0; node < SIM_NODES; node++)
		t->heard_us[node] = w->q.now_us;
	if (r->is_adopted)
		t->started = r->nodes;
	else
		r->id = (int64_t)++w->last_run;
	w->counts[COUNT_ADOPTIONS] += r->is_adopted;
	r->task = t;
}

static void poll_node(struct world *w, struct repo_run *r, int node)
{
	struct process **lane, *p;
	struct task *t = r->task;

	assert(node >= 0);
	lane = &workers.lanes[node][group_index(r->group)][r->lane];
	if ((t->started & node_bit(node)) == 0) {
		vacate(lane);
		*lane = spawn(w, node, r);
		prepare_stack(*lane);
		t->started |= node_bit(node);
	}
	p = *lane;
	if (p == NULL || p->task != r->id || has_ended(p)) {
		r->lost |= node_bit(node);
		return;
	}
	p->heard_us = t->heard_us[node] = w->q.now_us;
	if (t->activity[node] == p->activity)
		return;
	t->activity[node] = p->activity;
	r->progress_ms = r->context->time.now_ms;
	r->last_node = node;
	if (p->answer != NULL)
		backup_answer_set(&r->answers[node], p->answer);
	else if (r->answers[node] == NULL)
		backup_answer_set(&r->answers[node], &(struct backup_answer){.has_activity = true});
}

void workers_poll_task(struct repo_run *r)
{
	struct world *w = r->context->owner;
	const struct task *t = r->task;

	for (int node = 0; node < w->node_count; node++) {
		if ((r->nodes & ~r->lost & node_bit(node)) == 0)
			continue;
		if (is_connected(r, node))
			poll_node(w, r, node);
		else if (w->q.now_us - t->heard_us[node] > SILENCE)
			r->lost |= node_bit(node);
	}
}

void workers_end_task(struct repo_run *r)
{
	for (int node = 0; node < SIM_NODES && !r->is_detached; node++) {
		struct process **lane = &workers.lanes[node][group_index(r->group)][r->lane];

		if (*lane != NULL && (*lane)->task == r->id && is_connected(r, node))
			vacate(lane);
	}
	free(r->task);
}

#include "core/backup/repo_tasks.h"

#include "core/base/str.h"
#include "core/jobs/tasks.h"

#include <stdlib.h>
#include <string.h>

struct repo_task {
	struct task *task;
	node_set sent;
	json_t *read[MAX_NODES]; /* the reports that the run's answers were read from */
};

static const char *deferred;

void repo_tasks_defer(const char *address)
{
	backup_text_set(&deferred, address);
}

static bool is_deferred(const struct repo_run *r)
{
	if (deferred == NULL || r->lane == LANE_BACKUP_KEYS || r->lane == LANE_BACKUP_HOLD)
		return false;
	return strcmp(r->order->repo->address, deferred) == 0;
}

/* No job waits for it, so it is not worth a wakeup. */
static bool is_routine(const struct repo_run *r)
{
	if (r->order->op == BACKUP_OP_LOGS)
		return !r->order->is_requested;
	return r->order->op == BACKUP_OP_HOLD || r->order->op == BACKUP_OP_ACCESS;
}

void repo_tasks_start(struct repo_run *r)
{
	struct repo_task *t = mem_alloc(sizeof *t);

	if (r->is_adopted) {
		t->task = tasks_adopt(r->group, r->lane, __builtin_ctz(r->nodes), r->id);
		t->sent = r->nodes;
	} else {
		t->task = tasks_start(r->group, r->lane, r->nodes);
	}
	t->task->is_awaited = !is_routine(r);
	r->task = t;
	r->id = t->task->id;
}

void repo_tasks_poll(struct repo_run *r)
{
	struct repo_task *t = r->task;

	for (int node = 0; node < MAX_NODES; node++) {
		json_t *report = t->task->reports[node];

		if ((t->task->started & ~t->sent & node_bit(node)) != 0 && !is_deferred(r)) {
			t->sent |= node_bit(node);
			tasks_send(t->task, node, backup_order_json(r->order));
		}
		if (report == t->read[node])
			continue;
		json_decref(t->read[node]);
		t->read[node] = json_incref(report);
		backup_answer_set(&r->answers[node], NULL);
		r->answers[node] = backup_answer_read(report);
		if (report == t->task->report)
			r->last_node = node;
	}
	r->lost = t->task->lost;
	r->progress_ms = t->task->progress_ms;
}

void repo_tasks_end(struct repo_run *r)
{
	struct repo_task *t = r->task;

	if (r->is_detached)
		tasks_detach(t->task);
	tasks_end(t->task);
	for (int node = 0; node < MAX_NODES; node++)
		json_decref(t->read[node]);
	free(t);
}

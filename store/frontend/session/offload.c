#include "store/frontend/session/offload.h"

#include "store/frontend/session/session.h"
#include "store/shim/workers.h"

#include <utlist.h>

static void start_waiting(struct offload_queue *queue);

static void run_cb(uv_work_t *work)
{
	struct offload *job = work->data;

	job->kind->run(job->arg);
}

static void ran_cb(uv_work_t *work, int)
{
	struct offload *job = work->data;
	struct offload_queue *queue = job->queue;
	struct session *s = job->session;
	unsigned lane = job->lane;

	job->kind->end(job->arg);
	queue->busy_lanes &= ~(1U << lane);
	start_waiting(queue);
	session_unref(s); /* last: the front end, and its queues, can end with the session */
}

static void start_waiting(struct offload_queue *queue)
{
	while (queue->waiting != nullptr) {
		struct offload *job = queue->waiting;
		unsigned lane = (unsigned)__builtin_ctz(~queue->busy_lanes);

		if (lane >= job->kind->running_max)
			return;
		DL_DELETE(queue->waiting, job);
		queue->busy_lanes |= 1U << lane;
		job->lane = lane;
		job->is_running = true;
		job->session->refs++;
		(void)workers_queue(job->session->f->loop, &job->work, run_cb, ran_cb); /* fails only without a callback */
	}
}

void offload_start(struct offload *job, struct offload_queue *queue, const struct offload_kind *kind, struct session *s,
                   void *arg)
{
	*job = (struct offload){.session = s, .queue = queue, .kind = kind, .arg = arg, .work.data = job};
	DL_APPEND(queue->waiting, job);
	start_waiting(queue);
}

bool offload_abandon(struct offload *job)
{
	atomic_store(&job->is_abandoned, true);
	if (job->is_running)
		return true;
	DL_DELETE(job->queue->waiting, job);
	job->kind->end(job->arg);
	return false;
}

bool offload_is_abandoned(void *job)
{
	return atomic_load(&((struct offload *)job)->is_abandoned);
}

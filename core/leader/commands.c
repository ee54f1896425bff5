#include "core/leader/commands.h"

#include "core/base/clock.h"
#include "core/leader/leadership.h"

#define WAITING_MAX 64

static struct waiting {
	uint64_t id; /* 0: free */
	command_cb cb;
	void *arg;
	int64_t since_ms;
} waiting[WAITING_MAX];

bool commands_give(struct event *e, command_cb cb, void *arg)
{
	static uint64_t last_id;

	for (size_t i = 0; i < WAITING_MAX; i++) {
		if (waiting[i].id != 0)
			continue;
		waiting[i] = (struct waiting){++last_id, cb, arg, clock_now_ms()};
		e->u.command.request_id = last_id;
		leader_step(e);
		return true;
	}
	return false;
}

static void finish(struct waiting *w, const struct action *reply, const char *lost)
{
	w->id = 0;
	w->cb(w->arg, reply, lost, clock_now_ms() - w->since_ms);
}

void commands_reply(const struct action *a)
{
	for (size_t i = 0; i < WAITING_MAX; i++)
		if (waiting[i].id != 0 && waiting[i].id == a->request_id)
			finish(&waiting[i], a, NULL);
}

void commands_fail(const char *why)
{
	for (size_t i = 0; i < WAITING_MAX; i++)
		if (waiting[i].id != 0)
			finish(&waiting[i], NULL, why);
}

#include "core/leader/commands.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "core/leader/leadership.h"
#include "core/node/pending.h"

#define WAITING_MAX 64

struct waiting {
	command_cb cb;
	void *arg;
	int64_t since_ms;
};

/* Only finish() ends them: it has the reply or the reason. */
static const struct pending_kind commands = {};

bool commands_give(struct event *e, command_cb cb, void *arg)
{
	if (pending_count(&commands) == WAITING_MAX)
		return false;

	struct waiting *w = mem_alloc(sizeof *w);

	*w = (struct waiting){cb, arg, clock_now_ms()};
	e->u.command.request_id = pending_begin(&commands, w, PENDING_FOREVER)->id;
	leader_step(e);
	return true;
}

static void finish(struct pending *p, const struct action *reply, const char *lost)
{
	AUTO(free_local) struct waiting *w = pending_cancel(p);

	w->cb(w->arg, reply, lost, clock_now_ms() - w->since_ms);
}

void commands_reply(const struct action *a)
{
	struct pending *p;

	PENDING_FOREACH(p, &commands)
		if (p->id == a->request_id)
			finish(p, a, NULL);
}

void commands_fail(const char *why)
{
	struct pending *p;

	PENDING_FOREACH(p, &commands)
		finish(p, NULL, why);
}

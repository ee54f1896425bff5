/* Postpones the deadlines of an operation while the server's recovery, checkpoint or shutdown advances (ADR 0067). */
#include "core/base/clock.h"
#include "drivers/dbd/guard.h"

#include <sys/param.h>

#define MS CLOCK_NS_PER_MS

enum work_watch guard_progress_watch(const struct guard *g)
{
	if (g->server.pid == 0 || g->server.is_fenced || g->is_exiting)
		return WATCH_NOTHING;
	if (g->verb.type == DBD_STOP)
		return g->verb.flush_ms > 0 ? WATCH_FLUSH : WATCH_NOTHING;
	if (g->report.is_starved) /* it reads the end of its log again and again */
		return WATCH_NOTHING;
	if (g->server.phase == DBD_PROC_STARTING || (g->verb.type == DBD_PROMOTE && g->report.backlog > 0))
		return WATCH_REPLAY;
	if (g->verb.type == DBD_CHECKPOINT || g->verb.type == DBD_RESTART)
		return WATCH_FLUSH;
	return WATCH_NOTHING;
}

/* Promise 1: a stop that has become immediate, as it does when the lease expires, keeps its deadlines. */
static void postpone_stop(struct guard *g, int64_t until_ns)
{
	struct server *s = &g->server;

	if (s->immediate_at_ns == GUARD_NEVER)
		return;
	s->kill_at_ns += until_ns - s->immediate_at_ns;
	g->verb.until_ns += until_ns - s->immediate_at_ns;
	s->immediate_at_ns = until_ns;
}

void guard_progress_note(struct guard *g, enum work_watch advanced)
{
	const struct driver_verb *v = driver_verb_of(g->driver, g->verb.type);

	if (advanced == WATCH_NOTHING || advanced != guard_progress_watch(g))
		return;
	g->progress_ns = clock_now_ns();
	if (g->verb.type == DBD_STOP)
		postpone_stop(g, g->progress_ns + g->verb.flush_ms * MS);
	else if (v != NULL)
		g->worker.until_ns = MAX(g->worker.until_ns, g->progress_ns + v->limit_ms * MS);
}

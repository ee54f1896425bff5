/* Hooks that the guard has to time: it sends them to a worker of their own, which it kills when they take too long, and never
 * waits for them with a lease at stake. */
#include "drivers/dbd/guard.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "drivers/dbd/hook.h"

#include <stdio.h>

#define MS       CLOCK_NS_PER_MS
#define SLACK_MS 500 /* the worker ends a hook at its limit; if it cannot, the guard ends the worker */

static bool has_hook(const struct guard *g, enum hook_kind k)
{
	return hook_config(g->cfg, k)->command != NULL;
}

bool hook_is_wanted(const struct guard *g)
{
	return has_hook(g, HOOK_BEFORE_STOP) || has_hook(g, HOOK_ON_ROLE_CHANGE);
}

static bool ask(struct guard *g, enum hook_kind k, enum dbd_role role, enum dbd_role old)
{
	struct work_msg m = {.type = WORK_HOOK, .hook = {k, role, old}};

	g->hook = (struct hook_state){.kind = k, .told_role = g->hook.told_role, .since_ns = clock_now_ns()};
	return helper_ask(g, &g->hooker, &m, (int)hook_config(g->cfg, k)->limit_s * 1000 + SLACK_MS);
}

bool hook_before_stop(struct guard *g)
{
	if (!has_hook(g, HOOK_BEFORE_STOP) || !server_is_primary(g) || g->server.is_fenced)
		return false;
	if (g->hooker.seq != 0)
		helper_kill(g, &g->hooker, "stopping the primary");
	if (!helper_is_up(&g->hooker))
		helper_start(g, &g->hooker);
	return ask(g, HOOK_BEFORE_STOP, DBD_ROLE_PRIMARY, DBD_ROLE_PRIMARY);
}

void hook_ended(struct guard *g, int rc, const char *text)
{
	const char *name = hook_name(g->hook.kind);
	char note[256];

	snprintf(note, sizeof note, "hook %s %s after %d ms%s%.180s", name, rc == ERR_OK ? "succeeded" : "failed",
	         (int)((clock_now_ns() - g->hook.since_ns) / MS), text[0] != '\0' ? ": " : "", text);
	if (rc == ERR_OK)
		log_info(g->obj, "%s", note);
	else
		log_warn(g->obj, "%s", note);
	failures_set(&g->failures, FAILURE_HOOK, rc == ERR_OK ? "" : note, clock_now_ms());
	g->failures.of[FAILURE_HOOK].is_announced = true; /* a hook is not retried, so each run is an event */
	control_note(g, rc, note);
	if (g->hook.kind == HOOK_BEFORE_STOP && g->verb.type == DBD_STOP && g->verb.is_waiting_hook)
		control_stop_server(g, true);
}

/* A server that has only stopped has no other role yet. */
void hook_tick(struct guard *g)
{
	enum dbd_role role = g->report.role, old = g->hook.told_role;

	if (!has_hook(g, HOOK_ON_ROLE_CHANGE) || g->server.pid == 0 || role == DBD_ROLE_UNKNOWN || role == old ||
	    !helper_is_up(&g->hooker) || g->hooker.seq != 0 || g->is_exiting)
		return;
	g->hook.told_role = role;
	ask(g, HOOK_ON_ROLE_CHANGE, role, old);
}

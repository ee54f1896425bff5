/* Hooks that the guard has to time: it sends them to a worker of their own, which it kills when they take too long, and never
 * waits for them with a lease at stake. */
#include "drivers/dbd/guard.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "drivers/dbd/hook.h"

#include <stdio.h>
#include <sys/param.h>

#define MS       CLOCK_NS_PER_MS
#define SLACK_MS 500  /* the worker ends a hook at its limit; if it cannot, the guard ends the worker */
#define EXIT_MS  5000 /* for a hook while the guard exits: mhad kills it after ten seconds */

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

	g->hook.call = m.hook;
	g->hook.since_ns = clock_now_ns();
	return helper_ask(g, &g->hooker, &m, (int)hook_config(g->cfg, k)->limit_s * 1000 + SLACK_MS);
}

/* The worker is idle afterwards, unless it cannot be started. An interrupted report of a loss is repeated. */
static void free_worker(struct guard *g, const char *why)
{
	uint32_t role = g->lease.map->hook_role;
	bool is_lost = g->hook.is_lost;

	if (g->hooker.seq != 0)
		helper_kill(g, &g->hooker, why);
	g->lease.map->hook_role = role;
	g->hook.is_lost = is_lost;
	if (!helper_is_up(&g->hooker))
		helper_start(g, &g->hooker);
}

static bool is_telling_loss(const struct guard *g)
{
	return g->hook.call.kind == HOOK_ON_ROLE_CHANGE && g->hook.call.role == DBD_ROLE_UNKNOWN;
}

bool hook_before_stop(struct guard *g)
{
	if (!has_hook(g, HOOK_BEFORE_STOP) || !server_is_primary(g) || g->server.is_fenced)
		return false;
	free_worker(g, "stopping the primary");
	return ask(g, HOOK_BEFORE_STOP, DBD_ROLE_PRIMARY, DBD_ROLE_PRIMARY);
}

void hook_ended(struct guard *g, int rc, const char *text)
{
	const char *name = hook_name(g->hook.call.kind);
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
	if (is_telling_loss(g)) {
		g->lease.map->hook_role = DBD_ROLE_UNKNOWN;
		g->hook.is_lost = false;
	}
	if (g->hook.call.kind == HOOK_BEFORE_STOP && g->verb.type == DBD_STOP && g->verb.is_waiting_hook)
		control_stop_server(g, true);
}

/* --- on_role_change --- */

static bool has_no_role(const struct guard *g)
{
	return g->server.pid == 0 || g->server.phase == DBD_PROC_STOPPING || suspend_is_active(g) || g->is_exiting;
}

/* A loss is remembered until it has been told, even if the role is back by then. */
static void note_loss(struct guard *g)
{
	bool is_replaced = g->hook.told_pid != 0 && g->hook.told_pid != g->server.pid;

	if (g->lease.map->hook_role != DBD_ROLE_UNKNOWN && (has_no_role(g) || is_replaced))
		g->hook.is_lost = true;
}

/* What runs for a primary must stop before a successor's starts, so that loss waits for no earlier hook. */
static void tell_loss(struct guard *g)
{
	enum dbd_role old = (enum dbd_role)g->lease.map->hook_role;
	bool is_urgent = old == DBD_ROLE_PRIMARY || g->is_exiting;

	if (g->hooker.seq != 0 && (is_telling_loss(g) || !is_urgent))
		return;
	if (g->hooker.seq != 0 || g->is_exiting)
		free_worker(g, "the server has lost its role");
	if (!helper_is_up(&g->hooker))
		return;
	g->hook.told_role = DBD_ROLE_UNKNOWN;
	g->hook.told_pid = 0;
	ask(g, HOOK_ON_ROLE_CHANGE, DBD_ROLE_UNKNOWN, old);
}

static void tell_role(struct guard *g)
{
	enum dbd_role role = g->report.role, old = g->hook.told_role;

	if (has_no_role(g) || role == DBD_ROLE_UNKNOWN || role == old || !helper_is_up(&g->hooker) || g->hooker.seq != 0)
		return;
	g->hook.told_role = role;
	g->hook.told_pid = g->server.pid;
	g->lease.map->hook_role = role;
	ask(g, HOOK_ON_ROLE_CHANGE, role, old);
}

void hook_tick(struct guard *g)
{
	if (!has_hook(g, HOOK_ON_ROLE_CHANGE))
		return;
	note_loss(g);
	if (g->hook.is_lost)
		tell_loss(g);
	else
		tell_role(g);
	if (g->is_exiting)
		g->hooker.until_ns = MIN(g->hooker.until_ns, clock_now_ns() + EXIT_MS * MS);
}

bool hook_delays_exit(struct guard *g)
{
	hook_tick(g);
	return g->hook.is_lost && g->hooker.seq != 0;
}

/* Work that the command worker does between verbs, and that is tried again until it succeeds. No verb ever waits for a chore,
 * except for one that comes right after it. Chores have no timers: probes wake the loop often enough. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/str.h"
#include "core/ipc/report_fields.h"
#include "drivers/dbd/guard.h"

#include <assert.h>
#include <string.h>

#define MS             CLOCK_NS_PER_MS
#define AGAIN_MS       1000
#define CONFIG_LOOK_MS 5000 /* what was reported last may have been resolved in the meantime */
#define CONFIG_CALM_MS 1000 /* after a start or a change of role: a failover has other things to do first */

/* It stays due while it runs, and with it the fault (track_durability). */
static bool begin_repair(struct guard *g, struct work_msg *, int64_t)
{
	return g->chores[CHORE_REPAIR].is_due;
}

static void end_repair(struct guard *g, const struct work_msg *m)
{
	if (m->rc == ERR_OK)
		g->chores[CHORE_REPAIR].is_due = false;
	control_failure(g, FAILURE_REPAIR, "restoring the durability settings", m->order.text);
	g->next_probe_ns = 0;
}

/* Also for a server that has just started or changed its role: settings may depend on the role, and no longer wait for a
 * restart. */
static bool begin_config(struct guard *g, struct work_msg *, int64_t now_ns)
{
	struct chore *c = &g->chores[CHORE_CONFIG];
	bool is_other = g->configured.other_ns != 0 && now_ns - g->configured.other_ns >= CONFIG_CALM_MS * MS;
	bool is_open = g->server.pid != 0 && g->report.config_text[0] != '\0' && now_ns - c->at_ns >= CONFIG_LOOK_MS * MS;

	if (g->driver->configure == nullptr || !(c->is_due || is_other || is_open))
		return false;
	c->is_due = false;
	g->configured.pid = g->server.pid;
	g->configured.role = g->report.role;
	return true;
}

static void end_config(struct guard *g, const struct work_msg *m)
{
	struct server_report *r = &g->report.server, found = m->order.report.server;

	if (m->rc != ERR_OK) {
		if (strncmp(r->config_text, m->order.text, sizeof r->config_text - 1) == 0)
			return;
		STR_COPY(r->config_text, m->order.text);
		r->is_restart_pending = r->is_lowering = false;
		control_report(g);
		return;
	}
	if (found.limits_id == 0 || g->configured.pid != g->server.pid) {
		found.limits_id = r->limits_id;
		found.is_lowering = r->is_lowering;
	}
	bool is_news = found.config_version != r->config_version || found.is_restart_pending != r->is_restart_pending ||
	               strcmp(found.config_text, r->config_text) != 0;

	server_report_take(r, &found, FROM_CONFIG);
	if (!is_news)
		return;
	const char *lead = r->config_text[0] != '\0' ? "; " : "";

	if (r->is_restart_pending)
		lead = "; a restart is pending for ";
	log_info(g->obj, "applied version %llu of the group configuration%s%s", (unsigned long long)r->config_version, lead,
	         r->config_text);
	control_report(g);
}

static bool begin_peers(struct guard *g, struct work_msg *ask, int64_t)
{
	if (!g->chores[CHORE_PEERS].is_due)
		return false;
	g->chores[CHORE_PEERS].is_due = false;
	ask->order.peer_count = (uint16_t)g->peers.count;
	memcpy(ask->order.peers, g->peers.address, sizeof ask->order.peers);
	memcpy(ask->order.sync_members, g->peers.names, sizeof ask->order.sync_members);
	return true;
}

static void end_peers(struct guard *g, const struct work_msg *m)
{
	if (m->rc == ERR_OK)
		log_info(g->obj, "%u nodes may replicate from this server", g->peers.count);
	control_failure(g, FAILURE_PEERS, "applying the replication access rules", m->order.text);
}

/* In the order of precedence. */
static const struct {
	bool (*begin)(struct guard *g, struct work_msg *ask, int64_t now_ns); /* false: there is nothing to do */
	void (*end)(struct guard *g, const struct work_msg *answer);
	int limit_ms;
	const char *action;
} chores[CHORE_COUNT] = {
        [CHORE_REPAIR] = {begin_repair, end_repair, 20000, "restore the durability settings"},
        [CHORE_CONFIG] = {begin_config, end_config, 10000, "apply the group configuration"},
        [CHORE_PEERS] = {begin_peers, end_peers, 10000, "apply the replication access rules"},
};

/* A server that does not answer would only hold the worker up. */
static bool may_begin(const struct guard *g)
{
	return !g->is_exiting && g->verb.type == 0 && helper_is_up(&g->worker) && g->worker.seq == 0 &&
	       (g->server.pid == 0 || g->report.is_accepting);
}

void chores_tick(struct guard *g, int64_t now_ns)
{
	if (g->server.pid == 0)
		g->chores[CHORE_REPAIR].is_due = false;
	if (g->server.pid == 0 || (g->configured.pid == g->server.pid && g->configured.role == g->report.role))
		g->configured.other_ns = 0;
	else if (g->configured.other_ns == 0)
		g->configured.other_ns = now_ns;

	struct work_msg ask = {.type = WORK_CHORE};

	for (; ask.chore < CHORE_COUNT && may_begin(g); ask.chore++) {
		struct chore *c = &g->chores[ask.chore];

		if (now_ns < c->at_ns || !chores[ask.chore].begin(g, &ask, now_ns))
			continue;
		c->at_ns = now_ns + AGAIN_MS * MS;
		helper_ask(g, &g->worker, &ask, chores[ask.chore].limit_ms);
	}
}

void chores_on_done(struct guard *g, const struct work_msg *m)
{
	assert(m->chore < CHORE_COUNT);
	struct chore *c = &g->chores[m->chore];

	helper_take_answer(&g->worker, m); /* it counts also if a verb came right after */
	if (m->rc != ERR_OK) {
		c->is_due = true;
		if (strncmp(c->error, m->order.text, sizeof c->error - 1) != 0)
			log_warn(g->obj, "could not %s: %s -> retrying", chores[m->chore].action, m->order.text);
	}
	STR_COPY(c->error, m->order.text);
	chores[m->chore].end(g, m);
}

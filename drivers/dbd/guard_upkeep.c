#include "drivers/dbd/guard.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/str.h"
#include "core/ipc/report_fields.h"
#include "drivers/dbd/disk_probe.h"

#include <string.h>
#include <sys/param.h>

#define MS              CLOCK_NS_PER_MS
#define UPKEEP_LIMIT_MS 15000
#define SLOW_MS         3000
#define HUNG_MS         10000 /* a disk that is only busy may well need seconds */
#define HUNG_LIMIT_MS   60000 /* for one of several disks, while commits go on */

static const struct server_report nothing;

static void watch_device(struct guard *g, int64_t now_ns)
{
	if (g->disk_since_ns == 0 || now_ns - MAX(g->disk_since_ns, g->disk.sampled_ns) < DISK_PROBE_REPEAT_MS * MS / 2)
		return;
	if (!disk_activity_shows_stall(&g->disk.activity, &g->disk.devices) && g->disk.sampled_ns > g->disk_since_ns)
		g->disk.busy_ns = now_ns;
	g->disk.sampled_ns = now_ns;
}

/* The first half of the question, the disk, has no limit: a process that hangs there cannot be killed, another one would hang
 * too, and its silence is the evidence. */
void upkeep_tick(struct guard *g, int64_t now_ns)
{
	struct work_msg m = {.type = WORK_UPKEEP};

	if (g->server.pid == 0 && g->keeper.seq == 0)
		g->disk_since_ns = g->door_since_ns = 0;
	if (g->keeper.seq == 0 && g->disk.has_answered && now_ns - g->disk_since_ns < DISK_PROBE_EVERY_MS * MS)
		g->disk_since_ns = 0; /* the worker has ended, and with it the repeated test */
	watch_device(g, now_ns);
	if (g->server.pid == 0 || g->is_exiting || !helper_is_up(&g->keeper) || g->keeper.seq != 0 || now_ns < g->upkeep_at_ns)
		return;
	g->upkeep_at_ns = now_ns + DISK_PROBE_EVERY_MS * MS;
	g->disk.has_answered = false;
	if (g->disk_since_ns == 0)
		g->disk_since_ns = now_ns;
	if (g->door_since_ns == 0)
		g->door_since_ns = now_ns;
	m.is_settled = g->verb.type == 0 && g->configured.pid == g->server.pid;
	m.order.report.config_version = g->report.config_version;
	if (helper_ask(g, &g->keeper, &m, UPKEEP_LIMIT_MS))
		g->keeper.until_ns = GUARD_NEVER;
}

static void forgive(struct guard *g, int64_t *since_ns, int64_t now_ns)
{
	const char *what;

	if (*since_ns != 0 && now_ns - *since_ns > HUNG_MS * MS && upkeep_hung_ms(g, now_ns, &what) > 0)
		log_info(g->obj, "%s answered again", what);
	*since_ns = 0;
}

void upkeep_on_disk_ok(struct guard *g, const struct work_msg *m)
{
	const struct dbd_report *r = &m->order.report;
	int64_t now_ns = clock_now_ns();
	bool is_full = r->disk == DBD_DISK_FULL;

	if (m->seq != g->keeper.seq)
		return;
	if (g->keeper.until_ns == GUARD_NEVER) /* the first answer of this round */
		g->keeper.until_ns = now_ns + UPKEEP_LIMIT_MS * MS;
	forgive(g, &g->disk_since_ns, now_ns);
	g->disk_ok_ns = now_ns;
	g->disk_since_ns = now_ns + DISK_PROBE_REPEAT_MS * MS;
	if (r->disk_error[0] != '\0' && g->report.disk_error[0] == '\0')
		log_warn(g->obj, "a disk takes no writes: %s", r->disk_error);
	else if (r->disk != g->report.disk)
		log_warn(g->obj, "%s",
		         is_full ? "the data directory's disk is full: this instance is the last choice in a failover"
		                 : "the data directory's disk has free space again");
	server_report_take(&g->report.server, &r->server, FROM_DISK);
	g->disk.has_answered = true;
	g->disk.devices = m->devices;
}

void upkeep_on_door_ok(struct guard *g, const struct work_msg *m)
{
	if (m->seq == g->keeper.seq)
		forgive(g, &g->door_since_ns, clock_now_ns());
}

/* Before the first check of a server, none of its slots is known to be ready. */
void upkeep_forget(struct guard *g)
{
	server_report_take(&g->report.server, &nothing, FROM_HOST | FROM_CHECKS | FROM_ACTIVITY);
	if (g->driver->observe_slots != NULL)
		g->report.slots_unready = UINT32_MAX;
	g->report.is_inspected = false;
}

static void take_round(struct guard *g, const struct work_msg *m)
{
	const struct server_report *seen = &m->order.report.server;
	struct server_report *r = &g->report.server;

	if (seen->has_activity)
		r->slots_held = seen->slots_held;
	if (g->server.pid == 0 || m->server_pid != g->server.pid)
		return;
	server_report_take(r, seen, FROM_HOST);
	/* A server that was too busy to answer keeps its findings, so that their alerts do not end and begin again. */
	if (seen->has_activity)
		server_report_take(r, seen, FROM_CHECKS | FROM_ACTIVITY);
	else
		server_report_take(r, &nothing, FROM_ACTIVITY);
	/* Only a complete inspection proves that earlier defects are gone. */
	if (!seen->is_inspected && seen->defects.count == 0)
		return;
	r->defects = seen->defects;
	if (seen->is_inspected)
		r->is_inspected = true;
	if (seen->defects.count == 0 || r->role == DBD_ROLE_REPLICA)
		r->is_stopgap = seen->defects.count > 0;
}

void upkeep_on_kept(struct guard *g, const struct work_msg *m)
{
	if (!helper_take_answer(&g->keeper, m))
		return;
	g->disk_since_ns = 0;
	if (m->rc != ERR_OK && strcmp(g->upkeep_error, m->order.text) != 0) {
		if (g->report.is_accepting) /* libpq takes a starting or stopping openGauss for a crashed one */
			log_warn(g->obj, "maintenance: %s -> retrying", m->order.text);
		g->chores[CHORE_CONFIG].is_due = true; /* a slot may be lost, which the status has to say */
	}
	str_copy(g->upkeep_error, sizeof g->upkeep_error, m->order.text);
	/* A server that is starting, and a broken replication, are reported as such. */
	control_failure(g, FAILURE_UPKEEP, "maintenance",
	                g->report.is_accepting && g->report.replication == DBD_REPLICATION_OK ? m->order.text : "");
	failures_set(&g->failures, FAILURE_WRITES, m->server_pid == g->server.pid ? m->write_error : "", clock_now_ms());
	failures_set(&g->failures, FAILURE_DISK, m->set_aside, clock_now_ms());
	take_round(g, m);
	local_check_take(&g->local, m);
}

/* The test write may be queued behind the server's writes. That is not a hang while the position advances. */
static int64_t disk_hung_ms(const struct guard *g, int64_t now_ns)
{
	if (g->server.pid == 0 || g->disk_since_ns == 0 || now_ns < g->disk_since_ns)
		return 0;
	if (now_ns - g->disk_since_ns > HUNG_LIMIT_MS * MS)
		return (now_ns - g->disk_since_ns) / MS;
	return (now_ns - MAX(g->disk_since_ns, g->moved_ns)) / MS;
}

void upkeep_fill_disk(const struct guard *g, int64_t now_ns, struct dbd_report *r)
{
	int64_t hung_ms = disk_hung_ms(g, now_ns);

	if (hung_ms > SLOW_MS)
		r->disk = DBD_DISK_HANGS;
	r->disk_wait_ms = (uint32_t)MIN(MIN(hung_ms, (now_ns - g->disk.busy_ns) / MS), INT32_MAX);
}

/* Nobody knocks while the disk is waited for, so the disk is named first. */
int64_t upkeep_hung_ms(const struct guard *g, int64_t now_ns, const char **ret_what)
{
	int64_t disk_ms = disk_hung_ms(g, now_ns);
	int64_t door_ms = g->door_since_ns != 0 ? (now_ns - g->door_since_ns) / MS : 0;
	int64_t longest_ms = disk_ms > door_ms ? disk_ms : door_ms;

	*ret_what = disk_ms > SLOW_MS ? "writes to the data directory's disk are" : "new sessions are";
	return g->server.pid != 0 && longest_ms > HUNG_MS ? longest_ms : 0;
}

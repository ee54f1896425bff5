/* This node: its processes, its store, its instances. */
#include "core/telemetry/metrics.h"

#include "core/telemetry/alerts.h"
#include "core/records/operations.h"
#include "core/base/clock.h"
#include "core/base/open_files.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static double number(const json_t *o, const char *key)
{
	return (double)json_integer_value(json_object_get(o, key));
}

/* --- processes --- */

/* Fields of /proc/PID/stat, see proc(5), behind the name. False: it has ended. */
static bool read_process(pid_t pid, double *ret_cpu_s, double *ret_bytes)
{
	unsigned long long user = 0, system = 0;
	long pages = 0;
	char path[32], text[512], *behind;
	ssize_t n;
	int fd;

	snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return false;
	n = read(fd, text, sizeof text - 1);
	close(fd);
	text[n > 0 ? n : 0] = '\0';
	behind = strrchr(text, ')');
	if (behind == NULL || sscanf(behind + 1,
	                             " %*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %llu %llu %*d %*d %*d %*d %*d %*d %*u %*u "
	                             "%ld",
	                             &user, &system, &pages) != 3)
		return false;
	*ret_cpu_s = (double)(user + system) / (double)sysconf(_SC_CLK_TCK);
	*ret_bytes = (double)pages * (double)sysconf(_SC_PAGESIZE);
	return true;
}

/* files: what it says itself; 0: nothing. */
static void add_process(struct samples *s, const char *name, pid_t pid, unsigned files)
{
	double cpu_s, bytes;

	if (pid <= 1 || !read_process(pid, &cpu_s, &bytes))
		return;
	samples_add(s, METRIC_PROCESS_MEMORY, bytes, METRIC_LABELS("process", name));
	samples_add(s, METRIC_PROCESS_CPU, cpu_s, METRIC_LABELS("process", name));
	if (files == 0)
		files = open_files(pid);
	if (files > 0)
		samples_add(s, METRIC_PROCESS_FILES, files, METRIC_LABELS("process", name));
}

static void add_processes(struct control *c, const json_t *stats, struct samples *s)
{
	char name[56];
	unsigned i;

	add_process(s, "mhad", getppid(), 0);
	add_process(s, "control", getpid(), 0);
	add_process(s, "store", c->store_watch.peer_pid, (unsigned)number(stats, "open_files"));
	if (c->vipd != NULL)
		add_process(s, "vipd", child_sock_peer(c->vipd), 0);
	for (i = 0; i < c->config->instances_count; i++) {
		snprintf(name, sizeof name, "dbd %s", c->config->instances[i].group);
		add_process(s, name, child_sock_peer(c->dbds[i].sock), c->dbds[i].open_files);
	}
}

/* --- the store, by its own words --- */

static void add_commit_times(struct samples *s, const json_t *stats)
{
	const json_t *bounds = json_object_get(stats, "bounds_us"), *buckets = json_object_get(stats, "buckets"), *one;
	double sum = 0;
	char le[32];
	size_t i;

	json_array_foreach(buckets, i, one)
	{
		sum += (double)json_integer_value(one);
		snprintf(le, sizeof le, "%g", (double)json_integer_value(json_array_get(bounds, i)) / 1e6);
		samples_add(s, METRIC_STORE_COMMIT, sum, METRIC_LABELS("le", i < json_array_size(bounds) ? le : "+Inf"))
		        ->suffix = "_bucket";
	}
	samples_add(s, METRIC_STORE_COMMIT, number(stats, "commit_us") / 1e6, NULL)->suffix = "_sum";
	samples_add(s, METRIC_STORE_COMMIT, number(stats, "commits"), NULL)->suffix = "_count";
}

static void add_store(struct control *c, const json_t *stats, struct samples *s)
{
	samples_add(s, METRIC_STORE_UP, stats != NULL, NULL);
	samples_add(s, METRIC_RAFT_LEADER, c->is_leader, NULL);
	samples_add(s, METRIC_RAFT_CHANGES, (double)c->leader_change, NULL);
	samples_add(s, METRIC_STORE_FREE, (double)c->disk.free_mb * 1048576, NULL);
	if (stats == NULL)
		return;
	samples_add(s, METRIC_RAFT_TERM, number(stats, "term"), NULL);
	samples_add(s, METRIC_STORE_CLIENTS, number(stats, "clients"), NULL);
	samples_add(s, METRIC_STORE_WRITES, number(stats, "writes"), NULL);
	samples_add(s, METRIC_STORE_WAITS, number(stats, "waits"), NULL);
	samples_add(s, METRIC_STORE_WAIT, number(stats, "wait_us") / 1e6, NULL);
	samples_add(s, METRIC_STORE_REVISION, number(stats, "revision"), NULL);
	samples_add(s, METRIC_STORE_BYTES, number(stats, "disk_bytes"), NULL);
	add_commit_times(s, stats);
}

/* --- instances --- */

static void add_instances(struct control *c, struct samples *s)
{
	const struct heartbeat *hb = c->agent != NULL ? agent_heartbeat(c->agent) : NULL;
	size_t i;
	unsigned k;

	for (i = 0; hb != NULL && i < hb->report_count; i++) {
		const struct instance_report *r = &hb->reports[i];
		const char *const *group = METRIC_LABELS("group", r->group);

		samples_add(s, METRIC_INSTANCE_UP, r->process == PROC_RUNNING && r->is_accepting, group);
		samples_add(s, METRIC_INSTANCE_PRIMARY, r->process == PROC_RUNNING && r->role == ROLE_PRIMARY, group);
		if (r->probe_age_ms >= 0)
			samples_add(s, METRIC_INSTANCE_PROBE_AGE, (double)r->probe_age_ms / 1000, group);
		if (r->has_activity) {
			samples_add(s, METRIC_INSTANCE_SESSIONS, (double)r->sessions, group);
			samples_add(s, METRIC_INSTANCE_COMMITS, (double)r->commits, group);
		}
	}
	for (k = 0; k < c->config->instances_count; k++)
		if (c->dbds[k].probe_us > 0)
			samples_add(s, METRIC_INSTANCE_PROBE, (double)c->dbds[k].probe_us / 1e6,
			            METRIC_LABELS("group", c->config->instances[k].group));
}

static void add_vips(struct control *c, struct samples *s)
{
	const struct vip_reports *reports = c->agent != NULL ? c->last[c->self].heartbeat.vips : NULL;
	int64_t now = clock_now_ms();
	unsigned i;

	for (i = 0; c->agent != NULL && i < c->config->vips_count; i++) {
		const struct config_vip *v = &c->config->vips[i];
		const struct vip_report *r = vip_report_find(reports, v->address);
		const char *lease = strcmp(v->owner, "leader") == 0 ? "controller" : v->owner;
		const char *const *labels = METRIC_LABELS("address", v->address, "owner", v->owner);

		samples_add(s, METRIC_VIP_HELD, agent_lease_is_valid(c->agent, lease, now) && r != NULL && r->is_held, labels);
		if (reports != NULL && reports->vipd != VIPD_OFF)
			samples_add(s, METRIC_VIP_SERVABLE,
			            reports->vipd == VIPD_RUNNING && r != NULL && r->fault == VIP_FAULT_NONE, labels);
	}
	for (i = 0; reports != NULL && i < reports->count; i++)
		if (reports->list[i].reach != VIP_REACH_UNKNOWN)
			samples_add(s, METRIC_VIP_REACHABLE, reports->list[i].reach == VIP_REACH_OPEN,
			            METRIC_LABELS("address", reports->list[i].address));
}

static void add_links(struct control *c, struct samples *s)
{
	unsigned i;

	for (i = 0; i < c->config->nodes_count; i++) {
		const char *peer = c->config->nodes[i].name;
		int64_t round_trip_ns = link_round_trip_ns(c->hub, peer);

		if ((int)i == c->self || c->config->nodes[i].is_removed)
			continue;
		samples_add(s, METRIC_LINK_UP, link_is_up(c->hub, peer), METRIC_LABELS("peer", peer));
		if (round_trip_ns > 0)
			samples_add(s, METRIC_LINK_ROUND_TRIP, (double)round_trip_ns / 1e9, METRIC_LABELS("peer", peer));
	}
	samples_add(s, METRIC_LINK_SENT, (double)link_sent(c->hub), NULL);
}

void metrics_collect_node(struct control *c, const json_t *stats, struct samples *s)
{
	samples_add(s, METRIC_INFO, 1,
	            METRIC_LABELS("cluster", c->config->cluster, "node", c->config->node, "version", MHA_VERSION));
	samples_add(s, METRIC_CONTROLLER, c->leadership == LEADERSHIP_ACTIVE, NULL);
	add_links(c, s);
	samples_add(s, METRIC_DROPPED_SPANS, (double)tracer_dropped_spans(c->tracer), NULL);
	samples_add(s, METRIC_DROPPED_ALERTS, (double)alert_sinks_dropped(), NULL);
	if (!s->is_without_processes)
		add_processes(c, stats, s);
	add_store(c, stats, s);
	gauge_collect(c->gauge, s, clock_now_ms());
	add_vips(c, s);
	add_instances(c, s);
}

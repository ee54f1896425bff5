/* This node: its processes, its store, its instances. */
#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/process_stat.h"
#include "core/host/helpers.h"
#include "core/host/member.h"
#include "core/host/vip_clients.h"
#include "core/jobs/store_state.h"
#include "core/node/child_sock.h"
#include "core/node/heartbeats.h"
#include "core/os/open_files.h"
#include "core/telemetry/alert_queue.h"
#include "core/telemetry/metrics.h"
#include "core/telemetry/tracer.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

static double number(const json_t *o, const char *key)
{
	return (double)object_number(o, key);
}

/* --- processes --- */

/* files: what it says itself; 0: nothing. */
static void add_process(struct samples *s, const char *name, pid_t pid, unsigned files)
{
	struct process_stat stat = process_stat_of(pid);

	if (pid <= 1 || stat.state == 0)
		return;
	samples_add(s, METRIC_PROCESS_MEMORY, (double)stat.resident_bytes, METRIC_LABELS("process", name));
	samples_add(s, METRIC_PROCESS_CPU, (double)stat.cpu_ms / 1000, METRIC_LABELS("process", name));
	if (files == 0)
		files = open_files(pid);
	if (files > 0)
		samples_add(s, METRIC_PROCESS_FILES, files, METRIC_LABELS("process", name));
}

static void add_processes(const json_t *stats, struct samples *s)
{
	char name[56];
	unsigned i;

	add_process(s, "mhad", getppid(), 0);
	add_process(s, "control", getpid(), 0);
	add_process(s, "store", store_state_pid(), (unsigned)number(stats, "open_files"));
	if (helpers_vipd() != NULL)
		add_process(s, "vipd", child_sock_peer(helpers_vipd()), 0);
	for (i = 0; i < this_node->config->instances_count; i++) {
		snprintf(name, sizeof name, "dbd %s", this_node->config->instances[i].group);
		add_process(s, name, child_sock_peer(helpers_dbd(i)->sock), helpers_dbd(i)->open_files);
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

static void add_store(const json_t *stats, struct samples *s)
{
	samples_add(s, METRIC_STORE_UP, stats != NULL, NULL);
	samples_add(s, METRIC_RAFT_LEADER, this_node->is_leader, NULL);
	samples_add(s, METRIC_RAFT_CHANGES, (double)this_node->leader_change, NULL);
	samples_add(s, METRIC_STORE_FREE, (double)heartbeats_own()->disk_free_mb * 1048576, NULL);
	if (stats == NULL)
		return;
	samples_add(s, METRIC_RAFT_TERM, number(stats, "term"), NULL);
	samples_add(s, METRIC_STORE_CLIENTS, number(stats, "clients"), NULL);
	samples_add(s, METRIC_STORE_WRITES, number(stats, "writes"), NULL);
	samples_add(s, METRIC_STORE_WAITS, number(stats, "waits"), NULL);
	samples_add(s, METRIC_STORE_WAIT, number(stats, "wait_us") / 1e6, NULL);
	samples_add(s, METRIC_STORE_REVISION, number(stats, "revision"), NULL);
	samples_add(s, METRIC_STORE_SIZE, number(stats, "database_bytes"), NULL);
	samples_add(s, METRIC_STORE_SIZE_LIMIT, number(stats, "database_limit_bytes"), NULL);
	samples_add(s, METRIC_STORE_BYTES, number(stats, "disk_bytes"), NULL);
	add_commit_times(s, stats);
}

/* --- instances --- */

static void add_instances(struct samples *s)
{
	const struct heartbeat *hb = host_agent() != NULL ? agent_heartbeat(host_agent()) : NULL;
	size_t i;
	unsigned k;

	for (i = 0; hb != NULL && i < hb->report_count; i++) {
		const struct instance_report *r = &hb->reports[i];
		const char *const *group = METRIC_LABELS("group", r->group);

		samples_add(s, METRIC_INSTANCE_UP, r->process == DBD_PROC_RUNNING && r->is_accepting, group);
		samples_add(s, METRIC_INSTANCE_PRIMARY, r->process == DBD_PROC_RUNNING && r->role == DBD_ROLE_PRIMARY, group);
		if (r->probe_age_ms >= 0)
			samples_add(s, METRIC_INSTANCE_PROBE_AGE, (double)r->probe_age_ms / 1000, group);
		if (r->xid_age > 0)
			samples_add(s, METRIC_INSTANCE_XID_AGE, r->xid_age, group);
		if (r->has_activity) {
			samples_add(s, METRIC_INSTANCE_SESSIONS, (double)r->sessions, group);
			samples_add(s, METRIC_INSTANCE_COMMITS, (double)r->commits, group);
		}
	}
	for (k = 0; k < this_node->config->instances_count; k++)
		if (helpers_dbd(k)->probe_us > 0)
			samples_add(s, METRIC_INSTANCE_PROBE, (double)helpers_dbd(k)->probe_us / 1e6,
			            METRIC_LABELS("group", this_node->config->instances[k].group));
}

static void add_vips(struct samples *s)
{
	const struct vip_reports *reports = host_agent() != NULL ? heartbeats_of(this_node->self)->heartbeat.vips : NULL;
	int64_t now = clock_now_ms();
	unsigned i;

	for (i = 0; host_agent() != NULL && !config_is_arbiter(this_node->config) && i < this_node->config->vips_count; i++) {
		const struct config_vip *v = &this_node->config->vips[i];
		const struct vip_report *r = vip_report_find(reports, v->address);
		const char *lease = strcmp(v->owner, "leader") == 0 ? "controller" : v->owner;
		const char *const *labels = METRIC_LABELS("address", v->address, "owner", v->owner);

		samples_add(s, METRIC_VIP_HELD, agent_lease_is_valid(host_agent(), lease, now) && r != NULL && r->is_held,
		            labels);
		samples_add(s, METRIC_VIP_TRACKED, (double)vip_clients_listed(v->address), labels);
		samples_add(s, METRIC_VIP_UNTRACKED, vip_clients_untracked(v->address), labels);
		if (reports != NULL && reports->vipd != VIPD_OFF)
			samples_add(s, METRIC_VIP_SERVABLE,
			            reports->vipd == VIPD_RUNNING && r != NULL && r->fault == VIP_FAULT_NONE, labels);
	}
	for (i = 0; reports != NULL && i < reports->count; i++)
		if (reports->list[i].reach != VIP_REACH_UNKNOWN)
			samples_add(s, METRIC_VIP_REACHABLE, reports->list[i].reach == VIP_REACH_OPEN,
			            METRIC_LABELS("address", reports->list[i].address));
}

static void add_links(struct samples *s)
{
	unsigned i;

	for (i = 0; i < this_node->config->nodes_count; i++) {
		const char *peer = node_name(i);
		int64_t round_trip_ns = link_round_trip_ns(this_node->hub, peer);

		if ((int)i == this_node->self || this_node->config->nodes[i].is_removed)
			continue;
		samples_add(s, METRIC_LINK_UP, link_is_up(this_node->hub, peer), METRIC_LABELS("peer", peer));
		if (round_trip_ns > 0)
			samples_add(s, METRIC_LINK_ROUND_TRIP, (double)round_trip_ns / 1e9, METRIC_LABELS("peer", peer));
	}
	samples_add(s, METRIC_LINK_SENT, (double)link_sent(this_node->hub), NULL);
}

void metrics_collect_node(const json_t *stats, struct samples *s)
{
	samples_add(s, METRIC_INFO, 1,
	            METRIC_LABELS("cluster", this_node->config->cluster, "node", this_node->config->node, "version",
	                          MHA_VERSION));
	samples_add(s, METRIC_CONTROLLER, node_is_controller(), NULL);
	add_links(s);
	samples_add(s, METRIC_DROPPED_SPANS, (double)tracer_dropped_spans(), NULL);
	samples_add(s, METRIC_DROPPED_ALERTS, (double)alert_queue_dropped(), NULL);
	if (!s->is_without_processes)
		add_processes(stats, s);
	add_store(stats, s);
	gauge_collect(s, clock_now_ms());
	add_vips(s);
	add_instances(s);
}

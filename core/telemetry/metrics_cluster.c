/* What the controller sees of everybody. */
#include "core/backup/repo_status.h"
#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/control/fitness.h"
#include "core/host/leader_lease.h"
#include "core/host/member.h"
#include "core/jobs/verification.h"
#include "core/leader/leadership.h"
#include "core/node/heartbeats.h"
#include "core/telemetry/metrics.h"
#include "core/telemetry/verdict.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

static void add_level(const struct health *h, struct health_subject subject, enum metric m, const char *const *labels,
                      struct samples *s)
{
	samples_add(s, m, health_level_of(h, subject), labels);
}

static struct sample *add_finding(const struct health_finding *f, struct samples *s)
{
	const char *labels[2 * METRIC_LABELS_MAX + 1] = {"reason", health_reason_code(f->reason)};
	size_t count = 2;

	if (f->group != HEALTH_NO_INDEX) {
		labels[count++] = "group";
		labels[count++] = ctl_group(leader_view(), (size_t)f->group)->name;
	}
	if (f->node != NODE_NONE) {
		labels[count++] = "node";
		labels[count] = node_name(f->node);
	}
	return samples_add(s, METRIC_HEALTH_REASON, 1, labels);
}

/* Findings with the same labels are adjacent and share a sample. A reason without findings gets one sample of 0. */
static void add_reasons(const struct health *h, struct samples *s)
{
	bool is_found[HEALTH_REASON_COUNT] = {false};
	struct sample *last = NULL;

	for (size_t i = 0; i < h->count; i++) {
		const struct health_finding *f = &h->findings[i];

		if (last != NULL && f[-1].reason == f->reason && f[-1].group == f->group && f[-1].node == f->node)
			last->value++;
		else
			last = add_finding(f, s);
		is_found[f->reason] = true;
	}
	for (enum health_reason reason = 0; reason < HEALTH_REASON_COUNT; reason++)
		if (!is_found[reason])
			samples_add(s, METRIC_HEALTH_REASON, 0, METRIC_LABELS("reason", health_reason_code(reason)));
}

static void add_verdict(const struct health *h, struct samples *s)
{
	struct health_subject cluster = {.kind = HEALTH_OF_CLUSTER}, store = {.kind = HEALTH_OF_STORE};

	add_level(h, cluster, METRIC_HEALTH, NULL, s);
	samples_add(s, METRIC_TOLERANCE, health_tolerance_of(h, cluster), NULL);
	add_level(h, store, METRIC_STORE_HEALTH, NULL, s);
	samples_add(s, METRIC_STORE_TOLERANCE, health_tolerance_of(h, store), NULL);
	for (int k = 0; k < leader_vips()->count; k++)
		add_level(h, (struct health_subject){HEALTH_OF_VIP, HEALTH_NO_INDEX, k}, METRIC_VIP_HEALTH,
		          METRIC_LABELS("address", leader_vips()->list[k], "owner", "leader"), s);
	add_reasons(h, s);
	for (enum unfit_reason reason = 0; reason < UNFIT_COUNT; reason++)
		samples_add(s, METRIC_REPLICA_UNFIT, 0, METRIC_LABELS("reason", fitness_code(reason)));
}

static void add_group_verdict(const struct group_record *g, const struct health *h, int index, struct samples *s)
{
	struct health_subject subject = {HEALTH_OF_GROUP, index, 0};
	const char *const *group = METRIC_LABELS("group", g->name);
	enum health_level level = health_level_of(h, subject);
	char owner[NAME_SIZE + 8];

	samples_add(s, METRIC_GROUP_HEALTH, level, group);
	samples_add(s, METRIC_GROUP_TOLERANCE, health_tolerance_of(h, subject), group);
	samples_add(s, METRIC_GROUP_STEADY, g->state == STATE_STEADY && level != HEALTH_DOWN, group);
	snprintf(owner, sizeof owner, "group:%s", g->name);
	for (int k = 0; k < g->vip_count; k++)
		add_level(h, (struct health_subject){HEALTH_OF_VIP, index, k}, METRIC_VIP_HEALTH,
		          METRIC_LABELS("address", g->vips[k], "owner", owner), s);
	snprintf(owner, sizeof owner, "replica:%s", g->name);
	for (int k = 0; k < g->read_vips.count; k++)
		add_level(h, (struct health_subject){HEALTH_OF_VIP, index, HEALTH_READ_VIPS + k}, METRIC_VIP_HEALTH,
		          METRIC_LABELS("address", g->read_vips.list[k], "owner", owner), s);
}

static void add_nodes(const struct health *h, struct samples *s)
{
	int64_t now = clock_now_ms();
	unsigned i;

	for (i = 0; i < this_node->config->nodes_count; i++) {
		const char *const *node = METRIC_LABELS("node", node_name(i));
		int64_t age_ms = ctl_heartbeat_age(leader_view(), (int)i, now);
		const struct hb_extra *x = (int)i == this_node->self ? heartbeats_own() : &heartbeats_of(i)->extra;
		bool is_disk_known = x->disk_free_mb != 0 || x->disk_percent != 0;

		if (this_node->config->nodes[i].is_removed)
			continue;
		add_level(h, (struct health_subject){HEALTH_OF_NODE, (int)i, 0}, METRIC_NODE_HEALTH, node, s);
		samples_add(s, METRIC_NODE_ONLINE, ctl_is_heard(leader_view(), (int)i, now), node);
		samples_add(s, METRIC_NODE_MAINTENANCE, ctl_is_maintenance(leader_view(), (int)i), node);
		samples_add(s, METRIC_NODE_CLONED, agent_is_duplicated(host_agent(), (int)i, now), node);
		samples_add(s, METRIC_NODE_DIVERGED, strcmp(heartbeats_store((int)i)->name, "diverged") == 0, node);
		samples_add(s, METRIC_NODE_HEARD, age_ms > 0 ? (double)age_ms / 1000 : 0, node)->is_least = age_ms < 0;
		samples_add(s, METRIC_NODE_FREE, (double)x->disk_free_mb * 1048576, node)->is_least = !is_disk_known;
		if (verdict_clock_s((int)i) != 0)
			samples_add(s, METRIC_NODE_CLOCK, (double)(verdict_clock_s((int)i) - verdict_clock_s(this_node->self)),
			            node);
	}
}

static bool is_found_unfit(const struct health *h, size_t index, int node)
{
	for (size_t i = 0; i < h->count; i++)
		if (h->findings[i].reason == HEALTH_REPLICA_UNFIT && h->findings[i].group == (int)index &&
		    h->findings[i].node == node)
			return true;
	return false;
}

static void add_fitness(const struct health *h, size_t index, int node, struct samples *s)
{
	const struct instance_report *r = ctl_instance(leader_view(), index, node);
	const char *group = ctl_group(leader_view(), index)->name;
	const char *const *labels = METRIC_LABELS("group", group, "node", node_name(node));
	bool is_running = r != NULL && (h->reporting[index] & node_bit(node)) != 0 && r->process == DBD_PROC_RUNNING;
	unfit_set reasons = fitness_of(leader_view(), fitness_group(leader_view(), index), node);

	samples_add(s, METRIC_REPLICA_APPLY_DELAY, is_running ? r->apply_delay_s : 0, labels)->is_least = !is_running;
	samples_add(s, METRIC_REPLICA_FIT, is_running && reasons == 0, labels);
	for (enum unfit_reason reason = 0; reason < UNFIT_COUNT; reason++)
		if (is_running && (reasons & UNFIT_BIT(reason)) != 0 && is_found_unfit(h, index, node))
			samples_add(s, METRIC_REPLICA_UNFIT, reason == UNFIT_APPLY_DELAY ? r->apply_delay_s : 1,
			            METRIC_LABELS("group", group, "node", node_name(node), "reason", fitness_code(reason)));
}

static void add_disks(const char *group, int node, const struct disks *all, struct samples *s)
{
	for (const struct disk_space *d = all->list; d < all->list + all->count; d++) {
		const char *const *labels = METRIC_LABELS("group", group, "node", node_name(node), "path", d->path);

		samples_add(s, METRIC_GROUP_DISK_FREE, (double)d->free_bytes, labels);
		samples_add(s, METRIC_GROUP_DISK_TOTAL, (double)d->total_bytes, labels);
	}
}

static void add_replica(const struct health *h, size_t index, int node, struct samples *s)
{
	const struct group_record *g = ctl_group(leader_view(), index);
	const struct instance_report *r = ctl_instance(leader_view(), index, node),
	                             *p = g->primary == NODE_NONE ? NULL : ctl_instance(leader_view(), index, g->primary);
	const char *const *labels = METRIC_LABELS("group", g->name, "node", node_name(node));
	bool is_known = r != NULL && p != NULL && r->position != 0 && p->position != 0 && health_is_applying(r),
	     is_least = true;
	double lag = is_known && p->position > r->position ? (double)(p->position - r->position) : 0;

	samples_add(s, METRIC_GROUP_PRIMARY, node == g->primary, labels);
	samples_add(s, METRIC_INSTANCE_ROLLED_BACK, ctl_was_rolled_back(leader_view(), index, node), labels);
	if (r != NULL && (h->reporting[index] & node_bit(node)) != 0)
		add_disks(g->name, node, &r->disks, s);
	if (node == g->primary || health_is_stopped(g))
		return;
	samples_add(s, METRIC_REPLICA_RECEIVING, r != NULL && r->is_receiving && (h->reporting[index] & node_bit(node)) != 0,
	            labels);
	add_fitness(h, index, node, s);
	samples_add(s, METRIC_REPLICA_LAG, lag, labels)->is_least = !is_known;
	lag = is_known ? gauge_lag(index, r->position, clock_now_ms(), &is_least) : 0;
	samples_add(s, METRIC_REPLICA_LAG_TIME, lag, labels)->is_least = is_least;
}

static void add_verification(const char *name, struct samples *s)
{
	json_t *all = verification_json(name);
	const json_t *verify = json_object_get(all, "verify"), *last = json_object_get(verify, "last");
	const char *const *group = METRIC_LABELS("group", name);

	samples_add(s, METRIC_VERIFY_FAILED, (double)json_array_size(json_object_get(verify, "failed_nodes")), group);
	if (last != NULL) {
		samples_add(s, METRIC_VERIFY_OK, strcmp(object_text(last, "result"), "ok") == 0, group);
		samples_add(s, METRIC_VERIFY_AGE, (double)object_number(last, "age_s"), group);
	}
	json_decref(all);
}

/* name: "" for the store. */
static void add_backups(const char *name, struct samples *s)
{
	json_t *backup = repo_status_json(name, false), *ranges = json_object_get(backup, "ranges"), *job;
	const char *kind;

	if (json_array_size(ranges) > 0) {
		const json_t *range = json_array_get(ranges, json_array_size(ranges) - 1);

		samples_add(s, METRIC_BACKUP_FROM, floor((double)object_number(range, "from") / 1000),
		            METRIC_LABELS("group", name));
		samples_add(s, METRIC_BACKUP_TO, floor((double)object_number(range, "to") / 1000),
		            METRIC_LABELS("group", name));
		samples_add(s, METRIC_BACKUP_RESTORABLE, json_object_get(range, "obstacle") == NULL,
		            METRIC_LABELS("group", name));
	}
	if (json_object_get(backup, "checked_at") != NULL)
		samples_add(s, METRIC_BACKUP_CHECKED, floor((double)object_number(backup, "checked_at") / 1000),
		            METRIC_LABELS("group", name));
	json_object_foreach(json_object_get(backup, "last"), kind, job)
	{
		const char *const *labels = METRIC_LABELS("group", name, "kind", kind);
		json_int_t ended_at = object_number(job, "ended_at");

		samples_add(s, METRIC_BACKUP_OK, strcmp(object_text(job, "result"), "ok") == 0, labels);
		samples_add(s, METRIC_BACKUP_ENDED, floor((double)ended_at / 1000), labels);
		samples_add(s, METRIC_BACKUP_TOOK, (double)(ended_at - object_number(job, "started_at")) / 1000, labels);
	}
	json_decref(backup);
}

static void add_groups(const struct health *h, struct samples *s)
{
	const struct group_record *g;
	size_t i;
	int node;

	for (i = 0; (g = ctl_group(leader_view(), i)) != NULL; i++) {
		const char *const *group = METRIC_LABELS("group", g->name);

		add_group_verdict(g, h, (int)i, s);
		add_verification(g->name, s);
		add_backups(g->name, s);
		samples_add(s, METRIC_GROUP_EPOCH, (double)g->epoch, group);
		samples_add(s, METRIC_GROUP_PAUSED, g->is_paused, group);
		samples_add(s, METRIC_GROUP_SKIPPED, ctl_has_skipped_timeline(leader_view(), i), group);
		if (g->is_sync && node_set_count(g->instances) > 1) /* others want none */
			samples_add(s, METRIC_GROUP_SYNC, node_set_count(g->sync_set), group);
		for (node = 0; node < (int)this_node->config->nodes_count; node++)
			if ((g->instances & node_bit(node)) != 0)
				add_replica(h, i, node, s);
	}
}

static const char *text_at(const json_t *row, size_t i)
{
	const char *text = json_string_value(json_array_get(row, i));

	return text != NULL ? text : "";
}

static void add_operations(const json_t *all, struct samples *s)
{
	const json_t *row;
	size_t i;

	json_array_foreach(json_object_get(all, "counts"), i, row)
	{
		const json_t *what = json_array_get(row, 0);
		double n = (double)json_integer_value(json_array_get(row, 1));
		const char *const *phase = METRIC_LABELS("kind", text_at(what, 0), "phase", text_at(what, 1));

		if (json_array_size(what) == 3) {
			samples_add(s, METRIC_OPERATIONS, n,
			            METRIC_LABELS("group", text_at(what, 0), "kind", text_at(what, 1), "result",
			                          text_at(what, 2)));
			continue;
		}
		samples_add(s, METRIC_PHASES, n, phase);
		samples_add(s, METRIC_PHASE_TIME, (double)json_integer_value(json_array_get(row, 2)) / 1000, phase);
	}
}

void metrics_collect_cluster(const json_t *operations, struct samples *s)
{
	struct health h;

	verdict_judge(leader_view(), NULL, &h);
	samples_add(s, METRIC_QUORUM, agent_lease_is_valid(host_agent(), "controller", clock_now_ms()), NULL);
	samples_add(s, METRIC_GENERATION, (double)this_node->generation, NULL);
	samples_add(s, METRIC_STEPS, (double)leader_steps().count, NULL);
	samples_add(s, METRIC_STEP_TIME, (double)leader_steps().ns / 1e9, NULL);
	add_verdict(&h, s);
	add_nodes(&h, s);
	add_groups(&h, s);
	add_backups("", s);
	add_operations(operations, s);
	health_done(&h);
}

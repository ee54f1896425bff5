#include "core/telemetry/verdict.h"

#include "core/backup/repo_status.h"
#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/control/health/health_finding.h"
#include "core/host/member.h"
#include "core/host/peers.h"
#include "core/host/system/address.h"
#include "core/jobs/comparison.h"
#include "core/jobs/membership.h"
#include "core/leader/leadership.h"
#include "core/link/message.h"
#include "core/node/heartbeats.h"
#include "core/node/old_peers.h"
#include "core/records/policy_rows.h"

#include <stdio.h>
#include <string.h>

#define CLOCK_FRESH_MS 5000
#define SETTINGS_SHOWN 3 /* of one replica, with their values */

static const struct hb_extra *extra_of(int node)
{
	return node == this_node->self ? heartbeats_own() : &heartbeats_of(node)->extra;
}

int64_t verdict_clock_s(int node)
{
	if (node != this_node->self && clock_now_ms() - heartbeats_of(node)->at_ms > CLOCK_FRESH_MS)
		return 0;
	return (int64_t)extra_of(node)->clock_s;
}

static struct health_node_input node_input(int node, bool is_voter, int64_t now_ms)
{
	const struct store_state *store = heartbeats_store(node);
	struct health_node_input in = {
	        .store = HEALTH_STORE_IS_FAILING,
	        .store_detail = store->detail,
	        .address_problem = node == this_node->self ? address_problem() : peers_mismatch(node),
	        .is_cloned = agent_is_duplicated(host_agent(), node, now_ms),
	        .is_old = (old_peers_running(now_ms) & node_bit(node)) != 0,
	        .clock_s = verdict_clock_s(node),
	        .findings = &extra_of(node)->findings,
	        .safeguards = heartbeats_of(node)->extra.safeguards,
	};
	bool is_working = strcmp(store->name, "ok") == 0 || strncmp(store->name, "peer_", strlen("peer_")) == 0;

	if (strcmp(store->name, "diverged") == 0)
		in.store = HEALTH_STORE_IS_DIVERGED;
	else if (is_working && is_voter && (!store->is_voting || membership_lacks_vote(node)))
		in.store_detail = "its store is not a Raft voter yet";
	else if (is_working)
		in.store = HEALTH_STORE_IS_WORKING;
	return in;
}

static void judge_backups(int group, const char *name, struct health *h)
{
	struct buf problem = {0};

	repo_status_problem(name, &problem);
	if (problem.len > 0)
		health_add(h, HEALTH_BACKUP_FAILING, group, NODE_NONE, "%s", problem.data);
	buf_done(&problem);
}

static void judge_settings(int group, const struct group_record *g, int node, struct health *h)
{
	const json_t *differences = comparison_differences(g->name, node);
	const char *replica = node_name(node), *primary = node_name(g->primary);
	struct buf others = {0};

	for (size_t i = 0; i < json_array_size(differences); i++) {
		const json_t *d = json_array_get(differences, i);
		const char *name = object_text(d, "name"), *remedy = object_text(d, "remedy");

		if (i >= SETTINGS_SHOWN)
			buf_printf(&others, "%s%s", others.len > 0 ? ", " : "", name);
		else if (json_object_get(d, "primary") == nullptr)
			health_add(h, HEALTH_SETTINGS_DIFFER, group, node,
			           "%s on %s differs from its value on the primary %s: %s", name, replica, primary, remedy);
		else
			health_add(h, HEALTH_SETTINGS_DIFFER, group, node, "%s is %s on %s, but %s on the primary %s: %s", name,
			           object_text(d, "replica"), replica, object_text(d, "primary"), primary, remedy);
	}
	if (others.len > 0)
		health_add(h, HEALTH_SETTINGS_DIFFER, group, node, "further settings differ between %s and the primary %s: %s",
		           replica, primary, others.data);
	buf_done(&others);
}

static void judge_profiles(node_set members, struct health *h)
{
	for (int node = 0; node < MAX_NODES; node++)
		if ((members & node_bit(node)) != 0 && heartbeats_has_other_profile(node))
			health_add(h, HEALTH_PROFILE_DIFFERS, HEALTH_NO_INDEX, node,
			           "%s has the timing profile %s, and %s has %s: they grant each other no lease",
			           node_name(node), heartbeats_of(node)->extra.profile, node_name(this_node->self),
			           this_node->member.profile->name);
}

void verdict_judge(const struct ctl *ctl, const char *no_leader, struct health *ret)
{
	struct health_input in = {.now_ms = clock_now_ms(),
	                          .voters = agent_voters(host_agent())->members,
	                          .blocker = heartbeats_store(this_node->self)->blocker,
	                          .is_store_full = heartbeats_store(this_node->self)->is_full,
	                          .disk_warning_bytes = (uint64_t)policy_of_cluster("disk_warning_mb").number << 20,
	                          .disk_warning_percent = (uint64_t)policy_of_cluster("disk_warning_percent").number,
	                          .no_leader = no_leader};

	if (no_leader == NULL && !agent_lease_is_valid(host_agent(), "controller", in.now_ms))
		in.no_leader = "the leader does not hold a lease from a quorum of voters";
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		if (this_node->config->nodes[node].is_removed)
			continue;
		in.members |= node_bit(node);
		in.nodes[node] = node_input(node, (in.voters & node_bit(node)) != 0, in.now_ms);
	}
	for (size_t i = 0; i < MAX_GROUPS && ctl_group(ctl, i) != NULL; i++)
		in.is_copy[i] = ctl_group(ctl, i)->is_paused && repo_status_is_copy(ctl_group(ctl, i)->name);
	health_judge(ctl, &in, ret);
	judge_profiles(in.members, ret);
	judge_backups(HEALTH_NO_INDEX, "", ret);
	for (size_t i = 0; i < ret->group_count; i++) {
		judge_backups((int)i, ctl_group(ctl, i)->name, ret);
		for (int node = 0; node < (int)this_node->config->nodes_count; node++)
			judge_settings((int)i, ctl_group(ctl, i), node, ret);
	}
	health_sort(ret);
}

static json_t *reason_json(const struct ctl *ctl, const struct health_finding *f, enum health_level level)
{
	return json_pack("{s:s,s:s,s:s,s:s,s:o}", "code", health_reason_code(f->reason), "status", health_level_name(level),
	                 "group", f->group != HEALTH_NO_INDEX ? ctl_group(ctl, (size_t)f->group)->name : "", "node",
	                 f->node != NODE_NONE ? node_name(f->node) : "", "text", api_text(f->text));
}

json_t *verdict_json(const struct ctl *ctl, const struct health *h, struct health_subject s)
{
	enum health_level worst = health_level_of(h, s), level;
	json_t *o = json_pack("{s:s}", "status", health_level_name(worst)), *reasons = json_array();

	if (s.kind != HEALTH_OF_NODE)
		json_object_set_new(o, "failures_tolerated", json_integer(health_tolerance_of(h, s)));
	for (int wanted = (int)worst; wanted >= HEALTH_OK; wanted--)
		for (size_t i = 0; i < h->count; i++)
			if (health_affects(h, &h->findings[i], s, &level) && (int)level == wanted)
				json_array_append_new(reasons, reason_json(ctl, &h->findings[i], level));
	json_object_set_new(o, "reasons", reasons);
	return o;
}

/* "" if the sample has no such label. */
static const char *label_of(const struct sample *s, const char *key)
{
	for (unsigned i = 0; i < s->label_count; i++)
		if (strcmp(s->labels[i].key, key) == 0)
			return s->labels[i].value;
	return "";
}

static bool is_cause(const struct health_finding *f, const char *rule, const struct sample *s)
{
	const char *group = label_of(s, "group"), *node = label_of(s, "node");

	if (group[0] != '\0' && (f->group == HEALTH_NO_INDEX || strcmp(ctl_group(leader_view(), f->group)->name, group) != 0))
		return false;
	if (node[0] != '\0' && strcmp(node_name(f->node), node) != 0)
		return false;
	if (s->metric != METRIC_HEALTH_REASON)
		return strcmp(health_reasons[f->reason].alert, rule) == 0;
	return strcmp(health_reason_code(f->reason), label_of(s, "reason")) == 0 &&
	       (group[0] != '\0' || f->group == HEALTH_NO_INDEX);
}

/* The metrics of the default rules get a sentence. */
static void describe_sample(const struct sample *s, char ret[HEALTH_TEXT_SIZE])
{
	const char *node = label_of(s, "node");

	if (s->metric == METRIC_NODE_FREE)
		snprintf(ret, HEALTH_TEXT_SIZE, "the store's disk on %s has %.0f MB free", node, s->value / (1 << 20));
	else if (s->metric == METRIC_REPLICA_LAG_TIME)
		snprintf(ret, HEALTH_TEXT_SIZE, "the replica on %s is %.0f s behind", node, s->value);
	else if (s->metric == METRIC_GROUP_STEADY && s->value == 0)
		snprintf(ret, HEALTH_TEXT_SIZE, "an operation of group %s has not finished", label_of(s, "group"));
	else
		snprintf(ret, HEALTH_TEXT_SIZE, "%s is %.12g", metric_name(s->metric), s->value);
}

void verdict_explain_alert(const char *rule, const struct sample *s, char ret[HEALTH_TEXT_SIZE])
{
	struct health h;
	size_t i = 0;

	verdict_judge(leader_view(), NULL, &h);
	while (i < h.count && !is_cause(&h.findings[i], rule, s))
		i++;
	if (i < h.count)
		str_copy(ret, HEALTH_TEXT_SIZE, h.findings[i].text);
	else
		describe_sample(s, ret);
	health_done(&h);
}

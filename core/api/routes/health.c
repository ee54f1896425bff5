#include "core/api/routes/health.h"

#include "core/api/request/known.h"
#include "core/base/clock.h"
#include "core/base/units.h"
#include "core/control/health/health.h"
#include "core/host/member.h"
#include "core/link/message.h"
#include "core/node/heartbeats.h"
#include "core/records/records.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define HEARD_MS 5000 /* what a primary said longer ago tells nothing about a replica's lag */

struct question {
	const struct http_request *http;
	const char *group; /* NULL: any */
	bool has_lag;
	uint64_t lag;
	char why[400]; /* not; the last reason found */
};

typedef bool (*judge)(struct question *q, const struct instance_report *r);

static bool say_no(struct question *q, const char *group, const char *why)
{
	snprintf(q->why, sizeof q->why, "group %s: %s", group, why);
	return false;
}

/* It works by the measure of the controller: one that hangs gets no clients, one slow answer sends nobody away. */
static bool is_up(struct question *q, const struct instance_report *r)
{
	return (r->process == DBD_PROC_RUNNING && r->probe_age_ms >= 0 && r->probe_age_ms <= STUCK_PROBE_MS) ||
	       say_no(q, r->group, "the local server is not responding");
}

/* Reports are as old as the last heartbeat, and older in a process that was frozen: a lease counts by the clock. */
static bool is_valid_now(const char *resource)
{
	return host_agent() != NULL && agent_lease_is_valid(host_agent(), resource, clock_now_ms());
}

static bool has_lease(struct question *q, const struct instance_report *r)
{
	char resource[LEASE_RESOURCE_SIZE];

	snprintf(resource, sizeof resource, "group:%s", r->group);
	return (r->is_leased && is_valid_now(resource)) || say_no(q, r->group, "this node does not hold the lease");
}

/* What this node can tell by itself. Without VIP support, clients use its own address. */
static bool serves_vips(struct question *q, const char *group)
{
	const struct vip_reports *reports = heartbeats_of(this_node->self)->heartbeat.vips;
	char owner[NAME_SIZE + 8], cause[240], text[320];

	snprintf(owner, sizeof owner, "group:%s", group);
	for (unsigned i = 0; reports != NULL && reports->vipd != VIPD_OFF && i < this_node->config->vips_count; i++) {
		const struct config_vip *v = &this_node->config->vips[i];
		const struct vip_report *r = vip_report_find(reports, v->address);

		if (strcmp(v->owner, owner) != 0 || r == NULL || r->fault == VIP_FAULT_NONE)
			continue;
		snprintf(text, sizeof text, "this node cannot serve VIP %s: %s", r->address,
		         vip_report_describe(reports, r, r->fault, cause, sizeof cause));
		return say_no(q, group, text);
	}
	return true;
}

static bool is_primary(struct question *q, const struct instance_report *r)
{
	if (r->process != DBD_PROC_RUNNING || r->role != DBD_ROLE_PRIMARY)
		return say_no(q, r->group, "the local instance is not the primary");
	return is_up(q, r) && serves_vips(q, r->group) && has_lease(q, r);
}

/* --- what is known of the primary elsewhere --- */

/* The group's primary as heard last, from any node, this one included. Borrowed until the next heartbeat. */
static const struct instance_report *find_primary(const char *group)
{
	int64_t now = clock_now_ms();
	unsigned i, k;

	for (i = 0; i < this_node->config->nodes_count; i++) {
		const struct last_heartbeat *l = heartbeats_of(i);

		if (now - l->at_ms > HEARD_MS)
			continue;
		for (k = 0; k < l->heartbeat.report_count; k++) {
			const struct instance_report *r = &l->heartbeat.reports[k];

			if (strcmp(r->group, group) == 0 && r->process == DBD_PROC_RUNNING && r->role == DBD_ROLE_PRIMARY &&
			    r->is_leased)
				return r;
		}
	}
	return NULL;
}

static bool is_near(struct question *q, const struct instance_report *r)
{
	const struct instance_report *p = find_primary(r->group);
	const struct config_instance *local = config_find_instance(this_node->config, r->group);
	uint64_t lag;
	char text[80];

	if (p == NULL)
		return say_no(q, r->group, "lag unknown: the primary has not reported its position");
	if (!health_is_applying(r))
		return say_no(q, r->group, r->replication_text);
	lag = p->position > r->position ? p->position - r->position : 0;
	snprintf(text, sizeof text, "the local replica is %" PRIu64 " %s behind", lag,
	         local != NULL && engine_of(local->engine)->counts_transactions ? "transactions" : "bytes");
	return lag <= q->lag || say_no(q, r->group, text);
}

/* ?tag_nofailover=no&tag_failure_domain=rack1: all of them. What was never set is "no". */
static bool has_tags(struct question *q, const struct instance_report *r)
{
	const struct config *config = this_node->config;
	struct http_copy h;
	char tag[32], text[128];
	unsigned i;

	http_describe(q->http, &h);
	for (i = 0; i < h.args_count; i++) {
		const char *wanted = strchr(h.args[i], '='), *value;

		if (strncmp(h.args[i], "tag_", 4) != 0 || wanted == NULL)
			continue;
		snprintf(tag, sizeof tag, "%.*s", (int)(wanted - h.args[i] - 4), h.args[i] + 4);
		value = strcmp(tag, "failure_domain") == 0 ? config->failure_domain : known_tag(r->group, config->node, tag);
		if (value == NULL || value[0] == '\0')
			value = "no";
		snprintf(text, sizeof text, "tag %s of the local instance is %.32s", tag, value);
		if (strcmp(wanted + 1, value) != 0)
			return say_no(q, r->group, text);
	}
	return true;
}

static bool is_replica(struct question *q, const struct instance_report *r)
{
	const struct instance_report *p = find_primary(r->group);

	if (r->process != DBD_PROC_RUNNING || r->role != DBD_ROLE_REPLICA)
		return say_no(q, r->group, "the local instance is not a running replica");
	if (!is_up(q, r))
		return false;
	if (r->fault == DBD_FAULT_INCOMPLETE)
		return say_no(q, r->group, r->fault_text);
	for (uint32_t i = 0; i < r->defects.count; i++)
		if (p == NULL || !defects_have(&p->defects, &r->defects.list[i]))
			return say_no(q, r->group, r->defects.list[i].text);
	/* An operator who pauses replay wants to read the old state. */
	if (!health_is_applying(r) && r->replication != DBD_REPLICATION_APPLIER_PAUSED)
		return say_no(q, r->group, r->replication_text);
	if (strcmp(known_tag(r->group, this_node->config->node, "noloadbalance"), "yes") == 0)
		return say_no(q, r->group, "the local replica is tagged noloadbalance");
	if (r->is_read_port_closed)
		return say_no(q, r->group,
		              "the port of the local replica is not open to clients: see the policy replica_reads");
	return (!q->has_lag || is_near(q, r)) && has_tags(q, r);
}

static bool is_synchronous(struct question *q, const struct instance_report *r)
{
	const struct instance_report *p;

	if (!is_replica(q, r))
		return false;
	p = find_primary(r->group);
	return (p != NULL && health_is_acknowledging(p, this_node->self, r)) ||
	       say_no(q, r->group, "the local replica is not synchronous");
}

static bool is_readable(struct question *q, const struct instance_report *r)
{
	return r->role == DBD_ROLE_PRIMARY ? is_primary(q, r) : is_replica(q, r);
}

/* It does what it is there for: a primary that clients reach, or a replica that receives. */
static bool is_ready(struct question *q, const struct instance_report *r)
{
	if (r->role == DBD_ROLE_PRIMARY)
		return is_primary(q, r);
	return is_up(q, r) && (r->is_receiving || say_no(q, r->group, "the local replica is not streaming")) &&
	       (health_is_applying(r) || say_no(q, r->group, r->replication_text));
}

/* --- this node's instances --- */

/* One of them, or (is_all) each. */
static bool judge_instances(struct question *q, judge is_fit, bool is_all)
{
	const struct heartbeat *hb = host_agent() != NULL ? agent_heartbeat(host_agent()) : NULL;
	size_t i, seen = 0, fit = 0;

	for (i = 0; hb != NULL && i < hb->report_count; i++) {
		struct instance_report r = hb->reports[i]; /* what is decoded meanwhile changes nothing of it */

		if (q->group != NULL && strcmp(q->group, r.group) != 0)
			continue;
		seen++;
		fit += is_fit(q, &r);
	}
	if (seen == 0 && q->group != NULL)
		return say_no(q, q->group, "no local instance has reported its state");
	if (is_all && q->group == NULL && seen < this_node->config->instances_count) {
		snprintf(q->why, sizeof q->why, "only %zu of %u local instances have reported their state", seen,
		         this_node->config->instances_count);
		return false;
	}
	return is_all ? fit == seen : fit > 0;
}

/* Elections and lag are left out: they are not this node's fault, or pass by themselves. */
static bool has_store_failed(const struct store_state *store)
{
	return str_is_one_of(store->name, "down|unresponsive|damaged|rolled_back|diverged");
}

static bool is_member(struct question *q)
{
	if (!this_node->member.is_member)
		snprintf(q->why, sizeof q->why, "this node is not a member of a cluster yet");
	else if (has_store_failed(&heartbeats_own()->store))
		snprintf(q->why, sizeof q->why, "node %s: %s", this_node->config->node, heartbeats_own()->store.detail);
	else if (!records_is_connected())
		snprintf(q->why, sizeof q->why, "the store on this node is not responding");
	else
		return true;
	return false;
}

static bool answer_node(struct question *q, const char *noun)
{
	if (strcmp(noun, "liveness") == 0)
		return !this_node->is_stopping; /* who answers is alive */
	if (strcmp(noun, "health") == 0)
		return is_member(q) && (q->group == NULL || judge_instances(q, is_up, true));
	if (strcmp(noun, "readiness") == 0)
		return is_member(q) && judge_instances(q, is_ready, true);
	/* leader */
	if (q->group != NULL)
		return judge_instances(q, has_lease, false);
	snprintf(q->why, sizeof q->why, "this node is not the leader");
	return node_has_generation() && is_valid_now("controller");
}

static bool answer_question(struct question *q, const char *noun)
{
	static const struct {
		const char *noun;
		judge is_fit;
	} roles[] = {{"primary", is_primary},
	             {"replica", is_replica},
	             {"synchronous", is_synchronous},
	             {"read-only", is_readable}};
	size_t i;

	for (i = 0; i < sizeof roles / sizeof roles[0]; i++)
		if (strcmp(noun, roles[i].noun) == 0)
			return judge_instances(q, roles[i].is_fit, false);
	return answer_node(q, noun);
}

void api_health(struct http_request *r, const struct api_route *route)
{
	struct question q = {.http = r, .group = http_query(r, "group"), .why = "no such instance on this node"};
	const char *lag = http_query(r, "lag");
	bool is_ok;

	q.has_lag = lag != NULL;
	if (lag != NULL && !units_bytes(lag, &q.lag)) {
		api_error(r, ERR_INVAL,
		          "lag must be a size such as 16MB, or a number of bytes (transactions for MySQL and MariaDB)", NULL);
		return;
	}
	is_ok = answer_question(&q, route->noun);
	api_json(r, is_ok ? 200 : 503,
	         json_pack("{s:b,s:s,s:o}", "ok", is_ok, "node", this_node->config->node, "message",
	                   api_text(is_ok ? "" : q.why)));
}

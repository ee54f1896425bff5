/* What operators say of a group and its instances: policies with the names "instance:GROUP:NODE:TAG" and "group:GROUP:KEY".
 * core/leader/persist.c reads them when a controller begins. */
#include "core/api/routes/handlers.h"

#include "core/api/request/change.h"
#include "core/api/routes/catalog_change.h"
#include "core/api/routes/group_auth.h"
#include "core/base/clock.h"
#include "core/base/try.h"
#include "core/config/replication_auth.h"
#include "core/control/objection.h"
#include "core/control/standby_loss.h"
#include "core/jobs/group_client_tls.h"
#include "core/jobs/group_config.h"
#include "core/jobs/rolling_restart.h"
#include "core/jobs/verification.h"
#include "core/leader/group_rows.h"
#include "core/leader/leadership.h"
#include "core/leader/persist.h"
#include "core/leader/state_rows.h"
#include "core/link/codec.h"
#include "core/records/policy_rows.h"
#include "core/records/txn.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* A tag or a choice needs no row for its default. node is NULL for a policy of the group. */
static void write_policy(struct buf *b, const char *group, const char *node, const struct policy *p, const char *value)
{
	if ((node != NULL || p->type == POLICY_CHOICE) && strcmp(value, p->standard) == 0)
		policy_drop(b, policy_name(group, node, p->name));
	else
		policy_put(b, policy_name(group, node, p->name), "%s", value);
}

/* node is NODE_NONE for a policy of the group. */
static const char *notice_of(const struct group_record *g, int node, const char *key, const char *value)
{
	struct group_record changed = *g;
	node_set tagged = strcmp(value, "yes") == 0 ? node_bit(node) : 0;

	if (strcmp(key, "nosync") == 0)
		changed.tags.nosync = (g->tags.nosync & ~node_bit(node)) | tagged;
	else if (strcmp(key, "nofailover") == 0)
		changed.tags.nofailover = (g->tags.nofailover & ~node_bit(node)) | tagged;
	else if (strcmp(key, "on_standby_loss") == 0)
		changed.standby_loss = standby_loss_parse(value);
	else if (strcmp(key, "durability") == 0)
		changed.is_sync = strcmp(value, "async") != 0;
	else
		return "";
	return standby_loss_notice(leader_view(), &changed);
}

void api_group_tag(struct http_request *r, const struct group_record *g, const json_t *body)
{
	const char *key = object_text(body, "key"), *value = object_text(body, "value");
	int node = codec_node(this_node->config, object_text(body, "node"));
	char text[400];
	struct err e = ERR_INIT;
	const struct policy *p = policy_find(POLICY_INSTANCE, key, &e);
	struct policy_value v;
	struct buf b = {0};

	if (node == NODE_NONE || (g->instances & node_bit(node)) == 0) {
		api_errorf(r, ERR_NOTFOUND, "see `mha-shell cluster status`", "group %s has no instance on node \"%.40s\"",
		           g->name, object_text(body, "node"));
		return;
	}
	if (p == NULL || policy_parse(p, value, &v, &e) != ERR_OK) {
		api_error(r, e.code, e.text, NULL);
		return;
	}
	write_policy(&b, g->name, node_name(node), p, v.text);
	snprintf(text, sizeof text, "group %s: set %s=%s on %s%s", g->name, key, value, node_name(node),
	         notice_of(g, node, key, value));
	change_record(r, &b, g->name, text, CHANGE_REPEATABLE);
}

static int check_sync_count(const struct group_record *g, const struct policy_value *v, struct err *e)
{
	int n = strcmp(v->text, "majority") == 0 ? node_set_count(g->instances) / 2 : (int)v->number;
	int max = engine_of(g->engine)->sync_max;

	if (n > max)
		return err_set(e, ERR_REFUSED, "%s supports at most %d synchronous replica, not %d", g->engine, max, n);
	return ERR_OK;
}

/* Only in the steady state, so that no failover relies on the old setting (ADR 0015). quorum: sync on most of the instances. */
static int write_durability(const struct group_record *g, const char *value, struct buf *b, struct err *e)
{
	bool is_quorum = strcmp(value, "quorum") == 0, is_sync = is_quorum || strcmp(value, "sync") == 0;

	if (is_quorum && check_sync_count(g, &(struct policy_value){.text = "majority"}, e) != ERR_OK)
		return err_wrap(e, "durability quorum");
	if (g->state != STATE_STEADY)
		return err_set(e, ERR_REFUSED,
		               "group %s is in state %s: durability cannot be changed while an operation is in progress",
		               g->name, group_phase_name(g));
	txn_require(b, "EXISTS (SELECT 1 FROM db_group WHERE name = ? AND state = 'steady')", g->name);
	sql_add(b, "UPDATE db_group SET durability = ? WHERE name = ?;", is_sync ? "sync" : "async", g->name);
	if (is_quorum)
		policy_put(b, policy_name(g->name, NULL, "sync_count"), "majority");
	else if (is_sync)
		sql_add(b, "UPDATE policy SET value = 'auto' WHERE name = ? AND value = 'majority';",
		        policy_name(g->name, NULL, "sync_count"));
	return ERR_OK;
}

/* Only policies that depend on the group's state, or are not just a row of the table policy, are named here. */
static int set_policy(const struct group_record *g, const char *key, const char *value, struct buf *b, struct err *e)
{
	const struct policy *p = policy_find(POLICY_GROUP, key, e);
	struct policy_value v;

	if (p == NULL)
		return e->code;
	TRY(policy_parse(p, value, &v, e));
	if (strcmp(key, "durability") == 0)
		return write_durability(g, value, b, e);
	if (strcmp(key, "sync_count") == 0)
		TRY(check_sync_count(g, &v, e));
	if (strcmp(key, REPLICATION_AUTH_POLICY) == 0) {
		TRY(group_auth_check(g, value, e));
		if (strcmp(value, "off") == 0)
			TRY(group_client_tls_check_unneeded(g->name, g->engine, group_configs_text(g->name), e));
	}
	if (strcmp(key, "replica_reads") == 0) /* a port may be open for a moment after the policy is off: see struct reader */
		sql_add(b, "INSERT OR IGNORE INTO policy (name, value) VALUES (?, '1');",
		        policy_name(g->name, NULL, READER_ROW));
	if (strcmp(key, "on_failure") == 0)
		sql_add(b, "UPDATE db_group SET on_failure = ? WHERE name = ?;", value, g->name);
	else
		write_policy(b, g->name, NULL, p, v.text);
	return ERR_OK;
}

void api_group_policy(struct http_request *r, const struct group_record *g, const json_t *body)
{
	const char *key = object_text(body, "key"), *value = object_text(body, "value");
	char text[400];
	struct err e = ERR_INIT;
	struct buf b = {0};

	if (str_is_one_of(key, "replica_reads|read_fallback|read_lag_limit") && !catalog_change_require_catalog(r))
		return;
	if (set_policy(g, key, value, &b, &e) != ERR_OK) {
		api_error(r, e.code, e.text, NULL);
		return;
	}
	snprintf(text, sizeof text, "group %s: set %s=%s%s", g->name, key, value, notice_of(g, NODE_NONE, key, value));
	change_record(r, &b, g->name, text, CHANGE_REPEATABLE | (strcmp(key, "durability") == 0 ? CHANGE_BARRIER : 0));
}

static void describe_plan(struct buf *out, int64_t at_ms, const char *to)
{
	char at[32];

	buf_printf(out, "%s%s at %s", to[0] != '\0' ? " to " : "", to, limit_time_text(at_ms, at, sizeof at));
}

/* A switchover at "at", ms since 1970. One plan per group: a new one takes the old one's place. */
void api_group_plan(struct http_request *r, const struct group_record *g, const json_t *body)
{
	int64_t at_ms = object_number(body, "at");
	const char *to = object_text(body, "to");
	int target = codec_node(this_node->config, to);
	bool is_forced = json_is_true(json_object_get(body, "force"));
	struct buf b = {0};
	AUTO(buf_done) struct buf text = {};
	struct err e = ERR_INIT;

	if (at_ms <= clock_wall_ms()) {
		api_error(r, ERR_INVAL, "the scheduled switchover time is in the past", NULL);
		return;
	}
	if (to[0] != '\0' && (g->instances & node_bit(target)) == 0) {
		api_errorf(r, ERR_NOTFOUND, "see `mha-shell cluster status`", "group %s has no instance on node \"%.40s\"",
		           g->name, to);
		return;
	}
	if (to[0] != '\0' && ((g->tags.nofailover & node_bit(target)) != 0 || g->tags.delay[target][0] != '\0')) {
		api_errorf(r, ERR_REFUSED, "choose another node, or change the tag with `mha-shell group tag`", "%s %s", to,
		           g->tags.delay[target][0] != '\0' ? "is a delayed replica" : "is tagged nofailover");
		return;
	}

	struct group_record planned = *g;

	planned.planned_ms = at_ms;
	planned.planned_target = target;
	group_rows_put(&b, &planned, PLAN_ROW);
	if (is_forced)
		policy_put(&b, policy_name(g->name, nullptr, FORCED_PLAN_ROW), "%" PRId64, at_ms);
	else
		policy_drop(&b, policy_name(g->name, nullptr, FORCED_PLAN_ROW));
	buf_printf(&text, "group %s: scheduled a %sswitchover", g->name, is_forced ? "forced " : "");
	describe_plan(&text, at_ms, to);
	if (g->planned_ms != 0) {
		buf_puts(&text, ", replacing the switchover");
		describe_plan(&text, g->planned_ms, node_name(g->planned_target));
	}
	if (!is_forced && objection_check_switchover(leader_view(), g->name, target, &e) != ERR_OK)
		buf_printf(&text, "; at present it would be refused: %s", e.text);
	change_record(r, &b, g->name, text.data, CHANGE_REPEATABLE);
}

/* Returns what it has cancelled, or NULL. */
static const char *cancel_one(const struct group_record *g, struct buf *b)
{
	if (verification_cancel(g->name, VERIFICATION_REQUESTED, b))
		return "verification";
	if (g->planned_ms != 0) {
		policy_drop(b, policy_name(g->name, NULL, PLAN_ROW));
		return "scheduled switchover";
	}
	if (restarts_planned_ms(g->name) != 0) {
		restarts_cancel(g->name, b);
		return "scheduled restart";
	}
	if (verification_cancel(g->name, VERIFICATION_PLANNED, b))
		return "verification";
	if (restarts_is_running(g->name)) {
		restarts_cancel(g->name, b);
		return "rolling restart";
	}
	if (verification_cancel(g->name, VERIFICATION_PERIODIC, b))
		return "verification";
	return NULL;
}

void api_group_cancel(struct http_request *r, const struct group_record *g, const json_t *body)
{
	struct buf b = {0};
	const char *what = cancel_one(g, &b);
	char text[200];

	(void)body;
	if (what == NULL) {
		api_errorf(r, ERR_REFUSED, NULL, "nothing is scheduled for group %s", g->name);
		return;
	}
	snprintf(text, sizeof text, "group %s: cancelled the %s", g->name, what);
	change_record(r, &b, g->name, text, 0);
}

/* What has happened until now counts no more. */
void api_group_unblock(struct http_request *r, const struct group_record *g, const json_t *body)
{
	char text[200];
	struct buf b = {0};

	(void)body;
	policy_put(&b, policy_name(g->name, NULL, "unblocked_at"), "%" PRId64, clock_wall_ms());
	policy_drop(&b, policy_name(g->name, NULL, "restored"));
	snprintf(text, sizeof text, "group %s: reset the failover and restart counters", g->name);
	if (verification_dismiss(g->name, &b))
		snprintf(text, sizeof text, "group %s: reset the counters and dismissed the failed verification", g->name);
	change_record(r, &b, g->name, text, CHANGE_REPEATABLE);
}

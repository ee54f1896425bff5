/* What operators say of a group and its instances: policies with the names "instance:GROUP:NODE:TAG" and "group:GROUP:KEY".
 * core/leader/persist.c reads them when a controller begins. */
#include "core/api/routes/handlers.h"

#include "core/api/request/change.h"
#include "core/api/routes/catalog_change.h"
#include "core/api/routes/group_auth.h"
#include "core/base/clock.h"
#include "core/base/units.h"
#include "core/config/replication_auth.h"
#include "core/jobs/rolling_restart.h"
#include "core/jobs/verification.h"
#include "core/link/codec.h"
#include "core/records/policy_rows.h"
#include "core/records/txn.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define PRIORITY_MAX 1000
#define PREPARE_MAX  "30s" /* a switchover's first state lasts a minute at the most */
#define DRAIN_MAX    "10s" /* new transactions cannot run meanwhile */

/* value as it is stored; "" for what needs no row. */
static int read_tag(const char *key, const char *value, char *ret, size_t size, struct err *e)
{
	uint64_t n;
	int rc;

	if (strcmp(key, "priority") == 0) {
		rc = str_to_u64(value, key, 0, PRIORITY_MAX, &n, e);
		if (rc == ERR_OK)
			snprintf(ret, size, "%s", n == 0 ? "" : value);
		return rc;
	}
	if (strcmp(key, "nofailover") != 0 && strcmp(key, "nosync") != 0 && strcmp(key, "noloadbalance") != 0)
		return err_set(e, ERR_NOTFOUND,
		               "unknown tag \"%.40s\": valid tags are nofailover, nosync, noloadbalance and priority", key);
	if (strcmp(value, "yes") != 0 && strcmp(value, "no") != 0)
		return err_set(e, ERR_INVAL, "%s must be yes or no, not \"%.40s\"", key, value);
	snprintf(ret, size, "%s", strcmp(value, "yes") == 0 ? value : "");
	return ERR_OK;
}

static void write_policy(struct buf *b, const char *name, const char *value)
{
	if (value[0] == '\0')
		policy_drop(b, name);
	else
		policy_put(b, name, "%s", value);
}

void api_group_tag(struct http_request *r, const struct group_record *g, const json_t *body)
{
	const char *key = object_text(body, "key"), *value = object_text(body, "value");
	int node = codec_node(this_node->config, object_text(body, "node"));
	char stored[32] = "", text[200];
	struct err e = ERR_INIT;
	struct buf b = {0};

	if (node == NODE_NONE || (g->instances & node_bit(node)) == 0) {
		api_errorf(r, ERR_NOTFOUND, "see `mha-shell cluster status`", "group %s has no instance on node \"%.40s\"",
		           g->name, object_text(body, "node"));
		return;
	}
	if (read_tag(key, value, stored, sizeof stored, &e) != ERR_OK) {
		api_error(r, e.code, e.text, NULL);
		return;
	}
	write_policy(&b, policy_name(g->name, node_name(node), key), stored);
	snprintf(text, sizeof text, "group %s: set %s=%s on %s", g->name, key, value, node_name(node));
	change_record(r, &b, text, CHANGE_REPEATABLE);
}

/* "3/10m" as "3/600", "none" as "0/0". */
static int read_limit(const char *key, const char *value, char *ret, size_t size, struct err *e)
{
	unsigned count = 0;
	uint64_t ms = 0;
	int end = 0;

	if (strcmp(value, "none") != 0) {
		if (sscanf(value, "%2u/%n", &count, &end) != 1 || end == 0 || count == 0 || count > LIMIT_TIMES)
			return err_set(e, ERR_INVAL,
			               "%s must be none, or a count up to %d and a period such as 3/10m, not \"%.40s\"", key,
			               LIMIT_TIMES, value);
		if (units_time(value + end, "1s", "366d", &ms, e) != ERR_OK)
			return err_wrap(e, "%s", key);
	}
	snprintf(ret, size, "%u/%u", count, (unsigned)(ms / 1000));
	return ERR_OK;
}

static int read_count(const struct group_record *g, const char *value, char *ret, size_t size, struct err *e)
{
	bool is_auto = strcmp(value, "auto") == 0;
	uint64_t n = is_auto ? 1 : (uint64_t)node_set_count(g->instances) / 2; /* majority */
	int max = config_sync_max(g->engine);

	if (!is_auto && strcmp(value, "majority") != 0 && str_to_u64(value, "sync_count", 1, MAX_NODES - 1, &n, NULL) != ERR_OK)
		return err_set(e, ERR_INVAL, "sync_count must be a number of replicas, majority or auto, not \"%.40s\"", value);
	if (n > (uint64_t)max)
		return err_set(e, ERR_REFUSED, "%s supports at most %d synchronous replica, not %" PRIu64, g->engine, max, n);
	snprintf(ret, size, "%s", value);
	return ERR_OK;
}

static int read_failsafe(const char *value, char *ret, size_t size, struct err *e)
{
	enum failsafe f = failsafe_parse(value);

	if (f == FAILSAFE_COUNT)
		return err_set(e, ERR_INVAL, "failsafe must be on, off or majority, not \"%.40s\"", value);
	snprintf(ret, size, "%s", f == FAILSAFE_DEFAULT ? "" : value);
	return ERR_OK;
}

static int read_auth(const struct group_record *g, const char *value, char *ret, size_t size, struct err *e)
{
	str_copy(ret, size, value);
	return group_auth_check(g, value, e);
}

/* What commits do while no standby is there. */
static int read_standby_loss(const char *value, char *ret, size_t size, struct err *e)
{
	if (strcmp(value, "degrade") != 0 && strcmp(value, "block") != 0)
		return err_set(e, ERR_INVAL, "on_standby_loss must be degrade or block, not \"%.40s\"", value);
	snprintf(ret, size, "%s", strcmp(value, "block") == 0 ? value : "");
	return ERR_OK;
}

/* How long a switchover waits for subscribers or transactions: "2s", "500ms", "none". Stored in ms. */
static int read_wait(const char *key, const char *value, char *ret, size_t size, struct err *e)
{
	const char *max = strcmp(key, "drain_limit") == 0 ? DRAIN_MAX : PREPARE_MAX;
	uint64_t ms = 0;

	if (strcmp(value, "none") != 0 && units_time(value, "1ms", max, &ms, e) != ERR_OK)
		return err_wrap(e, "%s must be none or a duration", key);
	snprintf(ret, size, "%" PRIu64, ms);
	return ERR_OK;
}

static bool is_reads_policy(const char *key)
{
	return strcmp(key, "replica_reads") == 0 || strcmp(key, "read_fallback") == 0 || strcmp(key, "read_lag_limit") == 0;
}

/* A lag below 2 s cannot be told from the age of the reports. It is stored in ms. */
static int read_reads_policy(const char *key, const char *value, char *ret, size_t size, struct err *e)
{
	bool is_fallback = strcmp(key, "read_fallback") == 0;
	const char *yes = is_fallback ? "primary" : "on", *no = is_fallback ? "none" : "off";
	uint64_t ms;

	if (strcmp(key, "read_lag_limit") == 0) {
		if (units_time(value, "2s", "1d", &ms, e) != ERR_OK)
			return err_wrap(e, "%s", key);
		snprintf(ret, size, "%" PRIu64, ms);
		return ERR_OK;
	}
	if (strcmp(value, yes) != 0 && strcmp(value, no) != 0)
		return err_set(e, ERR_INVAL, "%s must be %s or %s, not \"%.40s\"", key, yes, no, value);
	snprintf(ret, size, "%s", strcmp(value, yes) == 0 ? value : "");
	return ERR_OK;
}

/* Stored as it was written. */
static int read_verify_policy(const char *key, const char *value, char *ret, size_t size, struct err *e)
{
	uint64_t number;

	if (!str_copy(ret, size, value))
		return err_set(e, ERR_INVAL, "%s: the value is too long", key);
	if (strcmp(key, "verify_rate") == 0)
		return verification_parse_rate(value, &number, e);
	return verification_parse_interval(value, &number, e);
}

/* Only in the steady state, so that no failover relies on the old setting (ADR 0015). quorum: sync on most of the instances. */
static int write_durability(const struct group_record *g, const char *value, struct buf *b, struct err *e)
{
	bool is_quorum = strcmp(value, "quorum") == 0, is_sync = is_quorum || strcmp(value, "sync") == 0;
	char majority[16];

	if (!is_sync && strcmp(value, "async") != 0)
		return err_set(e, ERR_INVAL, "durability must be sync, quorum or async, not \"%.40s\"", value);
	if (is_quorum && read_count(g, "majority", majority, sizeof majority, e) != ERR_OK)
		return err_wrap(e, "durability quorum");
	if (g->state != STATE_STEADY)
		return err_set(e, ERR_REFUSED,
		               "group %s is in state %s: durability cannot be changed while an operation is in progress",
		               g->name, group_state_name(g->state));
	txn_require(b, "EXISTS (SELECT 1 FROM db_group WHERE name = ? AND state = 'steady')", g->name);
	sql_add(b, "UPDATE db_group SET durability = ? WHERE name = ?;", is_sync ? "sync" : "async", g->name);
	if (is_quorum)
		policy_put(b, policy_name(g->name, NULL, "sync_count"), "majority");
	else if (is_sync)
		sql_add(b, "DELETE FROM policy WHERE name = ? AND value = 'majority';",
		        policy_name(g->name, NULL, "sync_count"));
	return ERR_OK;
}

void api_group_policy(struct http_request *r, const struct group_record *g, const json_t *body)
{
	const char *key = object_text(body, "key"), *value = object_text(body, "value");
	bool is_action = strcmp(key, "on_failure") == 0, is_durability = strcmp(key, "durability") == 0;
	char stored[32] = "", text[200];
	struct err e = ERR_INIT;
	struct buf b = {0};
	int rc;

	if (is_reads_policy(key) && !catalog_change_may_serve_reads(r))
		return;
	if (is_action)
		rc = strcmp(value, "restart") == 0 || strcmp(value, "failover") == 0
		             ? ERR_OK
		             : err_set(&e, ERR_INVAL, "on_failure must be restart or failover, not \"%.40s\"", value);
	else if (is_durability)
		rc = write_durability(g, value, &b, &e);
	else if (strcmp(key, "restart_limit") == 0 || strcmp(key, "failover_limit") == 0)
		rc = read_limit(key, value, stored, sizeof stored, &e);
	else if (strcmp(key, "sync_count") == 0)
		rc = read_count(g, value, stored, sizeof stored, &e);
	else if (strcmp(key, "prepare_limit") == 0 || strcmp(key, "drain_limit") == 0)
		rc = read_wait(key, value, stored, sizeof stored, &e);
	else if (strcmp(key, "on_standby_loss") == 0)
		rc = read_standby_loss(value, stored, sizeof stored, &e);
	else if (strcmp(key, "failsafe") == 0)
		rc = read_failsafe(value, stored, sizeof stored, &e);
	else if (strcmp(key, REPLICATION_AUTH_POLICY) == 0)
		rc = read_auth(g, value, stored, sizeof stored, &e);
	else if (strcmp(key, "verify_interval") == 0 || strcmp(key, "verify_rate") == 0)
		rc = read_verify_policy(key, value, stored, sizeof stored, &e);
	else if (is_reads_policy(key))
		rc = read_reads_policy(key, value, stored, sizeof stored, &e);
	else
		rc = err_set(&e, ERR_NOTFOUND,
		             "unknown policy \"%.40s\": valid policies are durability, sync_count, on_standby_loss, "
		             "on_failure, failsafe, restart_limit, failover_limit, prepare_limit, drain_limit, "
		             "replication_auth, replica_reads, read_lag_limit, read_fallback, verify_interval, verify_rate",
		             key);
	if (rc != ERR_OK) {
		api_error(r, e.code, e.text, NULL);
		return;
	}
	if (strcmp(key, "replica_reads") == 0) /* a port may be open for a moment after the policy is off: see struct reader */
		sql_add(&b, "INSERT OR IGNORE INTO policy (name, value) VALUES (?, '1');",
		        policy_name(g->name, NULL, "reader"));
	if (is_action)
		sql_add(&b, "UPDATE db_group SET on_failure = ? WHERE name = ?;", value, g->name);
	else if (!is_durability)
		write_policy(&b, policy_name(g->name, NULL, key), stored);
	snprintf(text, sizeof text, "group %s: set %s=%s", g->name, key, value);
	change_record(r, &b, text, CHANGE_REPEATABLE | (is_durability ? CHANGE_BARRIER : 0));
}

/* A switchover at "at", ms since 1970. One plan per group: a new one takes the old one's place. */
void api_group_plan(struct http_request *r, const struct group_record *g, const json_t *body)
{
	int64_t at_ms = object_number(body, "at");
	const char *to = object_text(body, "to");
	char text[200];
	struct buf b = {0};

	if (at_ms <= clock_wall_ms()) {
		api_error(r, ERR_INVAL, "the scheduled switchover time is in the past", NULL);
		return;
	}
	if (to[0] != '\0' && (g->instances & node_bit(codec_node(this_node->config, to))) == 0) {
		api_errorf(r, ERR_NOTFOUND, "see `mha-shell cluster status`", "group %s has no instance on node \"%.40s\"",
		           g->name, to);
		return;
	}
	policy_put(&b, policy_name(g->name, NULL, "switchover_at"), "%" PRId64 "%s%s", at_ms, to[0] != '\0' ? " " : "", to);
	snprintf(text, sizeof text, "group %s: scheduled a switchover", g->name);
	change_record(r, &b, text, CHANGE_REPEATABLE);
}

void api_group_cancel(struct http_request *r, const struct group_record *g, const json_t *body)
{
	char text[200];
	struct buf b = {0};

	(void)body;
	if (g->planned_ms == 0 && restarts_planned_ms(g->name) == 0) {
		snprintf(text, sizeof text, "group %s: cancelled the verification", g->name);
		if (verification_cancel(g->name, &b))
			change_record(r, &b, text, 0);
		else
			api_errorf(r, ERR_REFUSED, NULL, "nothing is scheduled for group %s", g->name);
		return;
	}
	snprintf(text, sizeof text, "group %s: cancelled the scheduled %s", g->name,
	         g->planned_ms != 0 ? "switchover" : "restart");
	if (g->planned_ms != 0)
		policy_drop(&b, policy_name(g->name, NULL, "switchover_at"));
	else
		restarts_cancel(g->name, &b);
	change_record(r, &b, text, 0);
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
	change_record(r, &b, text, CHANGE_REPEATABLE);
}

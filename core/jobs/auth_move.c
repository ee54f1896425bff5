#include "core/jobs/auth_move.h"

#include "core/base/clock.h"
#include "core/config/replication_auth.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"
#include "core/node/outbox.h"
#include "core/records/policy_rows.h"
#include "core/records/txn.h"

#include <stdio.h>

#define RESEND_MS         2000
#define RESEND_RESTART_MS 30000 /* to an instance that waits for a restart */

static struct {
	struct sent {
		int64_t at_ms;
		enum replication_auth mode;
	} sent[MAX_GROUPS][MAX_NODES];
	int64_t submitted_ms;
} moves;

/* Whether every instance is online, and has reported that it can take this mode. */
static bool is_ready_for(const struct group_record *r, size_t index, enum replication_auth mode)
{
	if (r->state != STATE_STEADY || r->instances == 0)
		return false;
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct instance_report *report = ctl_instance(leader_view(), index, node);

		if ((r->instances & node_bit(node)) == 0)
			continue;
		if (report == nullptr || !ctl_is_online(leader_view(), node, clock_now_ms()) || report->auth_next < mode)
			return false;
		if (mode == AUTH_REQUIRED && report->auth != AUTH_PREFERRED)
			return false;
	}
	return true;
}

/* The step to `preferred` is not stored, so that a stored value is always final. The instances remember it: they have
 * applied it, or will with a restart. */
static bool has_begun(size_t index)
{
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct instance_report *report = ctl_instance(leader_view(), index, node);

		if (report == nullptr)
			continue;
		if (report->auth >= AUTH_PREFERRED || (report->auth == AUTH_UNKNOWN && report->is_restart_pending))
			return true;
	}
	return false;
}

static enum replication_auth choose_mode(const struct group_record *r, size_t index)
{
	if (r->auth != AUTH_UNKNOWN)
		return (enum replication_auth)r->auth;
	return has_begun(index) || is_ready_for(r, index, AUTH_PREFERRED) ? AUTH_PREFERRED : AUTH_OFF;
}

/* The mode is sent until the node reports it. */
static void distribute(const struct group_record *r, size_t index, int64_t now)
{
	enum replication_auth mode = choose_mode(r, index);

	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct instance_report *report = ctl_instance(leader_view(), index, node);
		struct sent *sent = &moves.sent[index][node];

		if (report == nullptr || report->auth == (int)mode || !ctl_is_online(leader_view(), node, now))
			continue;
		if (sent->mode == mode && now - sent->at_ms < (report->is_restart_pending ? RESEND_RESTART_MS : RESEND_MS))
			continue;
		*sent = (struct sent){now, mode};
		outbox_send_object(node, json_pack("{s:s,s:s,s:I,s:s}", "t", "config-auth", "group", r->name, "generation",
		                                   (json_int_t)this_node->generation, "text", replication_auth_name(mode)));
	}
}

static void required_cb(void *, const struct err *, const char *)
{
	if (node_is_controller())
		leader_refresh("replication_auth has changed");
}

/* A value that the user has set meanwhile wins. */
static void require(const struct group_record *r)
{
	const char *name = policy_name(r->name, nullptr, REPLICATION_AUTH_POLICY);
	struct buf sql = {};
	char event[160];

	moves.submitted_ms = clock_now_ms();
	txn_begin(&sql);
	txn_require(&sql, "NOT EXISTS (SELECT 1 FROM policy WHERE name = ?)", name);
	policy_put(&sql, name, "required");
	snprintf(event, sizeof event, "group %s: set " REPLICATION_AUTH_POLICY "=required, because every instance is ready",
	         r->name);
	txn_submit(&sql, r->name, event, nullptr, required_cb, nullptr);
}

void auth_move_tick(void)
{
	const struct group_record *r;
	int64_t now = clock_now_ms();

	if (!node_is_controller() || leader_view() == nullptr)
		return;
	for (size_t i = 0; (r = ctl_group(leader_view(), i)) != nullptr; i++) {
		if (!engine_of(r->engine)->has_replication_auth)
			continue;
		distribute(r, i, now);
		if (r->auth == AUTH_UNKNOWN && now - moves.submitted_ms >= RESEND_MS && is_ready_for(r, i, AUTH_REQUIRED))
			require(r);
	}
}

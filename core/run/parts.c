#include "core/run/parts.h"

#include "core/api/api.h"
#include "core/api/request/audit.h"
#include "core/api/request/forward.h"
#include "core/api/request/known.h"
#include "core/api/request/postpone.h"
#include "core/api/request/revocation.h"
#include "core/api/routes/handlers.h"
#include "core/backup/backups.h"
#include "core/backup/repo.h"
#include "core/backup/repo_exposed.h"
#include "core/backup/repo_init.h"
#include "core/backup/repo_password.h"
#include "core/base/object.h"
#include "core/base/str.h"
#include "core/host/clones.h"
#include "core/host/logins.h"
#include "core/host/member.h"
#include "core/host/nodes.h"
#include "core/host/own_catalog.h"
#include "core/host/own_config.h"
#include "core/host/own_instances.h"
#include "core/host/peers.h"
#include "core/host/proposal_check.h"
#include "core/host/system/address.h"
#include "core/host/system/port_probe.h"
#include "core/host/upstreams.h"
#include "core/host/vip_claims.h"
#include "core/host/vip_clients.h"
#include "core/host/vip_monitor.h"
#include "core/host/watchdog_run.h"
#include "core/jobs/auth_move.h"
#include "core/jobs/catalog_records.h"
#include "core/jobs/child_exits.h"
#include "core/jobs/comparison.h"
#include "core/jobs/disk.h"
#include "core/jobs/group_config.h"
#include "core/jobs/history.h"
#include "core/jobs/job_rows.h"
#include "core/jobs/kept_data.h"
#include "core/jobs/membership.h"
#include "core/jobs/persisted.h"
#include "core/jobs/rolling_restart.h"
#include "core/jobs/standing.h"
#include "core/jobs/store_state.h"
#include "core/jobs/task_relay.h"
#include "core/jobs/tasks.h"
#include "core/jobs/upgrade.h"
#include "core/jobs/verification.h"
#include "core/leader/fencing.h"
#include "core/leader/leadership.h"
#include "core/leader/stored_marks.h"
#include "core/node/pending.h"
#include "core/run/removal.h"
#include "core/telemetry/alerts.h"
#include "core/telemetry/metrics.h"
#include "core/telemetry/tracer.h"
#include "core/trust/ca_files.h"
#include "core/trust/encryption.h"
#include "core/trust/key_sharing.h"
#include "core/trust/presented.h"
#include "core/trust/replacement.h"
#include "core/trust/server_crl.h"
#include "core/trust/trust.h"

#include <stdcountof.h>

/* Any slot may be NULL. */
struct part {
	void (*start)(void);
	void (*tick)(void);
	const char *frames; /* the types of its frames, separated by "|"; each type has one part */
	void (*frame)(int node, const char *type, const json_t *frame);
	void (*begin)(const json_t *records); /* this node becomes the controller */
	void (*end)(void);                    /* it is the controller no more */
	void (*stop)(void);
};

static void begin(const json_t *records);
static void end(void);

static void start_leader(void)
{
	leader_start(begin, end, audit_is_change_running);
}

static const struct part parts[] = {
        {.start = own_catalog_start, .tick = own_catalog_tick, .frames = "catalog", .frame = own_catalog_frame},
        {.tick = member_tick},
        {.tick = own_instances_tick},
        {.tick = vip_claims_tick},
        {.frames = "propose", .frame = proposal_check_frame},
        {.tick = catalog_records_tick, .begin = catalog_records_begin},
        {.tick = peers_tick},
        {.tick = removal_tick},
        {.tick = key_sharing_tick, .frames = "keys|keys-saved", .frame = key_sharing_frame},
        {.start = start_leader, .tick = leader_tick},
        {.tick = store_state_watch},
        {.tick = membership_tick,
         .frames = "join",
         .frame = membership_frame,
         .begin = membership_begin,
         .end = membership_end},
        {.start = nodes_start, .tick = nodes_tick, .frames = "roster", .frame = nodes_frame},
        {.tick = server_crl_tick, .frames = "cert-list|cert-list-request", .frame = server_crl_frame},
        {.tick = upstreams_tick, .frames = "cert-served|cert-served-request", .frame = upstreams_frame},
        {.start = trust_start,
         .tick = trust_tick,
         .frames = "cert|cert-refused|cert-rotate|cert-request|cert-ends",
         .frame = trust_frame,
         .stop = trust_stop},
        {.tick = presented_tick, .frames = "cert-in-use", .frame = presented_frame},
        {.tick = own_configs_tick, .frames = "config|config-auth|config-try|config-restart", .frame = own_config_frame},
        {.tick = group_configs_tick, .begin = group_configs_begin, .end = group_configs_end},
        {.tick = persisted_tick, .begin = persisted_begin},
        {.tick = auth_move_tick},
        {.tick = logins_tick, .frames = "config-login", .frame = logins_frame},
        {.tick = restarts_tick, .begin = restarts_begin},
        {.tick = verification_tick},
        {.tick = comparison_tick, .end = comparison_end},
        {.tick = repo_init_tick},
        {.tick = repo_password_tick},
        {.tick = repo_tick, .begin = repo_begin},
        {.tick = job_rows_tick, .begin = job_rows_begin},
        {.tick = tasks_tick, .frames = "worker", .frame = tasks_frame},
        {.tick = task_relay_tick, .frames = "task-run|task-send|task-end", .frame = task_relay_frame},
        {.tick = upgrade_tick, .begin = upgrade_begin},
        {.tick = encryption_tick, .begin = encryption_begin},
        {.tick = ca_files_tick, .frames = "cert-ca-files", .frame = ca_files_frame},
        {.tick = replacement_tick, .frames = "cert-ca-report", .frame = replacement_frame, .begin = replacement_begin},
        {.tick = repo_exposed_tick, .frames = "repo-password", .frame = repo_exposed_frame},
        {.tick = disk_tick},
        {.tick = address_tick},
        {.start = vip_clients_start, .tick = vip_clients_tick, .frames = "vip-clients", .frame = vip_clients_frame},
        {.start = vip_monitor_start, .tick = vip_monitor_tick},
        {.tick = port_probe_tick},
        {.tick = backups_tick},
        {.tick = standing_tick},
        {.tick = stored_marks_tick},
        {.tick = clones_tick},
        {.tick = child_exits_tick},
        {.tick = store_state_tick},
        {.tick = history_tick},
        {.start = watchdog_run_start, .tick = watchdog_run_tick},
        {.tick = fencing_tick, .stop = fencing_stop},
        {.frames = "api", .frame = forward_frame},
        {.tick = known_tick, .frames = "api-access", .frame = known_frame},
        {.frames = "api-revocation", .frame = revocation_frame},
        {.start = gauge_start, .tick = gauge_tick},
        {.tick = tracer_tick},
        {.start = alerts_start, .tick = alerts_tick},
        {.start = api_start},
        {.tick = goals_tick},
        {.tick = pending_tick,
         .frames = "api-reply|api-revocation-applied|config-tried|proposal-checked",
         .frame = pending_frame,
         .end = pending_controller_ended},
        {.tick = kept_data_tick},
        {.tick = postponed_tick},
        {.tick = audit_tick},
};

static const struct part *const parts_end = parts + countof(parts);

void parts_start(void)
{
	for (const struct part *p = parts; p < parts_end; p++)
		if (p->start != NULL)
			p->start();
}

void parts_tick(void)
{
	for (const struct part *p = parts; p < parts_end; p++)
		if (p->tick != NULL)
			p->tick();
}

static void begin(const json_t *records)
{
	for (const struct part *p = parts; p < parts_end; p++)
		if (p->begin != NULL)
			p->begin(records);
}

static void end(void)
{
	for (const struct part *p = parts; p < parts_end; p++)
		if (p->end != NULL)
			p->end();
}

void parts_stop(void)
{
	for (const struct part *p = parts; p < parts_end; p++)
		if (p->stop != NULL)
			p->stop();
}

bool parts_frame(int node, const json_t *frame)
{
	const char *type = object_text(frame, "t");

	for (const struct part *p = parts; p < parts_end; p++) {
		if (p->frames != NULL && str_is_one_of(type, p->frames)) {
			p->frame(node, type, frame);
			return true;
		}
	}
	return false;
}

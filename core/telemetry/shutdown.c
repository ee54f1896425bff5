#include "core/telemetry/shutdown.h"

#include "core/backup/repo.h"
#include "core/jobs/rolling_restart.h"
#include "core/jobs/verification.h"
#include "core/leader/leadership.h"
#include "core/link/message.h"
#include "core/node/node.h"

/* Scheduled backups, drills and verifications do not count: nobody waits for them, and they run again by themselves. */
static void judge_repo_job(const struct repo_subject *s, struct shutdown *ret)
{
	if (s != nullptr && job_is_running(&s->state.job) && !s->state.job.record.is_scheduled)
		shutdown_add(ret->refusal, "the %s of %s is in progress", repo_kind_name(s->state.details.kind), s->label);
}

void shutdown_judge(const struct health *h, int node, struct shutdown *ret)
{
	const struct group_record *g;

	health_judge_shutdown(leader_view(), h, node, ret);
	if (node == this_node->self)
		judge_repo_job(repo_subject(""), ret);
	for (size_t i = 0; (g = ctl_group(leader_view(), i)) != nullptr; i++) {
		if ((g->instances & node_bit(node)) == 0)
			continue;
		judge_repo_job(repo_subject(g->name), ret);
		if (restarts_is_running(g->name))
			shutdown_add(ret->refusal, "the rolling restart of group %s is in progress", g->name);
		if (verification_is_requested(g->name))
			shutdown_add(ret->refusal, "the verification of group %s is in progress", g->name);
	}
}

json_t *shutdown_json(const struct health *h, int node)
{
	struct shutdown s;

	shutdown_judge(h, node, &s);
	return json_pack("{s:b,s:o,s:o,s:o}", "ready",
	                 ctl_is_maintenance(leader_view(), node) && s.refusal[0] == '\0' && s.pending[0] == '\0', "refusal",
	                 api_text(s.refusal), "outage", api_text(s.outage), "pending", api_text(s.pending));
}

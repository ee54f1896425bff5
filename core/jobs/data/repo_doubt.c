#include "core/jobs/data/repo_doubt.h"

#include "core/jobs/data/repo_logs.h"

#include <sys/param.h>

static bool is_in_doubt(const struct repo_subject *s)
{
	return s->state.intact_at != 0;
}

/* The nodes that run the subject's workers. */
static node_set members_of(const struct repo_subject *s)
{
	const struct config *config = s->context->config;
	const struct group_record *g = repo_group(s);
	node_set nodes = 0;

	for (int node = 0; node < (int)config->nodes_count; node++)
		if (!config->nodes[node].is_removed && config->nodes[node].role != NODE_ARBITER)
			nodes |= node_bit(node);
	return g != NULL ? nodes & g->instances : nodes;
}

/* Those on which the prune may still resume. */
static node_set suspects_of(const struct repo_subject *s)
{
	return s->state.unaudited & ~s->expiry.returned & members_of(s);
}

static void check_access_now(struct repo_subject *s)
{
	for (int node = 0; node < MAX_NODES; node++)
		s->access[node].due_ms = MIN(s->access[node].due_ms, repo_now_ms(s));
}

/* If nothing is known, everything is in doubt. */
static int64_t find_intact_at(const struct repo_subject *s, const struct backup_answer *answer)
{
	if (answer->intact_ms != 0)
		return answer->intact_ms;
	if (repo_logs_range(s) != NULL)
		return MAX(repo_logs_range(s)->to_ms, 1);
	return 1;
}

void repo_doubt_take_answer(struct repo_subject *s, const struct backup_answer *answer)
{
	if (!answer->has_unlocked && !answer->may_resume)
		return;
	if (answer->has_unlocked) {
		repo_report(s, REPO_LOG_WARNING,
		            "%s: removed the lock of an interrupted prune or repair -> checking the repository", s->label);
		s->expiry.logs_error = s->expiry.sweep_error = (struct err)ERR_INIT; /* they have failed at that lock */
	} else {
		s->shipping.round_ms = 0;
	}
	s->state.unaudited |= members_of(s) & ~node_bit(repo_writer(s));
	s->expiry.returned = s->expiry.auditing = 0;
	s->backup.needed_history = REPO_NO_HISTORY; /* a needed base that has failed at the lock is not delayed further */
	check_access_now(s);
	job_mark_unsaved(s->state.job.saving);
	s->doubt.phase = DOUBT_WAITING;
	s->doubt.has_audit_failed = false;
	if (answer->may_resume && !is_in_doubt(s)) {
		s->state.intact_at = find_intact_at(s, answer);
		s->doubt.change = s->state.job.saving->changes;
	}
}

/* The lock is the only other evidence, so it stays until the doubt is stored. A repository that is too full for its audit may
 * be pruned once no other prune can resume. */
void repo_doubt_add_to_order(const struct repo_subject *s, struct backup_order *order)
{
	order->is_in_doubt = is_in_doubt(s);
	order->must_announce = !is_in_doubt(s) || s->state.job.saving->stored < s->doubt.change;
	order->must_keep_all = is_in_doubt(s) && (suspects_of(s) != 0 || !s->doubt.has_audit_failed);
}

void repo_doubt_begin_audit(struct repo_subject *s)
{
	s->expiry.auditing = s->expiry.returned;
	if (is_in_doubt(s) && suspects_of(s) == 0 && s->doubt.phase != DOUBT_SHIPPING)
		s->doubt.phase = DOUBT_AUDITING;
}

/* A round without a cursor reads the audit's findings, and ships again what is lost. */
void repo_doubt_end_audit(struct repo_subject *s, bool is_complete)
{
	if (s->doubt.phase == DOUBT_AUDIT_DUE) /* this sweep has begun too early */
		s->expiry.is_sweep_due = true;
	if (s->doubt.phase != DOUBT_AUDITING)
		return;
	s->doubt.has_audit_failed = s->chore.record.result == JOB_FAILED;
	s->doubt.phase = is_complete ? DOUBT_SHIPPING : DOUBT_AUDIT_DUE;
	if (!is_complete)
		return;
	s->shipping.is_summary_exact = false;
	s->doubt.request = repo_logs_request(s);
}

void repo_doubt_tick(struct repo_subject *s)
{
	if (!is_in_doubt(s))
		return;
	if (s->doubt.phase == DOUBT_WAITING && suspects_of(s) == 0) {
		s->doubt.phase = DOUBT_AUDIT_DUE;
		s->expiry.is_sweep_due = true;
	}
	if (s->doubt.phase != DOUBT_SHIPPING || s->shipping.answered < s->doubt.request || s->shipping.error.code != ERR_OK)
		return;
	repo_report(s, REPO_EVENT_INFO, "the backup repository of %s has been checked after an interrupted prune", s->label);
	s->state.intact_at = 0;
	s->state.unaudited = s->expiry.returned = 0;
	s->doubt.phase = DOUBT_WAITING;
	check_access_now(s); /* the nodes settle their dumps of the store */
	job_mark_unsaved(s->state.job.saving);
}

bool repo_doubt_covers(const struct repo_subject *s, int64_t at_ms)
{
	return is_in_doubt(s) && at_ms > s->state.intact_at;
}

void repo_doubt_explain(const struct repo_subject *s, struct buf *ret)
{
	node_set suspects = suspects_of(s);
	const char *name;

	if (!is_in_doubt(s))
		return;
	if (suspects == 0) {
		buf_printf(ret, "new backups of %s are being checked after an interrupted prune", s->label);
		return;
	}
	if ((suspects & ~repo_nodes(s)) != 0)
		suspects &= ~repo_nodes(s);
	name = repo_node_name(s->context, __builtin_ctz(suspects));
	buf_printf(ret,
	           "an interrupted prune on %s could still damage new backups of %s, so the hosts keep copies and nothing "
	           "expires: bring that host back, or turn it off and run `mha-shell node remove %s`",
	           name, s->label, name);
}

#include "core/jobs/data/repo_logs.h"

#include "core/jobs/data/repo_doubt.h"
#include "core/jobs/data/repo_ticket.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

#define EXPIRY_MS    3600000 /* pruning holds the logs up, so it is done often, in small amounts */
#define RETRY_ROUNDS 4       /* between two expiries while the repository fails, because it may be full or damaged */
#define REST_ROUNDS  10      /* after which an idle group asks the repository */

bool repo_logs_is_initialized(const struct repo_subject *s)
{
	return s->state.token[0] != '\0' && strcmp(s->state.token, s->context->settings.token) == 0;
}

bool repo_logs_is_serving(const struct repo_subject *s)
{
	const struct group_record *g = repo_group(s);
	const struct instance_report *r = repo_primary(s);

	return g == NULL ||
	       (g->state == STATE_STEADY && r != NULL && r->process == DBD_PROC_RUNNING && r->role == DBD_ROLE_PRIMARY);
}

bool repo_logs_needs_base(const struct repo_subject *s)
{
	return !s->is_store && repo_is_on(s->context) && repo_logs_is_serving(s) && s->shipping.error.code == ERR_OK &&
	       repo_summary(s)->needs_base;
}

const struct backup_range *repo_logs_range(const struct repo_subject *s)
{
	const struct group_record *g = repo_group(s);

	return g != NULL ? backup_summary_range(s->summary, (int64_t)g->history) : NULL;
}

void repo_logs_add_unlock(const struct repo_subject *s, struct backup_order *order)
{
	order->may_unlock = repo_is_quiet(s);
}

static bool is_failing(const struct repo_subject *s)
{
	return s->shipping.error.code != ERR_OK || s->expiry.logs_error.code != ERR_OK || s->expiry.sweep_error.code != ERR_OK;
}

bool repo_logs_is_expiry_due(const struct repo_subject *s)
{
	int64_t every_ms = MIN(s->context->settings.keep_ms / 2, EXPIRY_MS);

	if (s->state.expired_at == 0 || !repo_is_quiet(s) || repo_is_being_read(s) || repo_is_sweeping(s))
		return false;
	if (is_failing(s))
		every_ms = MIN(every_ms, RETRY_ROUNDS * s->context->settings.log_interval_ms);
	return s->expiry.is_wanted || job_has_passed(s->state.expired_at, every_ms, repo_wall_ms(s));
}

static void note_expiry(struct repo_subject *s)
{
	job_calendar_advance(&s->state.calendar, s->context->settings.keep_ms, s->context->time);
	s->state.expired_at = repo_wall_ms(s);
	job_mark_unsaved(s->state.job.saving);
}

void repo_logs_add_expiry(struct repo_subject *s, struct backup_order *order)
{
	assert(!repo_is_being_read(s) && !repo_is_sweeping(s));
	order->audit = BACKUP_AUDIT_NONE;
	if (s->backup.repair != REPAIR_NONE || s->expiry.is_wanted || is_failing(s))
		order->audit = BACKUP_AUDIT_REPAIR;
	note_expiry(s);
	s->expiry.is_wanted = false;
	order->has_expiry = true;
	order->keep_ms = s->context->settings.keep_ms;
	order->now_ms = s->state.calendar.at;
	order->long_term = repo_long_term(s); /* with the advanced calendar */
	order->is_spoiling = s->backup.repair == REPAIR_SPOILT;
	backup_text_set(&order->deleted_points, repo_find_store(s->context)->state.points.deleted);
}

void repo_logs_take_findings(struct repo_subject *s, const struct backup_answer *answer)
{
	s->expiry.is_sweep_due |= answer->is_audit_due;
	if (answer->is_recorded)
		repo_logs_request(s);
	if (answer->found[0] != '\0')
		repo_report(s, REPO_EVENT_WARNING, "the backup repository of %s was damaged, and its index was rebuilt: %s",
		            s->label, answer->found);
}

void repo_logs_take_summary(struct repo_subject *s, const struct backup_answer *answer)
{
	if (answer->summary != NULL)
		backup_summary_set(&s->summary, answer->summary);
}

unsigned repo_logs_request(struct repo_subject *s)
{
	return ++s->shipping.requests;
}

static bool has_logs(const struct repo_subject *s)
{
	return repo_group(s) != NULL && repo_is_on(s->context) && repo_logs_is_initialized(s);
}

/* Logs that lack commits must not extend the restorable range to the present. */
static bool has_stopped_primary(const struct repo_subject *s)
{
	const struct group_record *g = repo_group(s);
	const struct instance_report *r = repo_primary(s);

	if (r == NULL || group_has_unlogged_commits(g))
		return false;
	return r->process == DBD_PROC_STOPPED && (g->state == STATE_STOPPED || g->state == STATE_REMOVING);
}

bool repo_logs_can_answer(const struct repo_subject *s)
{
	return !has_logs(s) || repo_logs_is_serving(s) || has_stopped_primary(s) || s->shipping.salvage != 0;
}

static void start_holding(struct repo_subject *s, node_set replicas)
{
	struct backup_order *order = repo_order(s, BACKUP_OP_HOLD);

	backup_summary_set(&order->summary, s->summary);
	repo_run_start(&s->shipping.holds, s->context, s->name, LANE_BACKUP_HOLD, replicas, order);
}

static void start_shipping(struct repo_subject *s, const struct group_record *g)
{
	struct backup_order *order = repo_order(s, BACKUP_OP_LOGS);
	struct repo_shipping *shipping = &s->shipping;

	assert(shipping->run.task == NULL && s->tickets.next == TICKET_READY);
	order->is_salvage = shipping->salvage != 0 && !repo_logs_is_serving(s);
	order->is_stopped = order->is_salvage || has_stopped_primary(s);
	order->is_requested = shipping->answered < shipping->requests;
	/* A restore takes a position that has moved since its staging began for new commits. */
	order->skips_idle = repo_is_running(s, REPO_RESTORE) && s->state.restore.copy != 0;
	if (shipping->is_summary_exact && shipping->epoch == g->epoch && !order->is_salvage)
		backup_summary_set(&order->summary, s->summary);
	if (!order->is_requested && repo_now_ms(s) - shipping->asked_ms < REST_ROUNDS * s->context->settings.log_interval_ms)
		order->may_rest = true;
	else
		shipping->asked_ms = repo_now_ms(s);
	if ((!order->is_requested || s->backup.repair != REPAIR_NONE) && repo_logs_is_expiry_due(s))
		repo_logs_add_expiry(s, order);
	backup_base_set(&order->base, s->backup.base);
	if (order->base != NULL)
		order->point = s->state.details.point;
	if (repo_logs_range(s) == NULL)
		order->origin = backup_target_format(s->state.origin);
	repo_ticket_add(s, order);
	repo_logs_add_unlock(s, order);
	shipping->is_summary_exact = !order->is_salvage;
	shipping->released = 0;
	repo_run_start(&shipping->run, s->context, s->name, LANE_BACKUP_LOGS,
	               order->is_salvage ? shipping->salvage : node_bit(g->primary), order);
	if (!order->is_stopped)
		start_holding(s, repo_nodes(s) & ~node_bit(g->primary));
}

static void start_release(struct repo_subject *s)
{
	node_set nodes = repo_nodes(s) & ~s->shipping.released;
	struct backup_order *order;

	if (nodes == 0 || s->context->settings.mode != REPO_STOPPED)
		return;
	order = repo_order(s, BACKUP_OP_HOLD);
	order->is_release = true;
	repo_run_start(&s->shipping.holds, s->context, s->name, LANE_BACKUP_HOLD, nodes, order);
}

static void start_round(struct repo_subject *s, const struct group_record *g)
{
	bool is_wanted = s->shipping.answered < s->shipping.requests && repo_logs_can_answer(s),
	     is_ready = repo_logs_is_initialized(s);
	bool can_ship = g != NULL && has_logs(s) && (is_wanted || repo_logs_is_serving(s));

	if (!is_wanted && s->shipping.round_ms != 0 &&
	    repo_now_ms(s) - s->shipping.round_ms < s->context->settings.log_interval_ms &&
	    !(can_ship && (s->shipping.epoch != g->epoch || (s->expiry.is_wanted && repo_logs_is_expiry_due(s)))))
		return;
	if (can_ship && !repo_ticket_is_ready(s))
		return;
	s->shipping.round_ms = repo_now_ms(s);
	s->shipping.answering = is_wanted ? s->shipping.requests : s->shipping.answered;
	if (can_ship) {
		start_shipping(s, g);
		s->shipping.epoch = g->epoch;
		return;
	}
	if (g != NULL)
		start_release(s);
	s->shipping.is_summary_exact = false;
	if (is_wanted || (s->summary == NULL && (is_ready || !repo_is_on(s->context))))
		repo_run_start(&s->shipping.run, s->context, s->name, LANE_BACKUP_LOGS, node_bit(repo_writer(s)),
		               repo_order(s, BACKUP_OP_LIST));
}

static void take_expiry(struct repo_subject *s, const struct backup_answer *answer)
{
	const char *error = answer->expiry_error;

	if (!answer->has_expired)
		return;
	repo_logs_take_findings(s, answer);
	s->expiry.is_sweep_due = true;
	s->expiry.logs_error = (struct err)ERR_INIT;
	if (error[0] != '\0')
		(void)err_set(&s->expiry.logs_error, ERR_IO, "%s", error);
}

static bool is_obsolete(const struct repo_subject *s, const struct group_record *g)
{
	if (g->epoch != s->shipping.epoch || !repo_is_on(s->context))
		return true;
	if (s->shipping.run.order->is_stopped)
		return !has_stopped_primary(s) && (s->shipping.salvage == 0 || repo_logs_is_serving(s));
	return g->state != STATE_STEADY;
}

static void follow_round(struct repo_subject *s, const struct group_record *g)
{
	struct err e = ERR_INIT;
	enum step_outcome outcome = repo_run_poll(&s->shipping.run, &e);
	bool is_shipping = s->shipping.run.order->op == BACKUP_OP_LOGS;
	int64_t limit_ms = s->context->settings.stall_limit_ms, begun_ms = s->shipping.run.begun_ms;

	if (g != NULL && is_shipping && is_obsolete(s, g)) {
		repo_abandon(s, &s->shipping.run);
		s->shipping.round_ms = 0;
		return;
	}
	if (outcome == STEP_WAITING && repo_now_ms(s) - repo_run_progress_ms(&s->shipping.run) < limit_ms)
		return;
	if (outcome == STEP_WAITING)
		(void)err_set(&e, ERR_REFUSED, "the repository did not respond within %d s", (int)(limit_ms / 1000));
	repo_doubt_take_answer(s, repo_run_answer(&s->shipping.run));
	take_expiry(s, repo_run_answer(&s->shipping.run));
	if (outcome == STEP_DONE) {
		repo_logs_take_summary(s, repo_run_answer(&s->shipping.run));
		s->shipping.is_partial = repo_run_answer(&s->shipping.run)->is_partial;
		if (is_shipping)
			repo_ticket_spend(s, repo_run_answer(&s->shipping.run));
		if (is_shipping && g != NULL && has_stopped_primary(s) && !s->shipping.run.order->is_salvage)
			repo_ticket_seal(s, !s->shipping.is_partial);
		repo_run_end(&s->shipping.run);
		s->shipping.shipped_ms = repo_now_ms(s);
	} else {
		if (strcmp(e.text, s->shipping.error.text) != 0)
			repo_report(s, REPO_LOG_WARNING, "%s: %s", s->label, e.text);
		repo_abandon(s, &s->shipping.run);
	}
	assert(s->shipping.answered <= s->shipping.answering && s->shipping.answering <= s->shipping.requests);
	s->shipping.error = e;
	if (s->shipping.answering > s->shipping.answered)
		s->shipping.answered_ms = begun_ms;
	s->shipping.answered = s->shipping.answering;
}

/* A new replica lacks the logs from before its copy, so they are shipped before it can become the primary. */
static void follow_copies(struct repo_subject *s, const struct group_record *g)
{
	node_set copying = 0;
	size_t index = 0;

	while (ctl_group(s->context->view, index) != g)
		index++;
	for (int node = 0; node < MAX_NODES; node++) {
		const struct instance_report *r =
		        (g->instances & node_bit(node)) != 0 ? ctl_instance(s->context->view, index, node) : NULL;

		if (r != NULL && strcmp(r->verb, "rebuild") == 0)
			copying |= node_bit(node);
	}
	if ((s->shipping.copying & ~copying) != 0)
		s->shipping.round_ms = 0;
	s->shipping.copying = copying;
}

void repo_logs_tick(struct repo_subject *s)
{
	const struct group_record *g = repo_group(s);
	struct err ignored = ERR_INIT; /* a replica that is down must not stop the others; the next round tries again */

	if (s->shipping.holds.task != NULL && repo_run_poll(&s->shipping.holds, &ignored) == STEP_DONE) {
		if (s->shipping.holds.order->is_release)
			s->shipping.released |= s->shipping.holds.nodes;
		repo_run_end(&s->shipping.holds);
	}
	if (s->state.expired_at == 0 && repo_logs_is_initialized(s))
		note_expiry(s);
	if (g != NULL && group_has_served(g) && !group_is_halted(g))
		repo_ticket_seal(s, false);
	if (repo_logs_is_serving(s))
		s->shipping.serving_ms = repo_now_ms(s);
	if (repo_check_group(repo_group(s), NULL) != ERR_OK)
		s->shipping.stopped_ms = s->shipping.shipped_ms = repo_now_ms(s);
	if (g != NULL)
		follow_copies(s, g);
	repo_doubt_tick(s);
	if (s->shipping.run.task != NULL)
		follow_round(s, g);
	else if (s->shipping.error.code == ERR_OK || repo_is_quiet(s) /* so that it may unlock */ || has_stopped_primary(s))
		start_round(s, g);
}

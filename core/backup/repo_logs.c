#include "core/backup/repo_logs.h"

#include "core/backup/repo_ticket.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/leader/leadership.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define EXPIRY_MS 3600000 /* pruning holds the logs up, so it is done often, in small amounts */

bool repo_logs_is_initialized(const struct repo_subject *s)
{
	return s->state.token[0] != '\0' && strcmp(s->state.token, object_text(repo_settings(), "token")) == 0;
}

bool repo_logs_is_serving(const struct repo_subject *s)
{
	const struct group_record *g = ctl_find_group(leader_view(), s->name);
	const struct instance_report *r = repo_primary(s->name);

	return g == NULL || (g->state == STATE_STEADY && r != NULL && r->process == PROC_RUNNING && r->role == ROLE_PRIMARY);
}

bool repo_logs_needs_base(const struct repo_subject *s)
{
	return s->name[0] != '\0' && repo_is_on() && repo_logs_is_serving(s) && s->round_error.code == ERR_OK &&
	       json_is_true(json_object_get(s->summary, "needs_base"));
}

const json_t *repo_logs_range(const struct repo_subject *s)
{
	const struct group_record *g = ctl_find_group(leader_view(), s->name);
	const json_t *ranges = json_object_get(s->summary, "ranges");

	for (size_t i = json_array_size(ranges); g != NULL && i-- > 0;)
		if ((uint64_t)object_number(json_array_get(ranges, i), "history") == g->history)
			return json_array_get(ranges, i);
	return NULL;
}

void repo_logs_add_unlock(const struct repo_subject *s, json_t *order)
{
	json_object_set_new(order, "unlock", json_boolean(clock_now_ms() >= s->quiet_ms));
}

bool repo_logs_is_expiry_due(const struct repo_subject *s)
{
	return job_has_passed(s->state.expired_at, MIN(repo_duration_ms("keep") / 2, EXPIRY_MS), clock_wall_ms()) &&
	       clock_now_ms() >= s->quiet_ms && !repo_is_being_read(s);
}

void repo_logs_note_expiry(struct repo_subject *s)
{
	s->state.expired_at = clock_wall_ms();
	job_mark_unsaved(&s->row.saving);
}

void repo_logs_take_summary(struct repo_subject *s, const json_t *answer)
{
	if (json_object_get(answer, "summary") == NULL)
		return;
	json_decref(s->summary);
	s->summary = json_incref(json_object_get(answer, "summary"));
}

unsigned repo_logs_request(struct repo_subject *s)
{
	return ++s->requests;
}

static bool has_logs(const struct repo_subject *s)
{
	return ctl_find_group(leader_view(), s->name) != NULL && repo_is_on() && repo_logs_is_initialized(s);
}

static bool has_stopped_primary(const struct repo_subject *s)
{
	const struct group_record *g = ctl_find_group(leader_view(), s->name);
	const struct instance_report *r = repo_primary(s->name);

	return r != NULL && r->process == PROC_STOPPED && (g->state == STATE_STOPPED || g->state == STATE_REMOVING);
}

bool repo_logs_can_answer(const struct repo_subject *s)
{
	return !has_logs(s) || repo_logs_is_serving(s) || has_stopped_primary(s);
}

static void add_origin(const struct repo_subject *s, json_t *order)
{
	char *text = json_dumps(s->state.origin, JSON_COMPACT);

	if (text != NULL && repo_logs_range(s) == NULL)
		json_object_set_new(order, "origin", json_string(text));
	free(text);
}

static void start_shipping(struct repo_subject *s, const struct group_record *g)
{
	json_t *order = repo_order(repo_settings(), s->name, "logs"), *hold = repo_order(repo_settings(), s->name, "hold");

	if (s->is_summary_exact && s->round_epoch == g->epoch)
		json_object_set(order, "summary", s->summary);
	if (has_stopped_primary(s))
		json_object_set_new(order, "stopped", json_true());
	if (s->answered < s->requests)
		json_object_set_new(order, "requested", json_true());
	if (s->state.expired_at == 0)
		repo_logs_note_expiry(s);
	else if (s->answered == s->requests && repo_logs_is_expiry_due(s))
		json_object_set_new(order, "keep_ms", json_integer(repo_duration_ms("keep")));
	json_object_set(order, "base", s->base);
	add_origin(s, order);
	repo_ticket_add(s, order);
	json_object_set(hold, "summary", s->summary);
	repo_logs_add_unlock(s, order);
	s->is_summary_exact = true;
	s->released = 0;
	repo_run_start(&s->logs, s->name, LANE_BACKUP_LOGS, node_bit(g->primary), order);
	if (has_stopped_primary(s))
		json_decref(hold);
	else
		repo_run_start(&s->holds, s->name, LANE_BACKUP_HOLD, repo_nodes(s->name) & ~node_bit(g->primary), hold);
}

static void start_release(struct repo_subject *s)
{
	node_set nodes = repo_nodes(s->name) & ~s->released;
	json_t *order;

	if (nodes == 0 || strcmp(object_text(repo_settings(), "mode"), "stopped") != 0)
		return;
	order = repo_order(repo_settings(), s->name, "hold");
	json_object_set_new(order, "release", json_true());
	repo_run_start(&s->holds, s->name, LANE_BACKUP_HOLD, nodes, order);
}

static void start_round(struct repo_subject *s, const struct group_record *g)
{
	bool is_wanted = s->answered < s->requests && repo_logs_can_answer(s), is_ready = repo_logs_is_initialized(s);
	bool can_ship = g != NULL && has_logs(s) && (is_wanted || repo_logs_is_serving(s));

	if (!is_wanted && s->round_ms != 0 && clock_now_ms() - s->round_ms < repo_duration_ms("log_interval") &&
	    !(can_ship && s->round_epoch != g->epoch))
		return;
	if (can_ship && !repo_ticket_is_ready(s))
		return;
	s->round_ms = clock_now_ms();
	s->answering = is_wanted ? s->requests : s->answered;
	if (can_ship) {
		start_shipping(s, g);
		s->round_epoch = g->epoch;
		return;
	}
	if (g != NULL)
		start_release(s);
	s->is_summary_exact = false;
	if (is_wanted || (s->summary == NULL && (is_ready || !repo_is_on())))
		repo_run_start(&s->logs, s->name, LANE_BACKUP_LOGS, node_bit(repo_writer(s->name)),
		               repo_order(repo_settings(), s->name, "list"));
}

static void take_shipped(struct repo_subject *s, const json_t *answer)
{
	const char *error = object_text(answer, "expiry_error");

	repo_ticket_spend(s, answer);
	if (json_object_get(s->logs.order, "keep_ms") == NULL)
		return;
	repo_logs_note_expiry(s);
	s->is_sweep_due = true;
	s->expiry_error = (struct err)ERR_INIT;
	if (error[0] != '\0')
		(void)err_set(&s->expiry_error, ERR_IO, "%s", error);
}

static bool is_obsolete(const struct repo_subject *s, const struct group_record *g)
{
	if (g->epoch != s->round_epoch || !repo_is_on())
		return true;
	if (json_object_get(s->logs.order, "stopped") != NULL)
		return !has_stopped_primary(s);
	return g->state != STATE_STEADY;
}

static void follow_round(struct repo_subject *s, const struct group_record *g)
{
	struct err e = ERR_INIT;
	enum step_outcome outcome = repo_run_poll(&s->logs, &e);
	bool is_shipping = strcmp(object_text(s->logs.order, "op"), "logs") == 0;
	int64_t limit_ms = repo_duration_ms("stall_limit"), begun_ms = s->logs.begun_ms;

	if (g != NULL && is_shipping && is_obsolete(s, g)) {
		repo_abandon(s, &s->logs);
		s->round_ms = 0;
		return;
	}
	if (outcome == STEP_WAITING && clock_now_ms() - repo_run_progress_ms(&s->logs) < limit_ms)
		return;
	if (outcome == STEP_WAITING)
		(void)err_set(&e, ERR_REFUSED, "the repository did not respond within %d s", (int)(limit_ms / 1000));
	if (outcome == STEP_DONE) {
		repo_logs_take_summary(s, s->logs.task->report);
		if (is_shipping)
			take_shipped(s, s->logs.task->report);
		repo_run_end(&s->logs);
		s->shipped_ms = clock_now_ms();
	} else {
		if (strcmp(e.text, s->round_error.text) != 0)
			log_warn("backup", "%s: %s", repo_label(s->name), e.text);
		repo_abandon(s, &s->logs);
	}
	s->round_error = e;
	if (s->answering > s->answered)
		s->answered_ms = begun_ms;
	s->answered = s->answering;
}

/* A new replica lacks the logs from before its copy, so they are shipped before it can become the primary. */
static void follow_copies(struct repo_subject *s, const struct group_record *g)
{
	node_set copying = 0;
	size_t index = 0;

	while (ctl_group(leader_view(), index) != g)
		index++;
	for (int node = 0; node < MAX_NODES; node++) {
		const struct instance_report *r =
		        (g->instances & node_bit(node)) != 0 ? ctl_instance(leader_view(), index, node) : NULL;

		if (r != NULL && strcmp(r->verb, "rebuild") == 0)
			copying |= node_bit(node);
	}
	if ((s->copying & ~copying) != 0)
		s->round_ms = 0;
	s->copying = copying;
}

void repo_logs_tick(struct repo_subject *s)
{
	const struct group_record *g = ctl_find_group(leader_view(), s->name);
	struct err ignored = ERR_INIT; /* a replica that is down must not stop the others; the next round tries again */

	if (s->holds.task != NULL && repo_run_poll(&s->holds, &ignored) == STEP_DONE) {
		if (json_is_true(json_object_get(s->holds.order, "release")))
			s->released |= s->holds.task->nodes;
		repo_run_end(&s->holds);
	}
	if (repo_logs_is_serving(s))
		s->serving_ms = clock_now_ms();
	if (job_rows_check_group(s->name, NULL) != ERR_OK)
		s->stopped_ms = s->shipped_ms = clock_now_ms();
	if (g != NULL)
		follow_copies(s, g);
	if (s->logs.task != NULL)
		follow_round(s, g);
	else if (s->round_error.code == ERR_OK || clock_now_ms() >= s->quiet_ms /* so that it may unlock */ ||
	         has_stopped_primary(s))
		start_round(s, g);
}

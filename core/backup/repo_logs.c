#include "core/backup/repo_logs.h"

#include "core/backup/repo_ticket.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/leader/leadership.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define EXPIRY_MS    3600000 /* pruning holds the logs up, so it is done often, in small amounts */
#define RETRY_ROUNDS 4       /* between two expiries while the repository fails, because it may be full or damaged */
#define REST_ROUNDS  10      /* after which an idle group asks the repository */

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
	int64_t every_ms = MIN(repo_duration_ms("keep") / 2, EXPIRY_MS);

	if (s->state.expired_at == 0 || clock_now_ms() < s->quiet_ms || repo_is_being_read(s))
		return false;
	if (s->round_error.code != ERR_OK || s->expiry_error.code != ERR_OK || s->sweep_error.code != ERR_OK)
		every_ms = MIN(every_ms, RETRY_ROUNDS * repo_duration_ms("log_interval"));
	return s->is_expiry_wanted || job_has_passed(s->state.expired_at, every_ms, clock_wall_ms());
}

static void note_expiry(struct repo_subject *s)
{
	job_calendar_advance(&s->state.calendar, repo_duration_ms("keep"), job_rows_now());
	s->state.expired_at = clock_wall_ms();
	job_mark_unsaved(&s->row.saving);
}

void repo_logs_add_expiry(struct repo_subject *s, json_t *order)
{
	note_expiry(s);
	s->is_expiry_wanted = false;
	json_object_update_new(order, json_pack("{s:I,s:I,s:b}", "keep_ms", (json_int_t)repo_duration_ms("keep"), "now",
	                                        (json_int_t)s->state.calendar.at, "spoiling", s->repair == REPAIR_SPOILT));
}

void repo_logs_take_findings(struct repo_subject *s, const json_t *answer)
{
	struct buf text = {0};

	if (json_is_true(json_object_get(answer, "recorded")))
		repo_logs_request(s);
	if (json_object_get(answer, "found") == NULL)
		return;
	buf_printf(&text, "the backup repository of %s was damaged, and its index was rebuilt: %s", repo_label(s->name),
	           object_text(answer, "found"));
	job_rows_add_event(&s->row, true, text.data);
	buf_done(&text);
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
	return !has_logs(s) || repo_logs_is_serving(s) || has_stopped_primary(s) || s->salvage != 0;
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
	bool is_salvage = s->salvage != 0 && !repo_logs_is_serving(s), is_stopped = is_salvage || has_stopped_primary(s);
	bool is_requested = s->answered < s->requests;

	if (s->is_summary_exact && s->round_epoch == g->epoch && !is_salvage)
		json_object_set(order, "summary", s->summary);
	if (is_stopped)
		json_object_update_new(order, json_pack("{s:b,s:b}", "stopped", true, "salvage", is_salvage));
	if (is_requested)
		json_object_set_new(order, "requested", json_true());
	if (!is_requested && clock_now_ms() - s->asked_ms < REST_ROUNDS * repo_duration_ms("log_interval"))
		json_object_set_new(order, "may_rest", json_true());
	else
		s->asked_ms = clock_now_ms();
	if ((!is_requested || s->repair != REPAIR_NONE) && repo_logs_is_expiry_due(s))
		repo_logs_add_expiry(s, order);
	json_object_set(order, "base", s->base);
	add_origin(s, order);
	repo_ticket_add(s, order);
	json_object_set(hold, "summary", s->summary);
	repo_logs_add_unlock(s, order);
	s->is_summary_exact = !is_salvage;
	s->released = 0;
	repo_run_start(&s->logs, s->name, LANE_BACKUP_LOGS, is_salvage ? s->salvage : node_bit(g->primary), order);
	if (is_stopped)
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
	    !(can_ship && (s->round_epoch != g->epoch || (s->is_expiry_wanted && repo_logs_is_expiry_due(s)))))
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

/* Earlier releases expire only in a round that succeeds, and do not say so. */
static void take_expiry(struct repo_subject *s, const json_t *answer, bool is_shipped)
{
	const char *error = object_text(answer, "expiry_error");

	if (json_object_get(s->logs.order, "keep_ms") == NULL || (!is_shipped && json_object_get(answer, "expired") == NULL))
		return;
	repo_logs_take_findings(s, answer);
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
		return !has_stopped_primary(s) && (s->salvage == 0 || repo_logs_is_serving(s));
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
	take_expiry(s, s->logs.task->report, outcome == STEP_DONE);
	if (outcome == STEP_DONE) {
		repo_logs_take_summary(s, s->logs.task->report);
		if (is_shipping)
			repo_ticket_spend(s, s->logs.task->report);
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
	if (s->state.expired_at == 0 && repo_logs_is_initialized(s))
		note_expiry(s);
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

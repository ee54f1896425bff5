#include "core/jobs/data/repo_subject.h"

#include "core/jobs/data/repo_doubt.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#define DAY_MS 86400000

/* --- subjects --- */

struct repo_subject *repo_find(struct repo_context *c, const char *group)
{
	assert(group[0] != '\0');
	return c->effects->subject(c, group);
}

struct repo_subject *repo_find_store(struct repo_context *c)
{
	return c->effects->subject(c, NULL);
}

struct repo_subject *repo_group_at(struct repo_context *c, size_t index)
{
	const struct group_record *g = ctl_group(c->view, index);

	return g != NULL ? repo_find(c, g->name) : NULL;
}

static const char *source_name(const struct repo_subject *s)
{
	return repo_is_running(s, REPO_RESTORE) ? s->state.details.source : s->name;
}

struct repo_subject *repo_source(struct repo_subject *s)
{
	if (s->is_store || strcmp(source_name(s), s->name) == 0)
		return s;
	return repo_find(s->context, source_name(s));
}

const char *repo_last_source(const struct repo_subject *s)
{
	const char *last = s->state.last[REPO_RESTORE].details.source;

	return repo_is_running(s, REPO_RESTORE) || last[0] == '\0' ? source_name(s) : last;
}

bool repo_is_running(const struct repo_subject *s, enum repo_kind kind)
{
	return job_is_running(&s->state.job) && s->state.details.kind == kind;
}

static bool is_reading(const struct repo_subject *s)
{
	if (s->run.task != NULL && s->run.order->op == BACKUP_OP_DRILL)
		return true;
	return repo_is_running(s, REPO_DRILL) || repo_is_running(s, REPO_RESTORE);
}

bool repo_is_being_read(const struct repo_subject *source)
{
	const struct repo_subject *s;

	for (size_t i = 0; (s = repo_group_at(source->context, i)) != NULL; i++)
		if (is_reading(s) && strcmp(source_name(s), source->name) == 0)
			return true;
	return false;
}

bool repo_is_sweeping(const struct repo_subject *s)
{
	return job_is_running(&s->chore) && s->run.task != NULL && s->run.order->op == BACKUP_OP_EXPIRE;
}

const struct backup_summary *repo_summary(const struct repo_subject *s)
{
	static const struct backup_summary none;

	return s->summary != NULL ? s->summary : &none;
}

const struct backup_entry *repo_newest_base(const struct repo_subject *s)
{
	const struct backup_summary *summary = repo_summary(s);

	return summary->backup_count > 0 ? &summary->backups[summary->backup_count - 1] : NULL;
}

int64_t repo_unprotected_history(const struct repo_subject *s)
{
	const struct group_record *g = repo_group(s);

	return g != NULL && repo_summary(s)->needs_base ? (int64_t)g->history : REPO_NO_HISTORY;
}

/* --- inputs --- */

int64_t repo_now_ms(const struct repo_subject *s)
{
	return s->context->time.now_ms;
}

int64_t repo_wall_ms(const struct repo_subject *s)
{
	return s->context->time.wall_ms;
}

bool repo_is_on(const struct repo_context *c)
{
	return c->settings.mode == REPO_ON;
}

const struct group_record *repo_group(const struct repo_subject *s)
{
	return s->is_store ? NULL : ctl_find_group(s->context->view, s->name);
}

int repo_check_group(const struct group_record *g, struct err *e)
{
	if (g == NULL || g->goal.kind == GOAL_SERVE || g->goal.kind == GOAL_RESTORE)
		return ERR_OK;
	return err_set(e, ERR_REFUSED, "group %s is %s", g->name, g->goal.kind == GOAL_REMOVE ? "being removed" : "stopped");
}

node_set repo_nodes(const struct repo_subject *s)
{
	const struct repo_context *c = s->context;
	const struct group_record *g = repo_group(s);
	node_set nodes = 0;

	for (int node = 0; node < (int)c->config->nodes_count; node++)
		if (ctl_is_online(c->view, node, c->time.now_ms) && c->config->nodes[node].role != NODE_ARBITER)
			nodes |= node_bit(node);
	return g != NULL ? nodes & g->instances : nodes;
}

int repo_writer(const struct repo_subject *s)
{
	const struct group_record *g = repo_group(s);
	node_set nodes = repo_nodes(s);

	if (g == NULL)
		return s->context->self;
	if (nodes == 0 || (nodes & node_bit(g->primary)) != 0)
		return g->primary;
	return __builtin_ctz(nodes);
}

const struct instance_report *repo_instance(const struct repo_subject *s, int node)
{
	const struct group_record *g;

	for (size_t i = 0; (g = ctl_group(s->context->view, i)) != NULL; i++)
		if (strcmp(g->name, s->name) == 0 && (repo_nodes(s) & node_bit(node)) != 0)
			return ctl_instance(s->context->view, i, node);
	return NULL;
}

const struct instance_report *repo_primary(const struct repo_subject *s)
{
	const struct group_record *g = repo_group(s);

	return g != NULL ? repo_instance(s, g->primary) : NULL;
}

/* --- effects --- */

struct backup_long_term repo_long_term(const struct repo_subject *s)
{
	const struct repo_context *c = s->context;
	int64_t trusted_at = repo_wall_ms(s) - s->state.calendar.offset_ms;

	return (struct backup_long_term){.is_set = c->has_long_term,
	                                 .weeks = c->settings.weeks,
	                                 .months = c->settings.months,
	                                 .day = c->effects->local_ms(repo_wall_ms(s)) / DAY_MS,
	                                 .trusted_day = c->effects->local_ms(trusted_at) / DAY_MS};
}

struct backup_order *repo_order(const struct repo_subject *s, enum backup_op op)
{
	const struct group_record *g = repo_group(s);
	struct backup_order *order = mem_alloc(sizeof *order);

	order->op = op;
	STR_COPY(order->token, s->context->settings.token);
	if (g != NULL) {
		order->history = (int64_t)g->history;
		order->epoch = (int64_t)g->epoch;
	}
	order->long_term = repo_long_term(s);
	repo_doubt_add_to_order(s, order);
	s->context->effects->locate(s, order);
	return order;
}

void repo_abandon(struct repo_subject *s, struct repo_run *r)
{
	int64_t quiet_ms = repo_now_ms(s) + REPO_EXIT_MS;

	if (r->task == NULL)
		return;
	if ((r->nodes & ~repo_nodes(s)) != 0)
		quiet_ms += TASK_SILENCE_MS;
	s->quiet_ms = MAX(s->quiet_ms, quiet_ms);
	s->shipping.is_summary_exact = false;
	repo_run_end(r);
}

bool repo_is_quiet(const struct repo_subject *s)
{
	return repo_now_ms(s) >= s->quiet_ms;
}

void repo_report(struct repo_subject *s, enum repo_report kind, const char *format, ...)
{
	char text[1024];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof text, format, args);
	va_end(args);
	s->context->effects->report(s, kind, text);
}

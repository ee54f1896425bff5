#include "tests/sim/backup/jobs.h"

#include "core/jobs/data/group_restore.h"
#include "core/jobs/data/major_upgrade.h"
#include "core/jobs/data/repo_access.h"
#include "core/jobs/data/repo_jobs.h"
#include "core/jobs/data/repo_schedule.h"
#include "core/jobs/data/repo_ticket.h"
#include "tests/sim/backup/workers.h"
#include "tests/sim/lifecycle.h"

#include <string.h>

#define TICK (200 * MS)

/* A run of ten minutes spans several times `keep`. */
static const struct repo_settings settings = {.mode = REPO_ON,
                                              .token = "token",
                                              .keep_ms = 80000,
                                              .interval_ms = 50000,
                                              .log_interval_ms = 5000,
                                              .drill_interval_ms = 70000,
                                              .stall_limit_ms = 20000};

struct row {
	struct repo_subject subject; /* first */
	struct job_saving saving;
	char ticket[BACKUP_TICKET_SIZE]; /* that waits to be stored */
};

struct controller {
	struct repo_context context; /* first */
	uint64_t generation;         /* 0: none is running */
	struct row groups[SIM_GROUPS], store;
};

static struct {
	struct config config;
	struct config_node nodes[SIM_NODES];
	struct controller controllers[SIM_NODES];
	json_t *states[SIM_GROUPS], *tickets[SIM_GROUPS]; /* as stored */
} jobs;

static struct repo_subject *find_subject(struct repo_context *context, const char *group)
{
	struct controller *c = (struct controller *)context;

	return group != NULL ? &c->groups[group_index(group)].subject : &c->store.subject;
}

static void locate(const struct repo_subject *, struct backup_order *order)
{
	STR_COPY(order->cluster, "cluster");
}

static void save_tickets(struct repo_subject *s, const char *newest)
{
	str_copy(((struct row *)s)->ticket, BACKUP_TICKET_SIZE, newest);
}

static uint64_t draw_random(struct repo_context *c)
{
	return rng_next(&((struct world *)c->owner)->rng);
}

static int64_t local_ms_of(int64_t wall_ms)
{
	return wall_ms * (86400000 / JOBS_DAY_MS);
}

static void report(struct repo_subject *s, enum repo_report, const char *text)
{
	LOG((struct world *)s->context->owner, s->context->self, "%s", text);
}

static enum step_outcome keep_config(void *, struct err *)
{
	return STEP_DONE;
}

static const struct repo_effects effects = {
        .subject = find_subject,
        .locate = locate,
        .start = workers_start_task,
        .poll = workers_poll_task,
        .end = workers_end_task,
        .save_tickets = save_tickets,
        .random = draw_random,
        .local_ms = local_ms_of,
        .report = report,
        .copy_config = keep_config,
        .extend_config = keep_config,
};

static void unload(struct controller *c)
{
	if (c->generation == 0)
		return;
	for (int g = 0; g < SIM_GROUPS; g++)
		if (c->groups[g].subject.context != NULL)
			repo_jobs_unload(&c->groups[g].subject);
	repo_jobs_unload(&c->store.subject);
	memset(c, 0, sizeof *c);
}

/* NULL unless the host runs a controller. A new one continues the stored jobs. */
static struct controller *controller_on(struct world *w, int node)
{
	struct controller *c = &jobs.controllers[node];
	const struct host *h = &w->hosts[node];

	if (h->ctl == NULL || h->generation != c->generation)
		unload(c);
	if (h->ctl == NULL || h->control.frozen_until > w->q.now_us)
		return NULL;
	c->context = (struct repo_context){.effects = &effects,
	                                   .owner = w,
	                                   .time = {local_ms(w, node), wall_ms(w, node)},
	                                   .view = h->ctl,
	                                   .config = &jobs.config,
	                                   .self = node,
	                                   .is_controller = true,
	                                   .has_long_term = true,
	                                   .settings = settings};
	c->context.settings.weeks = w->has_long_term ? JOBS_WEEKS : 0;
	c->context.settings.months = w->has_long_term ? 1 : 0;
	if (c->generation != 0)
		return c;
	c->generation = h->generation;
	w->counts[COUNT_LEADERS]++;
	repo_jobs_load(&c->store.subject, &c->context, NULL, &c->store.saving, NULL, NULL);
	for (int g = 0; g < w->group_count; g++)
		repo_jobs_load(&c->groups[g].subject, &c->context, w->store.rec[g].name, &c->groups[g].saving, jobs.states[g],
		               jobs.tickets[g]);
	return c;
}

static bool commit(struct world *w, int node, json_t **stored, json_t *value)
{
	bool is_committed = raft_can_commit(w, node) && !rng_one_in(&w->rng, 4);

	json_decref(is_committed ? *stored : value);
	if (is_committed)
		*stored = value;
	return is_committed;
}

static void save(struct world *w, int node, int group, struct row *r)
{
	bool is_committed;

	if (r->ticket[0] != '\0')
		repo_ticket_saved(&r->subject, r->ticket, commit(w, node, &jobs.tickets[group], repo_ticket_json(&r->subject)));
	r->ticket[0] = '\0';
	if (!job_begin_save(&r->saving))
		return;
	is_committed = commit(w, node, &jobs.states[group], repo_state_json(&jobs.config, &r->subject.state));
	job_end_save(&r->saving, is_committed);
	if (is_committed)
		lifecycle_saved(w, group, &r->subject.state);
}

static void on_tick(void *world, const struct sim_event *e)
{
	struct world *w = world;

	for (int node = 0; node < w->node_count; node++) {
		struct controller *c = controller_on(w, node);

		if (c == NULL)
			continue;
		for (int other = 0; other < w->node_count; other++)
			repo_access_tick(&c->context, other, w->hosts[other].control.run);
		for (int g = 0; g < w->group_count; g++) {
			save(w, node, g, &c->groups[g]);
			repo_schedule_tick(&c->groups[g].subject);
		}
	}
	sim_post(&w->q, w->q.now_us + TICK, *e);
}

struct repo_subject *jobs_subject(struct world *w, int group)
{
	struct controller *c;

	if (!w->has_backups || w->store.leader == NODE_NONE)
		return NULL;
	c = controller_on(w, w->store.leader);
	return c != NULL ? &c->groups[group].subject : NULL;
}

bool jobs_add(struct world *w, int group, const struct repo_details *details, int node)
{
	struct repo_subject *s = jobs_subject(w, group);
	struct err e = ERR_INIT;
	int rc;

	if (s == NULL)
		return false;
	rc = repo_jobs_check(s, details->kind, &e);
	if (rc == ERR_OK && details->kind == REPO_RESTORE)
		rc = group_restore_check(s, details, &e);
	if (rc == ERR_OK && details->kind == REPO_UPGRADE)
		rc = major_upgrade_check(s, details->major, &e);
	LOG(w, w->store.leader, "the operator asks for the %s of %s: %s", repo_kind_name(details->kind), s->name,
	    rc == ERR_OK ? "accepted" : e.text);
	if (rc == ERR_OK)
		repo_jobs_add(s, details, node, false);
	return rc == ERR_OK;
}

void jobs_forget(int group)
{
	json_decref(jobs.states[group]);
	jobs.states[group] = NULL;
}

void jobs_start(struct world *w)
{
	for (int node = 0; node < w->node_count; node++)
		jobs.nodes[node] = (struct config_node){.name = w->hosts[node].name,
		                                        .role = w->hosts[node].is_arbiter ? NODE_ARBITER : NODE_DATA};
	jobs.config = (struct config){.nodes = jobs.nodes, .nodes_count = (unsigned)w->node_count};
	sim_post(&w->q, w->q.now_us + TICK, (struct sim_event){.fn = on_tick});
}

void jobs_done(void)
{
	for (int node = 0; node < SIM_NODES; node++)
		unload(&jobs.controllers[node]);
	for (int g = 0; g < SIM_GROUPS; g++) {
		jobs_forget(g);
		json_decref(jobs.tickets[g]);
		jobs.tickets[g] = NULL;
	}
}

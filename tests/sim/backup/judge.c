#include "tests/sim/backup/judge.h"

#include "core/jobs/data/repo_access.h"
#include "core/jobs/data/repo_problem.h"
#include "tests/sim/backup/database.h"
#include "tests/sim/backup/jobs.h"
#include "tests/sim/backup/repository.h"
#include "tests/sim/backup/workers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SPACE_DELAY_S 100 /* each node is asked every 30 s, and a check may hang or be lost */

/* Damage that any worker has met may already be recorded. */
static bool is_sound(const struct stored *s)
{
	return !s->is_removed && s->files.met_by == 0;
}

static bool has_logs(const struct repository *r, const struct stored *base)
{
	struct content reached = base->from;

	for (const struct stored *s = r->all; s < r->all + r->count; s++) {
		if (s->kind != STORED_LOGS || !is_sound(s) || s->history != base->history ||
		    !database_contains(worker->w, reached, s->from) || !database_contains(worker->w, s->to, reached))
			continue;
		if (database_contains(worker->w, s->to, base->to))
			return true;
		if (database_contains(worker->w, base->to, s->to))
			reached = s->to;
	}
	return false;
}

/* NULL unless s is a proven base with its logs. */
static const struct stored *find_proven_manifest(const struct stored *s)
{
	const struct stored *manifest;
	char id[16];

	if (!s->is_proven || !is_sound(s))
		return NULL;
	snprintf(id, sizeof id, "%08x", s->id);
	manifest = repository_find(worker->group, STORED_MANIFEST, "data", id);
	return manifest != NULL && has_logs(&repositories[worker->group], s) ? manifest : NULL;
}

bool judge_has_proven_backup(void)
{
	const struct repository *r = &repositories[worker->group];

	for (const struct stored *s = r->all; s < r->all + r->count; s++)
		if (find_proven_manifest(s) != NULL)
			return true;
	return false;
}

unsigned judge_proven_weeks(int64_t now_ms)
{
	const struct repository *r = &repositories[worker->group];
	unsigned weeks = 0;

	for (const struct stored *s = r->all; s < r->all + r->count; s++) {
		const struct stored *manifest = find_proven_manifest(s);
		int64_t age;

		if (s->files.is_present || s->pages.is_present) /* the product may rely on it for its week */
			return 0;
		if (manifest == NULL)
			continue;
		age = (now_ms / JOBS_DAY_MS + 3) / 7 - (strtoll(strstr(manifest->json.data, "day=") + 4, NULL, 10) + 3) / 7;
		if (age >= 0 && age <= JOBS_WEEKS)
			weeks |= 1U << age;
	}
	return weeks;
}

/* The furthest stored state of the history that continues c. After a forced failover several branches may do so, and the one
 * that the range lists counts. */
static struct content find_end(struct content c, const struct backup_range *range)
{
	const struct repository *r = &repositories[worker->group];
	const struct stored *last;
	char stamp[24];

	snprintf(stamp, sizeof stamp, "%lld", (long long)range->to_ms);
	last = repository_find(worker->group, STORED_LOGS, "at", stamp);
	if (last != NULL && database_contains(worker->w, last->to, c))
		c = last->to;
	for (uint32_t i = r->count; i-- > 0;)
		if (r->all[i].kind == STORED_LOGS && r->all[i].history == (uint64_t)range->history &&
		    database_contains(worker->w, r->all[i].to, c))
			return r->all[i].to;
	return c;
}

/* Another worker has changed the manifests while this one made its list. The next list is judged. */
static bool is_list_outdated(void)
{
	const struct repository *r = &repositories[worker->group];

	for (const struct stored *s = r->all; s < r->all + r->count; s++)
		if (s->kind != STORED_DATA && s->changed_by != worker->serial && s->changed_us >= worker->begun_us)
			return true;
	return false;
}

/* A step of the clock may make a time ambiguous. tests/unit/drivers/backup/test_backup_clock.c judges those results. */
static void try_restore(struct backup_target *target, const struct backup_range *range, const char *label)
{
	struct world *w = worker->w;
	struct worker judge = {w, worker->node, worker->group, .begun_us = worker->begun_us, .is_judge = true};
	struct backup_order order = {.op = BACKUP_OP_RESTORE, .cluster = "cluster", .target = target, .copy_id = 1};
	struct backup_answer *answer = workers_run_now(&judge, &order);
	const char *fault = answer->error;

	w->counts[COUNT_JUDGED]++;
	if (answer->code == ERR_AMBIGUOUS && w->has_stepped_clock) {
		w->counts[COUNT_AMBIGUOUS]++;
		fault = "";
	}
	if (answer->code == ERR_OK && repository_is_known(&repositories[judge.group].all[judge.base - 1].pages))
		fault = "the result has a damaged page";
	if (answer->code == ERR_OK && range != NULL && !w->has_stepped_clock &&
	    !database_is_at(w, judge.result, find_end(judge.result, range), target->time_ms))
		fault = "the result is another state";
	if (fault[0] != '\0' && !is_list_outdated())
		violate(w, "g%d lists %s as restorable, but %s", judge.group + 1, label, fault);
	backup_answer_set(&answer, NULL);
}

/* After a failover, the range of an abandoned branch can overlap that of its successor. The later one counts. */
static const struct backup_range *find_range(const struct backup_summary *summary, const struct backup_target *target)
{
	const struct backup_range *last = NULL;

	for (const struct backup_range *r = summary->ranges; r < summary->ranges + summary->range_count; r++)
		if (r->history == target->history && r->from_ms <= target->time_ms && target->time_ms <= r->to_ms)
			last = r;
	return last;
}

static void try_range(const struct backup_summary *summary, const struct backup_range *range)
{
	struct rng *rng = &worker->w->rng;
	struct backup_target target = {.has_time = true, .has_history = true, .history = range->history};
	char label[96];

	target.time_ms = rng_range(rng, range->from_ms, range->to_ms);
	if (rng_one_in(rng, 2))
		target.time_ms = rng_one_in(rng, 2) ? range->from_ms : range->to_ms;
	snprintf(label, sizeof label, "%lld of %lld to %lld", (long long)target.time_ms, (long long)range->from_ms,
	         (long long)range->to_ms);
	try_restore(&target, find_range(summary, &target), label);
}

/* Every round lists the same backups again, so one target at a time is enough. */
static void judge_summary(const struct backup_summary *summary)
{
	struct world *w = worker->w;
	size_t count = summary->backup_count + summary->range_count, choice;

	for (const struct backup_entry *b = summary->backups; b < summary->backups + summary->backup_count; b++) {
		const struct stored *data = repository_find(worker->group, STORED_DATA, "name", b->name);

		if (b->is_checked && data != NULL && !data->is_proven)
			violate(w, "g%d lists %s as checked, but its pages were not", worker->group + 1, b->name);
	}
	if (count == 0)
		return;
	choice = rng_next(&w->rng) % count;
	if (choice < summary->backup_count)
		try_restore(&(struct backup_target){.backup = summary->backups[choice].name}, NULL,
		            summary->backups[choice].name);
	else
		try_range(summary, &summary->ranges[choice - summary->backup_count]);
}

static void note_found(struct damage *d)
{
	if (d->met_by != worker->serial || d->found_us != 0 || worker->was_disturbed)
		return;
	d->found_us = worker->w->q.now_us;
	worker->w->counts[COUNT_FOUND]++;
}

void judge_answer(const struct backup_order *order, const struct backup_answer *answer)
{
	struct repository *r = &repositories[worker->group];
	struct world *w = worker->w;

	if (order->op != BACKUP_OP_HOLD && order->op != BACKUP_OP_ACCESS)
		LOG(w, worker->node, "worker of g%d: %s %s", worker->group + 1, backup_op_names[order->op],
		    answer->code == ERR_OK ? "has succeeded" : answer->error);
	for (struct stored *s = r->all; s < r->all + r->count; s++) {
		note_found(&s->files);
		note_found(&s->pages);
	}
	w->counts[COUNT_NO_SPACE] += answer->has_no_space;
	w->counts[COUNT_FALLBACKS] += answer->code == ERR_OK && worker->base_count > 1;
	if (answer->summary != NULL)
		judge_summary(answer->summary);
}

static bool hides_lack_of_space(struct world *w, int group)
{
	const struct repo_subject *s = jobs_subject(w, group);
	struct buf problem = {0};
	bool is_hidden;

	if (s == NULL || repo_summary(s)->backup_count == 0)
		return false;
	for (int node = 0; node < w->node_count; node++)
		if (!w->hosts[node].is_up || w->hosts[node].full_until_us <= w->q.now_us)
			return false;
	repo_problem_find(s, &problem);
	is_hidden = problem.len == 0 || repo_access_check_base(s, &s->summary->backups[0], NULL) == ERR_OK;
	buf_done(&problem);
	return is_hidden;
}

/* a: the group; b: for how many seconds the controller of generation u has hidden it. */
static void on_watch(void *world, const struct sim_event *e)
{
	struct world *w = world;
	struct sim_event next = {.fn = on_watch, .a = e->a, .u = w->store.generation};

	if (e->u == next.u && hides_lack_of_space(w, e->a))
		next.b = e->b + 1;
	if (next.b > SPACE_DELAY_S)
		violate(w, "g%d lists backups as restorable, but no node has the space", e->a + 1);
	sim_post(&w->q, w->q.now_us + SECOND, next);
}

void judge_start(struct world *w)
{
	for (int g = 0; g < w->group_count; g++)
		sim_post(&w->q, w->q.now_us + SECOND, (struct sim_event){.fn = on_watch, .a = g});
}

#include "core/jobs/data/repo_access.h"

#include "core/jobs/data/repo_logs.h"

#include <string.h>
#include <sys/param.h>

#define SETTLE_MS 3000    /* a failover or a boot comes first */
#define QUICK_MS  30000   /* between two checks without restic */
#define FULL_MS   3600000 /* between two checks with it */
#define RETRY_MS  1000    /* for each failure in a row */
#define STALL_MS  45000
#define CONFIRMED 2 /* failures in a row; one may come from a file that was just being removed */

void repo_access_add_name(const struct repo_subject *s, struct backup_order *order)
{
	const struct backup_summary *summary = repo_summary(s);

	if (summary->backup_count > 0)
		backup_text_set(&order->name, summary->backups[summary->backup_count - 1].name);
}

static void start(struct repo_subject *s, int node)
{
	struct repo_access *a = &s->access[node];
	struct backup_order *order = repo_order(s, BACKUP_OP_ACCESS);

	repo_access_add_name(s, order);
	if (a->failures == 0 && repo_now_ms(s) - a->seen_ms < FULL_MS)
		str_copy(order->seen, sizeof order->seen, a->seen);
	repo_run_start(&a->run, s->context, s->name, LANE_BACKUP_ACCESS, node_bit(node), order);
}

/* A lost worker says nothing about the repository. */
static void follow(struct repo_subject *s, int node)
{
	struct repo_access *a = &s->access[node];
	struct err e = ERR_INIT;
	enum step_outcome outcome = repo_run_poll(&a->run, &e);
	const char *seen = repo_run_answer(&a->run)->seen, *error = repo_run_answer(&a->run)->error;

	if (outcome == STEP_WAITING) {
		if (repo_now_ms(s) - repo_run_progress_ms(&a->run) < STALL_MS)
			return;
		outcome = STEP_FAILED;
		error = "it does not respond";
	}
	if (seen[0] != '\0') {
		str_copy(a->seen, sizeof a->seen, seen);
		a->seen_ms = repo_now_ms(s);
	}
	a->due_ms = repo_now_ms(s) + QUICK_MS;
	if (outcome == STEP_DONE)
		a->failures = 0;
	if (outcome == STEP_FAILED) {
		a->failures++;
		a->due_ms = repo_now_ms(s) + MIN(a->failures * RETRY_MS, QUICK_MS);
		str_copy(a->error, sizeof a->error, error);
		if (a->failures == CONFIRMED)
			repo_report(s, REPO_LOG_WARNING, "%s: %s cannot use the repository: %s", s->label,
			            repo_node_name(s->context, node), error);
	}
	repo_run_end(&a->run);
}

/* A node runs one check at a time. */
void repo_access_tick(struct repo_context *c, int node, uint64_t incarnation)
{
	struct repo_subject *next = NULL;
	bool is_busy = false;
	size_t index = 0;

	if (c->settings.mode == REPO_NOT_SET_UP || repo_require_upgrade(c, NULL) != ERR_OK)
		return;
	for (struct repo_subject *s = repo_find_store(c); s != NULL; s = repo_group_at(c, index++)) {
		struct repo_access *a = &s->access[node];
		bool is_wanted = repo_is_on(c) && (repo_nodes(s) & node_bit(node)) != 0;

		if (!is_wanted || !repo_logs_is_initialized(s) || s->is_in_init || a->due_ms == 0 ||
		    a->incarnation != incarnation) {
			repo_run_end(&a->run);
			*a = (struct repo_access){.incarnation = incarnation, .due_ms = repo_now_ms(s) + SETTLE_MS};
		} else if (a->run.task != NULL) {
			is_busy = true;
			follow(s, node);
		} else if (next == NULL || a->due_ms < next->access[node].due_ms) {
			next = s;
		}
	}
	if (!is_busy && next != NULL && c->time.now_ms >= next->access[node].due_ms)
		start(next, node);
}

void repo_access_problem(const struct repo_subject *s, struct buf *ret)
{
	const char *error = NULL;

	for (int node = 0; node < (int)s->context->config->nodes_count; node++) {
		if (s->access[node].failures < CONFIRMED)
			continue;
		if (error != NULL)
			buf_puts(ret, ", ");
		buf_puts(ret, repo_node_name(s->context, node));
		error = s->access[node].error;
	}
	if (error != NULL)
		buf_printf(ret, " cannot use the backup repository: %s", error);
}

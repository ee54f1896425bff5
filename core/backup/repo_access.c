#include "core/backup/repo_access.h"

#include "core/backup/repo_logs.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/leader/leadership.h"
#include "core/node/heartbeats.h"

#include <string.h>
#include <sys/param.h>

#define SETTLE_MS 3000    /* a failover or a boot comes first */
#define QUICK_MS  30000   /* between two checks without restic */
#define FULL_MS   3600000 /* between two checks with it */
#define RETRY_MS  1000    /* for each failure in a row */
#define STALL_MS  45000
#define CONFIRMED 2 /* failures in a row; one may come from a file that was just being removed */

void repo_access_add_name(const struct repo_subject *s, json_t *order)
{
	const json_t *backups = json_object_get(s->summary, "backups");

	json_object_set(order, "name", json_object_get(json_array_get(backups, json_array_size(backups) - 1), "name"));
}

static void start(struct repo_subject *s, int node)
{
	struct repo_access *a = &s->access[node];
	json_t *order = repo_order(repo_settings(), s->name, "access");

	repo_access_add_name(s, order);
	if (a->failures == 0 && clock_now_ms() - a->seen_ms < FULL_MS)
		json_object_set_new(order, "seen", json_string(a->seen));
	repo_run_start(&a->run, s->name, LANE_BACKUP_ACCESS, node_bit(node), order);
}

/* A lost worker says nothing about the repository. */
static void follow(struct repo_subject *s, int node)
{
	struct repo_access *a = &s->access[node];
	struct err e = ERR_INIT;
	enum step_outcome outcome = repo_run_poll(&a->run, &e);
	const char *seen = object_text(a->run.task->report, "seen"), *error = object_text(a->run.task->report, "error");

	if (outcome == STEP_WAITING) {
		if (clock_now_ms() - repo_run_progress_ms(&a->run) < STALL_MS)
			return;
		outcome = STEP_FAILED;
		error = "it does not respond";
	}
	if (seen[0] != '\0') {
		str_copy(a->seen, sizeof a->seen, seen);
		a->seen_ms = clock_now_ms();
	}
	a->due_ms = clock_now_ms() + QUICK_MS;
	if (outcome == STEP_DONE)
		a->failures = 0;
	if (outcome == STEP_FAILED) {
		a->failures++;
		a->due_ms = clock_now_ms() + MIN(a->failures * RETRY_MS, QUICK_MS);
		str_copy(a->error, sizeof a->error, error);
		if (a->failures == CONFIRMED)
			log_warn("backup", "%s: %s cannot use the repository: %s", repo_label(s->name), node_name(node), error);
	}
	repo_run_end(&a->run);
}

/* A node runs one check at a time. */
static void check_node(int node, bool is_online)
{
	uint64_t incarnation = heartbeats_of(node)->heartbeat.incarnation;
	struct repo_subject *s, *next = NULL;
	bool is_busy = false;

	for (size_t i = 0; (s = repo_subject_at(i)) != NULL; i++) {
		struct repo_access *a = &s->access[node];
		bool is_wanted = is_online && (i == 0 || (ctl_group(leader_view(), i - 1)->instances & node_bit(node)) != 0);

		if (!is_wanted || !repo_logs_is_initialized(s) || s->is_in_init || a->due_ms == 0 ||
		    a->incarnation != incarnation) {
			repo_run_end(&a->run);
			*a = (struct repo_access){.incarnation = incarnation, .due_ms = clock_now_ms() + SETTLE_MS};
		} else if (a->run.task != NULL) {
			is_busy = true;
			follow(s, node);
		} else if (next == NULL || a->due_ms < next->access[node].due_ms) {
			next = s;
		}
	}
	if (!is_busy && next != NULL && clock_now_ms() >= next->access[node].due_ms)
		start(next, node);
}

void repo_access_tick(void)
{
	struct err e = ERR_INIT;
	node_set nodes = 0;

	if (leader_view() == NULL || repo_settings() == NULL || repo_require(&e) != ERR_OK ||
	    repo_require_upgrade(&e) != ERR_OK)
		return;
	if (repo_is_on())
		nodes = repo_nodes("");
	for (int node = 0; node < (int)this_node->config->nodes_count; node++)
		check_node(node, (nodes & node_bit(node)) != 0);
}

void repo_access_problem(const struct repo_subject *s, struct buf *ret)
{
	const char *error = NULL;

	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		if (s->access[node].failures < CONFIRMED)
			continue;
		if (error != NULL)
			buf_puts(ret, ", ");
		buf_puts(ret, node_name(node));
		error = s->access[node].error;
	}
	if (error != NULL)
		buf_printf(ret, " cannot use the backup repository: %s", error);
}

/* The jobs of one group under the real controller. Its workers answer at the next tick, as the test has arranged. */
#include "core/jobs/data/repo_jobs.h"

#include "core/jobs/data/repo_access.h"
#include "core/jobs/data/repo_doubt.h"
#include "core/jobs/data/repo_problem.h"
#include "core/jobs/data/repo_schedule.h"
#include "core/jobs/data/repo_ticket.h"
#include "tests/unit/core/control/control_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define MINUTE_MS INT64_C(60000)
#define HOUR_MS   (60 * MINUTE_MS)

static struct config_node nodes[] = {{.name = "n1", .role = NODE_DATA},
                                     {.name = "n2", .role = NODE_DATA},
                                     {.name = "n3", .role = NODE_DATA}};
static const struct config config = {.nodes = nodes, .nodes_count = NODES};

static struct world {
	struct bench *bench;
	struct repo_context context;
	struct repo_subject store, group;
	struct job_saving saving;
	int64_t ids;
	int64_t summer_from, summer_to;
	struct backup_target *drilled;

	struct backup_entry bases[32];
	struct backup_range range;
	struct backup_summary summary;
	node_set full;                  /* their disks */
	unsigned version, lost_version; /* of new bases, and the one whose programs are gone */
	enum backup_op hung;            /* these workers are busy without end */
	bool is_store_failing, is_copy_failing;
	bool is_locked;   /* until the next round of shipping */
	node_set writing; /* their prunes have resumed */
	bool is_paused;   /* a prune that has a lock */
	bool is_busy;     /* each round finds new commits */
	struct backup_cursor cursor;
	char position[24];
	struct backup_order last_round; /* only its flags are valid */

	int started[BACKUP_OP_COUNT], expiries;
	node_set ran_on[BACKUP_OP_COUNT];
} w;

static struct repo_subject *find_subject(struct repo_context *, const char *group)
{
	return group != NULL ? &w.group : &w.store;
}

static void locate(const struct repo_subject *, struct backup_order *)
{
}

static void start(struct repo_run *r)
{
	r->task = &w;
	if (r->is_adopted)
		return;
	r->id = ++w.ids;
	w.started[r->order->op]++;
	w.ran_on[r->order->op] = r->nodes;
	if (r->order->op == BACKUP_OP_DRILL)
		backup_target_set(&w.drilled, r->order->target);
	if (r->order->op == BACKUP_OP_LOGS && r->order->has_expiry) {
		assert_true(r->order->audit == BACKUP_AUDIT_NONE || r->order->audit == BACKUP_AUDIT_REPAIR);
		w.expiries++;
	}
}

static void answer_order(const struct backup_order *order, int node, struct backup_answer **ret)
{
	struct backup_answer a = {.is_done = true, .has_expired = order->has_expiry};
	struct backup_lack lack = {.version = w.lost_version, .reason = "no programs"};
	bool is_full = (w.full & node_bit(node)) != 0;

	if (order->op == BACKUP_OP_BASE && w.is_copy_failing) {
		STR_COPY(a.error, "the copy failed");
	} else if (order->op == BACKUP_OP_BASE) {
		struct backup_entry *base = &w.bases[w.summary.backup_count++];

		snprintf(base->name, sizeof base->name, "b%zu", w.summary.backup_count);
		STR_COPY(a.name, base->name);
		base->version = w.version;
		w.summary.needs_base = false;
		w.summary.range_count = 1;
	}
	if (order->op == BACKUP_OP_LOGS) {
		a.summary = &w.summary;
		a.has_unlocked = w.is_locked;
		w.is_locked = false;
		w.last_round = *order;
		if (w.is_busy) {
			snprintf(w.position, sizeof w.position, "%lld", (long long)w.ids);
			w.cursor.position = w.position;
			w.summary.cursor = &w.cursor;
		}
		a.may_resume = w.is_paused;
		a.intact_ms = w.context.time.wall_ms;
		a.has_unlocked |= w.is_paused && !order->must_announce;
		w.is_paused &= order->must_announce;
		if (w.is_paused)
			STR_COPY(a.error, "locked");
		STR_COPY(a.ticket, order->ticket);
	}
	if ((order->op == BACKUP_OP_DRILL || order->op == BACKUP_OP_RESTORE) && is_full) {
		a.has_no_space = true;
		STR_COPY(a.error, "no space");
	}
	if (order->op == BACKUP_OP_ACCESS && order->summary != NULL) {
		if (is_full)
			lack = (struct backup_lack){.version = w.version, .reason = "no space"};
		a.lacks = &lack;
		a.lack_count = 1;
	}
	a.is_writing = (w.writing & node_bit(node)) != 0;
	backup_answer_set(ret, &a);
}

static void poll_workers(struct repo_run *r)
{
	r->progress_ms = w.context.time.now_ms;
	for (int node = 0; node < NODES && r->progress_ms > r->begun_ms; node++) {
		if ((r->nodes & node_bit(node)) == 0 || (r->answers[node] != NULL && r->answers[node]->is_done))
			continue;
		r->last_node = node;
		if (r->order->op == w.hung)
			backup_answer_set(&r->answers[node], &(struct backup_answer){.has_activity = true});
		else
			answer_order(r->order, node, &r->answers[node]);
	}
}

static void end(struct repo_run *)
{
}

static void save_tickets(struct repo_subject *s, const char *newest)
{
	repo_ticket_saved(s, newest, !w.is_store_failing);
}

static uint64_t draw_random(struct repo_context *)
{
	return (uint64_t)++w.ids;
}

static int64_t local_ms(int64_t wall_ms)
{
	return wall_ms + (wall_ms >= w.summer_from && wall_ms < w.summer_to ? 2 : 1) * HOUR_MS;
}

static void report(struct repo_subject *, enum repo_report, const char *)
{
}

static enum step_outcome keep_config(void *, struct err *)
{
	return STEP_DONE;
}

static const struct repo_effects effects = {
        .subject = find_subject,
        .locate = locate,
        .start = start,
        .poll = poll_workers,
        .end = end,
        .save_tickets = save_tickets,
        .random = draw_random,
        .local_ms = local_ms,
        .report = report,
        .copy_config = keep_config,
        .extend_config = keep_config,
};

static void run(int64_t ms)
{
	for (; ms > 0; ms -= 200) {
		bench_run(w.bench, 200);
		w.context.time.now_ms += 200;
		w.context.time.wall_ms += 200;
		for (int node = 0; node < NODES; node++)
			repo_access_tick(&w.context, node, 1);
		repo_schedule_tick(&w.group);
		if (job_begin_save(&w.saving))
			job_end_save(&w.saving, !w.is_store_failing);
	}
}

/* As the next controller does. */
static void load(const json_t *state, const json_t *tickets)
{
	repo_jobs_unload(&w.group);
	memset(&w.group, 0, sizeof w.group);
	repo_jobs_load(&w.group, &w.context, "main", &w.saving, state, tickets);
}

/* The text has ' for each ". */
static json_t *parse(const char *text)
{
	char copy[2048];
	json_t *o;

	STR_COPY(copy, text);
	for (char *quote = copy; (quote = strchr(quote, '\'')) != NULL;)
		*quote = '"';
	o = json_loads(copy, 0, NULL);
	assert_non_null(o);
	return o;
}

static void assert_problem(const char *expected)
{
	struct buf text = {0};

	buf_puts(&text, "");
	repo_problem_find(&w.group, &text);
	assert_string_equal(text.data, expected);
	buf_done(&text);
}

static const struct job_record *last(enum repo_kind kind)
{
	return &w.group.state.last[kind].record;
}

static void request(enum repo_kind kind, int node)
{
	struct repo_details details = {.kind = kind, .source = "main"};
	struct backup_target latest = {0};

	if (kind == REPO_RESTORE)
		details.target = &latest;
	repo_jobs_add(&w.group, &details, node, false);
}

/* The schedule has taken the first backup. */
static int set_up(void **state)
{
	bench_setup(state);
	w = (struct world){.bench = *state, .version = 15};
	w.summary = (struct backup_summary){.backups = w.bases, .ranges = &w.range, .needs_base = true};
	w.context = (struct repo_context){
	        .effects = &effects,
	        .time = {w.bench->now_ms, 500000 * HOUR_MS},
	        .view = w.bench->ctl,
	        .config = &config,
	        .is_controller = true,
	        .settings = {REPO_ON, "t", .keep_ms = 168 * HOUR_MS, .log_interval_ms = 5000, .stall_limit_ms = MINUTE_MS},
	};
	repo_jobs_load(&w.store, &w.context, NULL, &w.saving, NULL, NULL);
	load(NULL, NULL);
	run(10000);
	assert_int_equal(last(REPO_BACKUP)->result, JOB_OK);
	assert_problem("");
	return 0;
}

static int tear_down(void **state)
{
	repo_jobs_unload(&w.group);
	repo_jobs_unload(&w.store);
	backup_target_set(&w.drilled, NULL);
	return bench_teardown(state);
}

/* --- stored forms --- */

static void assert_contains(const json_t *whole, json_t *part)
{
	const char *key;
	json_t *value;

	json_object_foreach(part, key, value) {
		if (json_object_size(value) > 0)
			assert_contains(json_object_get(whole, key), value);
		else if (!json_equal(json_object_get(whole, key), value))
			fail_msg("\"%s\" has changed", key);
	}
}

static void a_switching_restore_keeps_the_released_keys(void **)
{
	json_auto_t *row = parse("{'token':'t','id':7,'since':1,'expired_at':2,'calendar_at':3,'calendar_doubt_ms':4,'undo':0,"
	                         "'origin':{'final':true,'history':0},'origin_at':5,'staged':true,'staged_nodes':'n2',"
	                         "'staged_undo':6,'staged_target':{'time':8,'history':0,'base':'b1'},'ok_at':{'backup':9},"
	                         "'restore':{'wanted_node':'n2','node':'n2','copy':10,'staged':true},"
	                         "'job':{'kind':'restore','id':7,'started_at':11,'source':'main','target':{},'backup':'b1'},"
	                         "'last':{'drill':{'kind':'drill','id':6,'result':'cancelled','error':'','earlier_error':'x',"
	                         "'scheduled':true,'ended_at':12,'reached_at':13,'commit_at':14,'restore_ms':15}}}");
	json_auto_t *tickets = parse("{'issued':['a','b'],'stored':'a','history':3,'node':'n1','abandoned':-1}");
	json_auto_t *new_row = NULL;
	json_auto_t *new_tickets = NULL;

	load(row, tickets);
	assert_true(w.group.state.job.type->steps[w.group.state.job.step].flags & STEP_CHECKPOINT);
	new_row = repo_state_json(&config, &w.group.state);
	new_tickets = repo_ticket_json(&w.group);
	assert_contains(new_row, row);
	assert_true(json_equal(new_tickets, tickets));
}

static void a_row_of_release_0_2_is_completed(void **)
{
	json_auto_t *row = parse("{'token':'t','id':3,'expired_at':2,'staged':true,'job':{'kind':'backup','id':3},"
	                         "'last':{'drill':{'kind':'drill','id':2,'result':'skipped','no_space':true,'error':'full'}}}");

	load(row, NULL);
	assert_true(repo_is_running(&w.group, REPO_BACKUP));
	assert_int_equal(w.group.state.staged, 7);
	assert_int_equal(w.group.state.calendar.at, 2);
	assert_int_equal(w.group.state.undo, REPO_NO_HISTORY);
	assert_problem("the last restore drill failed: full");
}

/* Above all, a target that cannot be read is not the latest state. */
static void an_invalid_job_is_not_continued(void **)
{
	static const char *const rows[] = {
	        "{'job':{'kind':'restore','source':'main','target':{'time':'noon'}}}",
	        "{'job':{'kind':'restore','source':'main'}}",
	        "{'job':{'kind':'restore','target':{}}}",
	        "{'job':{'kind':'export','target':{}}}",
	        "{'job':{'kind':'of a later release'}}",
	};

	for (size_t i = 0; i < countof(rows); i++) {
		json_auto_t *row = parse(rows[i]);

		load(row, NULL);
		assert_false(job_is_running(&w.group.state.job));
	}
}

static void the_next_controller_adopts_the_copy(void **)
{
	json_auto_t *row = NULL;

	w.hung = BACKUP_OP_BASE;
	request(REPO_BACKUP, NODE_NONE);
	run(5000);
	row = repo_state_json(&config, &w.group.state);
	load(row, NULL);
	w.hung = BACKUP_OP_NONE;
	run(5000);
	assert_string_equal(w.group.state.last[REPO_BACKUP].details.backup, "b2");
	assert_int_equal(last(REPO_BACKUP)->result, JOB_OK);
	assert_int_equal(w.started[BACKUP_OP_BASE], 2);
}

static void no_round_runs_before_its_ticket_is_stored(void **)
{
	w.is_store_failing = true;
	run(1000);
	w.started[BACKUP_OP_LOGS] = 0;
	run(MINUTE_MS);
	assert_int_equal(w.started[BACKUP_OP_LOGS], 0);
	w.is_store_failing = false;
	run(3 * MINUTE_MS);
	assert_in_range(w.started[BACKUP_OP_LOGS], 30, 40);
	assert_in_range(w.group.tickets.count, 16, 17);
}

/* --- space and programs --- */

static void a_drill_moves_to_a_node_with_space(void **)
{
	w.full = node_bit(N1) | node_bit(N2);
	request(REPO_DRILL, NODE_NONE);
	run(MINUTE_MS);
	assert_int_equal(last(REPO_DRILL)->result, JOB_OK);
	assert_int_equal(w.ran_on[BACKUP_OP_DRILL], node_bit(N3));
	assert_false(w.group.state.last[REPO_DRILL].details.has_no_space);
	assert_problem("");

	w.started[BACKUP_OP_DRILL] = 0;
	request(REPO_BACKUP, NODE_NONE);
	run(5000);
	assert_int_equal(w.started[BACKUP_OP_DRILL], 1);
	assert_string_equal(last(REPO_BACKUP)->error, "");
}

static void a_scheduled_drill_without_space_fails_and_is_repeated_with_space(void **)
{
	w.full = 7;
	run(MINUTE_MS);
	assert_problem("no node can restore the latest backup: node n1: no space");
	w.context.settings.drill_interval_ms = HOUR_MS;
	w.context.time.wall_ms += HOUR_MS;
	run(5 * MINUTE_MS);
	assert_int_equal(last(REPO_DRILL)->result, JOB_FAILED);
	assert_int_equal(last(REPO_DRILL)->id, 2);
	w.full = node_bit(N1);
	run(MINUTE_MS);
	assert_int_equal(last(REPO_DRILL)->result, JOB_OK);
	assert_problem("");
}

static void a_backup_without_space_for_its_drill_is_drilled_later(void **)
{
	w.full = 7;
	request(REPO_BACKUP, NODE_NONE);
	run(5 * MINUTE_MS);
	assert_int_equal(w.started[BACKUP_OP_BASE], 2);
	assert_int_equal(last(REPO_BACKUP)->result, JOB_OK);
	assert_non_null(strstr(last(REPO_BACKUP)->error, "pages were not checked"));
	w.full = 0;
	run(MINUTE_MS);
	assert_int_equal(last(REPO_DRILL)->result, JOB_OK);
}

static void a_backup_whose_programs_are_gone_is_reported(void **)
{
	w.version = 17;
	w.lost_version = 15;
	request(REPO_BACKUP, NODE_NONE);
	run(10000);
	assert_problem("no node can restore the earlier backup b1: node n1: no programs");
}

static void a_restore_moves_to_a_node_with_space_unless_one_was_named(void **)
{
	w.full = node_bit(N1);
	request(REPO_RESTORE, N1);
	run(20000);
	assert_string_equal(last(REPO_RESTORE)->error, "node n1: no space");
	w.full = 7;
	request(REPO_RESTORE, NODE_NONE);
	run(20000);
	assert_string_equal(last(REPO_RESTORE)->error, "node n3: no space");
	assert_int_equal(w.started[BACKUP_OP_RESTORE], 4);
	w.full = node_bit(N1);
	request(REPO_RESTORE, NODE_NONE);
	for (int i = 0; i < 100 && !w.group.state.restore.is_staged; i++)
		run(200);
	assert_true(w.group.state.restore.is_staged);
	assert_int_equal(w.group.state.restore.node, N2);
}

/* --- audits --- */

static void begin_endless_audit(void)
{
	w.hung = BACKUP_OP_EXPIRE;
	w.context.time.wall_ms += HOUR_MS;
	run(10000);
	assert_true(repo_is_sweeping(&w.group));
	assert_int_equal(w.group.run.order->audit, BACKUP_AUDIT_ALL);
}

static void logs_are_shipped_but_not_pruned_during_an_audit(void **)
{
	begin_endless_audit();
	w.context.time.wall_ms += HOUR_MS;
	w.started[BACKUP_OP_LOGS] = w.expiries = 0;
	run(MINUTE_MS);
	assert_in_range(w.started[BACKUP_OP_LOGS], 10, 12);
	assert_int_equal(w.expiries, 0);
}

static void useless_logs_get_a_new_base_although_an_audit_runs(void **)
{
	begin_endless_audit();
	w.summary.needs_base = true;
	run(15000);
	assert_int_equal(w.summary.backup_count, 2);
	assert_true(repo_is_sweeping(&w.group));
	assert_problem("");
}

static void a_removed_lock_is_audited_after_the_return_of_its_node_also_by_the_next_controller(void **)
{
	json_auto_t *row = NULL;

	w.bench->is_cut[N3] = true;
	run(MINUTE_MS);
	w.is_locked = true;
	run(MINUTE_MS);
	row = repo_state_json(&config, &w.group.state);
	load(row, NULL);
	w.started[BACKUP_OP_EXPIRE] = 0;
	w.bench->is_cut[N3] = false;
	w.writing = node_bit(N3);
	run(MINUTE_MS);
	assert_int_equal(w.started[BACKUP_OP_EXPIRE], 0);
	w.writing = 0;
	run(5000);
	assert_int_equal(w.started[BACKUP_OP_EXPIRE], 1);
	run(5 * MINUTE_MS);
	assert_int_equal(w.started[BACKUP_OP_EXPIRE], 1);
	assert_int_equal(w.group.state.unaudited, 0);
}

static void assert_problem_has(const char *part)
{
	struct buf text = {0};

	buf_puts(&text, "");
	repo_problem_find(&w.group, &text);
	assert_non_null(strstr(text.data, part));
	buf_done(&text);
}

/* n3 is paused in a prune, and the next controller takes over. */
static void begin_doubt(void)
{
	json_auto_t *row = NULL;

	w.bench->is_cut[N3] = true;
	run(MINUTE_MS);
	w.is_paused = true;
	run(MINUTE_MS);
	assert_false(w.is_paused);
	row = repo_state_json(&config, &w.group.state);
	load(row, NULL);
	run(5 * MINUTE_MS);
	assert_true(w.last_round.is_in_doubt && w.last_round.must_keep_all);
	assert_problem_has("node remove n3");
}

static void a_doubt_lasts_until_the_paused_node_is_idle_and_an_audit_has_ended(void **)
{
	begin_doubt();
	w.bench->is_cut[N3] = false;
	w.writing = node_bit(N3);
	run(MINUTE_MS);
	assert_problem_has("prune on n3");
	w.writing = 0;
	w.hung = BACKUP_OP_EXPIRE;
	run(20000);
	assert_problem_has("are being checked");
	assert_true(w.last_round.is_in_doubt);
	w.hung = BACKUP_OP_NONE;
	run(20000);
	assert_problem("");
	assert_false(w.last_round.is_in_doubt || w.last_round.must_keep_all);
}

static void the_removal_of_the_paused_node_ends_a_doubt(void **)
{
	begin_doubt();
	w.started[BACKUP_OP_EXPIRE] = 0;
	nodes[N3].is_removed = true;
	run(20000);
	nodes[N3].is_removed = false;
	assert_int_equal(w.started[BACKUP_OP_EXPIRE], 1);
	assert_problem("");
}

static void a_lock_stays_until_the_doubt_is_stored(void **)
{
	struct backup_order order = {0};

	repo_doubt_take_answer(&w.group, &(struct backup_answer){.may_resume = true});
	repo_doubt_add_to_order(&w.group, &order);
	assert_true(order.must_announce);
	assert_true(job_begin_save(&w.saving));
	job_end_save(&w.saving, true);
	repo_doubt_add_to_order(&w.group, &order);
	assert_false(order.must_announce);
}

static void the_latest_state_of_a_group_that_keeps_committing_needs_force(void **)
{
	struct repo_details forced = {REPO_RESTORE, "main", &(struct backup_target){0}, .is_forced = true};

	w.is_busy = true;
	request(REPO_RESTORE, NODE_NONE);
	run(MINUTE_MS);
	assert_int_equal(last(REPO_RESTORE)->result, JOB_FAILED);
	assert_string_equal(last(REPO_RESTORE)->error, "what was committed during the restore is not in the result: stop the "
	                                               "clients, or accept the loss with --force");
	repo_jobs_add(&w.group, &forced, NODE_NONE, false);
	for (int i = 0; i < 100 && !w.group.state.restore.is_staged; i++)
		run(200);
	assert_true(w.group.state.restore.is_staged);
}

static void frequent_backups_do_not_keep_old_ones_from_being_removed(void **)
{
	begin_endless_audit();
	w.context.settings.interval_ms = 10000;
	run(MINUTE_MS);
	assert_int_equal(w.summary.backup_count, 2);
	assert_int_equal(w.started[BACKUP_OP_EXPIRE], 2);
}

static void a_group_that_was_created_again_reports_a_lack_of_space(void **)
{
	w.hung = BACKUP_OP_INIT;
	w.full = node_bit(0) | node_bit(1) | node_bit(2);
	load(NULL, NULL);
	backup_summary_set(&w.group.summary, &w.summary); /* as a listing does */
	run(10000);
	assert_string_equal(w.group.state.token, "");
	assert_problem("no node can restore the latest backup: node n1: no space");
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

static void logs_that_keep_needing_a_base_do_not_cause_endless_backups(void **)
{
	w.started[BACKUP_OP_BASE] = 0;
	for (int i = 0; i < 18; i++) {
		w.summary.needs_base = true;
		run(5000);
	}
	assert_int_equal(w.started[BACKUP_OP_BASE], 5);
	assert_problem("new writes cannot be restored until a base backup has finished");
	run(5 * MINUTE_MS);
	assert_int_equal(w.started[BACKUP_OP_BASE], 6);
	assert_problem("");
	for (int i = 0; i < 2; i++) {
		w.summary.needs_base = true;
		run(10000);
	}
	assert_int_equal(w.started[BACKUP_OP_BASE], 8);
}

/* The number of base backups that begin in that time. */
static int count_copies(int64_t ms)
{
	w.started[BACKUP_OP_BASE] = 0;
	run(ms);
	return w.started[BACKUP_OP_BASE];
}

static void unprotected_data_does_not_wait_for_the_retry_of_an_earlier_backup(void **)
{
	int attempt;

	w.is_copy_failing = true;
	request(REPO_BACKUP, NODE_NONE);
	attempt = count_copies(15000);
	assert_int_equal(last(REPO_BACKUP)->result, JOB_FAILED);
	assert_int_equal(count_copies(30000), 0);

	w.summary.needs_base = true; /* a gap in the logs */
	assert_int_equal(count_copies(20000), attempt);
	assert_int_equal(count_copies(30000), 0);

	w.is_copy_failing = false;
	((struct group_record *)repo_group(&w.group))->history++; /* a restore */
	assert_int_equal(count_copies(15000), 1);
	assert_problem("");
}

/* --- the timetable; set_up ends on day 0 at 09:00 local time --- */

#define DAY_0 (20833 * 24 * HOUR_MS)

/* In steps of half an hour. expected: the local day and time of each job that began. */
static void assert_begun(enum repo_kind kind, int hours, const char *expected)
{
	int64_t id = last(kind)->id;
	struct buf text = {0};

	buf_puts(&text, "");
	for (int i = 0; i < 2 * hours; i++) {
		int64_t minutes;

		w.context.time.wall_ms += 30 * MINUTE_MS - 8000;
		run(8000);
		minutes = (local_ms(last(kind)->started_at) - DAY_0) / MINUTE_MS;
		if (last(kind)->id != id)
			buf_printf(&text, "%d/%02d:%02d ", (int)minutes / 1440, (int)minutes % 1440 / 60, (int)minutes % 60);
		id = last(kind)->id;
	}
	assert_string_equal(text.data, expected);
	buf_done(&text);
}

static void back_up_daily_at(int hour, int minute)
{
	w.context.settings.interval_ms = 24 * HOUR_MS;
	w.context.settings.minute = hour * 60 + minute + 1;
}

static void a_missed_time_is_made_up_for_and_a_requested_backup_does_not_shift_it(void **)
{
	back_up_daily_at(2, 30);
	assert_begun(REPO_BACKUP, 30, "1/02:30 ");
	request(REPO_BACKUP, NODE_NONE);
	run(MINUTE_MS);
	w.context.time.wall_ms -= MINUTE_MS;
	assert_begun(REPO_BACKUP, 24, "2/02:30 ");
	w.context.time.wall_ms += 20 * HOUR_MS;
	assert_begun(REPO_BACKUP, 24, "3/11:30 4/02:30 ");
}

static void summer_time_neither_drops_nor_repeats_a_backup(void **)
{
	w.summer_from = DAY_0 + 25 * HOUR_MS;
	w.summer_to = DAY_0 + 73 * HOUR_MS;
	back_up_daily_at(2, 30);
	assert_begun(REPO_BACKUP, 96, "1/03:00 2/02:30 3/02:30 4/02:30 ");
}

static void a_wrong_clock_costs_no_backup(void **)
{
	back_up_daily_at(2, 30);
	w.context.time.wall_ms += 2400 * HOUR_MS;
	assert_begun(REPO_BACKUP, 1, "100/09:30 ");
	w.context.time.wall_ms -= 2400 * HOUR_MS;
	assert_begun(REPO_BACKUP, 24, "0/10:30 1/02:30 ");
}

static void other_intervals_count_from_the_time(void **)
{
	back_up_daily_at(2, 30);
	w.context.settings.interval_ms = 12 * HOUR_MS;
	assert_begun(REPO_BACKUP, 24, "0/14:30 1/02:30 ");
	w.context.settings.drill_interval_ms = 48 * HOUR_MS;
	w.context.settings.drill_minute = 4 * 60 + 1;
	assert_begun(REPO_DRILL, 96, "1/09:30 3/04:00 5/04:00 ");
}

static void the_first_backup_after_a_restore_checks_the_base_of_the_replaced_data(void **)
{
	w.group.state.undo = w.bases[0].history = 7;
	w.group.state.last[REPO_RESTORE].record.id = ++w.group.state.id;
	request(REPO_BACKUP, NODE_NONE);
	run(MINUTE_MS);
	assert_string_equal(w.drilled->backup, "b1");
	assert_string_equal(w.group.state.last[REPO_BACKUP].details.backup, "b2");
	request(REPO_BACKUP, NODE_NONE);
	run(MINUTE_MS);
	assert_string_equal(w.drilled->backup, "b3");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        TEST(a_switching_restore_keeps_the_released_keys),
	        TEST(logs_that_keep_needing_a_base_do_not_cause_endless_backups),
	        TEST(unprotected_data_does_not_wait_for_the_retry_of_an_earlier_backup),
	        TEST(a_row_of_release_0_2_is_completed),
	        TEST(an_invalid_job_is_not_continued),
	        TEST(the_next_controller_adopts_the_copy),
	        TEST(no_round_runs_before_its_ticket_is_stored),
	        TEST(a_group_that_was_created_again_reports_a_lack_of_space),
	        TEST(a_drill_moves_to_a_node_with_space),
	        TEST(a_scheduled_drill_without_space_fails_and_is_repeated_with_space),
	        TEST(a_backup_without_space_for_its_drill_is_drilled_later),
	        TEST(a_backup_whose_programs_are_gone_is_reported),
	        TEST(a_restore_moves_to_a_node_with_space_unless_one_was_named),
	        TEST(logs_are_shipped_but_not_pruned_during_an_audit),
	        TEST(useless_logs_get_a_new_base_although_an_audit_runs),
	        TEST(a_removed_lock_is_audited_after_the_return_of_its_node_also_by_the_next_controller),
	        TEST(a_doubt_lasts_until_the_paused_node_is_idle_and_an_audit_has_ended),
	        TEST(the_removal_of_the_paused_node_ends_a_doubt),
	        TEST(a_lock_stays_until_the_doubt_is_stored),
	        TEST(the_latest_state_of_a_group_that_keeps_committing_needs_force),
	        TEST(a_missed_time_is_made_up_for_and_a_requested_backup_does_not_shift_it),
	        TEST(summer_time_neither_drops_nor_repeats_a_backup),
	        TEST(a_wrong_clock_costs_no_backup),
	        TEST(other_intervals_count_from_the_time),
	        TEST(the_first_backup_after_a_restore_checks_the_base_of_the_replaced_data),
	        TEST(frequent_backups_do_not_keep_old_ones_from_being_removed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

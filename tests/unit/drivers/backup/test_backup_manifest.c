#include "drivers/backup/contents/plan.h"
#include "drivers/backup/contents/retention.h"
#include "drivers/backup/contents/summary.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct buf listing;
static int64_t serial, term, epoch;
static const char *ticket;
static bool is_final, is_salvaged;
static enum finding finding;

#define MINUTE INT64_C(60000)
#define DAY    (1440 * INT64_C(60000))

/* A position has one letter for each transaction. */
static bool contains(const char *whole, const char *part)
{
	return strncmp(whole, part, strlen(part)) == 0;
}

static struct manifests found = {.contains = contains};

static void add(enum manifest_kind kind, const char *name, int64_t at_ms, const char *from, const char *to)
{
	struct manifest m = {.kind = kind, .serial = ++serial, .name = name, .at_ms = at_ms, .from = from, .to = to};
	struct buf tags = {0};

	m.term = term;
	m.epoch = epoch;
	m.ticket = ticket;
	m.is_final = is_final;
	m.is_salvaged = is_salvaged;
	m.finding = finding;
	if (kind == MANIFEST_BASE)
		m.data = name;
	manifest_format(&m, &tags);
	if (listing.len > 0)
		listing.data[listing.len - 1] = ',';
	else
		buf_puts(&listing, "[");
	buf_printf(&listing, "{\"id\":\"%d.\",\"tags\":[\"other\"", (int)serial);
	for (char *rest = tags.data; rest != NULL;)
		buf_printf(&listing, ",\"%s\"", strsep(&rest, ","));
	buf_puts(&listing, "]}]");
	buf_done(&tags);
	assert_int_equal(manifests_parse(&found, listing.data, NULL), ERR_OK);
}

static void add_logs(int64_t at_ms, const char *from, const char *to)
{
	add(MANIFEST_LOGS, NULL, at_ms, from, to);
}

static void add_base(const char *name, int64_t at_ms, const char *from, const char *to)
{
	add(MANIFEST_BASE, name, at_ms, from, to);
}

/* subject: the name of a base, or the serial of a batch and a dot. */
static void add_check(const char *subject, enum finding what, int64_t at_ms)
{
	finding = what;
	add(MANIFEST_CHECK, subject, at_ms, NULL, NULL);
}

static void assert_ranges(const char *expected)
{
	struct backup_summary *summary = manifests_summary(&found, 0);
	struct buf text = {0};

	buf_puts(&text, summary->needs_base ? "needs base" : "whole");
	for (size_t i = 0; i < summary->range_count; i++)
		buf_printf(&text, " %lld-%lld", (long long)summary->ranges[i].from_ms, (long long)summary->ranges[i].to_ms);
	backup_summary_set(&summary, NULL);
	assert_string_equal(text.data, expected);
	buf_done(&text);
}

/* expected: the base and the end of each batch, or "" for a refusal. */
static void assert_plan(int time_ms, const char *expected)
{
	struct backup_target target = {.has_time = true, .time_ms = time_ms};
	struct restore_plan plan;
	struct buf text = {0};

	buf_puts(&text, "");
	if (manifests_plan(&found, &target, &plan, NULL) == ERR_OK) {
		buf_puts(&text, plan.base->name);
		for (const struct manifest *m = plan.base->first; m != plan.last->next; m = m->next)
			buf_printf(&text, " %s", m->to);
	}
	assert_string_equal(text.data, expected);
	buf_done(&text);
}

static int clear(void **)
{
	buf_done(&listing);
	manifests_done(&found);
	term = serial = epoch = 0;
	found.contains = contains;
	ticket = NULL;
	is_final = is_salvaged = false;
	return 0;
}

/* expected: a letter for each snapshot that is kept. */
static void assert_kept(int64_t cutoff_ms, const char *expected)
{
	char kept[128] = "";

	manifests_expire(&found, cutoff_ms, cutoff_ms + 7 * DAY);
	for (size_t i = 0; i < found.count; i++)
		kept[i] = found.all[i].is_expired ? '-' : 'k';
	assert_string_equal(kept, expected);
}

static void a_plan_continues_past_salvaged_logs(void **)
{
	add_logs(10, "", "a");
	add_base("one", 10, "", "a");
	is_salvaged = true;
	add_logs(30, "a", "ab");
	add_logs(31, "ab", "abc");
	assert_plan(20, "one a ab abc");
	is_salvaged = false;
	add_logs(40, "abc", "abcd");
	add_logs(50, "abcd", "abcde");
	assert_plan(20, "one a ab abc abcd");
}

/* A former primary may ship its last logs after its successor has begun to commit. */
static void a_plan_continues_past_the_last_batch_of_a_primary(void **)
{
	add_logs(10, "", "a");
	add_base("one", 10, "", "a");
	add_logs(20, "a", "ab");
	add_logs(30, "ab", "abc");
	epoch = 1;
	add_logs(40, "abc", "abcd");
	add_logs(50, "abcd", "abcde");
	assert_plan(15, "one a ab");
	assert_plan(25, "one a ab abc abcd");
}

static void a_base_counts_once_its_logs_are_stored(void **)
{
	add_logs(10, "", "a");
	add_base("one", 15, "a", "a,b");
	assert_plan(15, "");
	add_logs(20, "a", "a,b");
	assert_plan(15, "one a,b");
	assert_plan(14, "");
}

static void what_the_next_primary_lacks_is_not_restored(void **)
{
	add_base("one", 5, "a", "a");
	add_logs(10, "a", "ab");
	add_base("lost", 15, "ab", "abx");
	add_logs(20, "ab", "abx");
	add_logs(30, "ab", "abc");
	assert_plan(25, "one ab abc");
}

/* An asynchronous replica that lagged behind the base was the primary for a while, and then the first branch continued. */
static void a_lost_branch_from_before_the_base_hides_no_time(void **)
{
	add_logs(10, "a", "ab");
	add_base("one", 8, "ab", "ab");
	add_logs(20, "a", "ax");
	add_logs(30, "ab", "abc");
	assert_plan(25, "one abc");
}

static void a_base_with_lost_commits_is_restored_only_by_name(void **)
{
	struct backup_target named = {.backup = "lost"};
	struct backup_summary *summary;
	struct restore_plan plan;

	add_base("one", 5, "a", "a");
	add_logs(10, "a", "ab");
	add_logs(20, "ab", "abx");
	add_base("lost", 15, "abx", "abx");
	add_logs(30, "ab", "abc");
	assert_int_equal(manifests_plan(&found, &(struct backup_target){0}, &plan, NULL), ERR_OK);
	assert_string_equal(plan.last->to, "abc");
	assert_plan(18, "one ab abc");
	assert_int_equal(manifests_plan(&found, &named, &plan, NULL), ERR_OK);
	assert_string_equal(plan.last->to, "abx");
	assert_kept(99, "kkkkk");
	add_base("two", 35, "abc", "abc");
	summary = manifests_summary(&found, 0);
	assert_int_equal(summary->range_count, 1);
	assert_kept(99, "----kk");
	backup_summary_set(&summary, NULL);
}

static void a_base_may_begin_with_a_later_batch_than_the_time_needs(void **)
{
	add_logs(10, "", "abc");
	add_base("one", 9, "ab", "ab");
	add_logs(20, "a", "abcd");
	assert_plan(9, "one abcd");
}

static void a_gap_is_refused(void **)
{
	add_base("one", 5, "a", "a");
	add_logs(10, "a", "ab");
	add_logs(30, "abc", "abcd");
	assert_plan(10, "one ab");
	assert_plan(11, "");
	add_base("two", 35, "abcd", "abcd");
	assert_plan(34, "");
	assert_plan(99, "two abcd");
}

static void retention_keeps_the_base_before_the_cutoff(void **)
{
	add(MANIFEST_OWNER, "token", 1, NULL, NULL);
	add_base("one", 5, "a", "a");
	add_logs(10, "a", "ab");
	add_logs(20, "ab", "abc");
	add_base("two", 25, "ab", "abc");
	add_logs(40, "abc", "abcd");
	add_base("without logs", 45, "abcd", "abcde");
	assert_kept(50, "k--kkkk");
}

static void a_merged_batch_replaces_its_parts(void **)
{
	add_logs(10, "", "a");
	add_logs(20, "a", "ab");
	add_base("one", 25, "ab", "ab");
	add_logs(30, "ab", "abc");
	add_logs(40, "a", "abcd");
	add_logs(50, "abcd", "abcde");
	assert_plan(26, "one abcd");
	assert_plan(45, "one abcd abcde");
	assert_kept(0, "k-k-kk");
}

static void the_parts_remain_if_the_next_primary_lacks_the_merged_batch(void **)
{
	add_base("one", 5, "a", "a");
	add_logs(10, "a", "ab");
	add_logs(20, "a", "abx");
	add_logs(30, "ab", "abc");
	assert_plan(25, "one ab abc");
	assert_kept(0, "kkkk");
}

static void equal_positions_of_two_terms_do_not_mix(void **)
{
	add_base("one", 5, "a", "a");
	add_logs(10, "a", "ab");
	term++;
	add_logs(20, "ab", "abc");
	assert_plan(15, "");
	add_base("two", 25, "abc", "abc");
	term--; /* an upload that was under way during the takeover */
	add_logs(30, "abc", "abcd");
	assert_plan(99, "two abc");
}

static void a_write_of_another_copy_is_noticed(void **)
{
	char tickets[][BACKUP_TICKET_SIZE] = {"ours", "theirs"};
	struct backup_order ours = {.tickets = tickets, .ticket_count = 1}, theirs = {.tickets = tickets, .ticket_count = 2};

	assert_false(manifests_are_foreign(&found, &ours));
	ticket = "ours";
	add_logs(10, "", "a");
	assert_false(manifests_are_foreign(&found, &ours));
	ticket = "theirs";
	add_logs(20, "a", "ab");
	ticket = NULL;
	add(MANIFEST_OWNER, "token", 21, NULL, NULL);
	assert_true(manifests_are_foreign(&found, &ours));
	assert_false(manifests_are_foreign(&found, &theirs));
	serial -= 2; /* both wrote at the same moment */
	ticket = "ours";
	add_logs(22, "a", "ab");
	assert_true(manifests_are_foreign(&found, &ours));
}

static void an_undo_needs_the_final_logs(void **)
{
	struct backup_target target = {.is_final = true};
	struct restore_plan plan;

	add_base("one", 5, "a", "a");
	add_logs(10, "a", "ab");
	assert_int_equal(manifests_plan(&found, &target, &plan, NULL), ERR_REFUSED);
	is_final = true;
	add_logs(20, "ab", "abc");
	assert_int_equal(manifests_plan(&found, &target, &plan, NULL), ERR_OK);
	assert_string_equal(plan.last->to, "abc");
}

static void the_older_backups_of_the_store_are_thinned_out(void **)
{
	static const int minutes[] = {0, 100, 200, 1500, 1501, 1502, 1503, 4000, 9000, 9001, 9002};
	char expected[128] = "kkkk--kkkkk";

	found.contains = NULL;
	for (size_t i = 0; i < countof(minutes); i++)
		add_base("old", minutes[i] * INT64_C(60000), NULL, NULL);
	for (int i = 0; i < 110; i++)
		add_base("recent", (9003 + i) * INT64_C(60000), NULL, NULL);
	memset(expected + strlen(expected), 'k', 110);
	assert_kept(0, expected);
}

static void add_two_bases(void)
{
	add_base("one", 5, "a", "a");
	add_logs(10, "a", "ab");
	add_logs(20, "ab", "abc");
	add_base("two", 25, "abc", "abc");
	add_logs(30, "abc", "abcd");
}

static void a_refuted_base_gives_way_to_an_earlier_one(void **)
{
	add_two_bases();
	assert_plan(27, "two abcd");
	add_check("two", FINDING_UNREADABLE, 31);
	assert_plan(27, "one ab abc abcd");
	add_check("two", FINDING_READABLE, 32);
	assert_plan(27, "two abcd");
	add_check("two", FINDING_BROKEN, 33);
	add_check("two", FINDING_READABLE, 34);
	assert_plan(27, "one ab abc abcd");
	assert_kept(99, "kkkkkkkkk");
}

static void the_last_checked_base_outlives_unchecked_ones(void **)
{
	add_two_bases();
	add_check("one", FINDING_PROVEN, 31);
	assert_kept(99, "kkkkkk");
	add_check("two", FINDING_PROVEN, 32);
	assert_kept(99, "---kk-k");
}

static void a_base_that_was_only_read_is_not_checked(void **)
{
	add_two_bases();
	add_check("one", FINDING_PROVEN, 31);
	add_check("two", FINDING_READABLE, 32);
	assert_false(manifest_is_checked(manifests_newest(&found, MANIFEST_BASE)));
	assert_kept(99, "kkkkkkk");
	add_check("two", FINDING_VERIFIED, 33);
	assert_kept(99, "---kk-kk");
	add_check("two", FINDING_BROKEN, 34);
	add_check("two", FINDING_VERIFIED, 35);
	assert_false(manifest_is_checked(manifests_newest(&found, MANIFEST_BASE)));
}

static void a_manifest_that_was_stored_twice_is_one_base(void **)
{
	add_two_bases();
	serial = 3;
	add_base("two", 25, "abc", "abc");
	serial = 5;
	add_check("two", FINDING_PROVEN, 31);
	assert_kept(99, "---kkkk");
	add_check("two", FINDING_UNREADABLE, 32);
	assert_plan(27, "one ab abc abcd");
}

static void a_refuted_range_is_not_listed(void **)
{
	add_two_bases();
	assert_ranges("whole 5-30");
	add_check("3.", FINDING_UNREADABLE, 31);
	assert_ranges("whole 5-10 25-30");
	add_check("two", FINDING_LIMITED, 27);
	assert_ranges("needs base 5-10 25-27");
}

static void the_latest_state_is_refused_beyond_a_gap(void **)
{
	struct backup_target target = {.base = "one"};
	struct restore_plan plan;

	add_two_bases();
	assert_int_equal(manifests_plan(&found, &target, &plan, NULL), ERR_OK);
	assert_string_equal(plan.base->name, "one");
	assert_string_equal(plan.last->to, "abcd");
	add_check("3.", FINDING_UNREADABLE, 31);
	assert_int_equal(manifests_plan(&found, &target, &plan, NULL), ERR_REFUSED);
	add_check("5.", FINDING_UNREADABLE, 31);
	assert_int_equal(manifests_plan(&found, &(struct backup_target){0}, &plan, NULL), ERR_REFUSED);
}

static void a_base_stamped_in_the_past_is_neither_chosen_nor_a_boundary(void **)
{
	add_base("one", 5 * MINUTE, "a", "a");
	add_logs(10 * MINUTE, "a", "ab");
	add_logs(-30 * DAY, "ab", "abc");
	add_base("past", -30 * DAY + 1, "abc", "abc");
	add_logs(30 * MINUTE, "abc", "abcd");
	assert_plan(7 * MINUTE, "one ab");
	assert_plan(15 * MINUTE, "one ab abc abcd");
	assert_kept(0, "kkkkk");
}

static void a_stamp_in_the_future_cuts_nothing_off_and_holds_nothing_back(void **)
{
	add_base("one", 5 * MINUTE, "a", "a");
	add_logs(10 * MINUTE, "a", "ab");
	add_logs(30 * DAY, "ab", "abc");
	add_logs(20 * MINUTE, "abc", "abcd");
	add_logs(30 * MINUTE, "abcd", "abcde");
	assert_plan(25 * MINUTE, "one ab abc abcd abcde");
	add_base("two", 35 * MINUTE, "abcde", "abcde");
	assert_kept(DAY, "----kk");
}

/* As a restore of commits at these minutes would decide. The list ends with 0. */
static int find_among_commits(const struct restore_plan *plan, const int *minutes)
{
	struct crossing c = {.time_ms = plan->time_ms, .doubt = plan->doubt};
	uint64_t place;

	for (; *minutes != 0; minutes++)
		crossing_add(&c, *minutes * MINUTE, 0);
	return crossing_find(&c, 0, &place, NULL);
}

static void a_time_that_the_clock_showed_twice_is_refused(void **)
{
	struct backup_target target = {.has_time = true, .time_ms = 15 * MINUTE};
	struct restore_plan plan;

	add_base("one", 5 * MINUTE, "a", "a");
	add_logs(10 * MINUTE, "a", "ab");
	add_logs(20 * MINUTE, "ab", "abc");
	add_logs(70 * MINUTE, "abc", "abcd");
	add_logs(12 * MINUTE, "abcd", "abcde");
	assert_int_equal(manifests_plan(&found, &target, &plan, NULL), ERR_OK);
	assert_int_equal(find_among_commits(&plan, (int[]){5, 10, 20, 70, 12, 0}), ERR_AMBIGUOUS);
	assert_int_equal(find_among_commits(&plan, (int[]){5, 10, 70, 12, 0}), ERR_AMBIGUOUS);
	assert_int_equal(find_among_commits(&plan, (int[]){5, 10, 12, 0}), ERR_AMBIGUOUS);
	assert_plan(7 * MINUTE, "one ab");
}

static void the_logs_of_a_plan_do_not_end_while_the_clock_is_behind(void **)
{
	add_base("one", 100 * MINUTE, "a", "a");
	add_logs(101 * MINUTE, "a", "ab");
	add_logs(103 * MINUTE, "ab", "abc");
	add_logs(74 * MINUTE, "ab", "abcd");
	add_logs(105 * MINUTE, "abcd", "abcde");
	add_logs(106 * MINUTE, "abcde", "abcdef");
	assert_plan(102 * MINUTE, "one ab abcd abcde");
}

static void sparse_batches_leave_a_clock_step_to_the_commits(void **)
{
	struct backup_target target = {.has_time = true, .time_ms = 102 * MINUTE};
	struct restore_plan plan;

	add_base("one", 10 * MINUTE, "a", "a");
	add_logs(11 * MINUTE, "a", "ab");
	add_logs(104 * MINUTE, "ab", "abc");
	add_base("behind", 74 * MINUTE, "abc", "abc");
	add_logs(74 * MINUTE, "abc", "abcd");
	add_logs(106 * MINUTE, "abcd", "abcde");
	add_logs(107 * MINUTE, "abcde", "abcdef");
	assert_plan(102 * MINUTE, "one ab abc abcd abcde");
	assert_int_equal(manifests_plan(&found, &target, &plan, NULL), ERR_OK);
	assert_int_equal(plan.doubt.step_ms, 30 * MINUTE);
	assert_int_equal(find_among_commits(&plan, (int[]){10, 101, 103, 74, 104, 0}), ERR_OK);
	assert_int_equal(find_among_commits(&plan, (int[]){10, 104, 74, 101, 103, 106, 0}), ERR_AMBIGUOUS);
	target.base = "behind";
	assert_int_equal(manifests_plan(&found, &target, &plan, NULL), ERR_AMBIGUOUS);
}

static void a_base_does_not_hide_the_commits_that_show_a_clock_step(void **)
{
	add_base("one", 10 * MINUTE, "a", "a");
	add_logs(40 * MINUTE, "a", "ab");
	add_base("behind", 63 * MINUTE, "abc", "abc");
	add_logs(80 * MINUTE, "ab", "abcd");
	add_logs(25 * MINUTE, "abcd", "abcde");
	add_logs(90 * MINUTE, "abcde", "abcdef");
	assert_plan(70 * MINUTE, "one ab abcd abcde abcdef");
}

static void covered_batches_around_a_clock_step_are_kept(void **)
{
	add_base("one", 5 * MINUTE, "a", "a");
	add_logs(10 * MINUTE, "a", "ab");
	add_logs(71 * MINUTE, "ab", "abc");
	add_logs(12 * MINUTE, "abc", "abcd");
	add_logs(13 * MINUTE, "abcd", "abcde");
	add_logs(80 * MINUTE, "a", "abcdef");
	assert_kept(0, "k-kk-k");
}

static void pruned_batches_do_not_pass_for_a_jump_of_the_clock(void **)
{
	struct backup_target target = {.has_time = true, .time_ms = 60 * MINUTE};
	struct restore_plan plan;

	add_base("one", 5 * MINUTE, "a", "a");
	add_logs(10 * MINUTE, "a", "ab");
	add_logs(69 * MINUTE, "ab", "abc");
	add_logs(59 * MINUTE, "abc", "abcd");
	add_base("two", 59 * MINUTE, "abcd", "abcd");
	add_logs(61 * MINUTE, "abcd", "abcde");
	assert_plan(60 * MINUTE, "one ab abc abcd abcde");
	assert_int_equal(manifests_plan(&found, &target, &plan, NULL), ERR_OK);
	assert_int_equal(find_among_commits(&plan, (int[]){5, 59, 61, 69, 59, 61, 0}), ERR_AMBIGUOUS);
}

static void a_gap_between_two_crossings_is_ambiguous(void **)
{
	struct backup_target target = {.has_time = true, .time_ms = 102 * MINUTE};
	struct restore_plan plan;

	add_base("one", 10 * MINUTE, "a", "a");
	add_logs(11 * MINUTE, "a", "ab");
	add_logs(104 * MINUTE, "ab", "abc");
	add_logs(74 * MINUTE, "abcd", "abcde");
	add_logs(106 * MINUTE, "abcde", "abcdef");
	assert_int_equal(manifests_plan(&found, &target, &plan, NULL), ERR_AMBIGUOUS);
}

static void a_newer_format_is_refused(void **)
{
	assert_int_equal(manifests_parse(&found, "[{\"tags\":[\"mha=new\",\"format=4\"]}]", NULL), ERR_REFUSED);
}

static void a_truncated_list_is_an_error(void **)
{
	add_logs(10, "", "a");
	while (listing.len > 0) {
		listing.data[--listing.len] = '\0';
		assert_int_equal(manifests_parse(&found, listing.data, NULL), ERR_PROTOCOL);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test_teardown(a_base_counts_once_its_logs_are_stored, clear),
	        cmocka_unit_test_teardown(a_plan_continues_past_salvaged_logs, clear),
	        cmocka_unit_test_teardown(a_plan_continues_past_the_last_batch_of_a_primary, clear),
	        cmocka_unit_test_teardown(what_the_next_primary_lacks_is_not_restored, clear),
	        cmocka_unit_test_teardown(a_lost_branch_from_before_the_base_hides_no_time, clear),
	        cmocka_unit_test_teardown(a_base_with_lost_commits_is_restored_only_by_name, clear),
	        cmocka_unit_test_teardown(a_base_may_begin_with_a_later_batch_than_the_time_needs, clear),
	        cmocka_unit_test_teardown(a_gap_is_refused, clear),
	        cmocka_unit_test_teardown(a_base_does_not_hide_the_commits_that_show_a_clock_step, clear),
	        cmocka_unit_test_teardown(covered_batches_around_a_clock_step_are_kept, clear),
	        cmocka_unit_test_teardown(pruned_batches_do_not_pass_for_a_jump_of_the_clock, clear),
	        cmocka_unit_test_teardown(sparse_batches_leave_a_clock_step_to_the_commits, clear),
	        cmocka_unit_test_teardown(a_gap_between_two_crossings_is_ambiguous, clear),
	        cmocka_unit_test_teardown(retention_keeps_the_base_before_the_cutoff, clear),
	        cmocka_unit_test_teardown(a_merged_batch_replaces_its_parts, clear),
	        cmocka_unit_test_teardown(the_parts_remain_if_the_next_primary_lacks_the_merged_batch, clear),
	        cmocka_unit_test_teardown(equal_positions_of_two_terms_do_not_mix, clear),
	        cmocka_unit_test_teardown(a_write_of_another_copy_is_noticed, clear),
	        cmocka_unit_test_teardown(an_undo_needs_the_final_logs, clear),
	        cmocka_unit_test_teardown(the_older_backups_of_the_store_are_thinned_out, clear),
	        cmocka_unit_test_teardown(a_refuted_base_gives_way_to_an_earlier_one, clear),
	        cmocka_unit_test_teardown(the_last_checked_base_outlives_unchecked_ones, clear),
	        cmocka_unit_test_teardown(a_base_that_was_only_read_is_not_checked, clear),
	        cmocka_unit_test_teardown(a_manifest_that_was_stored_twice_is_one_base, clear),
	        cmocka_unit_test_teardown(a_refuted_range_is_not_listed, clear),
	        cmocka_unit_test_teardown(the_latest_state_is_refused_beyond_a_gap, clear),
	        cmocka_unit_test_teardown(a_base_stamped_in_the_past_is_neither_chosen_nor_a_boundary, clear),
	        cmocka_unit_test_teardown(a_stamp_in_the_future_cuts_nothing_off_and_holds_nothing_back, clear),
	        cmocka_unit_test_teardown(a_time_that_the_clock_showed_twice_is_refused, clear),
	        cmocka_unit_test_teardown(the_logs_of_a_plan_do_not_end_while_the_clock_is_behind, clear),
	        cmocka_unit_test_teardown(a_newer_format_is_refused, clear),
	        cmocka_unit_test_teardown(a_truncated_list_is_an_error, clear),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

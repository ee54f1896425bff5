/* Years of daily backups, with an expiry after each. */
#include "drivers/backup/contents/long_term.h"
#include "drivers/backup/contents/plan.h"
#include "drivers/backup/contents/retention.h"
#include "drivers/backup/contents/summary.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#define DAY_MS   INT64_C(86400000)
#define NEW_YEAR 21915 /* Tuesday, 1 January 2030 */

static struct {
	struct manifests found;
	struct backup_long_term policy;
	int64_t serial, position;
	const char *point; /* of the next base */
} w;

static bool contains(const char *whole, const char *part)
{
	return strtoll(whole, NULL, 10) >= strtoll(part, NULL, 10);
}

static void add(struct manifest m)
{
	char id[24];

	m.serial = ++w.serial;
	snprintf(id, sizeof id, "%lld.", (long long)m.serial);
	assert_int_equal(manifests_add(&w.found, &m, id, NULL), ERR_OK);
}

static void ship(int64_t at_ms)
{
	char from[24], to[24];

	snprintf(from, sizeof from, "%lld", (long long)w.position);
	snprintf(to, sizeof to, "%lld", (long long)(w.position += 10));
	add((struct manifest){.kind = MANIFEST_LOGS, .at_ms = at_ms, .from = from, .to = to});
}

/* A group's base is copied during two batches, and a third follows. It is named after its date. */
static void back_up(int64_t day, enum finding finding)
{
	char name[24], data[24], from[24], to[24];
	struct manifest base = {.kind = MANIFEST_BASE, .at_ms = day * DAY_MS, .day = day, .name = name, .data = data};
	struct tm tm;

	strftime(name, sizeof name, "%y%m%d", gmtime_r(&(time_t){day * 86400}, &tm));
	snprintf(data, sizeof data, "d%lld", (long long)w.serial);
	snprintf(from, sizeof from, "%lld", (long long)w.position + 5);
	snprintf(to, sizeof to, "%lld", (long long)w.position + 15);
	base.point = base.point_id = w.point;
	w.point = NULL;
	base.from = from;
	base.to = to;
	for (int i = 0; i < 2 && w.found.contains != NULL; i++)
		ship(base.at_ms + i);
	add(base);
	add((struct manifest){.kind = MANIFEST_CHECK, .name = data, .finding = finding});
	if (w.found.contains != NULL)
		ship(base.at_ms + DAY_MS / 2);
}

static void expire(int64_t today)
{
	struct manifests old;

	w.policy.trusted_day = today;
	long_term_mark(&w.found, &w.policy);
	manifests_expire(&w.found, (today - 2) * DAY_MS, today * DAY_MS);
	old = w.found;
	w.found = (struct manifests){.contains = old.contains};
	for (size_t i = 0; i < old.count; i++)
		if (!old.all[i].is_expired)
			assert_int_equal(manifests_add(&w.found, &old.all[i], old.all[i].id, NULL), ERR_OK);
	manifests_done(&old);
}

static void pass(int64_t first, int64_t days)
{
	for (int64_t day = first; day < first + days; day++) {
		back_up(day, FINDING_PROVEN);
		expire(day);
	}
}

/* Each listed backup must be checked, and restorable by its name. */
static void assert_listed(const char *expected)
{
	struct backup_summary *summary;
	struct buf text = {0};

	long_term_mark(&w.found, &w.policy);
	summary = manifests_summary(&w.found, 0);
	for (const struct backup_entry *b = summary->backups; b < summary->backups + summary->backup_count; b++) {
		struct restore_plan plan;

		buf_printf(&text, " %s%s%s", b->name, b->is_weekly ? "w" : "", b->is_monthly ? "m" : "");
		assert_true(b->is_checked);
		assert_int_equal(manifests_plan(&w.found, &(struct backup_target){.backup = b->name}, &plan, NULL), ERR_OK);
	}
	assert_string_equal(text.data + 1, expected);
	backup_summary_set(&summary, NULL);
	buf_done(&text);
}

static int set_up(void **)
{
	manifests_done(&w.found);
	w.found.contains = contains;
	w.policy = (struct backup_long_term){.is_set = true, .weeks = 2, .months = 3};
	return 0;
}

static void the_first_of_each_week_and_month_stays_without_the_logs_in_between(void **)
{
	struct backup_target between = {.has_time = true, .time_ms = (NEW_YEAR + 340) * DAY_MS};
	struct backup_summary *summary;
	struct restore_plan plan;

	pass(NEW_YEAR, 370);
	assert_listed("301001m 301101m 301201m 301216w 301223w 301230w 310101m 310102 310103 310104 310105");
	assert_int_equal(w.found.count, 11 * 4 + 4);
	assert_int_equal(manifests_plan(&w.found, &between, &plan, NULL), ERR_REFUSED);
	summary = manifests_summary(&w.found, 0);
	assert_int_equal(summary->range_count, 1);
	backup_summary_set(&summary, NULL);
}

static void the_store_keeps_them_too(void **)
{
	w.found.contains = NULL;
	pass(NEW_YEAR, 70);
	assert_listed("300101m 300201m 300225w 300301m 300304w 300309 300310 300311w");
}

static void a_checked_backup_stands_in_for_a_missed_or_unchecked_one(void **)
{
	w.policy.weeks = 0;
	pass(NEW_YEAR, 30);
	back_up(NEW_YEAR + 33, FINDING_BROKEN);
	back_up(NEW_YEAR + 34, FINDING_READABLE);
	pass(NEW_YEAR + 35, 10);
	assert_listed("300101m 300205m 300211 300212 300213 300214");
}

static void a_clock_that_is_believed_to_be_years_ahead_costs_no_month(void **)
{
	w.policy.weeks = 0;
	pass(NEW_YEAR, 70);
	pass(NEW_YEAR + 3660, 5);
	pass(NEW_YEAR + 75, 25);
	assert_listed("300101m 300201m 300301m 400109m 300401m 300407 300408 300409 300410");
}

static void a_clock_that_jumps_between_months_costs_none(void **)
{
	w.policy.weeks = 0;
	pass(NEW_YEAR, 40);
	for (int64_t month = 1; month <= 4; month++) {
		back_up(month * 31, FINDING_PROVEN);
		expire(NEW_YEAR + 40);
	}
	assert_listed("300101m 300201m 300207 300208 300209 700201m 700304m 700404m 700505m");
}

static void a_cluster_that_never_had_the_setting_follows_the_repository(void **)
{
	struct manifest owner = {.kind = MANIFEST_OWNER};

	w.policy.weeks = 0;
	long_term_describe(&w.found, &w.policy, &owner);
	add(owner);
	w.policy = (struct backup_long_term){0};
	pass(NEW_YEAR, 40);
	assert_listed("300101m 300201m 300206 300207 300208 300209");
	w.policy.is_set = true;
	expire(NEW_YEAR + 39);
	assert_listed("300206 300207 300208 300209");
}

static void a_long_list_does_not_hide_them(void **)
{
	struct backup_summary *summary;

	pass(NEW_YEAR, 40);
	for (int i = 0; i < 110; i++)
		back_up(NEW_YEAR + 40, FINDING_PROVEN);
	long_term_mark(&w.found, &w.policy);
	summary = manifests_summary(&w.found, 0);
	assert_string_equal(summary->backups[0].name, "300101");
	assert_int_equal(summary->backup_count, 100 + 5);
	backup_summary_set(&summary, NULL);
}

static const struct manifest *find_in_point(void)
{
	for (size_t i = 0; i < w.found.count; i++)
		if (w.found.all[i].is_in_point)
			return &w.found.all[i];
	return NULL;
}

/* recent: the backups that `keep` covers in the end. */
static void keep_point_until_it_is_released(const char *recent)
{
	struct backup_summary *summary;
	char all[80];

	snprintf(all, sizeof all, "300104 %s", recent);
	w.policy = (struct backup_long_term){.is_set = true};
	pass(NEW_YEAR, 3);
	w.point = "p";
	pass(NEW_YEAR + 3, 400);
	assert_listed(all);
	summary = manifests_summary(&w.found, 0);
	assert_int_equal(summary->pin_count, 1);
	assert_string_equal(summary->pins[0].backup, "300104");
	backup_summary_set(&summary, NULL);

	add((struct manifest){.kind = MANIFEST_CHECK, .name = find_in_point()->data, .finding = FINDING_RELEASED});
	assert_listed(all);
	expire(NEW_YEAR + 402);
	assert_listed(recent);
}

static void a_restore_point_stays_until_it_is_released(void **)
{
	keep_point_until_it_is_released("310204 310205 310206 310207");
}

static void the_stores_restore_point_does_too(void **)
{
	w.found.contains = NULL;
	keep_point_until_it_is_released("310205 310206 310207");
}

static void a_restore_point_outlasts_a_batch_that_was_unreadable_for_a_while(void **)
{
	char batch[24];

	w.policy = (struct backup_long_term){.is_set = true};
	w.point = "p";
	pass(NEW_YEAR, 1);
	STR_COPY(batch, find_in_point()->first->id);
	add((struct manifest){.kind = MANIFEST_CHECK, .name = batch, .finding = FINDING_UNREADABLE});
	pass(NEW_YEAR + 1, 10);
	assert_false(find_in_point()->is_usable);
	add((struct manifest){.kind = MANIFEST_CHECK, .name = batch, .finding = FINDING_READABLE});
	assert_true(manifest_is_checked(find_in_point()));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test_setup(the_first_of_each_week_and_month_stays_without_the_logs_in_between, set_up),
	        cmocka_unit_test_setup(the_store_keeps_them_too, set_up),
	        cmocka_unit_test_setup(a_checked_backup_stands_in_for_a_missed_or_unchecked_one, set_up),
	        cmocka_unit_test_setup(a_clock_that_is_believed_to_be_years_ahead_costs_no_month, set_up),
	        cmocka_unit_test_setup(a_clock_that_jumps_between_months_costs_none, set_up),
	        cmocka_unit_test_setup(a_cluster_that_never_had_the_setting_follows_the_repository, set_up),
	        cmocka_unit_test_setup(a_long_list_does_not_hide_them, set_up),
	        cmocka_unit_test_setup(a_restore_point_stays_until_it_is_released, set_up),
	        cmocka_unit_test_setup(the_stores_restore_point_does_too, set_up),
	        cmocka_unit_test_setup(a_restore_point_outlasts_a_batch_that_was_unreadable_for_a_while, set_up),
	};

	return cmocka_run_group_tests(tests, NULL, set_up);
}

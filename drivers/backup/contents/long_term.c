#include "drivers/backup/contents/long_term.h"

#include "core/base/try.h"

#include <stdlib.h>
#include <time.h>

/* A week or a month that has a backup. */
struct period {
	int64_t number;
	struct manifest *base;
};

typedef int64_t period_fn(int64_t day);

/* Weeks begin on Monday. Day 0 was a Thursday. */
static int64_t week_of(int64_t day)
{
	return (day + 3) / 7;
}

static int64_t month_of(int64_t day)
{
	struct tm tm = {0};

	gmtime_r(&(time_t){day * 86400}, &tm);
	return (int64_t)tm.tm_year * 12 + tm.tm_mon;
}

static int rank(const struct manifest *base)
{
	return (manifest_is_checked(base) ? 2 : 0) + (base->is_abandoned ? 0 : 1);
}

/* The first of the best bases stands for its period, so that the later ones can be removed. Returned: free. */
static struct period *list_periods(struct manifests *s, period_fn *period_of, size_t *ret_count)
{
	struct period *all = mem_alloc((s->count + 1) * sizeof *all);
	size_t count = 0;

	for (size_t i = 0; i < s->count; i++) {
		struct manifest *base = &s->all[i];
		struct period *p = all;

		if (!base->is_usable)
			continue;
		all[count] = (struct period){period_of(base->day != 0 ? base->day : base->at_ms / 86400000), base};
		while (p->number != all[count].number)
			p++;
		if (p == all + count)
			count++;
		else if (rank(base) > rank(p->base))
			p->base = base;
	}
	*ret_count = count;
	return all;
}

/* A backup must be too old both by the date and by the number of later periods, because a wrong clock falsifies either. A date
 * in the future proves nothing. */
static void mark(struct manifests *s, period_fn *period_of, int64_t count, int64_t today, bool is_monthly)
{
	int64_t later = 0, present = period_of(today);
	size_t i;

	if (count == 0)
		return;
	AUTO(free_local) struct period *all = list_periods(s, period_of, &i);
	while (i-- > 0) {
		bool is_past = all[i].number <= present;
		bool is_kept = later <= count || (is_past && present - all[i].number <= count);

		*(is_monthly ? &all[i].base->is_monthly : &all[i].base->is_weekly) = is_kept;
		later += is_past;
	}
}

void long_term_describe(const struct manifests *s, const struct backup_long_term *policy, struct manifest *owner)
{
	const struct manifest *present = manifests_newest(s, MANIFEST_OWNER);

	if (present != NULL) {
		owner->format = present->format;
		owner->weeks = present->weeks;
		owner->months = present->months;
	}
	if (policy->is_set) {
		owner->weeks = policy->weeks;
		owner->months = policy->months;
	}
	if (owner->weeks != 0 || owner->months != 0)
		owner->format = MANIFEST_LONG_TERM_FORMAT;
}

void long_term_mark(struct manifests *s, const struct backup_long_term *policy)
{
	struct manifest owner = {0};

	long_term_describe(s, policy, &owner);
	for (size_t i = 0; i < s->count; i++)
		s->all[i].is_weekly = s->all[i].is_monthly = false;
	mark(s, week_of, owner.weeks, policy->trusted_day, false);
	mark(s, month_of, owner.months, policy->trusted_day, true);
}

#include "core/jobs/data/repo_timetable.h"

#include <sys/param.h>

#define DAY_MS  INT64_C(86400000)
#define HOUR_MS 3600000

/* Counts the times that the local clock has passed the time of day and, with a shorter interval, its multiples from there. */
static int64_t count_slots(const struct repo_subject *s, int64_t at, int64_t time_ms, int64_t every_ms)
{
	return (s->context->effects->local_ms(at) - time_ms) / MIN(every_ms, DAY_MS);
}

/* A time that was missed or skipped has passed too. One that summer time repeats belongs to the same slot. */
static bool has_time_passed(const struct repo_subject *s, int64_t since_at, int64_t time_ms, int64_t every_ms)
{
	int64_t now = repo_wall_ms(s);

	if (now < since_at - HOUR_MS) /* the clock was set back */
		return true;
	return count_slots(s, now, time_ms, every_ms) - count_slots(s, since_at, time_ms, every_ms) >=
	       MAX(every_ms / DAY_MS, 1);
}

bool repo_timetable_is_due(const struct repo_subject *s, enum repo_kind kind)
{
	const struct repo_settings *settings = &s->context->settings;
	const struct job_record *last = &s->state.last[kind].record;
	int64_t every_ms = kind == REPO_DRILL ? settings->drill_interval_ms : settings->interval_ms;
	int64_t minute = kind == REPO_DRILL ? settings->drill_minute : settings->minute, time_ms = (minute - 1) * 60000;
	bool has_time = minute != 0 && every_ms != 0;

	if (kind == REPO_DRILL && last->result == JOB_NONE) {
		every_ms = MIN(every_ms, DAY_MS);
		return has_time ? has_time_passed(s, s->state.since, time_ms, every_ms)
		                : job_has_passed(s->state.since, every_ms, repo_wall_ms(s));
	}
	/* The end of summer time would lengthen a short interval by an hour. */
	if ((!has_time || every_ms < DAY_MS) && job_is_due(last, every_ms, repo_wall_ms(s)))
		return true;
	return has_time && has_time_passed(s, last->ended_at, time_ms, every_ms);
}

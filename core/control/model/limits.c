#include "core/control/model/limits.h"

#include <string.h>
#include <inttypes.h>
#include <stdio.h>

/* The newest stay. Those far ahead are from before the clock was set back, and would keep all new ones out. */
void limit_note(struct limit *l, int64_t at_ms)
{
	int i;

	while (l->at_ms[0] != 0 && l->at_ms[0] - at_ms > l->window_ms) {
		memmove(l->at_ms, l->at_ms + 1, (LIMIT_TIMES - 1) * sizeof l->at_ms[0]);
		l->at_ms[LIMIT_TIMES - 1] = 0;
	}
	for (i = 0; i < LIMIT_TIMES; i++) {
		int64_t older = l->at_ms[i];

		if (older > at_ms)
			continue;
		l->at_ms[i] = at_ms;
		at_ms = older;
	}
}

int64_t limit_until(const struct limit *l, int64_t now_ms)
{
	int64_t oldest;
	int i = 0;

	if (l->count == 0)
		return 0;
	while (i < LIMIT_TIMES && l->at_ms[i] > now_ms)
		i++;
	if (i + l->count > LIMIT_TIMES)
		return 0;
	oldest = l->at_ms[i + l->count - 1];
	return oldest != 0 && oldest + l->window_ms > now_ms ? oldest + l->window_ms : 0;
}

char *limit_text(const struct limit *l, char *buf, size_t size)
{
	int64_t s = l->window_ms / 1000;

	if (l->count == 0)
		snprintf(buf, size, "none");
	else if (s % 60 == 0)
		snprintf(buf, size, "%d within %" PRId64 " min", l->count, s / 60);
	else
		snprintf(buf, size, "%d within %" PRId64 " s", l->count, s);
	return buf;
}

/* Arithmetic only: nothing here may ask the system for the time. Years begin in March, so that a leap day is a year's last. */
char *limit_time_text(int64_t wall_ms, char *buf, size_t size)
{
	int64_t s = wall_ms / 1000, days = s / 86400 + 719468, era = days / 146097, day = days % 146097;
	int64_t year = (day - day / 1460 + day / 36524 - day / 146096) / 365, month;

	day -= 365 * year + year / 4 - year / 100;
	month = (5 * day + 2) / 153;
	day -= (153 * month + 2) / 5;
	month += month < 10 ? 3 : -9;
	year += era * 400 + (month <= 2);
	s %= 86400;
	snprintf(buf, size, "%04" PRId64 "-%02" PRId64 "-%02" PRId64 " %02" PRId64 ":%02" PRId64 ":%02" PRId64 " UTC", year,
	         month, day + 1, s / 3600, s / 60 % 60, s % 60);
	return buf;
}

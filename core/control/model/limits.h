/* How often something may happen in how much time. Times are the wall clock's, as the store keeps them for the next controller;
 * one that lies in the future (a clock was set back) does not count, so that it can hold nothing up. */
#ifndef CONTROL_LIMITS_H
#define CONTROL_LIMITS_H

#include <stddef.h>
#include <stdint.h>

#define LIMIT_TIMES 10

struct limit {
	int count; /* so many, at most LIMIT_TIMES; 0: no limit */
	int64_t window_ms;
	int64_t at_ms[LIMIT_TIMES]; /* newest first; 0: none */
};

void limit_note(struct limit *l, int64_t at_ms);

/* Until when the limit is reached; 0: it is not. */
int64_t limit_until(const struct limit *l, int64_t now_ms);

/* "3 within 10 min", "none"; buf of size bytes. Returns buf. */
char *limit_text(const struct limit *l, char *buf, size_t size);

/* "2026-01-02 03:04:05 UTC"; buf of size bytes. Returns buf. */
char *limit_time_text(int64_t wall_ms, char *buf, size_t size);

#endif

/* A time in the past, as people type it. */
#ifndef SHELL_PAST_TIME_H
#define SHELL_PAST_TIME_H

#include "core/base/err.h"

#include <stdint.h>

#define PAST_TIME_SIZE 64

/* "14:30", "yesterday 2:30 pm", "2030-01-31 14:30:05.25", ISO 8601, each with an optional zone; "10 minutes ago", "-10m",
 * "@SECONDS". Without a zone it is local time, and one that a change of the clocks skips or repeats is refused. */
int past_time_parse(const char *text, int64_t now_ms, int64_t *ret_ms, struct err *e) MUST_USE;

/* Local time with its offset, in a form that past_time_parse reads. Returns buf. */
char *past_time_format(int64_t at_ms, char buf[PAST_TIME_SIZE]);

#endif

/* What is asked of a group for later. */
#ifndef SHELL_GROUP_POLICY_H
#define SHELL_GROUP_POLICY_H

#include "core/base/err.h"

#include <stdint.h>

struct shell;
struct options;

/* A switchover of the group at o->at, to o->to when given. */
int group_plan(struct shell *sh, const struct options *o, const char *group, struct err *e) MUST_USE;

/* "23:30" (the next one), "2030-01-31 23:30", both local, or "+90m" from now_s on. Seconds since 1970. */
int group_parse_time(const char *text, int64_t now_s, int64_t *ret_s, struct err *e) MUST_USE;

#endif

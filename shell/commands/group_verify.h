/* What `cluster status` shows of a group's verifications. */
#ifndef SHELL_GROUP_VERIFY_H
#define SHELL_GROUP_VERIFY_H

#include "shell/term/output.h"

void group_verify_print_status(const struct out *o, const json_t *group);

#endif

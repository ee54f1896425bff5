/* cluster check: the health verdict as a monitoring plugin reports it. */
#ifndef SHELL_CHECK_H
#define SHELL_CHECK_H

#include "shell/client/shell.h"

/* Always prints one line, and sets sh->exit_code to the plugin's code. */
SHELL_COMMAND(cluster_check);

/* Do these words, ended by NULL, contain "cluster check"? */
bool check_is_named(const char *const *words);

/* Prints e as the UNKNOWN result and returns its exit code. Also for usage errors, whose usual code would mean CRITICAL. */
int check_report_unknown(struct shell *sh, const struct err *e);

#endif

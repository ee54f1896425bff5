/* The commands `backup ...`, `group restore` and `store restore`. */
#ifndef SHELL_BACKUP_H
#define SHELL_BACKUP_H

#include "shell/commands/commands.h"

SHELL_COMMAND(backup_init);
SHELL_COMMAND(backup_set);
SHELL_COMMAND(backup_password);
SHELL_COMMAND(backup_stop);
SHELL_COMMAND(backup_create);
SHELL_COMMAND(backup_drill);
SHELL_COMMAND(backup_cancel);
SHELL_COMMAND(backup_list);
SHELL_COMMAND(group_restore);
SHELL_COMMAND(group_upgrade);
SHELL_COMMAND(store_restore);

/* The lines of `cluster status` for a group's member "backup", which may be NULL. */
void backup_print_status(const struct out *o, const json_t *subject);

#endif

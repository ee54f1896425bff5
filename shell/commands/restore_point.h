/* The commands `restore-point ...`. */
#ifndef SHELL_RESTORE_POINT_H
#define SHELL_RESTORE_POINT_H

#include "shell/commands/commands.h"

SHELL_COMMAND(restore_point_add);
SHELL_COMMAND(restore_point_list);
SHELL_COMMAND(restore_point_remove);

#endif

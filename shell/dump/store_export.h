/* `store export`: writes the store's database, or a backup's, as a SQLite file or as SQL. */
#ifndef SHELL_STORE_EXPORT_H
#define SHELL_STORE_EXPORT_H

#include "shell/client/shell.h"

SHELL_COMMAND(store_export);

#endif

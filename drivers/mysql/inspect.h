/* The background checks of MariaDB and MySQL. */
#ifndef DRIVERS_MYSQL_INSPECT_H
#define DRIVERS_MYSQL_INSPECT_H

#include "drivers/common/inspect.h"

extern const struct driver_inspect my_inspect;

/* Whether this error code of the server means that a table is damaged or unusable. */
bool my_is_table_defect(unsigned code);

#endif

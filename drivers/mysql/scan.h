/* The steps of `group verify` for MySQL and MariaDB. */
#ifndef DRIVERS_MYSQL_SCAN_H
#define DRIVERS_MYSQL_SCAN_H

#include "drivers/common/scan.h"

extern const struct scan_steps my_scan_steps;

#endif

#ifndef DRIVERS_MYSQL_MYSQL_H
#define DRIVERS_MYSQL_MYSQL_H

#include "drivers/common/driver.h"

extern const struct driver driver_mariadb;
extern const struct driver driver_mysql;

#endif

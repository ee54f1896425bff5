/* The drivers that are built into mha-dbd. */
#ifndef DRIVERS_REGISTRY_H
#define DRIVERS_REGISTRY_H

#include "drivers/common/driver.h"

/* Borrowed; NULL when there is no driver of that name. */
const struct driver *driver_find(const char *engine);

#endif

/* The background checks of openGauss. */
#ifndef DRIVERS_OPENGAUSS_INSPECT_H
#define DRIVERS_OPENGAUSS_INSPECT_H

#include "drivers/common/inspect.h"

extern const struct driver_inspect og_inspect;

#endif

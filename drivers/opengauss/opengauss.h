/* openGauss, and Vastbase G100, which derives from it. */
#ifndef DRIVERS_OPENGAUSS_OPENGAUSS_H
#define DRIVERS_OPENGAUSS_OPENGAUSS_H

#include "drivers/common/driver.h"

extern const struct driver driver_opengauss, driver_vastbase;

#endif

/* The oldest supported Linux kernel. */
#ifndef BASE_KERNEL_H
#define BASE_KERNEL_H

#include "core/base/err.h"

/* ERR_REFUSED if the running kernel is too old; the message names both versions. */
int kernel_check(struct err *e) MUST_USE;

#endif

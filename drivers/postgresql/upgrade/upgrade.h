/* Runs pg_upgrade for the steps of a major upgrade (drivers/common/backup.h). */
#ifndef DRIVERS_POSTGRESQL_UPGRADE_UPGRADE_H
#define DRIVERS_POSTGRESQL_UPGRADE_UPGRADE_H

#include "drivers/common/backup.h"

int pg_upgrade_create(struct driver_ctx *ctx, struct backup_upgrade *u, struct err *e) MUST_USE;
int pg_upgrade_check(struct driver_ctx *ctx, const char *copy, struct err *e) MUST_USE;
int pg_upgrade_finish(struct driver_ctx *ctx, const char *copy, uint64_t epoch, struct err *e) MUST_USE;
int pg_upgrade_analyze(struct driver_ctx *ctx, struct err *e) MUST_USE;

#endif

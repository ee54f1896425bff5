/* The working directory of an upgrade, and the programs that run in it. */
#ifndef DRIVERS_POSTGRESQL_UPGRADE_WORK_H
#define DRIVERS_POSTGRESQL_UPGRADE_WORK_H

#include "drivers/common/backup.h"

#define UPGRADE_WORK "mha.upgrade" /* in the new data directory, until that has all the data */

struct upgrade {
	struct driver_ctx *ctx;
	const char *copy; /* the new data directory */
};

extern const char upgrade_session_options[];

/* A directory that exists until the conversion begins. Returns buf. */
char *upgrade_epoch_path(const char *copy, uint64_t epoch, char buf[PATH_MAX]);

/* old: the data directory to upgrade from. An error names a file with pg_upgrade's report. */
int upgrade_run_pg_upgrade(const struct upgrade *u, const char *old, const char *mode, const char *option,
                           struct err *e) MUST_USE;

#endif

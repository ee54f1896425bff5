/* Checks every page of a recovered copy: its structure, and its checksum if it has one. */
#ifndef DRIVERS_POSTGRESQL_BACKUP_PAGES_H
#define DRIVERS_POSTGRESQL_BACKUP_PAGES_H

#include "drivers/common/backup.h"

/* The copy's server has shut down. Sets outcome->fault if a page is damaged. */
int pg_pages_check(struct driver_ctx *copy, struct backup_outcome *outcome, struct err *e) MUST_USE;

#endif

/* Checks every page of a recovered copy: its structure, and its checksum if it has one. */
#ifndef DRIVERS_POSTGRESQL_BACKUP_PAGES_H
#define DRIVERS_POSTGRESQL_BACKUP_PAGES_H

#include "drivers/common/backup.h"

/* A pattern for the directories with relations, relative to the data directory. */
#define PG_DATABASE_DIR "@(global|base/+([0-9])|pg_tblspc/+([0-9])/PG_+([0-9_])/+([0-9]))"

/* Checks only the structure. */
bool pg_page_is_valid(const unsigned char *page, size_t size);

/* The copy's server has shut down. Sets outcome->fault if a page is damaged. */
int pg_pages_check(struct driver_ctx *copy, struct backup_outcome *outcome, struct err *e) MUST_USE;

#endif

/* Checks the pages of a base copy that has not been recovered. */
#ifndef DRIVERS_POSTGRESQL_BACKUP_PAGE_STREAM_H
#define DRIVERS_POSTGRESQL_BACKUP_PAGE_STREAM_H

#include "drivers/common/backup.h"

/* The step check_stream. */
int pg_page_stream_check(struct driver_ctx *ctx, struct backup_stream *s, struct err *e);

#endif

/* Reads snapshots as streams, so that they need not fit on the disk. */
#ifndef DRIVERS_BACKUP_FETCH_H
#define DRIVERS_BACKUP_FETCH_H

#include "drivers/backup/operation.h"

/* The r->batch_count batches that begin with `first`. A file that does not fit sets has_no_space in the answer. Returned:
 * fetch_logs_close. */
struct backup_logs *fetch_logs_open(struct operation *op, const struct backup_recovery *r, const struct manifest *first);

/* If a fetch has failed, returns its batch and sets e. Else NULL. */
const struct manifest *fetch_logs_close(struct backup_logs *logs, struct err *e);

enum fetch_verdict {
	FETCH_SOUND,
	FETCH_UNCHECKED, /* all files were read, but the driver could not check their pages */
	FETCH_BAD_PAGES,
	FETCH_FAILED
};

/* Pass a base copy through the driver's step check_stream. e explains every verdict but the first. */
enum fetch_verdict fetch_check_base(struct operation *op, const struct manifest *base, struct err *e);

#endif

/* Reads the batches of a recovery as one series of transactions. They come from several servers and overlap, and an applier
 * would go across a gap without an error. */
#ifndef DRIVERS_MYSQL_BACKUP_STORED_LOGS_H
#define DRIVERS_MYSQL_BACKUP_STORED_LOGS_H

#include "drivers/common/backup.h"
#include "drivers/mysql/log/binlog_file.h"

/* is_first: of those that are taken from this file. */
typedef int stored_logs_fn(void *arg, const struct binlog_file *f, const struct binlog_transaction *t, bool is_first,
                           struct err *e);

/* Add each transaction between `position` and the target to `position`, and call fn for it. Removes the batches that it has
 * read. ERR_PROTOCOL: the logs do not lead to the target. */
int stored_logs_read(const struct backup_recovery *r, struct gtid_set *position, stored_logs_fn *fn, void *arg,
                     struct err *e) MUST_USE;

#endif

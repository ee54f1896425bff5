/* What a replica has applied. MariaDB's binary log does not show that: its applier can log one transaction of the primary as
 * two, as it does for ADD COLUMN ... DEFAULT NEXTVAL(s). The extra GTID has the primary's server id, and the number of the
 * primary's next transaction. Only gtid_slave_pos tells the two apart. And crash recovery logs a statement that it completes
 * under this server's id. MySQL's applier assigns no GTIDs. */
#ifndef DRIVERS_MYSQL_REPLICATION_APPLIED_H
#define DRIVERS_MYSQL_REPLICATION_APPLIED_H

#include "drivers/mysql/server/state.h"

/* Make the server's `executed`, which the caller has just read, agree with what its applier has recorded. */
[[nodiscard]] int applied_correct(MYSQL *conn, const struct my_flavour *f, int limit_ms, struct gtid_set *executed,
                                  struct err *e);

/* gtid_slave_pos of this node's MariaDB replica. */
[[nodiscard]] int applied_read_recorded(struct driver_ctx *ctx, struct gtid_set *ret, struct err *e);

/* The transactions that this node's server has applied or written. */
[[nodiscard]] int applied_read(struct driver_ctx *ctx, struct gtid_set *ret, struct err *e);

/* Whether this replica's binary log is known to have an extra GTID. While the applier runs, one can remain unknown. */
[[nodiscard]] int applied_find_extra(struct driver_ctx *ctx, bool *ret_is_found, struct err *e);

/* Turn gtid_strict_mode off for some work, and then give it its former value, so that such work can nest. rc is the work's
 * result, which is returned if it is an error. A failure to suspend it needs no restore. After an interruption, durability.c
 * sets the variable back. */
[[nodiscard]] int applied_suspend_strict_mode(struct driver_ctx *ctx, bool *ret_was_on, struct err *e);
[[nodiscard]] int applied_restore_strict_mode(struct driver_ctx *ctx, bool was_on, int rc, struct err *e);

/* With replication stopped: record that the applier has applied this transaction. */
[[nodiscard]] int applied_record(struct driver_ctx *ctx, const struct gtid_range *gtid, struct err *e);

#endif

/* Keeps our probes out of the server's general, slow and audit logs (docs/logs.md). */
#ifndef DRIVERS_MYSQL_SERVER_QUIET_H
#define DRIVERS_MYSQL_SERVER_QUIET_H

#include "drivers/mysql/server/state.h"

/* These two do nothing on a session with another host, whose account may not turn these logs off. Only ERR_TIMEOUT is a
 * failure: the next statement shows anything else. */
[[nodiscard]] int quiet_begin(MYSQL *conn, int64_t until_ms);
/* Before a statement: if it changes the server, the general log gets its text. */
[[nodiscard]] int quiet_announce(MYSQL *conn, const char *sql, int64_t until_ms);

/* MariaDB: appends the line of an option file that exempts our accounts from server_audit. */
void quiet_add_audit_option(const struct driver_ctx *ctx, struct buf *out);

/* The first column is 1 if the server may log each login. */
#define QUIET_LOGS_LOGINS_SQL                                                                                                  \
	"SELECT @@global.general_log OR EXISTS (SELECT 1 FROM information_schema.plugins WHERE plugin_status = 'ACTIVE' AND "  \
	"plugin_name IN ('SERVER_AUDIT', 'audit_log'))"

#endif

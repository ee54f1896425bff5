/* Connections and statements. */
#ifndef DRIVERS_MYSQL_SERVER_CONNECT_H
#define DRIVERS_MYSQL_SERVER_CONNECT_H

#include "drivers/mysql/server/state.h"

/* Every statement has a limit; one that takes longer loses its connection. ERR_UNREACHABLE, ERR_TIMEOUT, ERR_SQL; ERR_REFUSED:
 * this user may not log in; ERR_NOMEM: the server has too many connections. */
[[nodiscard]] int my_open(const struct call_address *to, int limit_ms, MYSQL **ret, struct err *e);
[[nodiscard]] int my_open_own(struct driver_ctx *ctx, int limit_ms, MYSQL **ret, struct err *e); /* by its socket */
/* The same, but ERR_REFUSED also if the account lacks privileges. */
[[nodiscard]] int my_open_admin(struct driver_ctx *ctx, int limit_ms, MYSQL **ret, struct err *e);
/* Another server, with the encryption and the certificate that the group's settings call for. */
[[nodiscard]] int my_open_peer(struct driver_ctx *ctx, const struct call_address *to, int limit_ms, MYSQL **ret, struct err *e);
[[nodiscard]] int my_run(MYSQL *conn, const char *sql, int limit_ms, MYSQL_RES **ret, struct err *e);
[[nodiscard]] int my_connect(struct driver_ctx *ctx, int limit_ms, struct err *e);
void my_disconnect(struct my *my);
bool my_is_closed(MYSQL *conn); /* an idle connection, by the server */
/* Around whatever is run on the own connection directly: a statement that hung loses it, its answer may still come. Returns rc.
 */
[[nodiscard]] int my_keep(struct driver_ctx *ctx, int rc);
/* *ret (may be NULL) is returned: mysql_free_result. */
[[nodiscard]] int my_query(struct driver_ctx *ctx, const char *sql, int limit_ms, MYSQL_RES **ret, struct err *e);
/* The first field of the first row, "" for none. */
[[nodiscard]] int my_text(MYSQL *conn, const char *sql, int limit_ms, struct buf *out, struct err *e);
[[nodiscard]] int my_query_text(struct driver_ctx *ctx, const char *sql, int limit_ms, struct buf *out, struct err *e);
[[nodiscard]] int my_query_number(struct driver_ctx *ctx, const char *sql, long long *ret, struct err *e);
/* Run a KILL statement. A session that has ended by itself is no error. */
[[nodiscard]] int my_query_kill(struct driver_ctx *ctx, const char *sql, int limit_ms, struct err *e);
/* The server's replication user at a node. *ret is returned: mysql_close. */
[[nodiscard]] int my_connect_peer(struct driver_ctx *ctx, const char *node, const char *host, unsigned port, MYSQL **ret,
                                  struct err *e);
/* NULL at the end, and if r is NULL. Borrowed from r. */
MYSQL_ROW my_next_row(MYSQL_RES *r);
/* By name; "" when there is none. Borrowed from row. */
const char *my_field(MYSQL_RES *r, MYSQL_ROW row, const char *name);
char *my_socket_path(const struct driver_ctx *ctx, char buf[108]);
/* Append text as a string literal. */
void my_add_literal(struct buf *sql, const char *text);

#endif

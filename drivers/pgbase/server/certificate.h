/* TLS between the servers (ADR 0036), by the group's replication_auth or by replication_tls in node.yaml.
 * conf: the user's settings, as pg_conf_read_all returns them. */
#ifndef DRIVERS_PGBASE_SERVER_CERTIFICATE_H
#define DRIVERS_PGBASE_SERVER_CERTIFICATE_H

#include "drivers/common/auth.h"

#include "core/base/str.h"

/* The stricter of the two. Never AUTH_UNKNOWN. */
enum replication_auth pg_auth(const struct driver_ctx *ctx);

/* Copy this node's certificate to PG_CERT, if it needs one and has one. */
[[nodiscard]] int pg_certificate_take(const struct driver_ctx *ctx, struct err *e);

/* The same, and write PG_TLS_CONF for the server's next reload. */
[[nodiscard]] int pg_tls_conf_write(const struct driver_ctx *ctx, const struct buf *conf, struct err *e);

/* ERR_REFUSED names a certificate, key or CA file of the user that cannot be read, and what follows from that. */
[[nodiscard]] int pg_certificate_check(const struct driver_ctx *ctx, struct err *e);

/* The same for a start with these settings of the user. Without has_data, files in the data directory are yet to come. */
[[nodiscard]] int pg_certificate_check_start(const struct driver_ctx *ctx, const struct buf *conf, bool has_data,
                                             struct err *e);

/* ERR_REFUSED names a file or setting of the user with which the server could not start, or admit peers, once it uses TLS. */
[[nodiscard]] int pg_certificate_check_auth(const struct driver_ctx *ctx, const struct buf *conf, struct err *e);

/* Maintenance: the running server loads a new certificate, the node's or the user's. */
[[nodiscard]] int pg_certificate_keep(struct driver_ctx *ctx, struct err *e);

/* ERR_REFUSED names a setting of the user with which the peers' certificates would be rejected. */
[[nodiscard]] int pg_tls_check(const struct driver_ctx *ctx, const struct buf *conf, struct err *e);

/* Append libpq's TLS parameters for a connection to a peer. */
void pg_tls_add_conninfo(const struct driver_ctx *ctx, const char *host, struct buf *out);

#endif

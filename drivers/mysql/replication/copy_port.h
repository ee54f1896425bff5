/* Carries a copy of MariaDB, and the files of group_files.h. The receiver uses its stopped server's own port, which a firewall
 * admits the other data nodes to. Database clients and health checks connect to that port too, and must not be taken for the
 * sender. */
#ifndef DRIVERS_MYSQL_REPLICATION_COPY_PORT_H
#define DRIVERS_MYSQL_REPLICATION_COPY_PORT_H

#include "core/base/tool.h"
#include "core/base/try.h"

struct copy_port;

/* Listen. pem: the file with key, certificate and CA, or NULL for no TLS. is_verified: the sender needs a certificate of that
 * CA. *ret is returned (free with copy_port_free). */
[[nodiscard]] int copy_port_new(const char *address, unsigned port, const char *pem, bool is_verified, struct copy_port **ret,
                                struct err *e);

/* Wait for the sender, stop listening, and run `unpack` with the stream as its input. The stream may have been cut short. */
[[nodiscard]] int copy_port_receive(struct copy_port *p, struct tool *unpack, struct err *e);

/* The same for a short message over TLS, which is appended to ret. The sender has limit_ms to connect. */
[[nodiscard]] int copy_port_read(struct copy_port *p, int limit_ms, struct buf *ret, struct err *e);

void copy_port_free(struct copy_port *p);
DEFINE_RELEASE(struct copy_port *, copy_port_free)

/* The other end of copy_port_read. With pem, both sides need a certificate of its CA, the receiver for `address`. */
[[nodiscard]] int copy_port_send(const char *address, unsigned port, const char *pem, const struct buf *message, struct err *e);

#endif

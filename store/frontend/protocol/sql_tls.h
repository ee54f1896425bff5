/* Encryption towards SQL clients: SSLRequest, or a TLS connection from its first byte on. The session's bytes pass through
 * memory on their way; the socket stays the session's. Handshakes are the dearest thing that a stranger can ask for, and the
 * loop that pays for them also carries the controller's lease. So whoever has not logged in waits in one queue, first come,
 * first served, which gets a slice of each turn of the loop. */
#ifndef STORE_FRONTEND_SQL_TLS_H
#define STORE_FRONTEND_SQL_TLS_H

#include "core/base/str.h"

#include <stdbool.h>
#include <stddef.h>

struct frontend;
struct session;
struct tls_server;

struct tls_server *tls_server_new(struct frontend *f);
void tls_server_close(struct tls_server *v, void (*done_cb)(void *arg), void *arg);

/* The client asks for encryption. False: it is not available here (answer "N"). Else the session waits for its turn; it has
 * ended when bytes came along with the request: somebody on the way may have put them there, to be taken for the client's own.
 */
bool sql_tls_accept(struct session *s);

/* n bytes have arrived behind s->in's end. True: s->in has grown by what they say; false: they wait for their turn, or the
 * session is closed. */
bool sql_tls_take(struct session *s, size_t n);

/* For an encrypted session: appends the records for these bytes to ret. is_last: only s->out can follow them. */
void sql_tls_seal(struct session *s, const char *data, size_t len, bool is_last, struct buf *ret);

/* The hash of the certificate that this client was shown (RFC 5929, tls-server-end-point) into ret[64]; 0: none. */
size_t sql_tls_binding(const struct session *s, unsigned char *ret);

void sql_tls_free(struct session *s); /* NULL inside is fine */

#endif

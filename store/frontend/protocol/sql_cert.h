/* The certificate that SQL clients see: the operator's (sql: cert, key) or the node's own. The files are looked at again at
 * most once a second; a new certificate counts for new connections. */
#ifndef STORE_FRONTEND_SQL_CERT_H
#define STORE_FRONTEND_SQL_CERT_H

#include "core/config/config.h"
#include "core/crypto/tls_creds.h"

#include <openssl/ssl.h>
#include <stdbool.h>
#include <stdint.h>

struct sql_cert {
	const struct config *config;
	SSL_CTX *ctx; /* NULL: there is no certificate (yet) */
	struct creds_stamp stamp, refused;
	int64_t looked_ms;
	bool was_logged; /* that `refused` cannot be used */
};

void sql_cert_init(struct sql_cert *k, const struct config *c); /* c is borrowed */
void sql_cert_done(struct sql_cert *k);

/* Borrowed until the next call; NULL: encryption cannot be offered. */
SSL_CTX *sql_cert_context(struct sql_cert *k);

#endif

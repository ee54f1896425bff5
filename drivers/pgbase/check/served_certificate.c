#include "drivers/pgbase/check/served_certificate.h"

#include "core/base/try.h"
#include "drivers/check/inspect.h"
#include "drivers/common/auth.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/connect.h"

#include <errno.h>
#include <netdb.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define TIMEOUT_S 1 /* for each send and receive */
#define PEM_MAX   (1 << 20)

DEFINE_RELEASE(struct addrinfo *, freeaddrinfo)

/* The server offers no TLS on its Unix socket. The caller closes *fd, also after a failure. */
static int request_tls(const struct driver_ctx *ctx, int *fd, struct err *e)
{
	static const unsigned char request[] = {0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f};
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST | AI_NUMERICSERV};
	const struct timeval timeout = {.tv_sec = TIMEOUT_S};
	char port[8], answer = 0;
	AUTO(freeaddrinfo_local) struct addrinfo *address = nullptr;

	snprintf(port, sizeof port, "%u", ctx->inst->port);
	if (getaddrinfo(ctx->cfg->address, port, &hints, &address) != 0)
		return err_set(e, ERR_INVAL, "\"%s\" is not an address", ctx->cfg->address);
	*fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (*fd < 0 || setsockopt(*fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) != 0 ||
	    setsockopt(*fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) != 0 ||
	    connect(*fd, address->ai_addr, address->ai_addrlen) != 0 || send(*fd, request, sizeof request, MSG_NOSIGNAL) < 0 ||
	    recv(*fd, &answer, 1, 0) < 0)
		return err_sys(e, errno, "could not connect to port %s", port);
	if (answer != 'S')
		return err_set(e, ERR_REFUSED, "the server does not offer TLS");
	return ERR_OK;
}

static int64_t find_first_expiry(const SSL *ssl)
{
	const STACK_OF(X509) *chain = SSL_get_peer_cert_chain(ssl);
	int64_t first_s = 0;
	struct tm tm;

	for (int i = 0; i < sk_X509_num(chain); i++)
		if (ASN1_TIME_to_tm(X509_get0_notAfter(sk_X509_value(chain, i)), &tm) == 1 &&
		    (first_s == 0 || timegm(&tm) < first_s))
			first_s = timegm(&tm);
	return first_s;
}

static void publish_chain(const struct driver_ctx *ctx, const SSL *ssl, const char *ca_path)
{
	const STACK_OF(X509) *chain = SSL_get_peer_cert_chain(ssl);
	BIO *bio = BIO_new(BIO_s_mem());
	char *pem = nullptr;

	for (int i = 0; i < sk_X509_num(chain); i++)
		PEM_write_bio_X509(bio, sk_X509_value(chain, i));
	if (BIO_write(bio, "", 1) == 1 && BIO_get_mem_data(bio, &pem) > 0)
		auth_publish(ctx, pem, ca_path);
	BIO_free(bio);
}

static void publish_file(const struct driver_ctx *ctx, const char *path)
{
	AUTO(buf_done) struct buf pem = {};

	if (file_read_tail(path, PEM_MAX, &pem, nullptr) == ERR_OK)
		auth_publish(ctx, pem.data, "");
}

/* The server logs nothing about a client that leaves in good order before it has asked for a session. */
static int shake_hands(const struct driver_ctx *ctx, int fd, const char *ca_path, int64_t *ret_s, struct err *e)
{
	SSL_CTX *context = SSL_CTX_new(TLS_client_method());
	SSL *ssl = context != NULL ? SSL_new(context) : NULL;
	int rc = ERR_OK;
	char byte;

	if (ssl != NULL && SSL_set_fd(ssl, fd) == 1 && SSL_connect(ssl) == 1) {
		*ret_s = find_first_expiry(ssl);
		publish_chain(ctx, ssl, ca_path);
		if (SSL_shutdown(ssl) == 0)
			(void)SSL_read(ssl, &byte, 1);
	} else {
		rc = err_set(e, ERR_PROTOCOL, "the TLS handshake with the server failed");
	}
	SSL_free(ssl);
	SSL_CTX_free(context);
	ERR_clear_error(); /* libpq shares the queue */
	return rc;
}

int pg_read_served_expiry(struct driver_ctx *ctx, int64_t *ret_s, struct err *e)
{
	static const char sql[] = "SELECT current_setting('ssl_cert_file') WHERE current_setting('ssl') = 'on'";
	char file[DRIVER_PATH_SIZE] = "", ours[DRIVER_PATH_SIZE];
	AUTO(close_local) int fd = -1;

	TRY(pg_query_text(ctx, sql, file, sizeof file, e));
	if (file[0] == '\0' || strcmp(file, driver_path(ctx, PG_CERT, ours)) == 0) {
		publish_file(ctx, file);
		*ret_s = 0;
		return ERR_OK;
	}
	TRY(pg_query_text(ctx, "SELECT current_setting('ssl_ca_file')", file, sizeof file, e));
	TRY(request_tls(ctx, &fd, e));
	return shake_hands(ctx, fd, file, ret_s, e);
}

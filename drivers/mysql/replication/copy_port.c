#include "drivers/mysql/replication/copy_port.h"

#include "core/base/clock.h"
#include "core/base/try.h"

#include <assert.h>
#include <errno.h>
#include <netdb.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define CONNECT_MS    20000
#define FIRST_BYTE_MS 300000 /* without TLS, the sender is silent until mariadb-backup has opened all tables */
#define HANDSHAKE_S   5
#define SEND_S        1
#define MESSAGE_MAX   (4 << 20)
#define WAITING_MAX   256
#define STREAM_MAGIC  "XBSTCK01"

struct copy_port {
	struct pollfd fds[1 + WAITING_MAX]; /* the listener, then connections that have sent nothing yet, oldest first */
	size_t count;
	SSL_CTX *tls;
	SSL *session;
	int sender, decrypted;
	const char *tls_error; /* of the last handshake that failed */
};

static const char *tls_reason(void)
{
	const char *reason = ERR_reason_error_string(ERR_get_error());

	ERR_clear_error();
	return reason != NULL ? reason : "I/O error";
}

static int load_certificate(struct copy_port *p, const char *pem, bool is_verified, struct err *e)
{
	p->tls = SSL_CTX_new(TLS_method());
	if (p->tls == NULL || SSL_CTX_use_certificate_chain_file(p->tls, pem) != 1 ||
	    SSL_CTX_use_PrivateKey_file(p->tls, pem, SSL_FILETYPE_PEM) != 1 || SSL_CTX_load_verify_file(p->tls, pem) != 1)
		return err_set(e, ERR_IO, "cannot load \"%s\": %s", pem, tls_reason());
	if (is_verified)
		SSL_CTX_set_verify(p->tls, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
	/* The sender never reads. An unread ticket would turn its close into a reset, which drops the end of the copy. */
	SSL_CTX_set_num_tickets(p->tls, 0);
	return ERR_OK;
}

static int open_socket(const char *address, unsigned port, int flags, struct sockaddr_storage *ret, int *ret_fd, struct err *e)
{
	struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM}, *found;
	char service[8];

	snprintf(service, sizeof service, "%u", port);
	if (getaddrinfo(address, service, &hints, &found) != 0)
		return err_set(e, ERR_INVAL, "\"%s\" is not an IP address", address);
	memcpy(ret, found->ai_addr, found->ai_addrlen);
	freeaddrinfo(found);
	*ret_fd = socket(ret->ss_family, SOCK_STREAM | SOCK_CLOEXEC | flags, 0);
	return *ret_fd >= 0 ? ERR_OK : err_sys(e, errno, "socket");
}

static int listen_at(struct copy_port *p, const char *address, unsigned port, struct err *e)
{
	struct sockaddr_storage a = {};
	int fd = -1, on = 1;

	TRY(open_socket(address, port, SOCK_NONBLOCK, &a, &fd, e));
	p->fds[p->count++] = (struct pollfd){fd, POLLIN, 0};
	if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 || bind(fd, (struct sockaddr *)&a, sizeof a) != 0 ||
	    listen(fd, WAITING_MAX) != 0)
		return err_sys(e, errno, "cannot listen for the copy on port %u of %s", port, address);
	return ERR_OK;
}

int copy_port_new(const char *address, unsigned port, const char *pem, bool is_verified, struct copy_port **ret, struct err *e)
{
	AUTO(copy_port_free_local) struct copy_port *p = mem_alloc(sizeof *p);

	p->sender = -1;
	TRY(listen_at(p, address, port, e));
	if (pem != NULL)
		TRY(load_certificate(p, pem, is_verified, e));
	*ret = p;
	p = NULL;
	return ERR_OK;
}

static int take_socket(struct copy_port *p, size_t i)
{
	assert(i < p->count);
	int fd = p->fds[i].fd;
	p->count--;
	memmove(p->fds + i, p->fds + i + 1, (p->count - i) * sizeof p->fds[0]);
	return fd;
}

static void stop_listening(struct copy_port *p)
{
	while (p->count > 0)
		close(take_socket(p, 0));
}

static bool set_read_timeout(int fd, int seconds)
{
	struct timeval timeout = {.tv_sec = seconds};

	return setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) == 0;
}

/* The sender speaks first, whereas a database client waits for the server's greeting. */
static bool is_sender(struct copy_port *p, int fd)
{
	char start[sizeof STREAM_MAGIC - 1];

	if (recv(fd, start, sizeof start, MSG_PEEK | MSG_DONTWAIT) != sizeof start)
		return false;
	if (p->tls == NULL)
		return memcmp(start, STREAM_MAGIC, sizeof start) == 0;
	SSL_free(p->session);
	p->session = SSL_new(p->tls);
	if (p->session != NULL && set_read_timeout(fd, HANDSHAKE_S) && SSL_set_fd(p->session, fd) == 1 &&
	    SSL_accept(p->session) == 1)
		return set_read_timeout(fd, 0);
	p->tls_error = tls_reason();
	return false;
}

static void accept_one(struct copy_port *p)
{
	int fd = accept4(p->fds[0].fd, NULL, NULL, SOCK_CLOEXEC);

	if (fd < 0)
		return;
	if (p->count > WAITING_MAX)
		close(take_socket(p, 1));
	p->fds[p->count++] = (struct pollfd){fd, POLLIN, 0};
}

static int await_sender(struct copy_port *p, int limit_ms, struct err *e)
{
	int64_t since_ms = clock_now_ms();

	while (clock_now_ms() - since_ms < (p->tls == NULL && p->count > 1 ? FIRST_BYTE_MS : limit_ms)) {
		if (poll(p->fds, p->count, 1000) <= 0)
			continue;
		for (size_t i = p->count - 1; i > 0; i--) {
			if (p->fds[i].revents == 0)
				continue;
			if (is_sender(p, p->fds[i].fd)) {
				p->sender = take_socket(p, i);
				stop_listening(p);
				return ERR_OK;
			}
			close(take_socket(p, i));
		}
		accept_one(p);
	}
	stop_listening(p);
	if (p->tls_error != NULL)
		return err_set(e, ERR_IO, "no copy arrived (TLS: %s): see clone.log on the source node", p->tls_error);
	return err_set(e, ERR_IO, "no copy arrived at the database port: check the firewall, and clone.log on the source node");
}

static bool send_all(int fd, const char *data, size_t size)
{
	while (size > 0) {
		ssize_t sent = send(fd, data, size, MSG_NOSIGNAL);

		if (sent < 0 && errno == EINTR)
			continue;
		if (sent < 0)
			return false;
		data += sent;
		size -= (size_t)sent;
	}
	return true;
}

static void *decrypt(void *port)
{
	struct copy_port *p = port;
	char data[SSL3_RT_MAX_PLAIN_LENGTH];
	size_t size;

	while (SSL_read_ex(p->session, data, sizeof data, &size) == 1)
		if (!send_all(p->decrypted, data, size))
			break;
	close(p->decrypted);
	return NULL;
}

static int unpack_encrypted(struct copy_port *p, struct tool *unpack, struct err *e)
{
	pthread_t thread;
	int pair[2], rc;

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
		return err_sys(e, errno, "socketpair");
	unpack->stdin_fd = pair[0];
	p->decrypted = pair[1];
	if (pthread_create(&thread, NULL, decrypt, p) != 0) {
		close(pair[0]);
		close(pair[1]);
		return err_set(e, ERR_NOMEM, "could not start a thread");
	}
	rc = tool_run(unpack, NULL, e);
	/* These wake the thread, whether it is writing or reading. */
	close(pair[0]);
	shutdown(p->sender, SHUT_RDWR);
	pthread_join(thread, NULL);
	return rc;
}

int copy_port_receive(struct copy_port *p, struct tool *unpack, struct err *e)
{
	TRY(await_sender(p, CONNECT_MS, e));
	if (p->tls != NULL)
		return unpack_encrypted(p, unpack, e);
	unpack->stdin_fd = p->sender;
	return tool_run(unpack, NULL, e);
}

int copy_port_read(struct copy_port *p, int limit_ms, struct buf *ret, struct err *e)
{
	char data[SSL3_RT_MAX_PLAIN_LENGTH];
	size_t size;

	assert(p->tls != NULL);
	TRY(await_sender(p, limit_ms, e));
	if (!set_read_timeout(p->sender, HANDSHAKE_S))
		return err_sys(e, errno, "setsockopt");
	while (ret->len < MESSAGE_MAX && SSL_read_ex(p->session, data, sizeof data, &size) == 1)
		buf_add(ret, data, size);
	return ERR_OK;
}

void copy_port_free(struct copy_port *p)
{
	if (p == NULL)
		return;
	stop_listening(p);
	SSL_free(p->session);
	SSL_CTX_free(p->tls);
	if (p->sender >= 0)
		close(p->sender);
	free(p);
}

static int connect_to(struct copy_port *p, const char *address, unsigned port, struct err *e)
{
	struct timeval timeout = {.tv_sec = SEND_S};
	struct sockaddr_storage a = {};

	TRY(open_socket(address, port, 0, &a, &p->sender, e));
	if (setsockopt(p->sender, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) != 0 ||
	    !set_read_timeout(p->sender, SEND_S) || connect(p->sender, (struct sockaddr *)&a, sizeof a) != 0)
		return err_sys(e, errno, "cannot connect to port %u of %s", port, address);
	return ERR_OK;
}

static int send_encrypted(struct copy_port *p, const char *address, const struct buf *message, struct err *e)
{
	size_t sent;

	p->session = p->tls != nullptr ? SSL_new(p->tls) : nullptr;
	if (p->session == nullptr || X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(p->session), address) != 1 ||
	    SSL_set_fd(p->session, p->sender) != 1 || SSL_connect(p->session) != 1 ||
	    SSL_write_ex(p->session, message->data, message->len, &sent) != 1)
		return err_set(e, ERR_IO, "cannot send to %s: %s", address, tls_reason());
	SSL_shutdown(p->session);
	return ERR_OK;
}

int copy_port_send(const char *address, unsigned port, const char *pem, const struct buf *message, struct err *e)
{
	AUTO(copy_port_free_local) struct copy_port *p = mem_alloc(sizeof *p);

	p->sender = -1;
	TRY(connect_to(p, address, port, e));
	if (pem != nullptr)
		TRY(load_certificate(p, pem, true, e));
	else
		p->tls = SSL_CTX_new(TLS_method());
	return send_encrypted(p, address, message, e);
}

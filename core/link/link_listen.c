/* The listening sockets are ours, not libwebsockets': a failed bind gets a message that says what to do, two addresses share
 * one virtual host, and a restarted process listens again at once. Accepted sockets are handed over. */
#include "core/link/link_internal.h"

#include "core/base/listen.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "core/os/resolve.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define BACKLOG        1024
#define ACCEPTS_A_TURN 16
#define API_RETRY_MS   2000

void link_set_socket_options(int fd)
{
	int on = 1;
	unsigned timeout_ms = LINK_USER_TIMEOUT_MS;

	/* None can fail on a TCP socket, and without them the link still works, only later. */
	(void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
	(void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof timeout_ms);
	/* No exponential back-off. That applies only after slow start, which BBR never leaves on a link with so little traffic.
	 * Reno is always available. */
	(void)setsockopt(fd, IPPROTO_TCP, TCP_THIN_LINEAR_TIMEOUTS, &on, sizeof on);
	(void)setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, "reno", sizeof "reno");
}

/* Otherwise the entry expires during a long outage, and all traffic to that host then waits for the next ARP request, which
 * comes once a second. A host whose MAC address has changed corrects the entry with its own first request. */
void link_keep_neighbor(const char *address, uint16_t port)
{
	struct sockaddr_storage to;
	int fd = listen_fill(address, port, &to) ? socket(to.ss_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0) : -1;

	if (fd < 0)
		return;
	/* MSG_PROXY is the C library's name for the kernel's MSG_PROBE, "do not send". */
	(void)sendto(fd, "", 0, MSG_CONFIRM | MSG_PROXY | MSG_DONTROUTE, (struct sockaddr *)&to, sizeof to);
	close(fd);
}

static void on_acceptable(uv_poll_t *poll, int status, int events)
{
	struct listener *ln = poll->data;
	unsigned i;
	int fd;

	(void)events;
	if (status < 0) /* libuv watches no more after an error */
		uv_poll_start(poll, UV_READABLE, on_acceptable);
	for (i = 0; i < ACCEPTS_A_TURN; i++) {
		fd = accept4(ln->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
		if (fd < 0)
			return;
		guest_accept(ln->hub, fd, ln->is_local);
	}
}

static int open_socket(const char *address, uint16_t port, int *ret_fd, struct err *e)
{
	struct sockaddr_storage at;
	int fd;

	if (!listen_fill(address, port, &at))
		return err_set(e, ERR_INVAL, "address \"%s\" is not a numeric IPv4 or IPv6 address", address);
	fd = listen_open(&at, BACKLOG);
	if (fd == -EADDRINUSE)
		return err_set(e, ERR_EXISTS, "%s port %u is already in use: stop the other process, or set ports: {peer: ...}",
		               address, port);
	if (fd < 0)
		return err_sys(e, -fd, "could not listen on %s port %u", address, port);
	*ret_fd = fd;
	return ERR_OK;
}

/* The run directory belongs to this node alone (supervise_lock): what lies there is left over. */
static int open_local(const char *path, int *ret_fd, struct err *e)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	int fd, saved;

	str_copy(sa.sun_path, sizeof sa.sun_path, path);
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return err_sys(e, errno, "socket");
	/* Anybody may connect: who it is decides what he may do. */
	if ((unlink(path) == 0 || errno == ENOENT) && bind(fd, (struct sockaddr *)&sa, sizeof sa) == 0 &&
	    chmod(path, 0666) == 0 && listen(fd, BACKLOG) == 0) {
		*ret_fd = fd;
		return ERR_OK;
	}
	saved = errno;
	close(fd);
	return err_sys(e, saved, "socket \"%s\"", path);
}

static int watch(struct link_hub *l, struct listener *ln, struct err *e)
{
	int rc;

	ln->hub = l;
	rc = uv_poll_init(l->loop, &ln->poll, ln->fd);
	if (rc != 0) {
		close(ln->fd);
		ln->fd = -1;
		return err_set(e, ERR_IO, "could not poll a listening socket: %s", uv_strerror(rc));
	}
	ln->poll.data = ln;
	ln->is_polled = true;
	l->open_handles++;
	uv_poll_start(&ln->poll, UV_READABLE, on_acceptable);
	return ERR_OK;
}

static int start_listener(struct link_hub *l, struct listener *ln, const char *address, struct err *e)
{
	TRY(open_socket(address, l->config->ports.peer, &ln->fd, e));
	return watch(l, ln, e);
}

int link_listen_local(struct link_hub *l, struct err *e)
{
	struct listener *ln = &l->listeners[2];
	char path[108];

	if (l->config->run_dir == NULL)
		return ERR_OK;
	ln->is_local = true;
	TRY(open_local(config_path_api(l->config, path), &ln->fd, e));
	return watch(l, ln, e);
}

int link_listen(struct link_hub *l, struct err *e)
{
	const char *address = l->config->address;
	struct err second = ERR_INIT;

	TRY(start_listener(l, &l->listeners[0], address, e));
	/* For programs on this host; several nodes on one machine cannot all have it, and do not need it. */
	if (strcmp(address, "127.0.0.1") != 0 && strcmp(address, "0.0.0.0") != 0 && strcmp(address, "::") != 0 &&
	    start_listener(l, &l->listeners[1], "127.0.0.1", &second) != ERR_OK)
		log_info("link", "could not also listen on 127.0.0.1: %s", second.text);
	return ERR_OK;
}

/* A socket is bound before its address arrives. A failure here must not keep the node out of the cluster. */
void link_listen_api(struct link_hub *l, int64_t now_ms)
{
	const char *address = l->config->api.listen;
	struct err e = ERR_INIT;

	if (address == NULL || !l->is_open || l->is_stopping || l->api_listener.is_polled)
		return;
	if (l->api_failed_ms != 0 && now_ms - l->api_failed_ms < API_RETRY_MS)
		return;
	if (start_listener(l, &l->api_listener, address, &e) == ERR_OK) {
		log_info("link", "the API also listens on %s", address);
		return;
	}
	if (l->api_failed_ms == 0)
		log_warn("link", "api: listen: %s -> retrying", e.text);
	l->api_failed_ms = now_ms;
}

bool link_is_api_only(const struct link_hub *l, int fd)
{
	struct sockaddr_storage at;
	socklen_t len = sizeof at;
	char address[NI_MAXHOST];

	if (l->config->api.listen == NULL)
		return false;
	if (getsockname(fd, (struct sockaddr *)&at, &len) != 0 ||
	    getnameinfo((struct sockaddr *)&at, len, address, sizeof address, NULL, 0, NI_NUMERICHOST) != 0)
		return true;
	return resolve_is_same(address, l->config->api.listen);
}

static void on_listener_closed(uv_handle_t *handle)
{
	struct listener *ln = handle->data;

	ln->hub->open_handles--;
}

static void stop_listener(struct listener *ln)
{
	ln->vip[0] = '\0';
	if (!ln->is_polled)
		return;
	ln->is_polled = false;
	uv_poll_stop(&ln->poll);
	uv_close((uv_handle_t *)&ln->poll, on_listener_closed);
	close(ln->fd);
	ln->fd = -1;
}

static struct listener *find_vip_listener(struct link_hub *l, const char *vip)
{
	for (unsigned i = 0; i < CATALOG_VIPS_MAX; i++)
		if (strcmp(l->vip_listeners[i].vip, vip) == 0)
			return &l->vip_listeners[i];
	return NULL;
}

/* A socket is bound before the address arrives. Without TLS nobody is authenticated, so the port stays off the clients'
 * network. Listeners are stopped last, because libuv needs a closed one's slot until the end of this turn. */
void link_listen_vips(struct link_hub *l)
{
	const struct config *c = l->config;
	struct err e = ERR_INIT;
	struct listener *ln;

	if (!l->is_open || l->is_tls_off || l->is_stopping)
		return;
	for (unsigned i = 0; i < c->vips_count; i++) {
		if (find_vip_listener(l, c->vips[i].address) != NULL || (ln = find_vip_listener(l, "")) == NULL)
			continue;
		str_copy(ln->vip, sizeof ln->vip, c->vips[i].address);
		if (start_listener(l, ln, ln->vip, &e) != ERR_OK)
			log_info("link", "the status page is not served at VIP %s: %s", ln->vip, e.text);
	}
	for (ln = l->vip_listeners; ln < l->vip_listeners + CATALOG_VIPS_MAX; ln++)
		if (ln->vip[0] != '\0' && catalog_find_vip(c->vips, c->vips_count, ln->vip) == NULL)
			stop_listener(ln);
}

void link_unlisten(struct link_hub *l)
{
	char path[108];
	unsigned i;

	if (l->listeners[2].is_polled)
		(void)unlink(config_path_api(l->config, path));
	for (i = 0; i < 3; i++)
		stop_listener(&l->listeners[i]);
	stop_listener(&l->api_listener);
	for (i = 0; i < CATALOG_VIPS_MAX; i++)
		stop_listener(&l->vip_listeners[i]);
}

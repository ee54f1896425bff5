#include "core/base/listen.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <unistd.h>

bool listen_fill(const char *address, uint16_t port, struct sockaddr_storage *ret)
{
	struct sockaddr_in *v4 = (struct sockaddr_in *)ret;
	struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)ret;

	memset(ret, 0, sizeof *ret);
	if (inet_pton(AF_INET, address, &v4->sin_addr) == 1) {
		v4->sin_family = AF_INET;
		v4->sin_port = htons(port);
		return true;
	}
	if (inet_pton(AF_INET6, address, &v6->sin6_addr) != 1)
		return false;
	v6->sin6_family = AF_INET6;
	v6->sin6_port = htons(port);
	return true;
}

int listen_open(const struct sockaddr_storage *at, int backlog)
{
	bool is_v6 = at->ss_family == AF_INET6;
	int fd = socket(at->ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), on = 1, rc;

	/* Without the first a restarted process would wait a minute for the connections of the one before. */
	if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
	    setsockopt(fd, is_v6 ? IPPROTO_IPV6 : IPPROTO_IP, is_v6 ? IPV6_FREEBIND : IP_FREEBIND, &on, sizeof on) == 0 &&
	    bind(fd, (const struct sockaddr *)at, sizeof *at) == 0 && listen(fd, backlog) == 0)
		return fd;
	rc = -errno;
	if (fd >= 0)
		close(fd);
	return rc;
}

/* The kernel is asked by binding, since a whole net may be the host's own, as 127.0.0.0/8 is. */
bool listen_is_here(const char *address)
{
	struct sockaddr_storage at;
	bool is_here;
	int fd;

	if (!listen_fill(address, 0, &at))
		return false;
	fd = socket(at.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	is_here = bind(fd, (struct sockaddr *)&at, sizeof at) == 0 || errno != EADDRNOTAVAIL;
	if (fd >= 0)
		close(fd);
	return is_here;
}

bool listen_is_in_use(const char *address, uint16_t port)
{
	struct sockaddr_storage at;
	int fd = listen_fill(address, port, &at) ? listen_open(&at, 1) : -EINVAL;

	if (fd >= 0)
		close(fd);
	return fd == -EADDRINUSE;
}

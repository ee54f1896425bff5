#include "core/base/clock.h"
#include "core/base/str.h"
#include "store/raft/front_link.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

int front_connect_inside(const char *name)
{
	struct ucred peer;
	socklen_t len = sizeof peer;
	int fd = net_connect_abstract(name);

	/* Any process of the host may have taken the name while nobody else held it. */
	if (fd >= 0 && (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) != 0 || peer.pid != getpid())) {
		close(fd);
		return -1;
	}
	return fd >= 0 ? fd : -1;
}

static void park(struct front *f, const char *address, int fd)
{
	struct dial *d = mem_alloc(sizeof *d);

	*d = (struct dial){.outside_fd = fd, .parked_ms = clock_now_ms()};
	str_copy(d->address, sizeof d->address, address);
	pthread_mutex_lock(&f->lock);
	STAILQ_INSERT_TAIL(&f->parked, d, entry);
	pthread_mutex_unlock(&f->lock);
}

/* -1: no attempt for this address is parked. */
static int unpark(struct front *f, const char *address)
{
	struct dial *d;
	int fd = -1;

	pthread_mutex_lock(&f->lock);
	for (d = STAILQ_FIRST(&f->parked); d != NULL && strcmp(d->address, address) != 0;)
		d = STAILQ_NEXT(d, entry);
	if (d != NULL) {
		STAILQ_REMOVE(&f->parked, d, dial, entry);
		fd = d->outside_fd;
		free(d);
	}
	pthread_mutex_unlock(&f->lock);
	return fd;
}

void front_close_parked(struct front *f, int64_t before_ms)
{
	struct dial *d;

	pthread_mutex_lock(&f->lock);
	while ((d = STAILQ_FIRST(&f->parked)) != NULL && d->parked_ms < before_ms) {
		STAILQ_REMOVE_HEAD(&f->parked, entry);
		close(d->outside_fd);
		free(d);
	}
	pthread_mutex_unlock(&f->lock);
}

/* 0, EINPROGRESS, or why the attempt has failed. */
static int wait_connected(int fd, unsigned wait_ms)
{
	struct pollfd p = {.fd = fd, .events = POLLOUT};
	int so_error = 0;
	socklen_t len = sizeof so_error;

	if (poll(&p, 1, (int)wait_ms) <= 0)
		return EINPROGRESS;
	if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &so_error, &len) != 0)
		return errno;
	return so_error;
}

/* As wait_connected. The caller closes *fd, also after a failure. */
static int attempt(const struct front *f, const char *address, unsigned wait_ms, int *fd)
{
	struct sockaddr_storage ss;

	if (net_parse(address, &ss, NULL) != 0)
		return EINVAL;
	*fd = socket(ss.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (*fd < 0)
		return errno;
	net_tune(*fd, f->user_timeout_ms);
	if (connect(*fd, (struct sockaddr *)&ss, sizeof ss) != 0 && errno != EINPROGRESS)
		return errno;
	return wait_connected(*fd, wait_ms);
}

int front_probe(const struct front *f, const char *address, int *fd)
{
	int rc = *fd < 0 ? attempt(f, address, 0, fd) : wait_connected(*fd, 0);

	if (rc != EINPROGRESS && *fd >= 0) {
		close(*fd);
		*fd = -1;
	}
	return rc;
}

/* The kernel repeats a lost SYN only after a second, so every call sends a new one. The oldest attempt is kept between the
 * calls, until TCP_USER_TIMEOUT ends it, because the round trip may be longer than dial_ms. */
static int connect_tcp(struct front *f, const char *address, int *ret_fd)
{
	int older = unpark(f, address), fd = -1;
	int rc = older >= 0 ? wait_connected(older, 0) : ENOTCONN;

	if (rc == 0) {
		*ret_fd = older;
		return 0;
	}
	if (older >= 0 && rc != EINPROGRESS) {
		close(older);
		older = -1;
	}
	rc = attempt(f, address, f->dial_ms, &fd);
	if (rc == EINPROGRESS) {
		park(f, address, older >= 0 ? older : fd);
		if (older >= 0)
			close(fd);
		return ETIMEDOUT;
	}
	if (older >= 0)
		close(older);
	if (rc == 0)
		*ret_fd = fd;
	else if (fd >= 0)
		close(fd);
	return rc;
}

/* Hands the way to `address` to the thread; *ret_fd is this side's end of it. Takes outside_fd. */
static int ask(struct front *f, const char *address, const char *preface, int outside_fd, int *ret_fd)
{
	struct dial d = {.outside_fd = outside_fd};
	int pair[2] = {-1, -1}, rc = 0;

	str_copy(d.address, sizeof d.address, address);
	str_copy(d.preface, sizeof d.preface, preface);
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) != 0)
		rc = errno;
	d.inside_fd = pair[0];
	if (rc == 0 && !front_ask(f, &d))
		rc = ESHUTDOWN;
	if (rc == 0) {
		*ret_fd = pair[1];
		return 0;
	}
	for (int i = 0; i < 2; i++)
		if (pair[i] >= 0)
			close(pair[i]);
	if (outside_fd >= 0)
		close(outside_fd);
	return rc;
}

int front_connect(struct front *f, const char *address, const char *preface, int *ret_fd)
{
	return ask(f, address, preface, -1, ret_fd);
}

int front_dial(void *front, const char *address, int *ret_fd)
{
	struct front *f = front;
	char name[FRONT_NAME_CAP];
	int fd = -1, rc;

	if (!front_find_node(f, address, name))
		return EHOSTUNREACH; /* removed from the cluster */
	rc = connect_tcp(f, address, &fd);
	if (rc == 0)
		rc = ask(f, address, "", fd, &fd);
	if (rc != 0)
		return rc;
	/* dqlite writes its greeting before it hands the descriptor to its loop, and expects that to block. */
	if (fcntl(fd, F_SETFL, 0) != 0) {
		rc = errno;
		close(fd);
		return rc;
	}
	*ret_fd = fd;
	return 0;
}

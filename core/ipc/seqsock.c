#include "core/ipc/seqsock.h"

#include "core/base/str.h"
#include "core/base/try.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define BACKLOG    8
#define SEND_BYTES (1024 * 1024) /* a renewal for each of a hundred groups at once; the kernel may allow less */
#define SOCK_FLAGS (SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK)

union rights {
	struct cmsghdr header;
	char space[CMSG_SPACE(sizeof(int))];
};

static int fill_address(const char *path, struct sockaddr_un *sa, struct err *e)
{
	memset(sa, 0, sizeof *sa);
	sa->sun_family = AF_UNIX;
	if (!str_copy(sa->sun_path, sizeof sa->sun_path, path))
		return err_set(e, ERR_INVAL, "socket path \"%s\" is longer than %zu bytes: choose a shorter run directory",
		               path, sizeof sa->sun_path - 1);
	return ERR_OK;
}

static int read_peer(int fd, struct seq_peer *ret_peer, struct err *e)
{
	struct ucred cred;
	socklen_t len = sizeof cred;

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &len) != 0)
		return err_sys(e, errno, "could not get peer credentials");
	ret_peer->uid = cred.uid;
	ret_peer->pid = cred.pid;
	return ERR_OK;
}

int seq_listen(const char *path, int *ret_fd, struct err *e)
{
	struct sockaddr_un sa;

	TRY(fill_address(path, &sa, e));
	AUTO(close_local) int fd = socket(AF_UNIX, SOCK_FLAGS, 0);

	if (fd < 0)
		return err_sys(e, errno, "socket");
	unlink(path);
	if (bind(fd, (struct sockaddr *)&sa, sizeof sa) != 0 || chmod(path, 0600) != 0 || listen(fd, BACKLOG) != 0)
		return err_sys(e, errno, "could not listen on \"%s\"", path);
	*ret_fd = fd;
	fd = -1;
	return ERR_OK;
}

int seq_accept(int listen_fd, int *ret_fd, struct seq_peer *ret_peer, struct err *e)
{
	AUTO(close_local) int fd = accept4(listen_fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

	if (fd < 0 && (errno == EAGAIN || errno == ECONNABORTED || errno == EINTR)) {
		*ret_fd = -1;
		return ERR_OK;
	}
	if (fd < 0)
		return err_sys(e, errno, "accept");
	TRY(read_peer(fd, ret_peer, e));
	*ret_fd = fd;
	fd = -1;
	return ERR_OK;
}

int seq_connect(const char *path, int *ret_fd, struct seq_peer *ret_peer, struct err *e)
{
	struct sockaddr_un sa;

	TRY(fill_address(path, &sa, e));
	AUTO(close_local) int fd = socket(AF_UNIX, SOCK_FLAGS, 0);

	if (fd < 0)
		return err_sys(e, errno, "socket");
	(void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &(int){SEND_BYTES}, sizeof(int));
	if (connect(fd, (struct sockaddr *)&sa, sizeof sa) != 0)
		return err_set(e, ERR_UNREACHABLE, "could not connect to \"%s\": %s", path, strerror(errno));
	TRY(read_peer(fd, ret_peer, e));
	*ret_fd = fd;
	fd = -1;
	return ERR_OK;
}

int seq_send(int fd, const void *msg, size_t len, struct err *e)
{
	ssize_t n;

	do
		n = send(fd, msg, len, MSG_NOSIGNAL | MSG_DONTWAIT);
	while (n < 0 && errno == EINTR);
	if (n == (ssize_t)len)
		return ERR_OK;
	if (n < 0 && (errno == EAGAIN || errno == ENOBUFS))
		return err_set(e, ERR_TIMEOUT, "the peer is not reading its messages");
	return err_set(e, ERR_UNREACHABLE, "send: %s", n < 0 ? strerror(errno) : "short packet");
}

int seq_send_fd(int fd, void *msg, size_t len, int passed, struct err *e)
{
	union rights rights = {
	        .header = {.cmsg_len = CMSG_LEN(sizeof passed), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS}};
	struct iovec iov = {msg, len};
	struct msghdr hdr = {.msg_iov = &iov,
	                     .msg_iovlen = 1,
	                     .msg_control = &rights,
	                     .msg_controllen = CMSG_LEN(sizeof passed)};

	memcpy(CMSG_DATA(&rights.header), &passed, sizeof passed);
	if (sendmsg(fd, &hdr, MSG_NOSIGNAL | MSG_DONTWAIT) < 0)
		return err_sys(e, errno, "send");
	return ERR_OK;
}

int seq_recv(int fd, void *msg, size_t len, struct err *e)
{
	return seq_recv_fd(fd, msg, len, NULL, e);
}

int seq_recv_fd(int fd, void *msg, size_t len, int *ret_passed, struct err *e)
{
	struct iovec iov = {msg, len};
	union rights rights = {0};
	struct msghdr hdr = {.msg_iov = &iov, .msg_iovlen = 1, .msg_control = &rights};
	ssize_t n;

	if (ret_passed != NULL)
		hdr.msg_controllen = CMSG_LEN(sizeof *ret_passed); /* the kernel closes any further descriptors */
	do
		n = recvmsg(fd, &hdr, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
	while (n < 0 && errno == EINTR);
	if (ret_passed != NULL && rights.header.cmsg_type == SCM_RIGHTS)
		memcpy(ret_passed, CMSG_DATA(&rights.header), sizeof *ret_passed);
	if (n < 0 && errno == EAGAIN)
		return ERR_TIMEOUT;
	if (n < 0)
		return err_set(e, ERR_UNREACHABLE, "receive: %s", strerror(errno));
	if (n == 0)
		return err_set(e, ERR_UNREACHABLE, "the peer closed the connection");
	if ((size_t)n != len || (hdr.msg_flags & MSG_TRUNC) != 0)
		return err_set(e, ERR_PROTOCOL, "received a packet of %zd bytes%s, expected %zu", n,
		               (hdr.msg_flags & MSG_TRUNC) != 0 ? " or more" : "", len);
	return ERR_OK;
}

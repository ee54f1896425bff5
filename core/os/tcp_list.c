#include "core/os/tcp_list.h"

#include <errno.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define READ_BYTES 32768

struct listing {
	struct inet_diag_req_v2 request;
	tcp_list_cb *cb;
	void *arg;
};

/* The kernel's tcp_info may be shorter or longer than ours. */
static void report(const struct listing *l, const void *payload, size_t len)
{
	struct tcp_info info = {0};
	struct nlattr a;

	for (size_t at = sizeof(struct inet_diag_msg); at + sizeof a <= len; at += NLMSG_ALIGN((size_t)a.nla_len)) {
		size_t size;

		memcpy(&a, (const char *)payload + at, sizeof a);
		if (a.nla_len < sizeof a || a.nla_len > len - at)
			break;
		size = a.nla_len - sizeof a;
		if (a.nla_type == INET_DIAG_INFO)
			memcpy(&info, (const char *)payload + at + sizeof a, size < sizeof info ? size : sizeof info);
	}
	l->cb(l->arg, payload, &info);
}

/* The kernel produces each part of the list within the system call, so nothing waits. Returns 0 or an errno value. */
static int read_list(int fd, const struct listing *l)
{
	static uint32_t buf[READ_BYTES / sizeof(uint32_t)];

	for (;;) {
		ssize_t got = recv(fd, buf, sizeof buf, 0);

		if (got <= 0)
			return got < 0 ? errno : EPROTO;
		for (size_t at = 0; at + sizeof(struct nlmsghdr) <= (size_t)got;) {
			const struct nlmsghdr *h = (const struct nlmsghdr *)&buf[at / sizeof buf[0]];
			const void *payload = h + 1;

			if (h->nlmsg_len < sizeof *h + sizeof(int) || h->nlmsg_len > (size_t)got - at)
				return EPROTO;
			if (h->nlmsg_type == NLMSG_DONE || h->nlmsg_type == NLMSG_ERROR)
				return -*(const int *)payload;
			if (h->nlmsg_len >= sizeof *h + sizeof(struct inet_diag_msg))
				report(l, payload, h->nlmsg_len - sizeof *h);
			at += NLMSG_ALIGN(h->nlmsg_len);
		}
	}
}

static int list_family(int fd, uint8_t family, const struct listing *l)
{
	struct {
		struct nlmsghdr head;
		struct inet_diag_req_v2 body;
	} request = {{.nlmsg_len = sizeof request,
	              .nlmsg_type = SOCK_DIAG_BY_FAMILY,
	              .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
	             l->request};

	request.body.sdiag_family = family;
	return send(fd, &request, sizeof request, 0) < 0 ? errno : read_list(fd, l);
}

int tcp_list(unsigned states, bool wants_info, tcp_list_cb *cb, void *arg, struct err *e)
{
	struct listing l = {{.sdiag_protocol = IPPROTO_TCP, .idiag_states = states}, cb, arg};
	int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG);
	int error;

	if (wants_info)
		l.request.idiag_ext = 1 << (INET_DIAG_INFO - 1);
	error = fd < 0 ? errno : list_family(fd, AF_INET, &l);
	if (error == 0)
		error = list_family(fd, AF_INET6, &l);
	if (fd >= 0)
		close(fd);
	return error == 0 ? ERR_OK : err_sys(e, error, "could not list TCP connections");
}

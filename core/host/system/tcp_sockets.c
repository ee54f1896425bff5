#include "core/host/system/tcp_sockets.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define READ_BYTES 32768
#define STATES     (1U << TCP_ESTABLISHED | 1U << TCP_CLOSE_WAIT | 1U << TCP_FIN_WAIT1 | 1U << TCP_LAST_ACK)

static void report(const struct inet_diag_msg *m, tcp_socket_cb cb)
{
	struct vip_connection c = {vip_addr_from(m->idiag_family, m->id.idiag_dst), m->id.idiag_dport, m->id.idiag_sport};

	cb(vip_addr_from(m->idiag_family, m->id.idiag_src), &c);
}

/* The kernel produces each part of the list within the system call, so nothing waits. Returns 0 or an errno value. */
static int read_list(int fd, tcp_socket_cb cb)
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
				report(payload, cb);
			at += NLMSG_ALIGN(h->nlmsg_len);
		}
	}
}

static int list_family(int fd, uint8_t family, tcp_socket_cb cb)
{
	struct {
		struct nlmsghdr head;
		struct inet_diag_req_v2 body;
	} request = {{.nlmsg_len = sizeof request,
	              .nlmsg_type = SOCK_DIAG_BY_FAMILY,
	              .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
	             {.sdiag_family = family, .sdiag_protocol = IPPROTO_TCP, .idiag_states = STATES}};

	return send(fd, &request, sizeof request, 0) < 0 ? errno : read_list(fd, cb);
}

int tcp_sockets_list(tcp_socket_cb cb, struct err *e)
{
	int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG);
	int error = fd < 0 ? errno : list_family(fd, AF_INET, cb);

	if (error == 0)
		error = list_family(fd, AF_INET6, cb);
	if (fd >= 0)
		close(fd);
	return error == 0 ? ERR_OK : err_sys(e, error, "could not list TCP connections");
}

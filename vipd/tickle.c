#include "vipd/tickle.h"

#include "vipd/packet.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Packets for clients that are gone wait for ARP, and must leave room for the others. */
#define SEND_BYTES (16 << 20)

/* With IPPROTO_RAW the caller writes the IP header, and the socket receives nothing. */
static int open_socket(int family)
{
	int fd = socket(family, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_RAW);

	if (fd >= 0)
		(void)setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &(int){SEND_BYTES}, sizeof(int));
	return fd;
}

int tickle_open(struct tickle *t, struct err *e)
{
	t->fd6 = open_socket(AF_INET6);
	t->fd4 = open_socket(AF_INET);
	return t->fd4 >= 0 ? ERR_OK : err_sys(e, errno, "could not create a raw socket");
}

void tickle_close(struct tickle *t)
{
	close(t->fd4);
	if (t->fd6 >= 0)
		close(t->fd6);
}

/* The packet information names the VIP as the source, for hosts that route by source address. */
static void send_ack(const struct tickle *t, struct vip_addr vip, const struct vip_connection *c, bool has_syn)
{
	bool is_v4 = vip_addr_family(vip) == AF_INET;
	struct packet p = packet_ack(vip, c, has_syn);
	struct sockaddr_in to4 = {.sin_family = AF_INET};
	struct sockaddr_in6 to6 = {.sin6_family = AF_INET6};
	size_t info_size = is_v4 ? sizeof(struct in_pktinfo) : sizeof(struct in6_pktinfo);
	union {
		struct cmsghdr head;
		uint8_t bytes[CMSG_SPACE(sizeof(struct in6_pktinfo))];
	} info = {.bytes = {0}};
	struct msghdr m = {.msg_name = is_v4 ? (void *)&to4 : (void *)&to6,
	                   .msg_namelen = is_v4 ? sizeof to4 : sizeof to6,
	                   .msg_iov = &(struct iovec){p.data, p.size},
	                   .msg_iovlen = 1,
	                   .msg_control = &info,
	                   .msg_controllen = CMSG_SPACE(info_size)};

	memcpy(is_v4 ? (void *)&to4.sin_addr : (void *)&to6.sin6_addr, vip_addr_bytes(&c->client), vip_addr_size(vip));
	info.head.cmsg_len = CMSG_LEN(info_size);
	info.head.cmsg_level = is_v4 ? IPPROTO_IP : IPPROTO_IPV6;
	info.head.cmsg_type = is_v4 ? IP_PKTINFO : IPV6_PKTINFO;
	memcpy(info.bytes + CMSG_LEN(0) + (is_v4 ? offsetof(struct in_pktinfo, ipi_spec_dst) : 0), vip_addr_bytes(&vip),
	       vip_addr_size(vip));
	(void)sendmsg(is_v4 ? t->fd4 : t->fd6, &m, MSG_DONTWAIT);
}

int tickle_send(const struct tickle *t, const struct vip_msg *m, struct err *e)
{
	char client[INET6_ADDRSTRLEN], vip[INET6_ADDRSTRLEN];
	unsigned count = 0;

	for (; count < VIP_MSG_CONNECTIONS && m->connections[count].port != 0; count++) {
		struct vip_addr address = m->connections[count].client;

		if (!vip_addr_is_host(address) || vip_addr_family(address) != vip_addr_family(m->addrs[0]))
			return err_set(e, ERR_INVAL, "%s is not a valid client address for VIP %s",
			               vip_addr_text(address, client), vip_addr_text(m->addrs[0], vip));
	}
	/* Linux's NAT does not translate an ACK outside the window, but lets a SYN-ACK of an established connection pass. The
	 * ACK is still needed, because kernels before 6.0 answer only 1,000 such SYN-ACKs a second. */
	for (unsigned i = 0; i < count; i++) {
		send_ack(t, m->addrs[0], &m->connections[i], false);
		send_ack(t, m->addrs[0], &m->connections[i], true);
	}
	return ERR_OK;
}

#include "core/setup/system/network.h"

#include "core/base/listen.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/os/resolve.h"
#include "core/os/subnet.h"
#include "core/setup/system/address_probe.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/if_ether.h>
#include <netpacket/packet.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define ANSWER_MS 1000

bool network_parse(const char *text, char ret[NETWORK_NET_BYTES])
{
	char address[INET6_ADDRSTRLEN];
	struct subnet s;

	if (!subnet_parse(text, &s))
		return false;
	subnet_set_host_bits(&s, s.bits, false);
	snprintf(ret, NETWORK_NET_BYTES, "%s/%hhu", inet_ntop(s.family, s.ip, address, sizeof address), (unsigned char)s.bits);
	return true;
}

bool network_contains(const char *net, const char *address)
{
	struct subnet s, a;

	if (!subnet_parse(net, &s) || !subnet_parse(address, &a) || s.family != a.family)
		return false;
	subnet_set_host_bits(&a, s.bits, false);
	return memcmp(s.ip, a.ip, sizeof s.ip) == 0;
}

bool network_is_reserved(const char *net, const char *address)
{
	struct subnet s, a;

	if (!subnet_parse(net, &s) || !subnet_parse(address, &a) || s.bits + 1 >= subnet_max_bits(s.family))
		return false;
	if (memcmp(s.ip, a.ip, sizeof s.ip) == 0)
		return true;
	subnet_set_host_bits(&s, s.bits, true);
	return s.family == AF_INET && memcmp(s.ip, a.ip, sizeof s.ip) == 0;
}

static const void *ip_of(const struct sockaddr *sa, int family)
{
	const void *at = sa;

	return family == AF_INET ? (const void *)&((const struct sockaddr_in *)at)->sin_addr
	                         : (const void *)&((const struct sockaddr_in6 *)at)->sin6_addr;
}

static bool read_link(const struct ifaddrs *a, struct network_link *ret)
{
	int family = a->ifa_addr != NULL && a->ifa_netmask != NULL ? a->ifa_addr->sa_family : AF_UNSPEC;
	char text[NETWORK_NET_BYTES];
	const unsigned char *mask;
	unsigned char bits = 0;

	if ((family != AF_INET && family != AF_INET6) || (a->ifa_flags & IFF_UP) == 0 || (a->ifa_flags & IFF_LOOPBACK) != 0)
		return false;
	inet_ntop(family, ip_of(a->ifa_addr, family), ret->address, sizeof ret->address);
	mask = ip_of(a->ifa_netmask, family);
	for (unsigned i = 0; i < subnet_max_bits(family) / 8; i++)
		bits += (unsigned char)__builtin_popcount(mask[i]);
	ret->is_single = bits == subnet_max_bits(family);
	STR_COPY(ret->interface, a->ifa_name);
	ret->interface[strcspn(ret->interface, ":")] = '\0'; /* "eth0:1" is only a label */
	snprintf(text, sizeof text, "%s/%hhu", ret->address, bits);
	return network_parse(text, ret->net) && !network_contains("fe80::/10", ret->address);
}

void network_scan(struct network *ret)
{
	struct ifaddrs *all;

	ret->count = 0;
	if (getifaddrs(&all) != 0)
		return;
	for (const struct ifaddrs *a = all; a != NULL && ret->count < NETWORK_LINKS_MAX; a = a->ifa_next)
		if (read_link(a, &ret->links[ret->count]))
			ret->count++;
	freeifaddrs(all);
}

const struct network_link *network_find(const struct network *n, const char *address)
{
	for (size_t i = 0; i < n->count; i++)
		if (resolve_is_same(n->links[i].address, address))
			return &n->links[i];
	return NULL;
}

bool network_source(const char *to, char ret[INET6_ADDRSTRLEN])
{
	struct sockaddr_storage at;
	socklen_t len = sizeof at;
	AUTO(close_local) int fd = listen_fill(to, 1, &at) ? socket(at.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;

	if (fd < 0)
		return false;
	return connect(fd, (struct sockaddr *)&at, len) == 0 && getsockname(fd, (struct sockaddr *)&at, &len) == 0 &&
	       getnameinfo((struct sockaddr *)&at, len, ret, INET6_ADDRSTRLEN, NULL, 0, NI_NUMERICHOST) == 0;
}

static int try_connection(int fd, const struct sockaddr_storage *to)
{
	struct pollfd p = {.fd = fd, .events = POLLOUT};
	socklen_t len = sizeof(int);
	int error = connect(fd, (const struct sockaddr *)to, sizeof *to) == 0 ? 0 : errno;

	if (error == EINPROGRESS && poll(&p, 1, ANSWER_MS) > 0)
		(void)getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &len);
	return error;
}

/* -1 after a failure. */
static int open_socket(const char *address, uint16_t port, struct sockaddr_storage *ret)
{
	return listen_fill(address, port, ret) ? socket(ret->ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0) : -1;
}

int network_connect(const char *address, uint16_t port)
{
	struct sockaddr_storage to;
	AUTO(close_local) int fd = open_socket(address, port, &to);

	return fd < 0 ? EINVAL : try_connection(fd, &to);
}

int network_connect_from(const char *source, uint16_t source_port, const char *address, uint16_t port)
{
	struct sockaddr_storage from, to;
	AUTO(close_local) int fd = listen_fill(address, port, &to) ? open_socket(source, source_port, &from) : -1;

	if (fd < 0)
		return EINVAL;
	(void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
	if (bind(fd, (struct sockaddr *)&from, sizeof from) != 0)
		return errno;
	return try_connection(fd, &to);
}

bool network_is_answering(const char *address, uint16_t port)
{
	int error = network_connect(address, port);

	return error == 0 || error == ECONNREFUSED || address_probe(address, NULL, NULL) == ERR_EXISTS;
}

void network_announce(const char *address)
{
	static struct network network;
	struct ether_arp arp = {
	        .ea_hdr = {htons(ARPHRD_ETHER), htons(ETH_P_IP), ETH_ALEN, sizeof arp.arp_spa, htons(ARPOP_REQUEST)}};
	struct sockaddr_ll at = {.sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ARP)};
	const struct network_link *link;

	network_scan(&network);
	link = network_find(&network, address);
	if (link == NULL || inet_pton(AF_INET, address, arp.arp_spa) != 1)
		return;
	AUTO(close_local) int fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return;
	at.sll_ifindex = (int)if_nametoindex(link->interface);
	if (bind(fd, (struct sockaddr *)&at, sizeof at) == 0 &&
	    getsockname(fd, (struct sockaddr *)&at, &(socklen_t){sizeof at}) == 0 && at.sll_hatype == ARPHRD_ETHER) {
		memcpy(arp.arp_sha, at.sll_addr, ETH_ALEN);
		memcpy(arp.arp_tpa, arp.arp_spa, sizeof arp.arp_tpa);
		memset(at.sll_addr, 0xff, ETH_ALEN);
		(void)sendto(fd, &arp, sizeof arp, 0, (struct sockaddr *)&at, sizeof at);
	}
}

bool network_is_port_used(uint16_t port)
{
	return listen_is_in_use("0.0.0.0", port) || listen_is_in_use("::", port);
}

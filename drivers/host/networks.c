#include "drivers/host/networks.h"

#include "core/base/str.h"
#include "core/base/try.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <limits.h>
#include <linux/ethtool.h>
#include <linux/if_bridge.h>
#include <linux/sockios.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define PORTS_MAX 1024

/* /sys may show the interfaces of another namespace. "" if the interface has none. */
static const char *driver_of(int fd, const char *interface, struct ethtool_drvinfo *ret)
{
	struct ifreq request = {.ifr_data = (char *)ret};

	*ret = (struct ethtool_drvinfo){.cmd = ETHTOOL_GDRVINFO};
	STR_COPY(request.ifr_name, interface);
	(void)ioctl(fd, SIOCETHTOOL, &request);
	return ret->driver;
}

static bool has_only_guest_ports(int fd, const char *bridge)
{
	int ports[PORTS_MAX] = {0};
	unsigned long arguments[] = {BRCTL_GET_PORT_LIST, (unsigned long)ports, PORTS_MAX, 0};
	struct ifreq request = {.ifr_data = (char *)arguments};

	STR_COPY(request.ifr_name, bridge);
	(void)ioctl(fd, SIOCDEVPRIVATE, &request);
	for (size_t i = 0; i < PORTS_MAX; i++) {
		struct ethtool_drvinfo info;
		char name[IF_NAMESIZE];
		const char *driver;

		if (ports[i] == 0 || if_indextoname((unsigned)ports[i], name) == NULL)
			continue;
		driver = driver_of(fd, name, &info);
		if (strcmp(driver, "veth") != 0 && strcmp(driver, "tun") != 0 && strcmp(driver, "dummy") != 0)
			return false;
	}
	return true;
}

static bool is_internal_bridge(const char *interface)
{
	AUTO(close_local) int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct ethtool_drvinfo info;

	if (fd < 0)
		return false;
	return strcmp(driver_of(fd, interface, &info), "bridge") == 0 && has_only_guest_ports(fd, interface);
}

static bool is_forwarding(const struct network *n)
{
	char path[PATH_MAX];

	snprintf(path, sizeof path, "/proc/sys/net/ipv%d/conf/%s/forwarding", n->own.family == AF_INET ? 4 : 6, n->interface);
	AUTO(fclose_local) FILE *f = fopen(path, "re");
	if (f == NULL)
		return false;
	return fgetc(f) == '1';
}

static const unsigned char *bytes_of(const struct sockaddr *address, int family)
{
	size_t offset = family == AF_INET ? offsetof(struct sockaddr_in, sin_addr) : offsetof(struct sockaddr_in6, sin6_addr);

	return (const unsigned char *)address + offset;
}

static bool read_network(const struct ifaddrs *a, struct network *ret)
{
	char address[INET6_ADDRSTRLEN];
	struct subnet net;
	int family;

	if (a->ifa_addr == NULL || a->ifa_netmask == NULL || (a->ifa_flags & IFF_LOOPBACK) != 0)
		return false;
	family = a->ifa_addr->sa_family;
	if (family != AF_INET && family != AF_INET6)
		return false;
	*ret = (struct network){.own.family = family};
	for (unsigned i = 0; i < subnet_max_bits(family) / 8; i++) {
		ret->own.ip[i] = bytes_of(a->ifa_addr, family)[i];
		ret->own.bits += (unsigned)__builtin_popcount(bytes_of(a->ifa_netmask, family)[i]);
	}
	STR_COPY(ret->interface, a->ifa_name);
	net = ret->own;
	subnet_set_host_bits(&net, net.bits, false);
	snprintf(ret->text, sizeof ret->text, "%s/%u", inet_ntop(family, net.ip, address, sizeof address), net.bits);
	return net.bits < subnet_max_bits(family) && strncmp(ret->text, "fe80:", 5) != 0;
}

void networks_list(const char *node_address, struct networks *ret)
{
	struct ifaddrs *all;
	struct subnet node;

	ret->count = 0;
	if (!subnet_parse(node_address, &node) || getifaddrs(&all) != 0)
		return;
	for (const struct ifaddrs *a = all; a != NULL && ret->count < NETWORKS_MAX; a = a->ifa_next) {
		struct network *n = &ret->list[ret->count];

		if (!read_network(a, n))
			continue;
		n->is_for_guests = !subnet_contains(&n->own, &node) && is_forwarding(n) && is_internal_bridge(n->interface);
		ret->count++;
	}
	freeifaddrs(all);
}

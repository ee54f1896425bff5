/* The networks of this host's interfaces. A container behind the host's NAT reaches a VIP on another node from the host's
 * address, but one on this host from its own. Access rules that admit only the former lock it out after a promotion. */
#ifndef DRIVERS_HOST_NETWORKS_H
#define DRIVERS_HOST_NETWORKS_H

#include "core/os/subnet.h"

#include <net/if.h>
#include <stddef.h>

#define NETWORKS_MAX 64

struct network {
	char interface[IF_NAMESIZE];
	struct subnet own;            /* the host's address, with the prefix length */
	char text[SUBNET_TEXT_BYTES]; /* such as 172.17.0.0/16 */
	bool is_for_guests;           /* a bridge without an uplink, whose traffic the host forwards */
};

struct networks {
	size_t count;
	struct network list[NETWORKS_MAX];
};

/* Leaves out loopback, link-local and single addresses. The network of node_address is never for guests. */
void networks_list(const char *node_address, struct networks *ret);

#endif

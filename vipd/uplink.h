/* Whether an interface is cut off although it has a carrier: a bridge keeps its own while any guest's port has one. */
#ifndef VIPD_UPLINK_H
#define VIPD_UPLINK_H

#include "vipd/netlink.h"

enum uplink_state {
	UPLINK_NONE, /* a bridge that has only guests' ports */
	UPLINK_LOST,
	UPLINK_WORKS /* or the link is not based on a bridge */
};

/* Of a bridge, or of the one that the link is stacked on. `all` lists the host's interfaces.
 *
 * Uplinks are cards, bonds and what is stacked on them. A bridge without any, as in a container, has its oldest veth or tunnel
 * as its uplink. */
enum uplink_state uplink_find(const struct netlink_link *all, size_t count, const struct netlink_link *link);

#endif

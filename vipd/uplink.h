/* Whether an interface is cut off although it has a carrier: a bridge keeps its own while any guest's port has one. */
#ifndef VIPD_UPLINK_H
#define VIPD_UPLINK_H

#include "vipd/netlink.h"

/* The link is a bridge none of whose uplinks is running, or is stacked on one. `all` lists the host's interfaces.
 *
 * Uplinks are the ports that are not of a kind that guests use. A bridge without any, as in a container, has its oldest veth
 * as its uplink. One that has none at all is never cut off. */
bool uplink_is_lost(const struct netlink_link *all, size_t count, const struct netlink_link *link);

#endif

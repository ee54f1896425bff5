#include "vipd/uplink.h"

#define MAX_DEPTH 8 /* the kernel's limit for stacked interfaces */

struct links {
	const struct netlink_link *first, *end;
};

static bool is_lost(struct links all, const struct netlink_link *link, int depth);

static bool has_lost_all_uplinks(struct links all, const struct netlink_link *bridge, int depth)
{
	const struct netlink_link *oldest_veth = NULL;
	bool has_uplink = false;

	for (const struct netlink_link *port = all.first; port < all.end; port++) {
		if (port->master != bridge->index || port->kind == LINK_GUEST)
			continue;
		if (port->kind == LINK_VETH) {
			if (oldest_veth == NULL || port->index < oldest_veth->index)
				oldest_veth = port;
			continue;
		}
		if (port->is_running && !is_lost(all, port, depth + 1))
			return false;
		has_uplink = true;
	}
	return has_uplink || (oldest_veth != NULL && !oldest_veth->is_running);
}

static bool is_lost(struct links all, const struct netlink_link *link, int depth)
{
	if (depth > MAX_DEPTH)
		return false;
	if (link->kind == LINK_BRIDGE)
		return has_lost_all_uplinks(all, link, depth);
	for (const struct netlink_link *lower = all.first; link->kind == LINK_STACKED && lower < all.end; lower++)
		if (lower->index == link->lower)
			return is_lost(all, lower, depth + 1);
	return false;
}

bool uplink_is_lost(const struct netlink_link *all, size_t count, const struct netlink_link *link)
{
	return is_lost((struct links){all, all + count}, link, 0);
}

#include "vipd/uplink.h"

#define MAX_DEPTH 8 /* the kernel's limit for stacked interfaces */

struct links {
	const struct netlink_link *first, *end;
};

static enum uplink_state follow(struct links all, const struct netlink_link *link, int depth);

static enum uplink_state search_ports(struct links all, const struct netlink_link *bridge, int depth)
{
	const struct netlink_link *oldest = NULL;
	bool has_device = false;

	for (const struct netlink_link *port = all.first; port < all.end; port++) {
		if (port->master != bridge->index || port->kind == LINK_GUEST)
			continue;
		if (port->kind == LINK_VIRTUAL) {
			if (oldest == NULL || port->index < oldest->index)
				oldest = port;
			continue;
		}
		if (port->is_running && follow(all, port, depth + 1) != UPLINK_LOST)
			return UPLINK_WORKS;
		has_device = true;
	}
	if (has_device)
		return UPLINK_LOST;
	if (oldest == NULL)
		return UPLINK_NONE;
	return oldest->is_running ? UPLINK_WORKS : UPLINK_LOST;
}

static enum uplink_state follow(struct links all, const struct netlink_link *link, int depth)
{
	if (depth > MAX_DEPTH)
		return UPLINK_WORKS;
	if (link->kind == LINK_BRIDGE)
		return search_ports(all, link, depth);
	for (const struct netlink_link *lower = all.first; link->kind == LINK_STACKED && lower < all.end; lower++)
		if (lower->index == link->lower)
			return follow(all, lower, depth + 1);
	return UPLINK_WORKS;
}

enum uplink_state uplink_find(const struct netlink_link *all, size_t count, const struct netlink_link *link)
{
	return follow((struct links){all, all + count}, link, 0);
}

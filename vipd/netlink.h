/* Interfaces and IP addresses through rtnetlink. Two sockets: one for our own requests (answered within the system call, so
 * nothing ever waits), one that hears of changes made by anybody. */
#ifndef VIPD_NETLINK_H
#define VIPD_NETLINK_H

#include "vipd/allow.h"

enum link_kind {
	LINK_DEVICE, /* a card or a bond */
	LINK_BRIDGE,
	LINK_STACKED, /* a VLAN, macvlan or ipvlan */
	LINK_VIRTUAL, /* a veth or a tunnel */
	LINK_GUEST /* a tap or a dummy, which never leads to the network */
};

struct netlink_link {
	char name[IFNAMSIZ]; /* "": no interface has been in the subnet yet */
	int index; /* 0: there is no such interface now */
	uint8_t mac[6];
	bool is_ethernet;
	bool is_up;      /* administratively */
	bool has_carrier; /* is_running follows it up to a second later */
	bool is_running; /* up, with carrier */
	bool lacks_uplink; /* vipd/uplink.h; both of the above are false then */
	enum link_kind kind;
	int master, lower; /* indexes in this namespace, or 0 */
};

struct netlink_events {
	/* The interface appeared, vanished, came up, went down or changed its name or MAC; *was is the state before. */
	void (*link_changed)(void *ctx, const struct netlink_link *link, const struct netlink_link *was);
	/* Somebody else, or its lifetime's end, removed an address. */
	void (*address_removed)(void *ctx, const struct netlink_link *link, struct vip_addr addr);
	/* An address was added, or its lifetime renewed, by anybody. */
	void (*address_added)(void *ctx, const struct netlink_link *link, struct vip_addr addr);
	/* Notifications were lost: check everything. */
	void (*overrun)(void *ctx);
};

struct mnl_socket;

struct netlink {
	struct mnl_socket *request, *watch;
	uint32_t seq;
	const struct allow *allow;
	bool has_changed;                          /* an interface or a subnet, since the interfaces were chosen */
	struct netlink_link links[ALLOW_MAX_VIPS]; /* parallel to allow->links; several may be the same interface */
	unsigned fits[ALLOW_MAX_VIPS];             /* how well the prefix length of each chosen interface matched its line */
	int uplinked[ALLOW_MAX_VIPS];              /* the index of the last interface that was seen with an uplink */
	unsigned link_count;
	const struct netlink_events *events;
	void *ctx;
};

/* allow is borrowed. events may be set later, before netlink_read. */
int netlink_open(struct netlink *n, const struct allow *allow, struct err *e) MUST_USE;
void netlink_close(struct netlink *n);

/* To be watched for reading; then netlink_read. */
int netlink_fd(const struct netlink *n);
void netlink_read(struct netlink *n);

/* ERR_NOTFOUND if the VIP has no interface now. */
int netlink_check_link(const struct netlink *n, const struct allow_vip *vip, struct err *e) MUST_USE;

/* Whether any interface of this host has this MAC address. Asks the kernel. */
bool netlink_has_mac(struct netlink *n, const uint8_t mac[6]);

/* The interface's first IPv4 address of global scope; all zeros if it has none. Asks the kernel. */
struct vip_addr netlink_first_address(struct netlink *n, const struct netlink_link *link);

/* Add the address (/32 or /128) for lifetime_s, or renew it. ERR_NOTFOUND: no such interface. */
int netlink_set_address(struct netlink *n, const struct allow_vip *vip, unsigned lifetime_s, struct err *e) MUST_USE;

/* Remove it. *ret_was_there (may be NULL) says whether there was anything to remove. */
int netlink_remove_address(struct netlink *n, const struct allow_vip *vip, bool *ret_was_there, struct err *e) MUST_USE;

#endif

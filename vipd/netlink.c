#include "vipd/netlink.h"

#include "core/base/str.h"
#include "core/base/try.h"
#include "vipd/system/nlsock.h"
#include "vipd/uplink.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/if_addr.h>
#include <linux/if_arp.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define BUF_SIZE 32768
/* Rounds of reading per call: a flood of notifications must not keep the loop from its timers. */
#define MAX_READS 64

static void set_link(struct netlink *n, struct netlink_link *link, struct netlink_link to)
{
	struct netlink_link was = *link;
	bool is_same;

	if (to.lacks_uplink)
		to.has_carrier = to.is_running = false;
	is_same = to.index == was.index && strcmp(to.name, was.name) == 0 && memcmp(to.mac, was.mac, sizeof to.mac) == 0 &&
	          to.is_ethernet == was.is_ethernet && to.is_up == was.is_up && to.is_running == was.is_running;
	*link = to;
	if (n->events != NULL && !is_same)
		n->events->link_changed(n->ctx, link, &was);
}

static void forget_link(struct netlink *n, struct netlink_link *link)
{
	struct netlink_link gone = {0};

	memcpy(gone.name, link->name, sizeof gone.name);
	set_link(n, link, gone);
}

struct link_attrs {
	const char *name;
	const uint8_t *mac;
	enum link_kind kind;
	int master, lower;
	bool is_lower_elsewhere; /* in another namespace */
};

static int read_kind(const struct nlattr *attr, void *ctx)
{
	static const struct {
		const char *name;
		enum link_kind kind;
	} kinds[] = {{"bridge", LINK_BRIDGE}, {"vlan", LINK_STACKED}, {"macvlan", LINK_STACKED}, {"ipvlan", LINK_STACKED},
	             {"veth", LINK_VIRTUAL},  {"vxlan", LINK_VIRTUAL}, {"geneve", LINK_VIRTUAL},  {"gretap", LINK_VIRTUAL},
	             {"tun", LINK_GUEST},     {"dummy", LINK_GUEST}};
	struct link_attrs *attrs = ctx;

	if (mnl_attr_get_type(attr) != IFLA_INFO_KIND || mnl_attr_validate(attr, MNL_TYPE_NUL_STRING) < 0)
		return MNL_CB_OK;
	for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++)
		if (strcmp(mnl_attr_get_str(attr), kinds[i].name) == 0)
			attrs->kind = kinds[i].kind;
	return MNL_CB_OK;
}

static int read_link_attr(const struct nlattr *attr, void *ctx)
{
	struct link_attrs *attrs = ctx;

	if (mnl_attr_get_type(attr) == IFLA_IFNAME && mnl_attr_validate(attr, MNL_TYPE_NUL_STRING) >= 0)
		attrs->name = mnl_attr_get_str(attr);
	else if (mnl_attr_get_type(attr) == IFLA_ADDRESS && mnl_attr_get_payload_len(attr) == 6)
		attrs->mac = mnl_attr_get_payload(attr);
	else if (mnl_attr_get_type(attr) == IFLA_MASTER && mnl_attr_validate(attr, MNL_TYPE_U32) >= 0)
		attrs->master = (int)mnl_attr_get_u32(attr);
	else if (mnl_attr_get_type(attr) == IFLA_LINK && mnl_attr_validate(attr, MNL_TYPE_U32) >= 0)
		attrs->lower = (int)mnl_attr_get_u32(attr);
	else if (mnl_attr_get_type(attr) == IFLA_LINK_NETNSID)
		attrs->is_lower_elsewhere = true;
	else if (mnl_attr_get_type(attr) == IFLA_LINKINFO)
		mnl_attr_parse_nested(attr, read_kind, attrs);
	return MNL_CB_OK;
}

static struct netlink_link read_link(const struct nlmsghdr *h)
{
	const struct ifinfomsg *info = mnl_nlmsg_get_payload(h);
	struct netlink_link link = {.index = info->ifi_index};
	struct link_attrs attrs = {.name = ""};

	mnl_attr_parse(h, sizeof *info, read_link_attr, &attrs);
	str_copy(link.name, sizeof link.name, attrs.name);
	link.is_ethernet = info->ifi_type == ARPHRD_ETHER && attrs.mac != NULL;
	link.is_up = (info->ifi_flags & IFF_UP) != 0;
	link.has_carrier = (info->ifi_flags & IFF_LOWER_UP) != 0;
	link.is_running = link.is_up && (info->ifi_flags & IFF_RUNNING) != 0;
	link.kind = attrs.kind;
	link.master = attrs.master;
	link.lower = attrs.is_lower_elsewhere ? 0 : attrs.lower;
	if (attrs.mac != NULL)
		memcpy(link.mac, attrs.mac, sizeof link.mac);
	return link;
}

static void hear_link(struct netlink *n, const struct nlmsghdr *h)
{
	struct netlink_link heard = read_link(h);

	n->has_changed = true;
	/* A bridge's own messages about its ports lack the kind, and say "deleted" for a port that has merely left it. */
	if (((const struct ifinfomsg *)mnl_nlmsg_get_payload(h))->ifi_family == AF_BRIDGE)
		return;
	for (unsigned i = 0; i < n->link_count; i++) {
		struct netlink_link *link = &n->links[i];
		bool is_match = link->name[0] != '\0' && strcmp(link->name, heard.name) == 0;

		if (n->allow->links[i].follows_subnet && link->index != 0)
			is_match = link->index == heard.index;
		heard.lacks_uplink = link->index == heard.index && link->lacks_uplink; /* until review_links */
		if (is_match && h->nlmsg_type == RTM_NEWLINK)
			set_link(n, link, heard);
		else if (link->index == heard.index) /* it is gone, or has another name now */
			forget_link(n, link);
	}
}

/* An IPv6 address is reported as IFA_ADDRESS only. */
static int read_local_address(const struct nlattr *attr, void *ctx)
{
	uint16_t type = mnl_attr_get_type(attr), size = mnl_attr_get_payload_len(attr);
	struct vip_addr *addr = ctx;

	if (type == IFA_LOCAL && size == sizeof(struct in_addr))
		*addr = vip_addr_from(AF_INET, mnl_attr_get_payload(attr));
	else if (type == IFA_ADDRESS && size == sizeof(struct in6_addr))
		*addr = vip_addr_from(AF_INET6, mnl_attr_get_payload(attr));
	return MNL_CB_OK;
}

static struct allow_net read_address(const struct nlmsghdr *h)
{
	const struct ifaddrmsg *info = mnl_nlmsg_get_payload(h);
	struct allow_net own = {0};

	mnl_attr_parse(h, sizeof *info, read_local_address, &own.addr);
	own.bits = VIP_ADDR_BITS - 8 * vip_addr_size(own.addr) + info->ifa_prefixlen;
	return own;
}

static void hear_address(struct netlink *n, const struct nlmsghdr *h)
{
	const struct ifaddrmsg *info = mnl_nlmsg_get_payload(h);
	struct allow_net own = read_address(h);

	n->has_changed |= own.bits < VIP_ADDR_BITS;
	/* The kernel puts the requester's port id into an IPv4 notification: our own removals are no news. */
	if (n->events == NULL || (h->nlmsg_type == RTM_DELADDR && h->nlmsg_pid == mnl_socket_get_portid(n->request)))
		return;
	for (unsigned i = 0; i < n->link_count; i++) {
		if (n->links[i].index != (int)info->ifa_index)
			continue;
		if (h->nlmsg_type == RTM_DELADDR)
			n->events->address_removed(n->ctx, &n->links[i], own.addr);
		else
			n->events->address_added(n->ctx, &n->links[i], own.addr);
	}
}

static int hear(const struct nlmsghdr *h, void *ctx)
{
	struct netlink *n = ctx;

	if ((h->nlmsg_type == RTM_NEWLINK || h->nlmsg_type == RTM_DELLINK) &&
	    mnl_nlmsg_get_payload_len(h) >= sizeof(struct ifinfomsg))
		hear_link(n, h);
	else if ((h->nlmsg_type == RTM_NEWADDR || h->nlmsg_type == RTM_DELADDR) &&
	         mnl_nlmsg_get_payload_len(h) >= sizeof(struct ifaddrmsg))
		hear_address(n, h);
	return MNL_CB_OK;
}

/* type: RTM_GETLINK or RTM_GETADDR */
static int dump(struct netlink *n, uint16_t type, mnl_cb_t cb, void *ctx, struct err *e)
{
	char *buf = mem_alloc(BUF_SIZE);
	struct nlmsghdr *h = mnl_nlmsg_put_header(buf);
	ssize_t len;
	int rc = ERR_OK, i, more = MNL_CB_OK;

	h->nlmsg_type = type;
	h->nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
	h->nlmsg_seq = ++n->seq;
	mnl_nlmsg_put_extra_header(h, type == RTM_GETLINK ? sizeof(struct ifinfomsg) : sizeof(struct ifaddrmsg));
	if (mnl_socket_sendto(n->request, h, h->nlmsg_len) < 0)
		rc = err_sys(e, errno, "could not list interfaces");
	for (i = 0; rc == ERR_OK && more > MNL_CB_STOP && i < MAX_READS * MAX_READS; i++) {
		len = mnl_socket_recvfrom(n->request, buf, BUF_SIZE);
		more = len < 0 ? -1 : mnl_cb_run(buf, (size_t)len, n->seq, mnl_socket_get_portid(n->request), cb, ctx);
		if (more < 0)
			rc = err_sys(e, errno, "could not list interfaces");
	}
	/* A change can interrupt a dump. Its remainder must not be taken for the next reply. */
	while (rc != ERR_OK && mnl_socket_recvfrom(n->request, buf, BUF_SIZE) > 0)
		;
	free(buf);
	return rc;
}

struct mac_search {
	const uint8_t *mac;
	bool is_found;
};

static int compare_mac(const struct nlmsghdr *h, void *ctx)
{
	struct link_attrs attrs = {0};
	struct mac_search *search = ctx;

	mnl_attr_parse(h, sizeof(struct ifinfomsg), read_link_attr, &attrs);
	if (attrs.mac != NULL && memcmp(attrs.mac, search->mac, 6) == 0)
		search->is_found = true;
	return MNL_CB_OK;
}

bool netlink_has_mac(struct netlink *n, const uint8_t mac[6])
{
	struct mac_search search = {mac, false};

	return dump(n, RTM_GETLINK, compare_mac, &search, NULL) == ERR_OK && search.is_found;
}

struct address_search {
	int index;
	struct vip_addr first;
};

static int note_first_address(const struct nlmsghdr *h, void *ctx)
{
	const struct ifaddrmsg *info = mnl_nlmsg_get_payload(h);
	struct address_search *search = ctx;

	if ((int)info->ifa_index == search->index && info->ifa_family == AF_INET && info->ifa_scope == RT_SCOPE_UNIVERSE &&
	    !vip_addr_is_set(search->first))
		search->first = read_address(h).addr;
	return MNL_CB_OK;
}

struct vip_addr netlink_first_address(struct netlink *n, const struct netlink_link *link)
{
	struct address_search search = {.index = link->index};

	(void)dump(n, RTM_GETADDR, note_first_address, &search, NULL);
	return search.first;
}

struct choice {
	const struct netlink *net;
	struct netlink_link *all; /* the host's interfaces */
	size_t count;
	const struct netlink_link *best[ALLOW_MAX_VIPS];
	unsigned ranks[ALLOW_MAX_VIPS], fits[ALLOW_MAX_VIPS];
};

static int collect_link(const struct nlmsghdr *h, void *ctx)
{
	struct choice *c = ctx;

	c->all = mem_resize(c->all, (c->count + 1) * sizeof *c->all);
	c->all[c->count++] = read_link(h);
	return MNL_CB_OK;
}

/* Highest for the line's own prefix length. 0: the address is in another subnet. */
static unsigned fit_of(const struct allow_link *wanted, struct allow_net own)
{
	unsigned bits = MIN(own.bits, wanted->net.bits), distance = MAX(own.bits, wanted->net.bits) - bits;

	if (!wanted->follows_subnet || own.bits >= VIP_ADDR_BITS || !vip_addr_is_host(own.addr) ||
	    !vip_addr_is_equal(vip_addr_network(own.addr, bits), vip_addr_network(wanted->net.addr, bits)))
		return 0;
	return VIP_ADDR_BITS - distance;
}

/* Being up counts most, then the fit, then being the current choice. 0: unsuitable. A network that only overlaps the subnet
 * must not take the VIP from a failed interface, because that would hide the fault. */
static unsigned rank(const struct netlink *n, unsigned i, const struct netlink_link *link, unsigned fit)
{
	bool is_current = link->index == n->links[i].index;

	if (fit == 0 || (!is_current && n->links[i].index != 0 && fit < n->fits[i]))
		return 0;
	return (unsigned)link->is_up << 16 | fit << 1 | (unsigned)is_current;
}

static int rank_address(const struct nlmsghdr *h, void *ctx)
{
	const struct ifaddrmsg *info = mnl_nlmsg_get_payload(h);
	struct allow_net own = read_address(h);
	struct choice *c = ctx;

	for (const struct netlink_link *link = c->all; link < c->all + c->count; link++) {
		for (unsigned i = 0; link->index == (int)info->ifa_index && i < c->net->link_count; i++) {
			unsigned fit = fit_of(&c->net->allow->links[i], own), r = rank(c->net, i, link, fit);

			if (r > c->ranks[i]) {
				c->ranks[i] = r;
				c->fits[i] = fit;
				c->best[i] = link;
			}
		}
	}
	return MNL_CB_OK;
}

/* While no interface is in a subnet, the last one stays: a network manager may remove an address and add it again. */
static void review_link(struct netlink *n, unsigned i, const struct choice *c)
{
	const struct netlink_link *found = c->best[i];
	enum uplink_state uplink;
	struct netlink_link to;

	if (found != NULL)
		n->fits[i] = c->fits[i];
	for (size_t k = 0; found == NULL && k < c->count; k++)
		if (c->all[k].index == n->links[i].index)
			found = &c->all[k];
	if (found == NULL || (!n->allow->links[i].follows_subnet && strcmp(found->name, n->links[i].name) != 0))
		return;
	to = *found;
	uplink = uplink_find(c->all, c->count, found);
	if (uplink != UPLINK_NONE)
		n->uplinked[i] = to.index;
	to.lacks_uplink = uplink != UPLINK_WORKS && n->uplinked[i] == to.index; /* a private bridge never had one */
	set_link(n, &n->links[i], to);
}

static void choice_done(struct choice *c)
{
	free(c->all);
}

/* Updates what depends on other interfaces: which one is in a subnet, and whether a bridge has an uplink. */
static void review_links(struct netlink *n)
{
	AUTO(choice_done) struct choice c = {.net = n};
	bool is_needed = false;

	for (unsigned i = 0; i < n->link_count && n->has_changed; i++)
		is_needed |= n->allow->links[i].follows_subnet || n->links[i].kind == LINK_BRIDGE ||
		             n->links[i].kind == LINK_STACKED;
	if (!is_needed)
		return;
	if (dump(n, RTM_GETLINK, collect_link, &c, NULL) != ERR_OK)
		return;
	if (dump(n, RTM_GETADDR, rank_address, &c, NULL) != ERR_OK)
		return;
	n->has_changed = false;
	for (unsigned i = 0; i < n->link_count; i++)
		review_link(n, i, &c);
}

int netlink_open(struct netlink *n, const struct allow *allow, struct err *e)
{
	unsigned i;
	int rc;

	memset(n, 0, sizeof *n);
	n->allow = allow;
	for (i = 0; i < allow->link_count; i++)
		memcpy(n->links[n->link_count++].name, allow->links[i].dev, IFNAMSIZ);
	rc = nlsock_open(NETLINK_ROUTE, 0, &n->request, e);
	/* Watch first, list afterwards: nothing falls between. */
	if (rc == ERR_OK)
		rc = nlsock_open(NETLINK_ROUTE, RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR, &n->watch, e);
	if (rc == ERR_OK)
		rc = dump(n, RTM_GETLINK, hear, n, e);
	if (rc == ERR_OK)
		review_links(n);
	else
		netlink_close(n);
	return rc;
}

void netlink_close(struct netlink *n)
{
	nlsock_close(&n->request);
	nlsock_close(&n->watch);
}

int netlink_fd(const struct netlink *n)
{
	return mnl_socket_get_fd(n->watch);
}

void netlink_read(struct netlink *n)
{
	static char buf[BUF_SIZE];
	struct err e = ERR_INIT;
	ssize_t len;
	int i;

	for (i = 0; i < MAX_READS; i++) {
		len = mnl_socket_recvfrom(n->watch, buf, sizeof buf);
		if (len < 0 && errno == ENOBUFS) {
			/* A failing list is caught by the next renewal, which names the interface. */
			if (dump(n, RTM_GETLINK, hear, n, &e) == ERR_OK && n->events != NULL)
				n->events->overrun(n->ctx);
			continue;
		}
		if (len <= 0)
			break;
		mnl_cb_run(buf, (size_t)len, 0, 0, hear, n);
	}
	review_links(n);
}

/* Sends one request and reads its acknowledgement, which the kernel queues before send() returns. 0 or an errno value. */
static int transact(struct netlink *n, struct nlmsghdr *h)
{
	char buf[1024];
	ssize_t len;
	int i;

	h->nlmsg_seq = ++n->seq;
	if (mnl_socket_sendto(n->request, h, h->nlmsg_len) < 0)
		return errno;
	for (i = 0; i < MAX_READS; i++) {
		len = mnl_socket_recvfrom(n->request, buf, sizeof buf);
		if (len < 0)
			return errno;
		if (mnl_cb_run(buf, (size_t)len, n->seq, mnl_socket_get_portid(n->request), NULL, NULL) >= 0)
			return 0;
		/* The late answer of an earlier request. */
		if (errno != ESRCH && errno != EPROTO)
			return errno;
	}
	return EPROTO;
}

static struct nlmsghdr *put_address(char *buf, uint16_t type, const struct netlink_link *link, struct vip_addr addr)
{
	struct nlmsghdr *h = mnl_nlmsg_put_header(buf);
	struct ifaddrmsg *info;

	h->nlmsg_type = type;
	h->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK;
	info = mnl_nlmsg_put_extra_header(h, sizeof *info);
	info->ifa_family = (uint8_t)vip_addr_family(addr);
	info->ifa_prefixlen = (uint8_t)(8 * vip_addr_size(addr));
	info->ifa_scope = RT_SCOPE_UNIVERSE;
	info->ifa_index = (unsigned)link->index;
	mnl_attr_put(h, IFA_LOCAL, vip_addr_size(addr), vip_addr_bytes(&addr));
	mnl_attr_put(h, IFA_ADDRESS, vip_addr_size(addr), vip_addr_bytes(&addr));
	return h;
}

/* The kernel runs without IPv6, or the interface's MTU is too small for it. */
static bool lacks_ipv6(int error)
{
	return error == EOPNOTSUPP || error == ENXIO;
}

int netlink_check_link(const struct netlink *n, const struct allow_vip *vip, struct err *e)
{
	const struct netlink_link *link = &n->links[vip->link];

	if (link->index != 0)
		return ERR_OK;
	if (n->allow->links[vip->link].follows_subnet)
		return err_set(e, ERR_NOTFOUND, "%s: no interface of this host is in its subnet", vip->text);
	return err_set(e, ERR_NOTFOUND, "%s: interface %s does not exist on this host", vip->text, link->name);
}

int netlink_set_address(struct netlink *n, const struct allow_vip *vip, unsigned lifetime_s, struct err *e)
{
	struct ifa_cacheinfo life = {.ifa_valid = lifetime_s, .ifa_prefered = 0};
	const struct netlink_link *link = &n->links[vip->link];
	char buf[256];
	struct nlmsghdr *h;
	int error;

	if (link->index == 0)
		return netlink_check_link(n, vip, e);
	h = put_address(buf, RTM_NEWADDR, link, vip->addr);
	h->nlmsg_flags |= NLM_F_CREATE | NLM_F_REPLACE;
	mnl_attr_put(h, IFA_CACHEINFO, sizeof life, &life);
	mnl_attr_put_u32(h, IFA_FLAGS, IFA_F_NODAD | IFA_F_NOPREFIXROUTE);
	error = transact(n, h);
	if (vip_addr_family(vip->addr) == AF_INET6 && (error == EACCES || lacks_ipv6(error)))
		return err_set(e, ERR_IO, "could not add %s to %s: IPv6 is disabled on this interface", vip->text, link->name);
	if (error != 0)
		return err_sys(e, error, "could not add %s to %s", vip->text, link->name);
	return ERR_OK;
}

int netlink_remove_address(struct netlink *n, const struct allow_vip *vip, bool *ret_was_there, struct err *e)
{
	const struct netlink_link *link = &n->links[vip->link];
	char buf[256];
	int error = ENODEV;

	if (link->index != 0)
		error = transact(n, put_address(buf, RTM_DELADDR, link, vip->addr));
	if (error != 0 && error != EADDRNOTAVAIL && error != ENODEV && !lacks_ipv6(error))
		return err_sys(e, error, "could not remove %s from %s", vip->text, link->name);
	if (ret_was_there != NULL)
		*ret_was_there = error == 0;
	return ERR_OK;
}

#include "vipd/netlink.h"

#include "core/base/str.h"
#include "vipd/nlsock.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/if_addr.h>
#include <linux/if_arp.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>
#include <stdlib.h>
#include <string.h>

#define BUF_SIZE 32768
/* Rounds of reading per call: a flood of notifications must not keep the loop from its timers. */
#define MAX_READS 64

static struct netlink_link *find_name(struct netlink *n, const char *name)
{
	unsigned i;

	for (i = 0; i < n->link_count; i++)
		if (strcmp(n->links[i].name, name) == 0)
			return &n->links[i];
	return NULL;
}

static struct netlink_link *find_index(struct netlink *n, int index)
{
	unsigned i;

	for (i = 0; i < n->link_count; i++)
		if (index != 0 && n->links[i].index == index)
			return &n->links[i];
	return NULL;
}

const struct netlink_link *netlink_find(const struct netlink *n, const char *name)
{
	unsigned i;

	for (i = 0; i < n->link_count; i++)
		if (strcmp(n->links[i].name, name) == 0)
			return &n->links[i];
	return NULL;
}

static void tell_link(struct netlink *n, const struct netlink_link *link, const struct netlink_link *was)
{
	bool is_same = link->index == was->index && memcmp(link->mac, was->mac, sizeof link->mac) == 0 &&
	               link->is_ethernet == was->is_ethernet && link->is_up == was->is_up &&
	               link->is_running == was->is_running;

	if (n->events != NULL && !is_same)
		n->events->link_changed(n->ctx, link, was);
}

static void forget_link(struct netlink *n, struct netlink_link *link)
{
	struct netlink_link was = *link;

	memset(link, 0, sizeof *link);
	memcpy(link->name, was.name, sizeof link->name);
	tell_link(n, link, &was);
}

struct link_attrs {
	const char *name;
	const uint8_t *mac;
};

static int read_link_attr(const struct nlattr *attr, void *ctx)
{
	struct link_attrs *attrs = ctx;

	if (mnl_attr_get_type(attr) == IFLA_IFNAME && mnl_attr_validate(attr, MNL_TYPE_NUL_STRING) >= 0)
		attrs->name = mnl_attr_get_str(attr);
	else if (mnl_attr_get_type(attr) == IFLA_ADDRESS && mnl_attr_get_payload_len(attr) == 6)
		attrs->mac = mnl_attr_get_payload(attr);
	return MNL_CB_OK;
}

static void hear_link(struct netlink *n, const struct nlmsghdr *h)
{
	const struct ifinfomsg *info = mnl_nlmsg_get_payload(h);
	struct netlink_link *link, *old = find_index(n, info->ifi_index), was;
	struct link_attrs attrs = {NULL, NULL};

	mnl_attr_parse(h, sizeof *info, read_link_attr, &attrs);
	link = h->nlmsg_type == RTM_NEWLINK && attrs.name != NULL ? find_name(n, attrs.name) : NULL;
	/* It is gone, or has another name now. */
	if (old != NULL && old != link)
		forget_link(n, old);
	if (link == NULL)
		return;
	was = *link;
	link->index = info->ifi_index;
	link->is_ethernet = info->ifi_type == ARPHRD_ETHER && attrs.mac != NULL;
	link->is_up = (info->ifi_flags & IFF_UP) != 0;
	link->is_running = link->is_up && (info->ifi_flags & IFF_RUNNING) != 0;
	if (attrs.mac != NULL)
		memcpy(link->mac, attrs.mac, sizeof link->mac);
	tell_link(n, link, &was);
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

static void hear_address_removed(struct netlink *n, const struct nlmsghdr *h)
{
	const struct ifaddrmsg *info = mnl_nlmsg_get_payload(h);
	const struct netlink_link *link = find_index(n, (int)info->ifa_index);
	struct vip_addr addr = {{0}};

	/* The kernel puts the requester's port id into an IPv4 notification: our own removals are no news. */
	if (link == NULL || n->events == NULL || h->nlmsg_pid == mnl_socket_get_portid(n->request))
		return;
	mnl_attr_parse(h, sizeof *info, read_local_address, &addr);
	n->events->address_removed(n->ctx, link, addr);
}

static int hear(const struct nlmsghdr *h, void *ctx)
{
	struct netlink *n = ctx;

	if ((h->nlmsg_type == RTM_NEWLINK || h->nlmsg_type == RTM_DELLINK) &&
	    mnl_nlmsg_get_payload_len(h) >= sizeof(struct ifinfomsg))
		hear_link(n, h);
	else if (h->nlmsg_type == RTM_DELADDR && mnl_nlmsg_get_payload_len(h) >= sizeof(struct ifaddrmsg))
		hear_address_removed(n, h);
	return MNL_CB_OK;
}

static int ask_links(struct netlink *n, mnl_cb_t cb, void *ctx, struct err *e)
{
	char *buf = mem_alloc(BUF_SIZE);
	struct nlmsghdr *h = mnl_nlmsg_put_header(buf);
	struct ifinfomsg *info;
	ssize_t len;
	int rc = ERR_OK, i, more = MNL_CB_OK;

	h->nlmsg_type = RTM_GETLINK;
	h->nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
	h->nlmsg_seq = ++n->seq;
	info = mnl_nlmsg_put_extra_header(h, sizeof *info);
	info->ifi_family = AF_UNSPEC;
	if (mnl_socket_sendto(n->request, h, h->nlmsg_len) < 0)
		rc = err_sys(e, errno, "could not list interfaces");
	for (i = 0; rc == ERR_OK && more > MNL_CB_STOP && i < MAX_READS * MAX_READS; i++) {
		len = mnl_socket_recvfrom(n->request, buf, BUF_SIZE);
		more = len < 0 ? -1 : mnl_cb_run(buf, (size_t)len, n->seq, mnl_socket_get_portid(n->request), cb, ctx);
		if (more < 0)
			rc = err_sys(e, errno, "could not list interfaces");
	}
	free(buf);
	return rc;
}

struct mac_search {
	const uint8_t *mac;
	bool is_found;
};

static int compare_mac(const struct nlmsghdr *h, void *ctx)
{
	struct link_attrs attrs = {NULL, NULL};
	struct mac_search *search = ctx;

	mnl_attr_parse(h, sizeof(struct ifinfomsg), read_link_attr, &attrs);
	if (attrs.mac != NULL && memcmp(attrs.mac, search->mac, 6) == 0)
		search->is_found = true;
	return MNL_CB_OK;
}

bool netlink_has_mac(struct netlink *n, const uint8_t mac[6])
{
	struct mac_search search = {mac, false};

	return ask_links(n, compare_mac, &search, NULL) == ERR_OK && search.is_found;
}

int netlink_open(struct netlink *n, const struct allow *allow, struct err *e)
{
	unsigned i;
	int rc;

	memset(n, 0, sizeof *n);
	for (i = 0; i < allow->vip_count; i++)
		if (find_name(n, allow->vips[i].dev) == NULL)
			memcpy(n->links[n->link_count++].name, allow->vips[i].dev, IFNAMSIZ);
	for (i = 0; i < allow->vip_net_count; i++)
		if (find_name(n, allow->vip_nets[i].dev) == NULL)
			memcpy(n->links[n->link_count++].name, allow->vip_nets[i].dev, IFNAMSIZ);
	rc = nlsock_open(NETLINK_ROUTE, 0, &n->request, e);
	/* Watch first, list afterwards: nothing falls between. */
	if (rc == ERR_OK)
		rc = nlsock_open(NETLINK_ROUTE, RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR, &n->watch, e);
	if (rc == ERR_OK)
		rc = ask_links(n, hear, n, e);
	if (rc != ERR_OK)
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
			if (ask_links(n, hear, n, &e) == ERR_OK && n->events != NULL)
				n->events->overrun(n->ctx);
			continue;
		}
		if (len <= 0)
			return;
		mnl_cb_run(buf, (size_t)len, 0, 0, hear, n);
	}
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

int netlink_set_address(struct netlink *n, const struct allow_vip *vip, unsigned lifetime_s, struct err *e)
{
	struct ifa_cacheinfo life = {.ifa_valid = lifetime_s, .ifa_prefered = 0};
	const struct netlink_link *link = netlink_find(n, vip->dev);
	char buf[256];
	struct nlmsghdr *h;
	int error;

	if (link == NULL || link->index == 0)
		return err_set(e, ERR_NOTFOUND, "%s: interface %s does not exist on this host", vip->text, vip->dev);
	h = put_address(buf, RTM_NEWADDR, link, vip->addr);
	h->nlmsg_flags |= NLM_F_CREATE | NLM_F_REPLACE;
	mnl_attr_put(h, IFA_CACHEINFO, sizeof life, &life);
	mnl_attr_put_u32(h, IFA_FLAGS, IFA_F_NODAD | IFA_F_NOPREFIXROUTE);
	error = transact(n, h);
	if (vip_addr_family(vip->addr) == AF_INET6 && (error == EACCES || lacks_ipv6(error)))
		return err_set(e, ERR_IO, "could not add %s to %s: IPv6 is disabled on this interface", vip->text, vip->dev);
	if (error != 0)
		return err_sys(e, error, "could not add %s to %s", vip->text, vip->dev);
	return ERR_OK;
}

int netlink_remove_address(struct netlink *n, const struct allow_vip *vip, bool *ret_was_there, struct err *e)
{
	const struct netlink_link *link = netlink_find(n, vip->dev);
	char buf[256];
	int error = ENODEV;

	if (link != NULL && link->index != 0)
		error = transact(n, put_address(buf, RTM_DELADDR, link, vip->addr));
	if (error != 0 && error != EADDRNOTAVAIL && error != ENODEV && !lacks_ipv6(error))
		return err_sys(e, error, "could not remove %s from %s", vip->text, vip->dev);
	if (ret_was_there != NULL)
		*ret_was_there = error == 0;
	return ERR_OK;
}

#include "vipd/allow.h"

#include "core/base/try.h"
#include "core/os/resolve.h"
#include "core/base/str.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/ether.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAX_WORDS 5
/* The set-up of releases up to 0.3.0 wrote this comment, and an interface for each vip-net even if root had named none. */
#define OLD_SETUP_COMMENT "# The addresses and ports that the cluster may use on this host; see vip.allow(5)."

static int parse_address(const char *word, const char *what, struct vip_addr *ret, struct err *e)
{
	if (resolve_is_host_name(word))
		return err_set(e, ERR_INVAL,
		               "%s \"%s\" is not an IPv4 address or an IPv6 address; host names are not allowed in this file",
		               what, word);
	if (!vip_addr_parse(word, ret))
		return err_set(e, ERR_INVAL, "%s \"%s\" is not an %s address", what, word,
		               strchr(word, ':') != NULL ? "IPv6" : "IPv4");
	if (strchr(word, ':') != NULL && vip_addr_family(*ret) == AF_INET)
		return err_set(e, ERR_INVAL, "%s \"%s\" is an IPv4-mapped address: write it as IPv4", what, word);
	return ERR_OK;
}

/* The interface of "KEYWORD ADDRESS [dev INTERFACE]". "": none is named; NULL: the line has another form. */
static const char *dev_of(char **words, unsigned count)
{
	if (count == 2)
		return "";
	return count == 4 && strcasecmp(words[2], "dev") == 0 ? words[3] : NULL;
}

/* Lines that name the same interface share a link. */
static int add_link(struct allow *a, const char *dev, struct allow_link link, unsigned *ret, struct err *e)
{
	unsigned i = 0;

	if (!str_copy(link.dev, sizeof link.dev, dev))
		return err_set(e, ERR_INVAL, "interface \"%s\" is longer than %zu characters", dev, sizeof link.dev - 1);
	link.follows_subnet |= dev[0] == '\0';
	while (i < a->link_count && (link.follows_subnet || a->links[i].follows_subnet || strcmp(a->links[i].dev, dev) != 0))
		i++;
	if (i == ALLOW_MAX_VIPS)
		return err_set(e, ERR_INVAL, "more than %d vips and vip-nets", ALLOW_MAX_VIPS);
	if (i == a->link_count)
		a->links[a->link_count++] = link;
	*ret = i;
	return ERR_OK;
}

static int add_vip(struct allow *a, char **words, unsigned count, struct err *e)
{
	struct allow_vip v = {0};
	const char *prefix, *dev = dev_of(words, count);
	char *slash;
	int rc;

	if (dev == NULL)
		return err_set(e, ERR_INVAL, "expected \"vip ADDRESS/32 [dev INTERFACE]\"");
	slash = strchr(words[1], '/');
	prefix = strchr(words[1], ':') != NULL ? "/128" : "/32";
	/* A /24 VIP would be deleted together with the interface's own address, and chosen as a source address. */
	if (slash != NULL && strcmp(slash, prefix) != 0)
		return err_set(e, ERR_INVAL, "vip \"%s\": the prefix must be %s", words[1], prefix);
	if (slash != NULL)
		*slash = '\0';
	rc = parse_address(words[1], "vip", &v.addr, e);
	if (rc != ERR_OK)
		return rc;
	if (!vip_addr_is_host(v.addr))
		return err_set(e, ERR_INVAL, "vip \"%s\" is not a valid host address", words[1]);
	if (add_link(a, dev, (struct allow_link){.net = {.addr = v.addr, .bits = VIP_ADDR_BITS}}, &v.link, e) != ERR_OK)
		return ERR_INVAL;
	if (allow_find_vip(a, v.addr) >= 0)
		return err_set(e, ERR_INVAL, "vip \"%s\" is listed twice", words[1]);
	if (a->vip_count == ALLOW_MAX_VIPS)
		return err_set(e, ERR_INVAL, "more than %d vips", ALLOW_MAX_VIPS);
	vip_addr_text(v.addr, v.text);
	a->vips[a->vip_count++] = v;
	return ERR_OK;
}

static int add_port(struct allow *a, char **words, unsigned count, struct err *e)
{
	uint64_t port;
	int rc;

	if (count != 2)
		return err_set(e, ERR_INVAL, "expected \"port NUMBER\"");
	rc = str_to_u64(words[1], "port", 1, 65535, &port, e);
	if (rc != ERR_OK)
		return rc;
	if (allow_find_port(a, (uint16_t)port) >= 0)
		return err_set(e, ERR_INVAL, "port %s is listed twice", words[1]);
	if (a->port_count == ALLOW_MAX_PORTS)
		return err_set(e, ERR_INVAL, "more than %d ports", ALLOW_MAX_PORTS);
	a->ports[a->port_count++] = (uint16_t)port;
	return ERR_OK;
}

static int add_peer(struct allow *a, char **words, unsigned count, struct err *e)
{
	struct vip_addr addr;
	int rc;

	if (count != 2)
		return err_set(e, ERR_INVAL, "expected \"peer ADDRESS\"");
	rc = parse_address(words[1], "peer", &addr, e);
	if (rc != ERR_OK)
		return rc;
	if (allow_is_peer(a, addr))
		return ERR_OK;
	if (a->peer_count == ALLOW_MAX_PEERS)
		return err_set(e, ERR_INVAL, "more than %d peers", ALLOW_MAX_PEERS);
	a->peers[a->peer_count++] = addr;
	return ERR_OK;
}

/* So wide a net would be a mistake, not a cluster's network. */
#define NET_BITS_MIN 8

static bool is_within(const struct allow_net *net, struct vip_addr addr)
{
	return vip_addr_is_equal(vip_addr_network(addr, net->bits), net->addr);
}

/* word: ADDRESS/BITS */
static int parse_net(char *word, const char *keyword, struct allow_net *net, struct err *e)
{
	char *slash = strchr(word, '/'), what[32];
	uint64_t bits;
	int rc;

	*slash = '\0';
	snprintf(what, sizeof what, "%s prefix length", keyword);
	rc = parse_address(word, keyword, &net->addr, e);
	if (rc == ERR_OK)
		rc = str_to_u64(slash + 1, what, NET_BITS_MIN, 8 * (uint64_t)vip_addr_size(net->addr), &bits, e);
	if (rc != ERR_OK)
		return rc;
	net->bits = VIP_ADDR_BITS - 8 * vip_addr_size(net->addr) + (unsigned)bits;
	if (!is_within(net, net->addr))
		return err_set(e, ERR_INVAL, "%s %s/%s is a host address: use the network address", keyword, word, slash + 1);
	if (!vip_addr_is_host(net->addr))
		return err_set(e, ERR_INVAL, "%s \"%s\" contains no valid host addresses", keyword, word);
	return ERR_OK;
}

static int add_net(struct allow *a, char **words, unsigned count, struct err *e)
{
	struct allow_net net = {0};

	if (count != 2 || strchr(words[1], '/') == NULL)
		return err_set(e, ERR_INVAL, "expected \"peer-net ADDRESS/BITS\"");
	if (parse_net(words[1], "peer-net", &net, e) != ERR_OK)
		return ERR_INVAL;
	if (a->net_count == ALLOW_MAX_NETS)
		return err_set(e, ERR_INVAL, "more than %d peer-nets", ALLOW_MAX_NETS);
	a->nets[a->net_count++] = net;
	return ERR_OK;
}

static int add_vip_net(struct allow *a, char **words, unsigned count, struct err *e)
{
	struct allow_net net = {0};
	const char *dev = dev_of(words, count);

	if (dev == NULL || strchr(words[1], '/') == NULL)
		return err_set(e, ERR_INVAL, "expected \"vip-net ADDRESS/BITS [dev INTERFACE]\"");
	if (parse_net(words[1], "vip-net", &net, e) != ERR_OK)
		return ERR_INVAL;
	if (add_link(a, dev, (struct allow_link){.follows_subnet = a->has_detected_devs, .net = net}, &net.link, e) != ERR_OK)
		return ERR_INVAL;
	if (a->vip_net_count == ALLOW_MAX_NETS)
		return err_set(e, ERR_INVAL, "more than %d vip-nets", ALLOW_MAX_NETS);
	a->vip_nets[a->vip_net_count++] = net;
	return ERR_OK;
}

static int add_port_range(struct allow *a, char **words, unsigned count, struct err *e)
{
	char *dash = count == 2 ? strchr(words[1], '-') : NULL;
	uint64_t first, last;

	if (dash == NULL)
		return err_set(e, ERR_INVAL, "expected \"port-range FIRST-LAST\"");
	*dash = '\0';
	TRY(str_to_u64(words[1], "the first port", 1, 65535, &first, e));
	TRY(str_to_u64(dash + 1, "the last port", first, 65535, &last, e));
	if (a->port_range_count == ALLOW_MAX_NETS)
		return err_set(e, ERR_INVAL, "more than %d port-ranges", ALLOW_MAX_NETS);
	a->port_ranges[a->port_range_count++] = (struct allow_range){(uint16_t)first, (uint16_t)last};
	return ERR_OK;
}

static int add_proxy(struct allow *a, char **words, unsigned count, struct err *e)
{
	struct ether_addr mac;

	if (count != 2 || strlen(words[1]) != strlen("00:00:00:00:00:00") || ether_aton_r(words[1], &mac) == NULL)
		return err_set(e, ERR_INVAL, "expected \"proxy-arp MAC\", with an address such as 02:00:00:00:00:01");
	if (a->proxy_count == ALLOW_MAX_NETS)
		return err_set(e, ERR_INVAL, "more than %d proxy-arp lines", ALLOW_MAX_NETS);
	memcpy(a->proxies[a->proxy_count++], &mac, sizeof mac);
	return ERR_OK;
}

static int parse_line(struct allow *a, char *line, struct err *e)
{
	char *words[MAX_WORDS], *save = NULL, *w;
	unsigned count = 0;

	if (str_has_utf16_bom(line))
		return err_set(e, ERR_INVAL, "the file is encoded in UTF-16: save it as UTF-8 text");
	line += str_bom_len(line);
	w = strchr(line, '\r');
	if (w != NULL && w[strspn(w, " \t\r\n")] != '\0' && strchr(line, '\n') == NULL)
		return err_set(e, ERR_INVAL, "lines end in a carriage return only: save the file with LF or CRLF line endings");
	a->has_detected_devs |= strncmp(line, OLD_SETUP_COMMENT, strlen(OLD_SETUP_COMMENT)) == 0;
	line[strcspn(line, "#\n")] = '\0';
	for (w = strtok_r(line, " \t\r", &save); w != NULL; w = strtok_r(NULL, " \t\r", &save)) {
		if (count == MAX_WORDS)
			return err_set(e, ERR_INVAL, "too many fields");
		words[count++] = w;
	}
	if (count == 0)
		return ERR_OK;
	if (strcasecmp(words[0], "vip") == 0)
		return add_vip(a, words, count, e);
	if (strcasecmp(words[0], "port") == 0)
		return add_port(a, words, count, e);
	if (strcasecmp(words[0], "peer") == 0)
		return add_peer(a, words, count, e);
	if (strcasecmp(words[0], "peer-net") == 0)
		return add_net(a, words, count, e);
	if (strcasecmp(words[0], "vip-net") == 0)
		return add_vip_net(a, words, count, e);
	if (strcasecmp(words[0], "port-range") == 0)
		return add_port_range(a, words, count, e);
	if (strcasecmp(words[0], "proxy-arp") == 0)
		return add_proxy(a, words, count, e);
	return err_set(e, ERR_INVAL,
	               "unknown keyword \"%s\": expected vip, vip-net, port, port-range, peer, peer-net or proxy-arp",
	               words[0]);
}

/* Whoever may write the file decides what a program with network privileges does. */
static int check_owner(FILE *f, const char *path, struct err *e)
{
	struct stat st;

	if (fstat(fileno(f), &st) != 0)
		return err_sys(e, errno, "\"%s\"", path);
	if (!S_ISREG(st.st_mode))
		return err_set(e, ERR_REFUSED, "\"%s\" is not a regular file", path);
	if (st.st_uid != 0 && st.st_uid != geteuid())
		return err_set(e, ERR_REFUSED, "\"%s\" is owned by uid %u: it must be owned by root (chown root \"%s\")", path,
		               (unsigned)st.st_uid, path);
	if ((st.st_mode & (S_IWGRP | S_IWOTH)) != 0)
		return err_set(e, ERR_REFUSED, "\"%s\" is writable by group or others (chmod go-w \"%s\")", path, path);
	return ERR_OK;
}

int allow_load(const char *path, struct allow *ret, struct err *e)
{
	struct allow a = {0};
	char *line = NULL;
	size_t cap = 0;
	unsigned number = 0;
	FILE *f;
	int rc;

	if (!str_copy(a.path, sizeof a.path, path))
		return err_set(e, ERR_INVAL, "the path \"%s\" is longer than %zu bytes", path, sizeof a.path - 1);
	f = fopen(path, "re");
	if (f == NULL && errno == ENOENT)
		return err_set(e, ERR_NOTFOUND,
		               "\"%s\" does not exist: create it and list the VIPs (vip), database ports (port) and cluster "
		               "hosts (peer) that mha-vipd may manage",
		               path);
	if (f == NULL)
		return err_sys(e, errno, "\"%s\"", path);
	rc = check_owner(f, path, e);
	while (rc == ERR_OK && getline(&line, &cap, f) >= 0) {
		number++;
		rc = parse_line(&a, line, e);
		if (rc != ERR_OK)
			rc = err_wrap(e, "\"%s\" line %u", path, number);
	}
	if (rc == ERR_OK && ferror(f))
		rc = err_sys(e, errno, "could not read \"%s\"", path);
	free(line);
	fclose(f);
	a.listed_vips = a.vip_count;
	a.listed_ports = a.port_count;
	if (rc == ERR_OK && a.vip_count + a.vip_net_count > ALLOW_MAX_VIPS)
		rc = err_set(e, ERR_INVAL, "\"%s\" has more than %d vips and vip-nets", path, ALLOW_MAX_VIPS);
	if (rc == ERR_OK)
		*ret = a;
	return rc;
}

int allow_single(const char *address, struct allow *ret, struct err *e)
{
	char text[2 * INET6_ADDRSTRLEN];

	str_copy(text, sizeof text, address);
	*ret = (struct allow){.listed_vips = 1};
	return add_vip(ret, (char *[]){NULL, text}, 2, e);
}

int allow_find_vip(const struct allow *a, struct vip_addr addr)
{
	unsigned i;

	for (i = 0; i < a->vip_count; i++)
		if (vip_addr_is_equal(a->vips[i].addr, addr) && vip_addr_is_set(addr))
			return (int)i;
	return -1;
}

int allow_find_port(const struct allow *a, uint16_t port)
{
	unsigned i;

	for (i = 0; i < a->port_count; i++)
		if (a->ports[i] == port && port != 0)
			return (int)i;
	return -1;
}

/* The first address of a network is not that of a host, nor is the last one with IPv4. */
static bool is_reserved(const struct allow_net *net, struct vip_addr addr)
{
	uint32_t v4;

	if (net->bits >= VIP_ADDR_BITS - 1)
		return false;
	memcpy(&v4, vip_addr_bytes(&addr), sizeof v4);
	return vip_addr_is_equal(addr, net->addr) ||
	       (vip_addr_family(addr) == AF_INET && ~ntohl(v4) << (net->bits - (VIP_ADDR_BITS - 32)) == 0);
}

static const struct allow_net *find_vip_net(const struct allow *a, struct vip_addr addr)
{
	for (unsigned i = 0; i < a->vip_net_count && vip_addr_is_host(addr); i++)
		if (is_within(&a->vip_nets[i], addr) && !is_reserved(&a->vip_nets[i], addr))
			return &a->vip_nets[i];
	return NULL;
}

int allow_refuse_vip(const struct allow *a, struct vip_addr addr, struct err *e)
{
	char text[INET6_ADDRSTRLEN];

	vip_addr_text(addr, text);
	if (!vip_addr_is_host(addr))
		return err_set(e, ERR_REFUSED,
		               "address %s cannot be a VIP: it is a loopback, link-local, multicast or reserved address", text);
	for (unsigned i = 0; i < a->vip_net_count; i++)
		if (is_within(&a->vip_nets[i], addr) && is_reserved(&a->vip_nets[i], addr))
			return err_set(e, ERR_REFUSED,
			               "address %s cannot be a VIP: it is the network or broadcast address of a vip-net in %s",
			               text, a->path);
	return err_set(e, ERR_REFUSED,
	               "address %s is not listed in %s: add the line \"vip %s/%u dev INTERFACE\" and restart mhad", text,
	               a->path, text, 8 * vip_addr_size(addr));
}

int allow_claim_vip(struct allow *a, struct vip_addr addr, struct err *e)
{
	const struct allow_net *net = find_vip_net(a, addr);
	struct allow_vip v = {.addr = addr};
	unsigned slot = a->listed_vips;

	if (allow_find_vip(a, addr) >= 0)
		return ERR_OK;
	vip_addr_text(addr, v.text);
	if (net == NULL)
		return allow_refuse_vip(a, addr, e);
	if (allow_is_peer(a, addr))
		return err_set(e, ERR_REFUSED, "address %s belongs to a node of the cluster", v.text);
	while (slot < a->vip_count && vip_addr_is_set(a->vips[slot].addr))
		slot++;
	if (slot == ALLOW_MAX_VIPS)
		return err_set(e, ERR_REFUSED, "a host can have at most %d VIPs", ALLOW_MAX_VIPS);
	v.link = net->link;
	a->vips[slot] = v;
	a->vip_count += slot == a->vip_count;
	return ERR_OK;
}

uint16_t allow_next_port(const struct allow *a, uint16_t port)
{
	uint16_t distance = UINT16_MAX; /* modulo 65536 */

	if (a->listed_ports + a->port_range_count == 0)
		return 0;
	for (unsigned i = 0; i < a->listed_ports; i++)
		distance = MIN(distance, (uint16_t)(a->ports[i] - port));
	for (unsigned i = 0; i < a->port_range_count; i++) {
		if (port >= a->port_ranges[i].first && port <= a->port_ranges[i].last)
			return port;
		distance = MIN(distance, (uint16_t)(a->port_ranges[i].first - port));
	}
	return (uint16_t)(port + distance);
}

int allow_claim_port(struct allow *a, uint16_t port, struct err *e)
{
	unsigned slot = a->listed_ports;

	if (allow_find_port(a, port) >= 0)
		return ERR_OK;
	if (port == 0 || allow_next_port(a, port) != port)
		return err_set(e, ERR_REFUSED, "port %u is not listed in %s: add the line \"port %u\" and restart mhad", port,
		               a->path, port);
	while (slot < a->port_count && a->ports[slot] != 0)
		slot++;
	if (slot == ALLOW_MAX_PORTS)
		return err_set(e, ERR_REFUSED, "a host can have at most %d database ports", ALLOW_MAX_PORTS);
	a->ports[slot] = port;
	a->port_count += slot == a->port_count;
	return ERR_OK;
}

void allow_defer_port(struct allow *a, uint16_t port)
{
	int slot = allow_find_port(a, port);

	if (slot < 0)
		return;
	a->port_ranges[a->port_range_count++] = (struct allow_range){port, port};
	a->listed_ports = --a->port_count;
	a->ports[slot] = a->ports[a->port_count];
	a->ports[a->port_count] = 0;
}

struct vip_set allow_claimed(const struct allow *a)
{
	struct vip_set claimed = {0, 0};

	for (unsigned i = a->listed_vips; i < a->vip_count; i++)
		claimed.vips |= (uint32_t)vip_addr_is_set(a->vips[i].addr) << i;
	for (unsigned i = a->listed_ports; i < a->port_count; i++)
		claimed.ports |= (port_mask)(a->ports[i] != 0) << i;
	return claimed;
}

void allow_unclaim(struct allow *a, const struct vip_set *what)
{
	for (unsigned i = a->listed_vips; i < a->vip_count; i++)
		if ((what->vips >> i & 1) != 0)
			a->vips[i] = (struct allow_vip){0};
	for (unsigned i = a->listed_ports; i < a->port_count; i++)
		if ((what->ports >> i & 1) != 0)
			a->ports[i] = 0;
}

static bool is_listed(const struct vip_addr *list, unsigned count, struct vip_addr addr)
{
	unsigned i;

	for (i = 0; i < count; i++)
		if (vip_addr_is_equal(list[i], addr))
			return true;
	return false;
}

bool allow_is_peer(const struct allow *a, struct vip_addr addr)
{
	return is_listed(a->peers, a->peer_count, addr) || is_listed(a->named, a->named_count, addr);
}

static bool is_in_net(const struct allow *a, struct vip_addr addr)
{
	unsigned i;

	for (i = 0; i < a->net_count; i++)
		if (is_within(&a->nets[i], addr))
			return true;
	return false;
}

int allow_name_peers(struct allow *a, const struct vip_addr *addrs, unsigned count, struct err *e)
{
	char text[INET6_ADDRSTRLEN];
	int rc = ERR_OK;
	unsigned i;

	a->named_count = 0;
	for (i = 0; i < count; i++) {
		if (allow_is_peer(a, addrs[i]))
			continue;
		if (is_in_net(a, addrs[i]) && a->named_count < ALLOW_MAX_NAMED)
			a->named[a->named_count++] = addrs[i];
		else if (rc == ERR_OK)
			rc = err_set(e, ERR_REFUSED,
			             "%s is not a peer in %s or within its peer-nets: its replication connections are blocked "
			             "until you add the line \"peer %s\" and restart mha-vipd",
			             vip_addr_text(addrs[i], text), a->path, text);
	}
	return rc;
}

unsigned allow_peers(const struct allow *a, struct vip_addr *ret)
{
	memcpy(ret, a->peers, a->peer_count * sizeof *ret);
	memcpy(ret + a->peer_count, a->named, a->named_count * sizeof *ret);
	return a->peer_count + a->named_count;
}

unsigned allow_vips(const struct allow *a, struct vip_addr *ret)
{
	unsigned count = 0;

	for (unsigned i = 0; i < a->vip_count; i++)
		if (vip_addr_is_set(a->vips[i].addr))
			ret[count++] = a->vips[i].addr;
	return count;
}

struct vip_set allow_all(const struct allow *a)
{
	struct vip_set all = {0, 0};

	if (a->vip_count > 0)
		all.vips = UINT32_MAX >> (ALLOW_MAX_VIPS - a->vip_count);
	if (a->port_count > 0)
		all.ports = ~(port_mask)0 >> (ALLOW_MAX_PORTS - a->port_count);
	return all;
}

const char *allow_describe(const struct allow *a, const struct vip_set *what, char *buf, size_t cap)
{
	size_t len = 0;
	unsigned i;

	str_copy(buf, cap, "nothing");
	for (i = 0; i < a->vip_count && len < cap; i++)
		if ((what->vips >> i & 1) != 0)
			len += (size_t)snprintf(buf + len, cap - len, "%s%s", len > 0 ? ", " : "", a->vips[i].text);
	for (i = 0; i < a->port_count && len < cap; i++)
		if ((what->ports >> i & 1) != 0)
			len += (size_t)snprintf(buf + len, cap - len, "%sport %u", len > 0 ? ", " : "", a->ports[i]);
	return buf;
}

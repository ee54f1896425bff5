#include "drivers/host/clients.h"

#include "core/base/try.h"
#include "core/os/tcp_list.h"

#include <arpa/inet.h>
#include <string.h>

/* A live client that does not read answers the probes of its closed window. They are up to two minutes apart. */
#define UNANSWERED_PROBES 3

struct connection {
	struct in6_addr address;
	uint16_t port;
	bool is_served; /* at the server's port */
	bool is_silent;
};

struct reading {
	struct clients *clients;
	uint16_t port;
	bool has_listener;
};

static struct in6_addr map_address(int family, const void *address)
{
	struct in6_addr mapped = {.s6_addr = {[10] = 0xff, [11] = 0xff}};

	if (family == AF_INET)
		memcpy(&mapped.s6_addr[12], address, sizeof(struct in_addr));
	else
		memcpy(&mapped, address, sizeof mapped);
	return mapped;
}

/* The last acknowledgement may be hours older than the data. The timeout doubles with each retransmission, so it equals the
 * time that they have taken. */
static bool is_silent(const struct tcp_info *info)
{
	const uint64_t limit_ms = (uint64_t)CLIENTS_SILENT_S * 1000;
	uint64_t unacknowledged_ms = (uint64_t)info->tcpi_rto / 1000 + info->tcpi_last_data_sent;

	if (info->tcpi_last_ack_recv < limit_ms)
		return false;
	if (info->tcpi_retransmits > 0)
		return unacknowledged_ms >= limit_ms;
	return info->tcpi_backoff > 0 && info->tcpi_probes >= UNANSWERED_PROBES;
}

static void add_connection(void *arg, const struct inet_diag_msg *m, const struct tcp_info *info)
{
	struct reading *r = arg;
	struct connection c = {.address = map_address(m->idiag_family, m->id.idiag_dst), .port = ntohs(m->id.idiag_dport)};

	c.is_served = ntohs(m->id.idiag_sport) == r->port;
	if (m->idiag_state == TCP_LISTEN) {
		r->has_listener = r->has_listener || c.is_served;
		return;
	}
	c.is_silent = c.is_served && is_silent(info);
	r->clients->has_silent = r->clients->has_silent || c.is_silent;
	buf_add(&r->clients->connections, &c, sizeof c);
}

int clients_read(uint16_t port, struct clients *ret, struct err *e)
{
	struct reading r = {.clients = ret, .port = port};

	*ret = (struct clients){};
	TRY(tcp_list(1U << TCP_ESTABLISHED | 1U << TCP_LISTEN, true, add_connection, &r, e));
	if (!r.has_listener) /* as in a sandbox that lists no sockets */
		return err_set(e, ERR_NOTFOUND, "the kernel's list of sockets lacks the server's port %u", port);
	return ERR_OK;
}

void clients_done(struct clients *c)
{
	buf_done(&c->connections);
}

enum client_state clients_state(const struct clients *c, const char *host, unsigned port)
{
	enum client_state state = CLIENT_CLOSED;
	struct in6_addr address = {0};
	struct in_addr v4;
	bool is_numeric = host != NULL;

	if (is_numeric && inet_pton(AF_INET, host, &v4) == 1)
		address = map_address(AF_INET, &v4);
	else if (is_numeric)
		is_numeric = inet_pton(AF_INET6, host, &address) == 1;
	for (size_t at = 0; at < c->connections.len; at += sizeof(struct connection)) {
		struct connection one;

		memcpy(&one, c->connections.data + at, sizeof one);
		if (one.port != port || (is_numeric && memcmp(&one.address, &address, sizeof address) != 0))
			continue;
		if (!one.is_silent)
			return CLIENT_CONNECTED;
		state = CLIENT_SILENT;
	}
	return state;
}

void clients_mark_ports(const struct clients *c, uint8_t ports[CLIENTS_PORT_COUNT], uint8_t mark)
{
	for (size_t at = 0; at < c->connections.len; at += sizeof(struct connection)) {
		struct connection one;

		memcpy(&one, c->connections.data + at, sizeof one);
		if (one.is_served)
			ports[one.port] |= mark;
	}
}

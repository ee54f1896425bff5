#include "drivers/mysql/server/lost_clients.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/host/clients.h"
#include "drivers/mysql/server/connect.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HOST_SIZE 64 /* in the process list, which cuts a longer host off */

/* Only sessions that are not committing: killing one that waits for a replica would make its commit visible. A session that is
 * blocked in sending ends by net_write_timeout. */
#define SESSIONS "SELECT id, host FROM information_schema.processlist"
#define IDLE     SESSIONS " WHERE command = 'Sleep'"
#define WAITING                                                                                                                \
	SESSIONS " WHERE id IN (SELECT trx_mysql_thread_id FROM information_schema.innodb_trx WHERE trx_state = 'LOCK WAIT')"

#define LOCK_WAITS "SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'"
#define PROXIES    "SHOW GLOBAL VARIABLES LIKE 'proxy_protocol_networks'"

/* Where a client's port was seen. */
enum { IN_FIRST_LIST = 1, IN_SECOND_LIST = 2, IN_PROCESS_LIST = 4 };

/* The port in the process list's "HOST:PORT"; 0: it has none for certain. Within a trigger, routine or event, HOST is the
 * definer's. A session without a TCP connection then shows a bare host such as "::1", whose last part has up to four digits. */
static unsigned port_of(const char *host)
{
	const char *colon = host != NULL ? strrchr(host, ':') : NULL;
	unsigned long port;

	if (colon == NULL || strlen(host) + 1 >= HOST_SIZE || colon[1 + strspn(colon + 1, "0123456789")] != '\0')
		return 0;
	port = strtoul(colon + 1, NULL, 10);
	if (port >= CLIENTS_PORT_COUNT || (strchr(host, ':') != colon && port < 10000))
		return 0;
	return (unsigned)port;
}

/* Only an idle session shows its client's address for certain. */
static enum client_state state_of(const struct clients *clients, const char *host, bool is_idle)
{
	char address[HOST_SIZE];

	assert(port_of(host) != 0);
	snprintf(address, sizeof address, "%.*s", (int)(strrchr(host, ':') - host), host);
	return clients_state(clients, is_idle ? address : NULL, port_of(host));
}

/* A missing connection proves nothing by itself. The kernel's list can skip one while others open and close, so it is read
 * again. And each connection that is in both lists must belong to some session, or it could be this one's. */
static bool is_proven_closed(struct driver_ctx *ctx, const struct clients *first, const char *host)
{
	AUTO(free_local) uint8_t *ports = mem_alloc(CLIENTS_PORT_COUNT);
	AUTO(clients_done) struct clients second = {};
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;

	if (my_query(ctx, SESSIONS, MY_QUERY_MS, &r, NULL) != ERR_OK)
		return false;
	if (clients_read((uint16_t)ctx->inst->port, &second, NULL) != ERR_OK)
		return false;
	if (state_of(&second, host, false) != CLIENT_CLOSED)
		return false;
	clients_mark_ports(first, ports, IN_FIRST_LIST);
	clients_mark_ports(&second, ports, IN_SECOND_LIST);
	while ((row = mysql_fetch_row(r)) != NULL)
		ports[port_of(row[1])] |= IN_PROCESS_LIST;
	return memchr(ports, IN_FIRST_LIST | IN_SECOND_LIST, CLIENTS_PORT_COUNT) == NULL;
}

/* The sessions are listed before the connections, so a new one is not taken for closed. The server notices by itself that an
 * idle session's connection is closed. */
static int end_lost(struct driver_ctx *ctx, bool is_idle, struct err *e)
{
	AUTO(clients_done) struct clients clients = {};
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;

	TRY(my_query(ctx, is_idle ? IDLE : WAITING, MY_QUERY_MS, &r, e));
	if (clients_read((uint16_t)ctx->inst->port, &clients, NULL) != ERR_OK)
		return ERR_OK;
	while ((row = mysql_fetch_row(r)) != NULL) {
		char sql[48];

		if (port_of(row[1]) == 0)
			continue;
		enum client_state state = state_of(&clients, row[1], is_idle);
		if (state == CLIENT_CONNECTED)
			continue;
		if (state == CLIENT_CLOSED && (is_idle || !is_proven_closed(ctx, &clients, row[1])))
			continue;
		log_info(ctx->obj, "client %s is gone -> terminating its session", row[1]);
		snprintf(sql, sizeof sql, "KILL CONNECTION %s", row[0]);
		TRY(my_query_kill(ctx, sql, MY_QUERY_MS, e));
	}
	return ERR_OK;
}

/* Whether a SHOW statement returns a value other than "" and 0. */
static int is_set(struct driver_ctx *ctx, const char *sql, bool *ret, struct err *e)
{
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	TRY(my_query(ctx, sql, MY_QUERY_MS, &r, e));
	MYSQL_ROW row = mysql_fetch_row(r);
	*ret = row != NULL && row[1] != NULL && row[1][0] != '\0' && strcmp(row[1], "0") != 0;
	return ERR_OK;
}

/* Behind a proxy that sends the PROXY header, the process list has addresses that no connection has. */
static int end_waiting(struct driver_ctx *ctx, struct err *e)
{
	bool has_waits = false, has_proxies = false;

	TRY(is_set(ctx, LOCK_WAITS, &has_waits, e));
	if (!has_waits)
		return ERR_OK;
	TRY(is_set(ctx, PROXIES, &has_proxies, e));
	if (has_proxies)
		return ERR_OK;
	return end_lost(ctx, false, e);
}

/* 0 stands for the system's default. A resolved name of a proxy's client could match any connection with its port. */
static int end_idle(struct driver_ctx *ctx, struct err *e)
{
	static const char sql[] = "SELECT COALESCE(IF(@@skip_name_resolve OR COALESCE(@@proxy_protocol_networks, '') = '', "
	                          "NULLIF(@@tcp_keepalive_time, 0) + "
	                          "NULLIF(@@tcp_keepalive_interval * @@tcp_keepalive_probes, 0), NULL), 7200)";
	long long patience_s = 0;
	struct clients clients;
	bool has_silent = clients_read((uint16_t)ctx->inst->port, &clients, NULL) == ERR_OK && clients.has_silent;

	clients_done(&clients);
	if (has_silent && my_of(ctx)->f->is_mariadb)
		TRY(my_query_number(ctx, sql, &patience_s, e));
	if (!has_silent || patience_s > CLIENTS_SILENT_S)
		return ERR_OK;
	return end_lost(ctx, true, e);
}

int my_lost_clients_end(struct driver_ctx *ctx, struct err *e)
{
	static int64_t due_ms; /* a process maintains one server */

	if (clock_now_ms() < due_ms)
		return ERR_OK;
	due_ms = clock_now_ms() + LOST_CLIENTS_EVERY_MS;
	TRY(end_waiting(ctx, e));
	return end_idle(ctx, e);
}

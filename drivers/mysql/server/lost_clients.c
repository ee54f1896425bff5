#include "drivers/mysql/server/lost_clients.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "drivers/host/clients.h"
#include "drivers/mysql/server/connect.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HOST_SIZE 300

/* Only sessions that are not committing: killing one that waits for a replica would make its commit visible. A session that is
 * blocked in sending ends by net_write_timeout. A long host name may have lost the end of its port. */
#define SESSIONS "SELECT id, host FROM information_schema.processlist WHERE host LIKE '%:%' AND LENGTH(host) < 64 AND "
#define IDLE     SESSIONS "command = 'Sleep'"
#define WAITING  SESSIONS "id IN (SELECT trx_mysql_thread_id FROM information_schema.innodb_trx WHERE trx_state = 'LOCK WAIT')"

#define LOCK_WAITS "SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'"
#define PROXIES    "SHOW GLOBAL VARIABLES LIKE 'proxy_protocol_networks'"

/* host: "ADDRESS:PORT", as in the process list. */
static enum client_state state_of(const struct clients *clients, const char *host)
{
	const char *colon = strrchr(host, ':');
	char address[HOST_SIZE];

	snprintf(address, sizeof address, "%.*s", (int)(colon - host), host);
	return clients_state(clients, address, (unsigned)strtoul(colon + 1, NULL, 10));
}

/* The kernel's list can skip a connection while others open and close. */
static bool is_still_closed(const struct driver_ctx *ctx, const char *host)
{
	struct clients clients;
	bool is_closed =
	        clients_read((uint16_t)ctx->inst->port, &clients, NULL) == ERR_OK && state_of(&clients, host) == CLIENT_CLOSED;

	clients_done(&clients);
	return is_closed;
}

/* The sessions are listed before the connections, so a new one is not taken for closed. */
static int end_lost(struct driver_ctx *ctx, const char *sessions, bool ends_closed, struct err *e)
{
	struct clients clients = {0};
	MYSQL_RES *r = NULL;
	MYSQL_ROW row;
	int rc = my_query(ctx, sessions, MY_QUERY_MS, &r, e);
	bool is_known = rc == ERR_OK && clients_read((uint16_t)ctx->inst->port, &clients, NULL) == ERR_OK;

	while (is_known && rc == ERR_OK && (row = mysql_fetch_row(r)) != NULL) {
		enum client_state state = state_of(&clients, row[1]);
		char sql[48];

		if (state == CLIENT_CONNECTED)
			continue;
		if (state == CLIENT_CLOSED && (!ends_closed || !is_still_closed(ctx, row[1])))
			continue;
		log_info(ctx->obj, "client %s is gone -> terminating its session", row[1]);
		snprintf(sql, sizeof sql, "KILL CONNECTION %s", row[0]);
		rc = my_query(ctx, sql, MY_QUERY_MS, NULL, e);
		if (rc == ERR_SQL) /* it has ended meanwhile */
			rc = ERR_OK;
	}
	mysql_free_result(r);
	clients_done(&clients);
	return rc;
}

/* Whether a SHOW statement returns a value other than "" and 0. */
static int is_set(struct driver_ctx *ctx, const char *sql, bool *ret, struct err *e)
{
	MYSQL_RES *r = NULL;
	MYSQL_ROW row;
	int rc = my_query(ctx, sql, MY_QUERY_MS, &r, e);

	if (rc != ERR_OK)
		return rc;
	row = mysql_fetch_row(r);
	*ret = row != NULL && row[1] != NULL && row[1][0] != '\0' && strcmp(row[1], "0") != 0;
	mysql_free_result(r);
	return ERR_OK;
}

/* Behind a proxy that sends the PROXY header, the process list has addresses that no connection has. */
static int end_waiting(struct driver_ctx *ctx, struct err *e)
{
	bool has_waits = false, has_proxies = false;
	int rc = is_set(ctx, LOCK_WAITS, &has_waits, e);

	if (rc != ERR_OK || !has_waits)
		return rc;
	rc = is_set(ctx, PROXIES, &has_proxies, e);
	if (rc != ERR_OK || has_proxies)
		return rc;
	return end_lost(ctx, WAITING, true, e);
}

/* 0 stands for the system's default. */
static int end_idle(struct driver_ctx *ctx, struct err *e)
{
	static const char sql[] = "SELECT COALESCE(NULLIF(@@tcp_keepalive_time, 0) + "
	                          "NULLIF(@@tcp_keepalive_interval * @@tcp_keepalive_probes, 0), 7200)";
	long long patience_s = 0;
	struct clients clients;
	bool has_silent = clients_read((uint16_t)ctx->inst->port, &clients, NULL) == ERR_OK && clients.has_silent;
	int rc = ERR_OK;

	clients_done(&clients);
	if (has_silent && my_of(ctx)->f->is_mariadb)
		rc = my_query_number(ctx, sql, &patience_s, e);
	if (rc != ERR_OK || !has_silent || patience_s > CLIENTS_SILENT_S)
		return rc;
	return end_lost(ctx, IDLE, false, e);
}

int my_lost_clients_end(struct driver_ctx *ctx, struct err *e)
{
	static int64_t due_ms; /* a process maintains one server */
	int rc;

	if (clock_now_ms() < due_ms)
		return ERR_OK;
	due_ms = clock_now_ms() + LOST_CLIENTS_EVERY_MS;
	rc = end_waiting(ctx, e);
	return rc == ERR_OK ? end_idle(ctx, e) : rc;
}

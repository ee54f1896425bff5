/* Ends the primary's side of a synchronous replica's connection that no longer gets its packets acknowledged.
 *
 * The replica gives up after two seconds and connects again. MariaDB then waits for an event on the old socket, which TCP's
 * back-off delays by up to the length of the outage. Meanwhile commits, new sessions and KILL itself hang. So the old
 * connection must be gone before the replica returns, and before the server is suspended. */
#include "core/base/log.h"
#include "core/base/try.h"
#include "core/os/tcp_counter.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"

#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DEAD_TIMEOUTS 2 /* in a row: about 0.6 s on a LAN */

/* This counter is much cheaper to read than the list of sockets. */
static bool has_host_retransmitted(void)
{
	static uint64_t seen;
	uint64_t before = seen;

	seen = tcp_counter_read(TCP_COUNTER_RETRANSMITTED);
	return seen != before;
}

/* Appends ":PORT," for the remote end of each dead connection to the server. */
static void list_dead_ports(const char *table, unsigned server_port, struct buf *out)
{
	AUTO(fclose_local) FILE *f = fopen(table, "re");
	char line[256], local[8], remote[8], state[8], timeouts[16];

	if (f == NULL)
		return;
	while (fgets(line, sizeof line, f) != NULL) {
		if (sscanf(line, "%*s %*[^:]:%7s %*[^:]:%7s %7s %*s %*s %15s", local, remote, state, timeouts) != 4)
			continue;
		if (strtoul(local, NULL, 16) == server_port && strtoul(state, NULL, 16) == TCP_ESTABLISHED &&
		    strtoul(timeouts, NULL, 16) >= DEAD_TIMEOUTS)
			buf_printf(out, ":%lu,", strtoul(remote, NULL, 16));
	}
}

static void kill_dumps(struct driver_ctx *ctx, const char *dead_ports, int limit_ms)
{
	static const char list[] = "SELECT CONCAT('KILL ', id), CONCAT(':', SUBSTRING_INDEX(host, ':', -1), ','), host "
	                           "FROM information_schema.processlist "
	                           "WHERE command LIKE 'Binlog Dump%' AND user LIKE 'mha\\_sync\\_%'";
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;

	if (my_query(ctx, list, limit_ms, &r, NULL) != ERR_OK)
		return;
	while ((row = mysql_fetch_row(r)) != NULL)
		if (row[1] != NULL && strstr(dead_ports, row[1]) != NULL &&
		    my_query(ctx, row[0], limit_ms, NULL, NULL) == ERR_OK)
			log_info(ctx->obj, "the replica at %s acknowledges no packets -> closing its connection", row[2]);
}

void my_end_dead_dumps(struct driver_ctx *ctx, int limit_ms)
{
	AUTO(buf_done) struct buf ports = {};

	if (!has_host_retransmitted())
		return;
	list_dead_ports("/proc/self/net/tcp", ctx->inst->port, &ports);
	list_dead_ports("/proc/self/net/tcp6", ctx->inst->port, &ports);
	if (ports.len > 0)
		kill_dumps(ctx, ports.data, limit_ms);
}

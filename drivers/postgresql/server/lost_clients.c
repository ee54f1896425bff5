#include "drivers/postgresql/server/lost_clients.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/host/clients.h"
#include "drivers/pgbase/server/connect.h"

#include <stdlib.h>

#define QUERY_MS 2000

/* Terminating a commit that waits for a replica would make it visible. */
#define SESSIONS "FROM pg_stat_activity WHERE backend_type = 'client backend' AND wait_event IS DISTINCT FROM 'SyncRep'"

/* A Unix socket's session shows 0 as the value of these. 0 itself stands for the system's default. */
#define SETTING(name)   "(SELECT reset_val::bigint FROM pg_settings WHERE name = 'tcp_" name "')"
#define KEEPALIVE(name) "nullif(" SETTING("keepalives_" name) ", 0)"
#define PATIENCE_S      KEEPALIVE("idle") " + " KEEPALIVE("interval") " * " KEEPALIVE("count")

static int end_session(struct driver_ctx *ctx, const char *pid, const char *host, const char *port, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};

	log_info(ctx->obj, "client %s port %s has not answered for %d s -> terminating its session", host, port,
	         CLIENTS_SILENT_S);
	buf_printf(&sql, "SELECT pg_terminate_backend(pid) " SESSIONS " AND pid = %s AND client_port = %s", pid, port);
	return pg_query(ctx, sql.data, QUERY_MS, NULL, e);
}

static int end_silent(struct driver_ctx *ctx, const struct clients *clients, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};
	AUTO(PQclear_local) PGresult *r = nullptr;

	buf_printf(&sql, "SELECT pid, host(client_addr), client_port " SESSIONS " AND client_port > 0 AND %s = 0 AND %s <= %d",
	           SETTING("user_timeout"), PATIENCE_S, CLIENTS_SILENT_S);
	TRY(pg_query(ctx, sql.data, QUERY_MS, &r, e));
	for (int i = 0; i < PQntuples(r); i++) {
		const char *host = PQgetvalue(r, i, 1), *port = PQgetvalue(r, i, 2);

		if (clients_state(clients, host, (unsigned)strtoul(port, NULL, 10)) == CLIENT_SILENT)
			TRY(end_session(ctx, PQgetvalue(r, i, 0), host, port, e));
	}
	return ERR_OK;
}

int pg_lost_clients_end(struct driver_ctx *ctx, struct err *e)
{
	static int64_t due_ms; /* a process maintains one server */
	AUTO(clients_done) struct clients clients = {};

	if (clock_now_ms() < due_ms)
		return ERR_OK;
	due_ms = clock_now_ms() + LOST_CLIENTS_EVERY_MS;
	/* A kernel that cannot list its sockets still ends these sessions in its own time. */
	if (clients_read((uint16_t)ctx->inst->port, &clients, NULL) == ERR_OK && clients.has_silent)
		return end_silent(ctx, &clients, e);
	return ERR_OK;
}

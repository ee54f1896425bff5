#include "drivers/mysql/server/peer.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/mysql/server/connect.h"

#include <assert.h>

static void close_peer(struct peer *p)
{
	mysql_close(p->conn);
	p->conn = NULL;
}

/* The entry for this server, else an unused one, else NULL. */
static struct peer *find_peer(struct my *my, const char *host, unsigned port)
{
	struct peer *unused = NULL;

	for (struct peer *p = my->peers; p < my->peers + PEER_COUNT; p++) {
		if (p->conn == NULL)
			unused = p;
		else if (p->port == port && strcmp(p->host, host) == 0)
			return p;
	}
	return unused;
}

int peer_acquire(struct driver_ctx *ctx, const char *host, unsigned port, int limit_ms, MYSQL **ret, struct err *e)
{
	struct call_address to = {.host = host, .port = port, .user = ctx->inst->replication_user};
	struct peer *p = my_of(ctx)->is_keeper || my_of(ctx)->is_halting ? find_peer(my_of(ctx), host, port) : NULL;

	if (p == NULL)
		return my_open_peer(ctx, &to, limit_ms, ret, e);
	if (p->conn != NULL && my_is_closed(p->conn))
		close_peer(p);
	if (p->conn == NULL)
		TRY(my_open_peer(ctx, &to, limit_ms, &p->conn, e));
	STR_COPY(p->host, host);
	p->port = port;
	p->used_ms = clock_now_ms();
	*ret = p->conn;
	return ERR_OK;
}

void peer_release(struct driver_ctx *ctx, MYSQL *conn, int rc)
{
	struct my *my = my_of(ctx);

	assert(conn != NULL);
	for (struct peer *p = my->peers; p < my->peers + PEER_COUNT; p++) {
		if (p->conn != conn)
			continue;
		if (rc != ERR_OK)
			close_peer(p);
		return;
	}
	mysql_close(conn);
}

void peer_close_idle(struct driver_ctx *ctx, int idle_ms)
{
	struct my *my = my_of(ctx);

	for (struct peer *p = my->peers; p < my->peers + PEER_COUNT; p++)
		if (p->conn != NULL && clock_now_ms() - p->used_ms >= idle_ms)
			close_peer(p);
}

#include "drivers/postgresql/replication/upstream_session.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#define LOGIN_LIMIT_MS 1000
#define LIFETIME_MS    60000 /* then a new login shows that logins still work */

/* The last resort on a full server. It occupies one of the few WAL senders. */
static bool is_replication_session(PGconn *conn)
{
	PQconninfoOption *options = PQconninfo(conn);
	bool is_found = false;

	for (const PQconninfoOption *o = options; o != NULL && o->keyword != NULL; o++)
		is_found |= strcmp(o->keyword, "replication") == 0 && o->val != NULL;
	PQconninfoFree(options);
	return is_found;
}

/* A statement that has timed out leaves the session active. A server that closes it sends the reason first. */
static bool is_reusable(const struct pg *pg, const struct pg_role *role)
{
	struct pollfd p = {PQsocket(pg->upstream), POLLIN, 0};

	if (role->upstream[0] == '\0' || clock_now_ms() >= pg->upstream_until_ms)
		return false;
	if (PQtransactionStatus(pg->upstream) != PQTRANS_IDLE || poll(&p, 1, 0) != 0)
		return false;
	return strcmp(PQhost(pg->upstream), role->host) == 0 && strtoul(PQport(pg->upstream), NULL, 10) == role->port;
}

void pg_upstream_release(struct driver_ctx *ctx, const struct pg_role *role)
{
	struct pg *pg = pg_of(ctx);

	if (is_reusable(pg, role))
		return;
	PQfinish(pg->upstream);
	pg->upstream = NULL;
}

int pg_upstream_session(struct driver_ctx *ctx, const struct pg_role *role, PGconn **ret, struct err *e)
{
	struct pg *pg = pg_of(ctx);

	pg_upstream_release(ctx, role);
	if (pg->upstream == NULL) {
		struct dbd_msg peer = {0};

		pg_role_get_upstream(role, &peer);
		TRY(pg_connect_peer(ctx, &peer, LOGIN_LIMIT_MS, &pg->upstream, e));
		pg->upstream_until_ms = is_replication_session(pg->upstream) ? 0 : clock_now_ms() + LIFETIME_MS;
	}
	*ret = pg->upstream;
	return ERR_OK;
}

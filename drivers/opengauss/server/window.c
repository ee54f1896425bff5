#include "drivers/opengauss/server/window.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/common/auth.h"
#include "drivers/opengauss/server/hba.h"
#include "drivers/opengauss/server/server.h"
#include "drivers/opengauss/server/session.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define OWN_MS        1000 /* for each step: a failover waits */
#define PEER_MS       5000
#define FILE_POLL_MS  10
#define LOGIN_POLL_MS 50

static unsigned depth;

/* host: NULL for a pause alone. Returns once the other users are held back. False: there is no mailbox. */
static bool request(const struct driver_ctx *ctx, const char *host, int limit_ms)
{
	int64_t until_ms = clock_now_ms() + limit_ms;
	AUTO(buf_done) struct buf text = {}, answer = {};

	buf_printf(&text, "%lld", (long long)clock_now_ns());
	if (host != nullptr)
		buf_printf(&text, " %s", host);
	bool is_posted = auth_post(ctx, AUTH_LOGIN_FILE, text.data);
	while (is_posted && clock_now_ms() < until_ms) {
		auth_read_shared(ctx, AUTH_PAUSED_FILE, &answer);
		if (strcmp(answer.data, text.data) == 0)
			break;
		usleep(FILE_POLL_MS * 1000);
	}
	return is_posted;
}

/* A server reloads its rules a moment after it was told to, so only a login shows whether it has. */
static void await_trust(struct driver_ctx *ctx, const struct dbd_msg *server, bool is_wanted, int limit_ms)
{
	int64_t until_ms = clock_now_ms() + limit_ms;

	while (clock_now_ms() < until_ms) {
		struct err why = ERR_INIT;
		PGconn *conn = nullptr;
		bool is_trusted = og_log_in(ctx, server, &conn, &why) == ERR_OK;

		PQfinish(conn);
		if (is_trusted == is_wanted)
			return;
		usleep(LOGIN_POLL_MS * 1000);
	}
}

void og_window_reset(const struct driver_ctx *ctx)
{
	(void)auth_post(ctx, AUTH_LOGIN_FILE, "");
}

void og_window_open(struct driver_ctx *ctx, const struct dbd_msg *order)
{
	if (depth++ == 0 && request(ctx, order->peer_host, PEER_MS))
		await_trust(ctx, order, true, PEER_MS);
}

void og_window_close(struct driver_ctx *ctx, const struct dbd_msg *order)
{
	assert(depth > 0);
	if (--depth > 0)
		return;
	if (request(ctx, nullptr, OWN_MS))
		await_trust(ctx, order, false, PEER_MS);
	og_window_reset(ctx);
}

static int trust_own_address(struct driver_ctx *ctx, bool is_trusted, int limit_ms, struct err *e)
{
	struct dbd_msg own = {.peer_port = ctx->inst->port};

	STR_COPY(own.peer_host, ctx->cfg->address);
	TRY(og_hba_write_trusting(ctx, is_trusted, nullptr, e));
	TRY(og_reload(ctx, e));
	await_trust(ctx, &own, is_trusted, limit_ms);
	return ERR_OK;
}

/* gs_ctl asks the server for its role, at this node's address. */
static int run_trusted(struct driver_ctx *ctx, const char *const *args, struct err *e)
{
	TRY(trust_own_address(ctx, true, OWN_MS, e));
	return og_ctl(ctx, args, OG_COMMAND_MS, nullptr, e);
}
int og_ctl_in_window(struct driver_ctx *ctx, const char *const *args, struct err *e)
{
	struct err why = ERR_INIT;
	bool is_paused = request(ctx, nullptr, OWN_MS);
	int rc = run_trusted(ctx, args, e);

	/* The guard has the rules written again after a change of role. */
	if (trust_own_address(ctx, false, is_paused ? OWN_MS : 0, &why) != ERR_OK)
		log_warn(ctx->obj, "could not end the trust in this node's address: %s", why.text);
	og_window_reset(ctx);
	return rc;
}

#include "drivers/common/auth.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "drivers/host/file.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define CERTIFICATE     "server.pem"
#define SHARED_SIZE     (DRIVER_PATH_SIZE + 64)
#define CERTIFICATE_MAX (256 * 1024)
#define MODE_MAX        32
#define WAIT_MS         8000
#define POLL_MS         10

static char *shared_path(const struct driver_ctx *ctx, const char *name, char *buf)
{
	snprintf(buf, SHARED_SIZE, "%s/config/%s/%s", ctx->cfg->state_dir, ctx->inst->group, name);
	return buf;
}

/* A file that exists but cannot be understood must not open the server to more peers. */
enum replication_auth auth_mode(const struct driver_ctx *ctx)
{
	enum replication_auth mode = AUTH_UNKNOWN;
	char path[SHARED_SIZE];
	struct buf text = {0};
	int rc = file_read_tail(shared_path(ctx, REPLICATION_AUTH_FILE, path), MODE_MAX, &text, NULL);

	if (text.data != NULL)
		mode = replication_auth_parse(text.data);
	buf_done(&text);
	return mode == AUTH_UNKNOWN && rc == ERR_OK ? AUTH_REQUIRED : mode;
}

int auth_copy_certificate(const struct driver_ctx *ctx, const char *name, bool *ret_changed, struct err *e)
{
	char from[SHARED_SIZE], to[DRIVER_PATH_SIZE];
	struct buf pem = {0};
	int rc = file_read_tail(shared_path(ctx, CERTIFICATE, from), CERTIFICATE_MAX, &pem, e);

	if (rc == ERR_NOTFOUND || (rc == ERR_OK && pem.len == 0))
		rc = err_set(e, ERR_NOTFOUND, "this node has no certificate for its database servers yet");
	if (rc == ERR_OK)
		rc = file_update(driver_path(ctx, name, to), pem.data, ret_changed, e);
	buf_done(&pem);
	return rc;
}

static bool has_arrived(const struct driver_ctx *ctx)
{
	char path[SHARED_SIZE];
	enum replication_auth mode = auth_mode(ctx);

	return mode == AUTH_OFF || (mode != AUTH_UNKNOWN && file_exists(shared_path(ctx, CERTIFICATE, path)));
}

void auth_wait(const struct driver_ctx *ctx)
{
	int64_t until_ms = clock_now_ms() + WAIT_MS;
	char path[DRIVER_PATH_SIZE];

	/* An instance that has run before has had its chance to learn both. */
	if (!replication_auth_is_possible(ctx->cfg, ctx->inst->engine) || !file_exists(driver_path(ctx, "unused", path)))
		return;
	while (!has_arrived(ctx) && clock_now_ms() < until_ms)
		usleep(POLL_MS * 1000);
}

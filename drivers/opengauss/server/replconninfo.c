#include "drivers/opengauss/server/replconninfo.h"

#include "core/base/try.h"
#include "drivers/opengauss/server/server.h"
#include "drivers/pgbase/server/certificate.h"
#include "drivers/pgbase/server/server.h"

#include <stdio.h>
#include <string.h>

struct entries {
	unsigned count;
	char text[OG_PEERS_MAX][OG_VALUE_SIZE];
};

static bool has(const struct entries *l, const char *text)
{
	for (unsigned i = 0; i < l->count; i++)
		if (strcmp(l->text[i], text) == 0)
			return true;
	return false;
}

static void add_text(struct entries *l, const char *text)
{
	if (l->count < OG_PEERS_MAX && !has(l, text))
		str_copy(l->text[l->count++], OG_VALUE_SIZE, text);
}

static void add_server(const struct driver_ctx *ctx, struct entries *l, const char *host, uint16_t port, const char *options)
{
	char text[OG_VALUE_SIZE];

	snprintf(text, sizeof text, "localhost=%s localport=%u localservice=%u remotehost=%s remoteport=%u remoteservice=%u%s",
	         ctx->cfg->address, OG_HA_PORT(ctx->inst->port), ctx->inst->port, host, OG_HA_PORT(port), port, options);
	add_text(l, text);
}

static const char *name_of(unsigned index, char ret[32])
{
	snprintf(ret, 32, "replconninfo%u", index + 1);
	return ret;
}

unsigned og_replconninfo_peers(const struct driver_ctx *ctx)
{
	unsigned count = 0;

	for (unsigned i = 0; i < ctx->peers.count; i++)
		count += strcmp(ctx->peers.address[i], ctx->cfg->address) != 0;
	return count;
}

void og_replconninfo_set(const struct driver_ctx *ctx, struct og_conf *c, const struct pg_role *role, bool is_primary)
{
	struct entries wanted = {0}, result = {0};
	char name[32], old[OG_VALUE_SIZE];

	if (!is_primary && role->host[0] != '\0')
		add_server(ctx, &wanted, role->host, role->port, pg_auth(ctx) == AUTH_REQUIRED ? " sslmode=require" : "");
	for (unsigned i = 0; is_primary && i < ctx->peers.count; i++)
		if (strcmp(ctx->peers.address[i], ctx->cfg->address) != 0)
			add_server(ctx, &wanted, ctx->peers.address[i], ctx->inst->port, "");
	/* A primary keeps WAL for each entry that is not connected, unless it is that of a cascaded replica. */
	if (wanted.count == 0)
		add_server(ctx, &wanted, ctx->cfg->address, ctx->inst->port, is_primary ? " iscascade=true" : "");
	for (unsigned i = 0; i < OG_PEERS_MAX; i++)
		if (og_conf_get(c, name_of(i, name), old) && has(&wanted, old))
			add_text(&result, old);
	for (unsigned i = 0; i < wanted.count; i++)
		add_text(&result, wanted.text[i]);
	for (unsigned i = 0; i < OG_PEERS_MAX; i++)
		og_conf_set_text(c, name_of(i, name), result.text[i]);
}

/* The role is read under the file's lock, because a change of peers runs beside the verbs. */
static int edit(struct driver_ctx *ctx, struct og_conf *c, const void *, struct err *e)
{
	struct pg_role role;

	TRY(pg_role_read(ctx, &role, e));
	og_replconninfo_set(ctx, c, &role, role.host[0] == '\0' && !pg_data_has(ctx, OG_FENCED));
	return ERR_OK;
}

int og_replconninfo_reload(struct driver_ctx *ctx, struct err *e)
{
	TRY(og_conf_update(ctx, edit, NULL, NULL, e));
	return og_reload(ctx, e);
}

#include "drivers/opengauss/server/tls.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/opengauss/server/hba.h"
#include "drivers/opengauss/server/replconninfo.h"
#include "drivers/opengauss/server/window.h"
#include "drivers/pgbase/server/certificate.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/server.h"

#include <string.h>

#define STARTED "tls.started" /* in the state directory: the last start was with TLS */

static bool has_file(const struct driver_ctx *ctx, const char *name)
{
	char path[DRIVER_PATH_SIZE];

	return file_exists(driver_path(ctx, name, path));
}

/* As arguments, the settings stay out of postgresql.conf, which is copied to other nodes and outlives `mhad unmanage`. */
int og_tls_prepare(const struct driver_ctx *ctx, struct buf *args, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf conf = pg_conf_read_all(ctx), values = {};

	TRY(pg_tls_conf_write(ctx, &conf, e));
	pg_conf_add_file(&values, driver_path(ctx, PG_TLS_CONF, path));
	for (const char *name = NULL; (name = pg_conf_next(&values, name)) != NULL;)
		if (!str_is_one_of(name, "ssl_ca_file|ssl_crl_file")) /* peers present no certificate */
			buf_printf(args, "-c%c%s=%s%c", '\0', name, pg_conf_get(&values, name), '\0');
	if (args->len > 0)
		return file_update(driver_path(ctx, STARTED, path), "", NULL, e);
	if (pg_auth(ctx) == AUTH_REQUIRED)
		return err_set(e, ERR_UNREACHABLE, REPLICATION_AUTH_POLICY " is waiting for this node's certificate");
	return file_remove(driver_path(ctx, STARTED, path), e);
}

bool og_tls_is_required(const struct driver_ctx *ctx)
{
	return pg_auth(ctx) == AUTH_REQUIRED && has_file(ctx, STARTED);
}

/* The SQL port takes replication connections too. A directory without data has nothing to protect. */
static bool has_secret(const struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf conf = {};

	pg_conf_add_file(&conf, pg_data_path(ctx, "postgresql.conf", path));
	return conf.len == 0 || (pg_conf_is(&conf, "repl_auth_mode", "uuid") && pg_conf_get(&conf, "repl_uuid") != nullptr &&
	                         !pg_conf_is(&conf, "repl_uuid", ""));
}

int og_tls_check_auth(struct driver_ctx *ctx, enum replication_auth next, struct err *e)
{
	if (next == AUTH_REQUIRED && !has_file(ctx, STARTED))
		return err_set(e, ERR_REFUSED, "the server needs a restart: run `group restart %s`", ctx->inst->group);
	AUTO(buf_done) struct buf conf = pg_conf_read_all(ctx);
	return pg_certificate_check_auth(ctx, &conf, e);
}

static int update_rules(struct driver_ctx *ctx, struct err *e)
{
	bool is_changed = false;

	if (ctx->server_pid != 0)
		TRY(og_hba_write(ctx, &is_changed, e));
	if (is_changed)
		TRY(og_replconninfo_reload(ctx, e));
	return ERR_OK;
}

int og_tls_configure(struct driver_ctx *ctx, struct dbd_report *ret, struct err *e)
{
	enum replication_auth mode = auth_mode(ctx);
	int rc = update_rules(ctx, e);

	og_window_reset(ctx); /* no verb runs, so any request is left over */
	TRY(rc);
	ret->is_address_trusted = mode != AUTH_REQUIRED || !has_secret(ctx);
	if (ctx->server_pid != 0 && mode >= AUTH_PREFERRED && !has_file(ctx, STARTED)) {
		ret->is_restart_pending = 1;
		STR_COPY(ret->config_text, REPLICATION_AUTH_POLICY);
		return ERR_OK;
	}
	ret->auth = (uint8_t)mode;
	return ERR_OK;
}

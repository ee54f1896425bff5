/* Applies the group's configuration document and replication_auth to the server. */
#include "core/base/try.h"
#include "drivers/common/persisted.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/certificate.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/replication/replication.h"
#include "drivers/postgresql/server/group_conf.h"
#include "drivers/postgresql/server/hba.h"
#include "drivers/postgresql/server/limits.h"
#include "drivers/postgresql/server/settings.h"
#include "drivers/postgresql/verbs/verbs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define QUERY_LIMIT_MS 2000
#define RELOAD_LIMIT   1000 /* polls */

static int reload(struct driver_ctx *ctx, const char *mark, struct err *e)
{
	char now[64] = "";

	TRY(pg_query(ctx, "SELECT pg_reload_conf()", QUERY_LIMIT_MS, NULL, e));
	for (int i = 0; i < RELOAD_LIMIT; i++) {
		TRY(pg_query_text(ctx, "SELECT current_setting('mha.config', true)", now, sizeof now, e));
		if (strcmp(now, mark) == 0)
			return ERR_OK;
		usleep(PG_POLL_MS * 1000);
	}
	return err_set(e, ERR_TIMEOUT, "the server has not applied the group configuration: see %s/" PG_LOG " for the reason",
	               ctx->state_dir);
}

/* The server's flag stays set when a setting is removed before its restart, and knows nothing of the limits. */
static int report_pending(struct driver_ctx *ctx, bool is_standby, struct dbd_report *ret, struct err *e)
{
	char sql[640], names[sizeof ret->config_text] = "";
	AUTO(buf_done) struct buf pending = {}, kept = {};

	buf_puts(&pending, "");
	buf_puts(&kept, "");
	TRY(pg_limits_report(ctx, is_standby, &pending, &kept, ret, e));
	snprintf(sql, sizeof sql,
	         "SELECT coalesce(string_agg(name, ', ' ORDER BY name), '') FROM pg_settings "
	         "WHERE name = ANY (string_to_array('%s', ',')) OR name <> ALL (string_to_array('%s', ',')) "
	         "AND pending_restart AND (source <> 'default' OR name IN (SELECT lower(name) FROM pg_file_settings))",
	         pending.data, kept.data);
	TRY(pg_query_text(ctx, sql, names, sizeof names, e));
	ret->is_restart_pending = names[0] != '\0';
	if (ret->is_restart_pending)
		STR_COPY(ret->config_text, names);
	return ERR_OK;
}

/* Everything that depends on the document or on replication_auth. */
static int apply(struct driver_ctx *ctx, const char *mark, struct err *e)
{
	AUTO(buf_done) struct buf conf = pg_conf_read_all(ctx);
	struct pg_role role;

	TRY(pg_tls_conf_write(ctx, &conf, e));
	TRY(pg_hba_write(ctx, NULL, e));
	TRY(pg_role_read(ctx, &role, e));
	TRY(pg_role_write(ctx, &role, NULL, e));
	return reload(ctx, mark, e);
}

/* How a replica verifies its upstream changes without a new document. */
static int keep_conninfo(struct driver_ctx *ctx, struct err *e)
{
	bool has_changed = false;
	struct pg_role role;

	TRY(pg_role_read(ctx, &role, e));
	if (role.upstream[0] == '\0')
		return ERR_OK;
	int rc = pg_role_write(ctx, &role, &has_changed, e);
	if (has_changed)
		pg_of(ctx)->applied[0] = '\0';
	return rc;
}

static int configure_running(struct driver_ctx *ctx, struct dbd_report *ret, struct err *e)
{
	char mark[64], now[64] = "";
	bool is_standby, is_edited = pg_hba_is_modified(ctx);
	int rc = ERR_OK;

	if (is_edited) /* the reload is due even if this call fails */
		pg_of(ctx)->applied[0] = '\0';
	TRY(pg_is_standby(ctx, &is_standby, e));
	TRY(group_conf_write(ctx, !is_standby, mark, e));
	TRY(persisted_sync(ctx, !is_standby, e)); /* afterwards, so that the reported version is never ahead of the file */
	TRY(pg_query_text(ctx, "SELECT current_setting('mha.config', true)", now, sizeof now, e));
	if (is_standby)
		TRY(keep_conninfo(ctx, e));
	/* A reload for another reason can pick up the mark before the other files are written, so the mode is remembered too.
	 */
	if (strcmp(now, mark) != 0 || strcmp(pg_of(ctx)->applied, mark) != 0)
		rc = apply(ctx, mark, e);
	if (is_edited && !pg_hba_is_modified(ctx))
		driver_note(ctx, ERR_REFUSED,
		            "restored " PG_HBA ", which was changed by hand: put rules under hba in node.yaml or in "
		            "the group configuration");
	TRY(rc);
	str_copy(pg_of(ctx)->applied, sizeof pg_of(ctx)->applied, mark);
	TRY(report_pending(ctx, is_standby, ret, e));
	ret->config_version = strtoull(mark, NULL, 10);
	return pg_logical_keep(ctx, is_standby, ret, e);
}

static bool can_authenticate(const struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf conf = pg_conf_read_all(ctx);

	return file_exists(driver_path(ctx, PG_CERT, path)) && pg_tls_check(ctx, &conf, NULL) == ERR_OK;
}

int pg_configure(struct driver_ctx *ctx, struct dbd_report *ret, struct err *e)
{
	enum replication_auth mode = auth_mode(ctx);
	char mark[64];
	int rc = pg_certificate_take(ctx, e);
	bool is_ready = mode <= AUTH_OFF || can_authenticate(ctx);

	ret->config_version = 0;
	ret->is_restart_pending = ret->is_lowering = 0;
	ret->limits_id = 0;
	ret->config_text[0] = '\0';
	ret->auth = is_ready ? (uint8_t)mode : AUTH_UNKNOWN;
	/* A node that is about to learn the mode gives no reason for a warning. */
	ret->is_address_trusted = mode != AUTH_UNKNOWN && pg_auth(ctx) != AUTH_REQUIRED;
	TRY(rc);
	if (ctx->server_pid != 0)
		return configure_running(ctx, ret, e);
	/* Every start of ours is a standby's, and writes all files anew. */
	TRY(group_conf_write(ctx, false, mark, e));
	ret->config_version = strtoull(mark, NULL, 10);
	return ERR_OK;
}

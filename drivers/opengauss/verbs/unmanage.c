#include "core/base/try.h"
#include "drivers/common/standalone.h"
#include "drivers/host/file.h"
#include "drivers/opengauss/replication/slots.h"
#include "drivers/opengauss/server/conf_file.h"
#include "drivers/opengauss/server/hba.h"
#include "drivers/opengauss/verbs/verbs.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/server.h"

#include <stdcountof.h>
#include <stdio.h>

/* The access rules may admit only clients with TLS, whose settings were arguments of the server. */
static int keep_tls(const struct driver_ctx *ctx, struct og_conf *c, struct err *e)
{
	char path[DRIVER_PATH_SIZE], copy[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf managed = {};

	pg_conf_add_file(&managed, driver_path(ctx, PG_TLS_CONF, path));
	if (pg_conf_is(&managed, "ssl", "on"))
		og_conf_set(c, "ssl", "on");
	if (pg_conf_is(&managed, "ssl_cert_file", driver_path(ctx, PG_CERT, path))) {
		TRY(standalone_keep_certificate(ctx, path, copy, e));
		og_conf_set_text(c, "ssl_cert_file", copy);
		og_conf_set_text(c, "ssl_key_file", copy);
	}
	return ERR_OK;
}

static int edit(struct driver_ctx *ctx, struct og_conf *c, const void *, struct err *e)
{
	static const char *const names[] = {"unix_socket_directory", "application_name", "restart_after_crash"};
	char name[32];

	for (unsigned i = 1; i <= OG_PEERS_MAX; i++) {
		snprintf(name, sizeof name, "replconninfo%u", i);
		og_conf_remove(c, name);
	}
	for (size_t i = 0; i < countof(names); i++) {
		og_conf_remove(c, names[i]);
		for (unsigned k = 0; k < ctx->inst->settings_count; k++)
			if (pg_conf_line_sets(ctx->inst->settings[k], names[i]))
				buf_printf(&c->text, "%s\n", ctx->inst->settings[k]);
	}
	og_conf_set_text(c, "synchronous_standby_names", "");
	return keep_tls(ctx, c, e);
}

/* The user's settings are in postgresql.conf already. */
int og_unmanage(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	TRY(pg_check_whole(ctx, e));
	TRY(og_slots_remove(ctx, e));
	TRY(og_conf_update(ctx, edit, NULL, NULL, e));
	TRY(og_hba_release(ctx, e));
	TRY(file_remove(pg_data_path(ctx, OG_LOCK, path), e));
	return standalone_remove_markers(ctx, e);
}

int og_revert(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	return file_remove(pg_data_path(ctx, OG_LOCK, path), e);
}

#include "core/base/try.h"
#include "drivers/common/persisted.h"
#include "drivers/common/standalone.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/replication/login.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/server/group_conf.h"
#include "drivers/postgresql/server/hba.h"
#include "drivers/postgresql/verbs/verbs.h"

#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#define SINGLE_LIMIT_MS (12 * 60 * 60000) /* crash recovery may come first */

/* The user's values of these had no effect in the group. They could now point to other files or make commits wait. */
static const char *const dropped_prefixes[] = {
        "mha.",     "config_file",     "data_directory",       "hba_file", "external_pid_file", "synchronous_standby_names",
        "primary_", "recovery_target", "promote_trigger_file",
};

/* These keep the value that they had in the group, because clients and the user's replication slots depend on it. */
static const char *const carried[] = {
        "listen_addresses", "port", "ssl", "wal_level", "max_wal_senders", "max_replication_slots", "max_prepared_transactions",
};

static int drop_objects(struct driver_ctx *ctx, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};

	pg_login_add_removal(ctx, &sql);
	buf_puts(&sql, "SET exit_on_error = on;\nSELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE "
	               "slot_type = 'physical' AND slot_name ^@ 'mha_';\n");
	return pg_single_run(ctx, sql.data, SINGLE_LIMIT_MS, e);
}

static int carry_over(const struct driver_ctx *ctx, struct buf *conf, struct err *e)
{
	char path[DRIVER_PATH_SIZE], copy[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf managed = {};

	pg_conf_add_file(&managed, driver_path(ctx, PG_CONF, path));
	for (size_t i = 0; i < countof(carried); i++)
		if (pg_conf_get(&managed, carried[i]) != NULL)
			pg_conf_add(conf, carried[i], pg_conf_get(&managed, carried[i]));
	if (pg_conf_is(&managed, "ssl_cert_file", driver_path(ctx, PG_CERT, path))) {
		TRY(standalone_keep_certificate(ctx, path, copy, e));
		pg_conf_add(conf, "ssl_cert_file", copy);
		pg_conf_add(conf, "ssl_key_file", copy);
	}
	return ERR_OK;
}

static bool is_dropped(const char *name)
{
	for (size_t i = 0; i < countof(dropped_prefixes); i++)
		if (strncmp(name, dropped_prefixes[i], strlen(dropped_prefixes[i])) == 0)
			return true;
	return false;
}

/* One file without includes, so that it can be moved to where the distribution keeps it. */
static int write_settings(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf conf = {}, text = {};

	TRY(group_conf_write(ctx, true, NULL, e));
	if (pg_data_has(ctx, PERSISTED_BASE)) /* an earlier attempt may have removed it */
		TRY(persisted_sync(ctx, true, e));
	pg_conf_add_user(&conf, ctx);
	pg_conf_add_file(&conf, driver_path(ctx, PG_GROUP_CONF, path));
	TRY(carry_over(ctx, &conf, e));
	buf_puts(&text, "# The previous file, with its comments, is postgresql.conf.managed in the data directory.\n");
	for (const char *name = NULL; (name = pg_conf_next(&conf, name)) != NULL;) {
		if (is_dropped(name))
			continue;
		buf_printf(&text, "%s = ", name);
		pg_add_setting(&text, pg_conf_get(&conf, name));
		buf_puts(&text, "\n");
	}
	return standalone_write(ctx, "postgresql.conf", text.data, e);
}

static int write_hba(struct driver_ctx *ctx, struct err *e)
{
	AUTO(buf_done) struct buf text = {};

	buf_printf(&text, "local all \"%s\" peer\n", pg_of(ctx)->user);
	TRY(group_conf_hba(ctx, &text, e));
	TRY(pg_hba_add_node_rules(ctx, &text, e));
	return standalone_write(ctx, "pg_hba.conf", text.data, e);
}

/* In the format of Debian's pg_ctlcluster. */
static int write_environment(const struct driver_ctx *ctx, struct err *e)
{
	AUTO(buf_done) struct buf text = {};

	for (unsigned i = 0; i < ctx->inst->environment_count; i++) {
		const char *variable = ctx->inst->environment[i];
		size_t len = strcspn(variable, "=");

		buf_printf(&text, "%.*s = ", (int)len, variable);
		pg_add_setting(&text, variable + len + 1);
		buf_puts(&text, "\n");
	}
	if (text.len > 0)
		TRY(standalone_write(ctx, "environment", text.data, e));
	return ERR_OK;
}

int pg_unmanage(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	unsigned major;

	TRY(pg_check_version(ctx, &major, e));
	TRY(pg_check_whole(ctx, e));
	TRY(file_remove(pg_data_path(ctx, "standby.signal", path), e));
	TRY(drop_objects(ctx, e));
	TRY(write_settings(ctx, e));
	TRY(write_hba(ctx, e));
	TRY(write_environment(ctx, e));
	/* `pg_ctl restart` would repeat our command line. */
	TRY(file_remove(pg_data_path(ctx, "postmaster.opts", path), e));
	return standalone_remove_markers(ctx, e);
}

/* Somebody's standby is never adopted, so the mark is ours. */
int pg_revert(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	TRY(file_remove(pg_data_path(ctx, "standby.signal", path), e));
	return drop_objects(ctx, e);
}

/* The product's tools read postgresql.conf and pg_hba.conf of the data directory and nothing else, so the managed settings are
 * stored there. docs/opengauss.md lists them with their reasons. */
#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/host/clients.h"
#include "drivers/host/file.h"
#include "drivers/opengauss/server/conf_file.h"
#include "drivers/opengauss/server/hba.h"
#include "drivers/opengauss/server/replconninfo.h"
#include "drivers/opengauss/server/server.h"
#include "drivers/opengauss/server/session.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/server.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define RELOAD_MS   5000
#define DELAY       "recovery_min_apply_delay"
#define TOLD_MS     100
#define WAL_SENDERS "16" /* two for the build of each possible standby; the sample configuration has 4 */

struct managed {
	const struct pg_role *role;
	bool is_primary;
};

int og_role_write(struct driver_ctx *ctx, const struct pg_role *role, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf b = {};

	buf_printf(&b,
	           "# Written by mha-dbd with every order; changes are lost.\nmha.upstream = '%s'\nmha.host = '%s'\nmha.port = "
	           "'%u'\n"
	           "mha.sync_members = '%s'\nmha.sync_count = '%u'\n",
	           role->upstream, role->host, role->port, role->sync_members, role->sync_count);
	return file_update(driver_path(ctx, PG_ROLE_CONF, path), b.data, NULL, e);
}

/* synchronous_standby_names is always set: its default makes a primary without standbys wait for ever. */
static int edit_sync(struct driver_ctx *ctx, struct og_conf *c, const void *arg, struct err *e)
{
	const struct pg_role *role = arg;
	char commit[OG_VALUE_SIZE];
	AUTO(buf_done) struct buf names = {};

	(void)ctx;
	(void)e;
	pg_role_sync_names(role, &names);
	og_conf_set_text(c, "synchronous_standby_names", names.data != NULL ? names.data : "");
	if (role->sync_members[0] == '\0')
		return ERR_OK;
	og_conf_get(c, "synchronous_commit", commit);
	og_conf_set(c, "synchronous_commit", strcasecmp(commit, "remote_apply") == 0 ? commit : "on");
	og_conf_set(c, "most_available_sync", "off");
	return ERR_OK;
}

/* arg: the role of a synchronous primary, or NULL. */
static int edit_durability(struct driver_ctx *ctx, struct og_conf *c, const void *arg, struct err *e)
{
	char value[OG_VALUE_SIZE];

	if (og_conf_get(c, "enable_stream_replication", value)) /* on by default; a derivative may lack it */
		og_conf_set(c, "enable_stream_replication", "on");
	og_conf_set(c, "fsync", "on");
	og_conf_set(c, "full_page_writes", "on");
	if (arg != NULL)
		return edit_sync(ctx, c, arg, e);
	return ERR_OK;
}

static bool is_in_node_settings(const struct driver_ctx *ctx, const char *name)
{
	for (unsigned i = 0; i < ctx->inst->settings_count; i++)
		if (pg_conf_line_sets(ctx->inst->settings[i], name))
			return true;
	return false;
}

static void set_defaults(const struct driver_ctx *ctx, struct og_conf *c)
{
	char value[OG_VALUE_SIZE];

	og_conf_default(c, "max_size_for_xlog_prune", "16GB");
	og_conf_default(c, "sync_config_strategy", "none_node");
	og_conf_default(c, "tcp_keepalives_idle", KEEPALIVE_IDLE_S);
	og_conf_default(c, "tcp_keepalives_interval", KEEPALIVE_INTERVAL_S);
	og_conf_default(c, "tcp_keepalives_count", KEEPALIVE_COUNT);
	og_conf_default(c, "wal_receiver_timeout", "3s"); /* after an outage, commits wait until the replica reconnects */
	og_conf_default(c, "wal_level", "hot_standby");
	og_conf_get(c, "wal_level", value);
	if (strcasecmp(value, "minimal") == 0 || strcasecmp(value, "archive") == 0)
		og_conf_set(c, "wal_level", "hot_standby");
	if (og_conf_get(c, "max_wal_senders", value) && strtoul(value, NULL, 10) < strtoul(WAL_SENDERS, NULL, 10) &&
	    !is_in_node_settings(ctx, "max_wal_senders"))
		og_conf_set(c, "max_wal_senders", WAL_SENDERS);
}

static int edit_managed(struct driver_ctx *ctx, struct og_conf *c, const void *arg, struct err *e)
{
	const struct managed *m = arg;
	char port[8];

	set_defaults(ctx, c);
	snprintf(port, sizeof port, "%u", ctx->inst->port);
	og_conf_set(c, "port", port);
	og_conf_set_text(c, "listen_addresses", "*");
	og_conf_set_text(c, "unix_socket_directory", ctx->socket_dir);
	og_conf_set_text(c, "application_name", ctx->cfg->node);
	og_conf_set(c, "hot_standby", "on");
	og_conf_set(c, "restart_after_crash", "off");
	og_replconninfo_set(ctx, c, m->role, m->is_primary);
	return edit_durability(ctx, c, m->role, e);
}

/* Of the user's settings, a build needs those with which it logs in. */
static int edit_for_build(struct driver_ctx *ctx, struct og_conf *c, const void *arg, struct err *e)
{
	static const char *const names[] = {"repl_auth_mode", "repl_uuid"};
	char value[OG_VALUE_SIZE];
	AUTO(og_conf_done) struct og_conf node = {};

	for (unsigned i = 0; i < ctx->inst->settings_count; i++)
		buf_printf(&node.text, "%s\n", ctx->inst->settings[i]);
	for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
		if (og_conf_get(&node, names[i], value))
			og_conf_set_text(c, names[i], value);
	return edit_managed(ctx, c, arg, e);
}

int og_settings_write_for_build(struct driver_ctx *ctx, const struct pg_role *role, struct err *e)
{
	const struct managed m = {role, false};

	return og_conf_update(ctx, edit_for_build, &m, NULL, e);
}

/* gs_guc checks the names and values of the user's settings. Ours come afterwards and replace them. */
int og_settings_write(struct driver_ctx *ctx, const struct pg_role *role, bool is_primary, struct err *e)
{
	const struct config_instance *inst = ctx->inst;
	const struct managed m = {role, is_primary};

	if (inst->settings_count > 0)
		TRY(og_guc(ctx, "set", inst->settings, inst->settings_count, e));
	TRY(og_conf_update(ctx, edit_managed, &m, NULL, e));
	return og_hba_write(ctx, NULL, e);
}

int og_settings_preview(struct driver_ctx *ctx, struct buf *out, struct err *e)
{
	struct pg_role role;
	const struct managed m = {&role, !pg_data_has(ctx, OG_FENCED)};
	AUTO(og_conf_done) struct og_conf c = {};

	TRY(og_conf_read(ctx, &c, e));
	TRY(pg_role_read(ctx, &role, e));
	TRY(edit_managed(ctx, &c, &m, e));
	buf_puts(out, c.changes.len > 0 ? c.changes.data : "none");
	return ERR_OK;
}

static int is_sync_in_force(struct driver_ctx *ctx, const struct pg_role *role, bool *ret, struct err *e)
{
	char text[sizeof role->sync_members + 64];
	AUTO(buf_done) struct buf wanted = {};

	TRY(og_query_text(ctx, "SHOW synchronous_standby_names", text, sizeof text, e));
	pg_role_sync_names(role, &wanted);
	*ret = strcmp(text, wanted.data != NULL ? wanted.data : "") == 0;
	return ERR_OK;
}

int og_reload_sync(struct driver_ctx *ctx, const struct pg_role *role, struct err *e)
{
	int64_t until_ms = clock_now_ms() + RELOAD_MS;
	bool is_done = false, is_changed = false;

	TRY(is_sync_in_force(ctx, role, &is_done, e));
	TRY(og_conf_update(ctx, edit_sync, role, &is_changed, e));
	if (is_done && !is_changed)
		return ERR_OK;
	TRY(og_reload(ctx, e));
	for (;;) {
		TRY(is_sync_in_force(ctx, role, &is_done, e));
		if (is_done)
			break;
		if (clock_now_ms() >= until_ms)
			return err_set(e, ERR_TIMEOUT,
			               "the server has not applied synchronous_standby_names: check for an ALTER SYSTEM "
			               "override");
		usleep(OG_POLL_MS * 1000);
	}
	/* Sessions know them now. That commits wait at all is switched by another thread, which shows nothing of it. */
	usleep(TOLD_MS * 1000);
	return ERR_OK;
}

int og_settings_write_durability(struct driver_ctx *ctx, const struct pg_role *role, struct err *e)
{
	return og_conf_update(ctx, edit_durability, role, NULL, e);
}

static int edit_delay(struct driver_ctx *ctx, struct og_conf *c, const void *arg, struct err *e)
{
	(void)ctx;
	(void)arg;
	(void)e;
	og_conf_set(c, DELAY, "0");
	return ERR_OK;
}

static int reset_delay(struct driver_ctx *ctx, bool *ret_changed, struct err *e)
{
	TRY(og_conf_update(ctx, edit_delay, NULL, ret_changed, e));
	return og_reload(ctx, e);
}

void og_settings_end_delay(struct driver_ctx *ctx)
{
	static const char sql[] = "SELECT 1 FROM pg_settings WHERE name = '" DELAY "' AND setting <> '0'";
	struct err why = ERR_INIT;
	bool is_changed = false;
	char value[8];

	if (!pg_data_has(ctx, OG_FENCED) || og_query_text(ctx, sql, value, sizeof value, &why) != ERR_OK || value[0] != '1')
		return;
	if (reset_delay(ctx, &is_changed, &why) != ERR_OK)
		driver_note(ctx, ERR_REFUSED, "could not reset " DELAY ": %s", why.text);
	else if (is_changed)
		driver_note(ctx, ERR_REFUSED, "reset " DELAY " to 0, because a delayed replica would block failovers");
}

int og_peers(struct driver_ctx *ctx, struct err *e)
{
	if (!pg_has_cluster(ctx) || pg_data_has(ctx, OG_BUILDING))
		return ERR_OK;
	TRY(og_hba_write(ctx, NULL, e));
	if (ctx->server_pid != 0)
		return og_replconninfo_reload(ctx, e);
	return ERR_OK;
}

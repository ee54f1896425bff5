#include "drivers/postgresql/server/server_conf.h"

#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "drivers/common/document.h"
#include "drivers/host/clients.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/server/group_conf.h"
#include "drivers/postgresql/server/restore_command.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define VERSION_CONF "version.conf"

#define SLOTS       20
#define SENDERS     10 /* PostgreSQL's default */
#define SENDERS_MIN 4  /* two replicas, and the two connections of a base backup */

static const char *const fixed[][2] = {
        {"listen_addresses", "*"},
        {"hot_standby", "on"},
        {"wal_log_hints", "on"},
        {"fsync", "on"},
        {"full_page_writes", "on"},
        {"restart_after_crash", "off"},
        {"recovery_target_timeline", "latest"},
        {"track_activities", "on"},
        {"unix_socket_permissions", "0700"},
};

/* A primary ignores them, so they may be left over from a restore. Our starts are a standby's, which would stop its recovery or
 * promote itself. */
static const char *const recovery_leftovers[] = {"recovery_target",      "recovery_target_lsn", "recovery_target_name",
                                                 "recovery_target_time", "recovery_target_xid", "promote_trigger_file"};

static void add_line(struct buf *b, const char *name, const char *value)
{
	buf_printf(b, "%s = ", name);
	pg_add_setting(b, value);
	buf_puts(b, "\n");
}

long pg_count_slots(const struct driver_ctx *ctx, bool only_streamed)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(closedir_local) DIR *dir = file_open_dir(pg_data_path(ctx, "pg_replslot", path));
	const struct dirent *d;
	long count = 0;

	if (dir == NULL)
		return 0;
	while ((d = file_next_entry(dir)) != NULL)
		count += d->d_name[0] != '.' && !(only_streamed && strncmp(d->d_name, "mha__", 5) == 0);
	return count;
}

static bool is_below(const struct buf *conf, const char *name, long minimum)
{
	return pg_conf_get(conf, name) != NULL && strtol(pg_conf_get(conf, name), NULL, 10) < minimum;
}

/* Values of postgresql.conf with which replication cannot work or the server would not start. */
static void add_corrections(const struct driver_ctx *ctx, struct buf *b)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf conf = {};
	long slots = pg_count_slots(ctx, false);

	pg_conf_add_file(&conf, pg_data_path(ctx, "postgresql.conf", path));
	if (is_below(&conf, "max_wal_senders", SENDERS_MIN))
		buf_printf(b, "max_wal_senders = %d\n", SENDERS);
	if (is_below(&conf, "max_replication_slots", slots > 1 ? slots : 1))
		buf_printf(b, "max_replication_slots = %ld\n", slots > SLOTS ? slots : SLOTS);
	for (size_t i = 0; i < countof(recovery_leftovers); i++)
		if (pg_conf_get(&conf, recovery_leftovers[i]) != NULL && !pg_data_has(ctx, "recovery.signal"))
			add_line(b, recovery_leftovers[i], "");
}

/* Whether the user may have let the server log in to itself over TCP, in one of the ways of pg_cron's manual. */
static bool has_own_login(const struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf rules = {};

	buf_puts(&rules, "");
	for (unsigned i = 0; i < ctx->inst->hba_count; i++)
		buf_printf(&rules, "%s\n", ctx->inst->hba[i]);
	bool has_rule = group_conf_hba(ctx, &rules, NULL) != ERR_OK || strstr(rules.data, "trust") != NULL ||
	                strstr(rules.data, "ident") != NULL || strstr(rules.data, "cert") != NULL;
	snprintf(path, sizeof path, "%s/.pgpass", getenv("HOME") != NULL ? getenv("HOME") : "");
	return has_rule || access(path, F_OK) == 0 || driver_variable(ctx, "PGPASSFILE") != NULL ||
	       driver_variable(ctx, "PGPASSWORD") != NULL;
}

/* pg_cron connects to localhost without a password, so every job would fail. The socket admits the superuser's jobs. */
static void add_cron_host(const struct driver_ctx *ctx, struct buf *b)
{
	AUTO(buf_done) struct buf conf = pg_conf_read_all(ctx);
	const char *libraries = pg_conf_get(&conf, "shared_preload_libraries");

	if (libraries != NULL && strstr(libraries, "pg_cron") != NULL && !has_own_login(ctx))
		add_line(b, "cron.host", ctx->socket_dir);
}

/* A session that runs a statement or waits for a lock does not read its socket. From version 14 on it can look at it. */
int pg_server_conf_write_versioned(const struct driver_ctx *ctx, struct err *e)
{
	const char *text = bin_dir_data_major(ctx->inst->data_dir) >= 14 ? "client_connection_check_interval = 10s\n" : "";
	char path[DRIVER_PATH_SIZE];

	return file_update(driver_path(ctx, VERSION_CONF, path), text, NULL, e);
}

static void add_managed(const struct driver_ctx *ctx, const struct buf *user, struct buf *b)
{
	char path[DRIVER_PATH_SIZE];

	for (size_t i = 0; i < countof(fixed); i++)
		add_line(b, fixed[i][0], fixed[i][1]);
	add_line(b, "synchronous_commit", pg_conf_is(user, "synchronous_commit", "remote_apply") ? "remote_apply" : "on");
	buf_printf(b, "port = %u\n", ctx->inst->port);
	/* A reload compares the text with the server's own spelling, and would report a pending restart. */
	STR_COPY(path, ctx->inst->data_dir);
	for (size_t len = strlen(path); len > 1 && path[len - 1] == '/'; len--)
		path[len - 1] = '\0';
	add_line(b, "data_directory", path); /* that of postgresql.conf may be another node's */
	add_line(b, "unix_socket_directories", ctx->socket_dir);
	add_line(b, "hba_file", driver_path(ctx, PG_HBA, path));
	add_line(b, "include", driver_path(ctx, PG_ROLE_CONF, path));
	add_line(b, "include_if_exists", driver_path(ctx, PG_TLS_CONF, path));
	add_line(b, "include_if_exists", driver_path(ctx, PG_RESTORE_CONF, path));
}

/* A slot's file has a header of 16 bytes, the name in 64, and then the OID of its database, which only a logical slot has. */
static int refuse_logical_slot(const char *dir, const char *, const void *, struct err *)
{
	char path[PATH_MAX];
	uint32_t database = 0;

	snprintf(path, sizeof path, "%s/state", dir);
	AUTO(close_local) int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return ERR_OK;
	(void)!pread(fd, &database, sizeof database, 16 + 64);
	return database != 0 ? ERR_EXISTS : ERR_OK;
}

/* A node that joins with its old data starts before it has the group's document, and before version 19 a logical slot
 * needs that level. */
static bool needs_logical(const struct driver_ctx *ctx, const struct buf *user)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf document = {};

	if (pg_conf_is(user, "wal_level", "logical"))
		return true;
	if (bin_dir_data_major(ctx->inst->data_dir) >= 19)
		return false;
	bool has_document = document_read(ctx, "current", &document, NULL) != ERR_OK || document.len > 0;
	return !has_document &&
	       file_each_entry(pg_data_path(ctx, "pg_replslot", path), refuse_logical_slot, NULL, NULL) == ERR_EXISTS;
}

int pg_server_conf_write(struct driver_ctx *ctx, struct err *e)
{
	const struct config_instance *inst = ctx->inst;
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf b = {}, user = {};

	pg_conf_add_user(&user, ctx);
	buf_puts(&b, "# Written by mha-dbd at every start. Put settings into node.yaml (instances: settings) or "
	             "postgresql.conf.\n");
	buf_printf(&b, "max_replication_slots = %d\nwal_keep_size = 256MB\nsuperuser_reserved_connections = 6\n", SLOTS);
	buf_printf(&b, "cluster_name = '%s/%s'\n", inst->group, ctx->cfg->node);
	add_line(&b, "tcp_keepalives_idle", KEEPALIVE_IDLE_S);
	add_line(&b, "tcp_keepalives_interval", KEEPALIVE_INTERVAL_S);
	add_line(&b, "tcp_keepalives_count", KEEPALIVE_COUNT);
	add_cron_host(ctx, &b);
	add_line(&b, "include_if_exists", driver_path(ctx, VERSION_CONF, path));
	add_line(&b, "include_if_exists", driver_path(ctx, PG_FORK_CONF, path));
	add_line(&b, "include_if_exists", pg_data_path(ctx, "postgresql.conf", path));
	add_corrections(ctx, &b);
	for (unsigned i = 0; i < inst->settings_count; i++)
		buf_printf(&b, "%s\n", inst->settings[i]);
	/* The group's document may raise it. */
	buf_printf(&b, "wal_level = %s\n", needs_logical(ctx, &user) ? "logical" : "replica");
	add_line(&b, "include_if_exists", driver_path(ctx, PG_GROUP_CONF, path));
	add_managed(ctx, &user, &b);
	return file_update(driver_path(ctx, PG_CONF, path), b.data, NULL, e);
}

static void list_if_replaced(const struct buf *user, const char *name, const char *value, struct buf *out)
{
	if (pg_conf_get(user, name) != NULL && !pg_conf_is(user, name, value))
		buf_printf(out, "%s%s", out->len > 0 ? ", " : "", name);
}

void pg_server_conf_list_replaced(const struct driver_ctx *ctx, struct buf *out)
{
	static const char *const emptied[] = {"synchronous_standby_names", "primary_conninfo", "primary_slot_name"};
	AUTO(buf_done) struct buf user = {};
	char port[8];

	snprintf(port, sizeof port, "%u", ctx->inst->port);
	pg_conf_add_user(&user, ctx);
	pg_conf_add_auto(&user, ctx);
	for (size_t i = 0; i < countof(fixed); i++)
		list_if_replaced(&user, fixed[i][0], fixed[i][1], out);
	for (size_t i = 0; i < countof(emptied); i++)
		list_if_replaced(&user, emptied[i], "", out);
	list_if_replaced(&user, "port", port, out);
	if (!pg_conf_is(&user, "synchronous_commit", "remote_apply"))
		list_if_replaced(&user, "synchronous_commit", "on", out);
	if (!pg_conf_is(&user, "wal_level", "logical"))
		list_if_replaced(&user, "wal_level", "replica", out);
}

#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/common/persisted.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/certificate.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/database.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/server/group_conf.h"
#include "drivers/postgresql/server/hba.h"
#include "drivers/postgresql/server/server_conf.h"
#include "drivers/postgresql/server/settings.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define RELOAD_LIMIT_POLLS 1000

void pg_role_conninfo(const struct driver_ctx *ctx, const struct pg_role *role, struct buf *out)
{
	char options[200];

	if (role->upstream[0] == '\0')
		return;
	snprintf(options, sizeof options,
	         "application_name=%s connect_timeout=2 tcp_user_timeout=2000 keepalives_idle=2 keepalives_interval=1 "
	         "keepalives_count=3",
	         ctx->cfg->node);
	pg_peer_conninfo(ctx, role->host, role->port, options, out);
	/* The database is for the slot synchronization of PostgreSQL 17. */
	buf_printf(out, " dbname=%s options='-c wal_sender_timeout=5s -c tcp_user_timeout=5s'",
	           pg_database_of_peers(ctx, false));
}

int pg_role_write(struct driver_ctx *ctx, const struct pg_role *role, bool *ret_changed, struct err *e)
{
	AUTO(buf_done) struct buf text = {}, value = {};
	char path[DRIVER_PATH_SIZE];

	buf_puts(&text, "# Written by mha-dbd with every order; changes are lost.\n");
	buf_printf(&text, "mha.upstream = '%s'\nmha.host = '%s'\nmha.port = '%u'\n", role->upstream, role->host, role->port);
	buf_printf(&text, "mha.sync_members = '%s'\nmha.sync_count = '%u'\n", role->sync_members, role->sync_count);
	buf_printf(&text, "mha.timeline = '%u'\n", role->timeline);
	pg_role_conninfo(ctx, role, &value);
	buf_printf(&text, "primary_slot_name = '%s'\n", role->upstream[0] != '\0' ? role->slot : "");
	buf_puts(&text, "primary_conninfo = ");
	pg_add_setting(&text, value.data != NULL ? value.data : "");
	buf_clear(&value);
	pg_role_sync_names(role, &value);
	buf_puts(&text, "\nsynchronous_standby_names = ");
	pg_add_setting(&text, value.data != NULL ? value.data : "");
	buf_puts(&text, "\n");
	return file_update(driver_path(ctx, PG_ROLE_CONF, path), text.data, ret_changed, e);
}

/* postgresql.auto.conf is read last, so what is ours must not stand there. More than replication needs may. */
static bool is_owned(const struct driver_ctx *ctx, const char *line)
{
	static const char logical[] = "wal_level = 'logical'\n", apply[] = "synchronous_commit = 'remote_apply'\n";
	char name[PG_CONF_NAME_SIZE];

	line += strspn(line, " \t");
	pg_conf_parse(line, name, NULL);
	return group_conf_refusal(ctx, name) != NULL && strncmp(line, logical, sizeof logical - 1) != 0 &&
	       strncmp(line, apply, sizeof apply - 1) != 0;
}

bool pg_strip_auto_conf(const struct driver_ctx *ctx, const char *text, struct buf *out)
{
	bool has_removed = false;
	size_t len;

	for (; *text != '\0'; text += len) {
		len = strcspn(text, "\n");
		len += text[len] == '\n';
		if (is_owned(ctx, text))
			has_removed = true;
		else
			buf_add(out, text, len);
	}
	return has_removed;
}

static int clean_auto_conf(struct driver_ctx *ctx, struct err *e)
{
	AUTO(buf_done) struct buf text = {}, kept = {};
	char path[DRIVER_PATH_SIZE];

	/* A recovery to a point in time is still to be done: its target stands there. */
	if (file_exists(pg_data_path(ctx, "recovery.signal", path)))
		return ERR_OK;
	int rc = file_read_tail(pg_data_path(ctx, "postgresql.auto.conf", path), 1 << 20, &text, e);
	if (rc != ERR_NOTFOUND)
		TRY(rc);
	if (text.data == NULL || !pg_strip_auto_conf(ctx, text.data, &kept))
		return ERR_OK;
	log_warn(ctx->obj, "removed parameters that mha-dbd manages from %s", path);
	return file_write(path, kept.data != NULL ? kept.data : "", kept.len, e);
}

/* The rules stay, for a copy that is started without mha4rdb. A link leads to a file that may have other readers. */
static void mark_hba_unused(const struct driver_ctx *ctx)
{
	static const char notice[] = "# While mha4rdb runs this server, this file is NOT READ, and changes to it have no effect.\n"
	                             "# Change the access rules with `mha-shell group edit-config GROUP`, under \"hba\".\n"
	                             "# `mha-shell group show-config GROUP --effective` lists those in effect.\n\n";
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};
	struct stat st;

	if (lstat(pg_data_path(ctx, "pg_hba.conf", path), &st) != 0 || !S_ISREG(st.st_mode))
		return;
	buf_puts(&text, notice);
	if (file_read_tail(path, SIZE_MAX, &text, nullptr) == ERR_OK && strstr(text.data + 1, notice) == nullptr)
		(void)!file_write(path, text.data, text.len, nullptr); /* no reason to keep the server from starting */
}

int pg_conf_write(struct driver_ctx *ctx, struct err *e)
{
	struct pg_role role;

	TRY(group_conf_write(ctx, false, NULL, e));
	TRY(pg_server_conf_write(ctx, e));
	AUTO(buf_done) struct buf conf = pg_conf_read_all(ctx);
	TRY(pg_tls_conf_write(ctx, &conf, e));
	TRY(pg_hba_write(ctx, NULL, e));
	TRY(pg_role_read(ctx, &role, e));
	return pg_role_write(ctx, &role, NULL, e);
}

int pg_settings_write(struct driver_ctx *ctx, struct err *e)
{
	mark_hba_unused(ctx);
	TRY(persisted_sync(ctx, false, e));
	TRY(pg_conf_write(ctx, e));
	TRY(pg_server_conf_write_versioned(ctx, e));
	return clean_auto_conf(ctx, e);
}

static bool has_value(PGresult *r, int column, const struct buf *wanted)
{
	return strcmp(PQgetvalue(r, 0, column), wanted->data != NULL ? wanted->data : "") == 0;
}

static int is_role_in_force(struct driver_ctx *ctx, const struct pg_role *role, bool *ret, struct err *e)
{
	AUTO(buf_done) struct buf written = {}, names = {};
	char path[DRIVER_PATH_SIZE];
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_query(ctx,
	             "SELECT current_setting('primary_conninfo'), current_setting('synchronous_standby_names'), "
	             "current_setting('primary_slot_name')",
	             2000, &r, e));
	/* How the upstream is verified may have changed since the file was written. */
	pg_conf_add_file(&written, driver_path(ctx, PG_ROLE_CONF, path));
	pg_role_sync_names(role, &names);
	*ret = pg_conf_is(&written, "primary_conninfo", PQgetvalue(r, 0, 0)) && has_value(r, 1, &names) &&
	       strcmp(PQgetvalue(r, 0, 2), role->upstream[0] != '\0' ? role->slot : "") == 0;
	return ERR_OK;
}

int pg_role_reload(struct driver_ctx *ctx, const struct pg_role *role, struct err *e)
{
	/* Also when it seems to be in force: this session may have read the new file because of somebody's reload for which the
	 * others read the old one. */
	bool is_in_force = false;

	TRY(pg_query(ctx, "SELECT pg_reload_conf()", 2000, NULL, e));
	for (int i = 0; !is_in_force && i < RELOAD_LIMIT_POLLS; i++) {
		if (i > 0)
			usleep(PG_POLL_MS * 1000);
		TRY(is_role_in_force(ctx, role, &is_in_force, e));
	}
	if (!is_in_force)
		return err_set(e, ERR_TIMEOUT,
		               "the server has not applied its new settings: check %s/" PG_CONF
		               " for errors and for ALTER SYSTEM overrides; the log is in the same directory",
		               ctx->state_dir);
	return ERR_OK;
}

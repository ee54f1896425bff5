#include "core/base/log.h"
#include "core/base/tool.h"
#include "drivers/common/file.h"
#include "drivers/postgresql/group_conf.h"
#include "drivers/postgresql/pg.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define RELOAD_LIMIT_POLLS 1000
#define ROLE_FILE_MAX      8192
#define CONF_MAX           (1 << 20)
#define ASK_LIMIT_MS       2000

/* A user's settings may replace these. */
static const char defaults[] = "max_wal_senders = 10\n"
                               "max_replication_slots = 20\n"
                               "wal_keep_size = 256MB\n"
                               "max_slot_wal_keep_size = 16GB\n"
                               "superuser_reserved_connections = 6\n"
                               "log_line_prefix = '%m [%p] '\n"
                               "log_timezone = 'UTC'\n";

/* Not these: failover, fencing or the promise of durability depends on each.
 * restart_after_crash: a server that starts itself again after a crash would be writable without anybody's order; it ends
 * instead, which is reported at once. wal_receiver_timeout also makes an idle replica ask for a sign of life every half of it,
 * which is evidence. */
static const char fixed[] = "listen_addresses = '*'\n"
                            "hot_standby = on\n"
                            "wal_log_hints = on\n"
                            "fsync = on\n"
                            "full_page_writes = on\n"
                            "synchronous_commit = on\n"
                            "restart_after_crash = off\n"
                            "recovery_target_timeline = 'latest'\n"
                            "wal_retrieve_retry_interval = 100ms\n"
                            "wal_receiver_status_interval = 1s\n"
                            "wal_receiver_timeout = 3s\n"
                            "wal_sender_timeout = 5s\n"
                            "tcp_user_timeout = 5s\n"
                            "tcp_keepalives_idle = 5\n"
                            "tcp_keepalives_interval = 2\n"
                            "tcp_keepalives_count = 3\n"
                            "logging_collector = off\n"
                            "log_destination = 'stderr'\n"
                            "unix_socket_permissions = 0700\n";

void pg_add_setting(struct buf *b, const char *text)
{
	buf_puts(b, "'");
	for (; *text != '\0'; text++) {
		if (*text == '\'' || *text == '\\')
			buf_add(b, text, 1);
		buf_add(b, text, 1);
	}
	buf_puts(b, "'");
}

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
}

void pg_role_sync_names(const struct pg_role *role, struct buf *out)
{
	const char *at = role->sync_members;
	size_t len;

	if (*at == '\0')
		return;
	buf_printf(out, "ANY %u (", role->sync_count > 0 ? role->sync_count : 1U);
	for (; *at != '\0'; at += len + (at[len] == ',')) {
		len = strcspn(at, ",");
		buf_printf(out, "%s\"%.*s\"", at == role->sync_members ? "" : ",", (int)len, at);
	}
	buf_puts(out, ")");
}

static void take_value(const char *text, const char *key, char *ret, size_t cap)
{
	const char *at = strstr(text, key);
	size_t len;

	if (at == NULL || (at = strchr(at, '\'')) == NULL)
		return;
	len = strcspn(++at, "'\n");
	if (len < cap) {
		memcpy(ret, at, len);
		ret[len] = '\0';
	}
}

int pg_role_read(const struct driver_ctx *ctx, struct pg_role *ret, struct err *e)
{
	char path[DRIVER_PATH_SIZE], number[16] = "";
	struct pg_role role = {0};
	struct buf text = {0};
	int rc;

	rc = file_read_tail(driver_path(ctx, PG_ROLE_CONF, path), ROLE_FILE_MAX, &text, e);
	if (rc == ERR_OK && text.data != NULL) {
		take_value(text.data, "mha.upstream ", role.upstream, sizeof role.upstream);
		take_value(text.data, "mha.host ", role.host, sizeof role.host);
		take_value(text.data, "primary_slot_name ", role.slot, sizeof role.slot);
		take_value(text.data, "mha.port ", number, sizeof number);
		role.port = (uint16_t)strtoul(number, NULL, 10);
		take_value(text.data, "mha.sync_members ", role.sync_members, sizeof role.sync_members);
		take_value(text.data, "mha.sync_count ", number, sizeof number);
		role.sync_count = (uint16_t)strtoul(number, NULL, 10);
		number[0] = '\0';
		take_value(text.data, "mha.timeline ", number, sizeof number);
		role.timeline = (uint32_t)strtoul(number, NULL, 10);
	}
	buf_done(&text);
	if (rc == ERR_OK || rc == ERR_NOTFOUND)
		*ret = role;
	return rc == ERR_NOTFOUND ? ERR_OK : rc;
}

int pg_role_write(struct driver_ctx *ctx, const struct pg_role *role, bool *ret_changed, struct err *e)
{
	struct buf text = {0}, value = {0};
	char path[DRIVER_PATH_SIZE];
	int rc;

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
	rc = file_update(driver_path(ctx, PG_ROLE_CONF, path), text.data, ret_changed, e);
	buf_done(&text);
	buf_done(&value);
	return rc;
}

int pg_role_set_upstream(struct pg_role *role, const struct dbd_msg *order, struct err *e)
{
	if (!str_is_name(order->peer_node) || order->peer_port == 0)
		return err_set(e, ERR_INVAL, "the command does not name an upstream node");
	if (order->peer_host[0] == '\0' ||
	    order->peer_host[strspn(order->peer_host, "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.:-_%")] !=
	            '\0')
		return err_set(e, ERR_INVAL, "invalid peer address \"%s\"", order->peer_host);
	str_copy(role->upstream, sizeof role->upstream, order->peer_node);
	str_copy(role->host, sizeof role->host, order->peer_host);
	role->port = order->peer_port;
	role->timeline = 0;
	return ERR_OK;
}

int pg_role_set_sync(struct pg_role *role, const struct dbd_msg *order, struct err *e)
{
	const char *at = order->sync_members;
	unsigned count = 0;
	size_t len;

	for (; *at != '\0'; at += len + (at[len] == ',')) {
		char name[DBD_NAME_SIZE];

		len = strcspn(at, ",");
		snprintf(name, sizeof name, "%.*s", (int)len, at);
		if (len >= sizeof name || !str_is_name(name))
			return err_set(e, ERR_INVAL, "synchronous replicas \"%s\" must be a comma-separated list of node names",
			               order->sync_members);
		count++;
	}
	if (at != order->sync_members && at[-1] == ',')
		return err_set(e, ERR_INVAL, "the list of synchronous replicas \"%s\" ends with a comma", order->sync_members);
	if (order->sync_count > count)
		return err_set(e, ERR_INVAL, "commits cannot wait for %u of %u replicas", order->sync_count, count);
	str_copy(role->sync_members, sizeof role->sync_members, order->sync_members);
	role->sync_count = count > 0 && order->sync_count == 0 ? 1 : order->sync_count;
	return ERR_OK;
}

/* Does the file have anything to say about it? Its program takes some milliseconds, which a failover would wait for. */
static bool may_set_wal_level(const char *path)
{
	struct buf text = {0};
	bool is_found = false;
	const char *at;

	(void)!file_read_tail(path, CONF_MAX, &text, NULL);
	for (at = text.data != NULL ? text.data : ""; *at != '\0' && !is_found; at += at[0] == '\n') {
		at += strspn(at, " \t");
		is_found = strncasecmp(at, "wal_level", 9) == 0 || strncasecmp(at, "include", 7) == 0;
		at += strcspn(at, "\n");
	}
	buf_done(&text);
	return is_found;
}

/* A server with a logical slot does not start with less. ALTER SYSTEM's word counts anyway: see is_owned. */
static bool wants_logical(const struct driver_ctx *ctx)
{
	static const char name[] = "wal_level", logical[] = "logical\n";
	char program[DRIVER_PATH_SIZE], conf[DRIVER_PATH_SIZE + 32];
	const char *argv[] = {program, "-D", ctx->inst->data_dir, "-c", conf, "-C", name, NULL};
	struct tool t = {.argv = argv, .limit_ms = ASK_LIMIT_MS};
	const size_t len = sizeof logical - 1;
	struct buf said = {0};
	bool is_logical;
	unsigned i;

	for (i = ctx->inst->settings_count; i > 0; i--)
		if (strncmp(ctx->inst->settings[i - 1], name, sizeof name - 1) == 0)
			return strstr(ctx->inst->settings[i - 1], "logical") != NULL;
	snprintf(conf, sizeof conf, "config_file=%s/postgresql.conf", ctx->inst->data_dir);
	if (!may_set_wal_level(strchr(conf, '/')) || pg_find_program(ctx, "postgres", program, NULL) != ERR_OK)
		return false;
	is_logical = tool_run(&t, &said, NULL) == ERR_OK && said.len >= len && strcmp(said.data + said.len - len, logical) == 0;
	buf_done(&said);
	return is_logical;
}

int pg_server_conf_write(struct driver_ctx *ctx, struct err *e)
{
	const struct config_instance *inst = ctx->inst;
	char path[DRIVER_PATH_SIZE];
	bool has_changed = false;
	struct buf b = {0};
	unsigned i;
	int rc;

	buf_puts(&b, "# Written by mha-dbd at every start. Put settings into node.yaml (instances: settings) or "
	             "postgresql.conf.\n");
	buf_puts(&b, "include_if_exists ");
	snprintf(path, sizeof path, "%s/postgresql.conf", inst->data_dir);
	pg_add_setting(&b, path);
	buf_printf(&b, "\n%s", defaults);
	for (i = 0; i < inst->settings_count; i++)
		buf_printf(&b, "%s\n", inst->settings[i]);
	/* The group's document may raise it. */
	buf_printf(&b, "wal_level = %s\ninclude_if_exists ", wants_logical(ctx) ? "logical" : "replica");
	pg_add_setting(&b, driver_path(ctx, PG_GROUP_CONF, path));
	buf_printf(&b, "\n%sport = %u\ncluster_name = '%s/%s'\nunix_socket_directories = ", fixed, inst->port, inst->group,
	           ctx->cfg->node);
	pg_add_setting(&b, ctx->socket_dir);
	buf_puts(&b, "\nhba_file = ");
	pg_add_setting(&b, driver_path(ctx, PG_HBA, path));
	buf_puts(&b, "\ninclude ");
	pg_add_setting(&b, driver_path(ctx, PG_ROLE_CONF, path));
	if (config_needs_server_cert(inst)) {
		buf_puts(&b, "\ninclude_if_exists ");
		pg_add_setting(&b, driver_path(ctx, PG_TLS_CONF, path));
	}
	buf_puts(&b, "\ninclude_if_exists ");
	pg_add_setting(&b, driver_path(ctx, PG_FORK_CONF, path));
	buf_puts(&b, "\ninclude_if_exists ");
	pg_add_setting(&b, driver_path(ctx, PG_NEEDED, path));
	buf_puts(&b, "\n");
	rc = file_update(driver_path(ctx, PG_CONF, path), b.data, &has_changed, e);
	buf_done(&b);
	/* Other settings may need other corrections: they are learnt anew. */
	return rc == ERR_OK && has_changed ? file_remove(driver_path(ctx, PG_NEEDED, path), e) : rc;
}

/* Peers are trusted by address; with replication_tls: required only if they show a certificate too. The operator's own rules
 * must then not let in who has but the address. */
static void add_peer(const struct driver_ctx *ctx, const char *address, struct buf *b)
{
	const char *user = ctx->inst->replication_user, *bits = strchr(address, ':') != NULL ? "128" : "32";

	if (pg_must_encrypt(ctx)) {
		buf_printf(b, "hostssl replication,postgres \"%s\" %s/%s trust clientcert=verify-ca\n", user, address, bits);
		buf_printf(b, "host replication,all \"%s\" %s/%s reject\n", user, address, bits);
	} else {
		buf_printf(b, "host replication,postgres \"%s\" %s/%s trust\n", user, address, bits);
	}
}

int pg_hba_write(struct driver_ctx *ctx, const char *rules, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct buf b = {0};
	int rc = ERR_OK;
	unsigned i;

	buf_puts(&b,
	         "# Written by mha-dbd at every start and when nodes come or go. Put lines into node.yaml (instances: hba).\n");
	buf_printf(&b, "local all \"%s\" peer\n", pg_of(ctx)->user);
	for (i = 0; i < ctx->peers.count; i++)
		add_peer(ctx, ctx->peers.address[i], &b);
	/* The first line that fits counts, so the group's come before the node's own. */
	if (rules != NULL)
		buf_puts(&b, rules);
	else
		rc = group_conf_hba(ctx, &b, e);
	for (i = 0; i < ctx->inst->hba_count; i++)
		buf_printf(&b, "%s\n", ctx->inst->hba[i]);
	if (rc == ERR_OK)
		rc = file_update(driver_path(ctx, PG_HBA, path), b.data, NULL, e);
	buf_done(&b);
	return rc;
}

int pg_peers(struct driver_ctx *ctx, struct err *e)
{
	int rc = pg_hba_write(ctx, NULL, e);

	/* Also when the file is as it was: the server may not have read it after an attempt that failed in between. */
	if (rc == ERR_OK && ctx->server_pid != 0)
		rc = pg_query(ctx, "SELECT pg_reload_conf()", 2000, NULL, e);
	return rc;
}

/* postgresql.auto.conf is read last, so what is ours must not stand there. More than replication needs may. */
static bool is_owned(const struct driver_ctx *ctx, const char *line)
{
	static const char logical[] = "wal_level = 'logical'\n";
	char name[64] = "";
	size_t i;

	line += strspn(line, " \t");
	for (i = 0; i + 1 < sizeof name && line[i] != '\0' && strchr(" \t=\n", line[i]) == NULL; i++)
		name[i] = (char)tolower((unsigned char)line[i]);
	return group_conf_refusal(ctx, name) != NULL && strncmp(line, logical, sizeof logical - 1) != 0;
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
	struct buf text = {0}, kept = {0};
	char path[DRIVER_PATH_SIZE];
	int rc;

	/* A recovery to a point in time is still to be done: its target stands there. */
	snprintf(path, sizeof path, "%s/recovery.signal", ctx->inst->data_dir);
	if (file_exists(path))
		return ERR_OK;
	snprintf(path, sizeof path, "%s/postgresql.auto.conf", ctx->inst->data_dir);
	rc = file_read_tail(path, 1 << 20, &text, e);
	if (rc == ERR_OK && text.data != NULL && pg_strip_auto_conf(ctx, text.data, &kept)) {
		log_warn(ctx->obj, "removed parameters that mha-dbd manages from %s", path);
		rc = file_write(path, kept.data != NULL ? kept.data : "", kept.len, e);
	}
	buf_done(&text);
	buf_done(&kept);
	return rc == ERR_NOTFOUND ? ERR_OK : rc;
}

int pg_conf_write(struct driver_ctx *ctx, struct err *e)
{
	struct pg_role role;
	int rc;

	if ((rc = group_conf_write(ctx, false, NULL, e)) != ERR_OK || (rc = pg_server_conf_write(ctx, e)) != ERR_OK ||
	    (rc = pg_certificate_take(ctx, e)) != ERR_OK || (rc = pg_hba_write(ctx, NULL, e)) != ERR_OK ||
	    (rc = pg_role_read(ctx, &role, e)) != ERR_OK)
		return rc;
	return pg_role_write(ctx, &role, NULL, e);
}

int pg_settings_write(struct driver_ctx *ctx, struct err *e)
{
	int rc = pg_conf_write(ctx, e);

	return rc == ERR_OK ? clean_auto_conf(ctx, e) : rc;
}

/* DETAIL:  max_connections = 30 is a lower setting than on the primary server, where its value was 100.
 * PostgreSQL 13: ... because max_connections = 30 is a lower setting than on the master server (its value was 100)
 * Every start of ours is a standby's, so a setting that was lowered would keep the server from ever starting again. */
bool pg_learn_needed(struct driver_ctx *ctx, const char *text)
{
	const char *at = strstr(text, " is a lower setting than on the "),
	           *was = at != NULL ? strstr(at, "its value was") : NULL;
	char path[DRIVER_PATH_SIZE], name[64];
	struct buf b = {0};
	unsigned value;
	int rc;

	if (was == NULL || sscanf(was, "its value was %u", &value) != 1)
		return false;
	for (int words = 0; at > text && words < 3;) /* back over "name = 30" */
		words += *--at == ' ';
	if (sscanf(at, " %63[a-z_]", name) != 1)
		return false;
	driver_path(ctx, PG_NEEDED, path);
	rc = file_read_tail(path, ROLE_FILE_MAX, &b, NULL);
	buf_printf(&b, "%s = %u\n", name, value);
	if (rc == ERR_OK || rc == ERR_NOTFOUND)
		rc = file_write(path, b.data, b.len, NULL);
	buf_done(&b);
	if (rc == ERR_OK)
		log_warn(ctx->obj, "using %s = %u instead of the configured value: the database was last written with it", name,
		         value);
	return rc == ERR_OK;
}

static bool has_value(PGresult *r, int column, const struct buf *wanted)
{
	return strcmp(PQgetvalue(r, 0, column), wanted->data != NULL ? wanted->data : "") == 0;
}

static int is_role_in_force(struct driver_ctx *ctx, const struct pg_role *role, bool *ret, struct err *e)
{
	struct buf conninfo = {0}, names = {0};
	PGresult *r;
	int rc;

	rc = pg_query(ctx,
	              "SELECT current_setting('primary_conninfo'), current_setting('synchronous_standby_names'), "
	              "current_setting('primary_slot_name')",
	              2000, &r, e);
	if (rc != ERR_OK)
		return rc;
	pg_role_conninfo(ctx, role, &conninfo);
	pg_role_sync_names(role, &names);
	*ret = has_value(r, 0, &conninfo) && has_value(r, 1, &names) &&
	       strcmp(PQgetvalue(r, 0, 2), role->upstream[0] != '\0' ? role->slot : "") == 0;
	PQclear(r);
	buf_done(&conninfo);
	buf_done(&names);
	return ERR_OK;
}

int pg_role_reload(struct driver_ctx *ctx, const struct pg_role *role, struct err *e)
{
	/* Also when it seems to be in force: this session may have read the new file because of somebody's reload for which the
	 * others read the old one. */
	int i, rc = pg_query(ctx, "SELECT pg_reload_conf()", 2000, NULL, e);
	bool is_in_force = false;

	for (i = 0; rc == ERR_OK && !is_in_force && i < RELOAD_LIMIT_POLLS; i++) {
		if (i > 0)
			usleep(PG_POLL_MS * 1000);
		rc = is_role_in_force(ctx, role, &is_in_force, e);
	}
	if (rc == ERR_OK && !is_in_force)
		return err_set(e, ERR_TIMEOUT,
		               "the server has not applied its new settings: check %s/" PG_CONF
		               " for errors and for ALTER SYSTEM overrides; the log is in the same directory",
		               ctx->state_dir);
	return rc;
}

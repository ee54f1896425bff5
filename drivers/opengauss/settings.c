/* The product's tools read postgresql.conf and pg_hba.conf of the data directory and nothing else, so what failover depends on
 * has to stand there; gs_guc writes it. */
#include "core/base/clock.h"
#include "drivers/common/file.h"
#include "drivers/opengauss/og.h"
#include "drivers/postgresql/durability.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SETTINGS_MAX 90
#define CONF_MAX     (1 << 20)
#define RELOAD_MS    5000
#define TOLD_MS      100
#define SETTLE_MS    300
#define HBA_BEGIN    "# mha-dbd begins: rewritten when the cluster's nodes change\n"
#define HBA_END      "# mha-dbd ends\n"

/* A user's settings may replace these. Published configurations with standbys read without authentication; the default wants
 * more. */
static const char *const defaults[] = {"remote_read_mode=non_authentication", "wal_level=hot_standby"};

/* The product waits for every standby, and a primary without one for ever, unless it is told whom to wait for. */
static const char *const fixed[] = {"listen_addresses='*'",   "hot_standby=on",        "fsync=on",
                                    "full_page_writes=on",    "synchronous_commit=on", "most_available_sync=off",
                                    "restart_after_crash=off"};

struct list {
	char *item[SETTINGS_MAX];
	unsigned count;
};

static void add(struct list *l, struct buf *b)
{
	if (l->count < SETTINGS_MAX)
		l->item[l->count++] = mem_strdup(b->data);
	buf_done(b);
}

static void free_list(struct list *l)
{
	while (l->count > 0)
		free(l->item[--l->count]);
}

int og_role_write(struct driver_ctx *ctx, const struct pg_role *role, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct buf b = {0};
	int rc;

	buf_printf(&b,
	           "# Written by mha-dbd with every order; changes are lost.\nmha.upstream = '%s'\nmha.host = '%s'\nmha.port = "
	           "'%u'\n"
	           "mha.sync_members = '%s'\nmha.sync_count = '%u'\n",
	           role->upstream, role->host, role->port, role->sync_members, role->sync_count);
	rc = file_update(driver_path(ctx, PG_ROLE_CONF, path), b.data, NULL, e);
	buf_done(&b);
	return rc;
}

static void add_sync(struct list *l, const struct pg_role *role)
{
	struct buf names = {0}, b = {0};

	pg_role_sync_names(role, &names);
	buf_printf(&b, "synchronous_standby_names='%s'", names.data != NULL ? names.data : "");
	add(l, &b);
	buf_done(&names);
}

static void add_connection(struct driver_ctx *ctx, struct list *l, unsigned number, const char *host, uint16_t port)
{
	struct buf b = {0};

	if (host[0] == '\0')
		buf_printf(&b, "replconninfo%u=''", number);
	else
		buf_printf(&b,
		           "replconninfo%u='localhost=%s localport=%u localservice=%u remotehost=%s remoteport=%u "
		           "remoteservice=%u'",
		           number, ctx->cfg->address, OG_HA_PORT(ctx->inst->port), ctx->inst->port, host, OG_HA_PORT(port),
		           port);
	add(l, &b);
}

/* The upstream and all who may receive from here: the server listens for replication only where such an entry says so. A
 * standby that starts takes the first primary that it finds among them, and so does a build: these get the upstream alone. */
static void add_connections(struct driver_ctx *ctx, struct list *l, const struct pg_role *role, bool is_upstream_only)
{
	unsigned number = 1, i;

	if (role->host[0] != '\0')
		add_connection(ctx, l, number++, role->host, role->port);
	for (i = 0; !is_upstream_only && i < ctx->peers.count && number <= OG_PEERS_MAX; i++)
		if (strcmp(ctx->peers.address[i], role->host) != 0 && strcmp(ctx->peers.address[i], ctx->cfg->address) != 0)
			add_connection(ctx, l, number++, ctx->peers.address[i], ctx->inst->port);
	while (number <= OG_PEERS_MAX)
		add_connection(ctx, l, number++, "", 0);
}

void og_hba_merge(const char *text, const char *rules, struct buf *out)
{
	const char *begin = strstr(text, HBA_BEGIN), *end = begin != NULL ? strstr(begin, HBA_END) : NULL;

	buf_printf(out, HBA_BEGIN "%s" HBA_END, rules);
	if (end == NULL) {
		buf_puts(out, text);
		return;
	}
	buf_add(out, text, (size_t)(begin - text));
	buf_puts(out, end + strlen(HBA_END));
}

/* The initial user replicates, from the cluster's data nodes only; it can log in over the network in no other way. */
static int write_hba(struct driver_ctx *ctx, bool *ret_changed, struct err *e)
{
	struct buf text = {0}, rules = {0}, merged = {0};
	const char *user = pg_of(ctx)->user;
	char path[DRIVER_PATH_SIZE];
	unsigned i;
	int rc;

	buf_printf(&rules, "local all \"%s\" trust\n", user);
	for (i = 0; i < ctx->peers.count; i++) {
		const char *address = ctx->peers.address[i];
		int bits = strchr(address, ':') != NULL ? 128 : 32;

		buf_printf(&rules, "host replication \"%s\" %s/%d trust\nhost all \"%s\" %s/%d trust\n", user, address, bits,
		           user, address, bits);
	}
	for (i = 0; i < ctx->inst->hba_count; i++)
		buf_printf(&rules, "%s\n", ctx->inst->hba[i]);
	snprintf(path, sizeof path, "%s/pg_hba.conf", ctx->inst->data_dir);
	rc = file_read_tail(path, CONF_MAX, &text, e);
	if (rc == ERR_OK) {
		og_hba_merge(text.data != NULL ? text.data : "", rules.data, &merged);
		rc = file_update(path, merged.data, ret_changed, e);
	}
	buf_done(&text);
	buf_done(&rules);
	buf_done(&merged);
	return rc;
}

static void add_text(struct list *l, const char *format, const char *value)
{
	struct buf b = {0};

	buf_puts(&b, format);
	if (value != NULL)
		buf_printf(&b, "'%s'", value);
	add(l, &b);
}

/* Two listeners that want one port show up late and far from their cause. */
static int check_port(const struct driver_ctx *ctx, struct err *e)
{
	const struct config_ports *p = &ctx->cfg->ports;
	unsigned port = OG_HA_PORT(ctx->inst->port);

	if (port != p->sql && port != p->peer && port != p->raft)
		return ERR_OK;
	return err_set(e, ERR_INVAL,
	               "instances: port: %s uses the next port for replication, but this node already uses %u: choose another "
	               "port",
	               og_flavour(ctx)->title, port);
}

int og_settings_write(struct driver_ctx *ctx, const struct pg_role *role, struct err *e)
{
	struct list l = {0};
	struct buf port = {0};
	unsigned i;
	int rc = check_port(ctx, e);

	if (rc != ERR_OK)
		return rc;
	/* Of a setting that is given twice the last one counts. */
	for (i = 0; i < sizeof defaults / sizeof defaults[0]; i++)
		add_text(&l, defaults[i], NULL);
	for (i = 0; i < ctx->inst->settings_count; i++)
		add_text(&l, ctx->inst->settings[i], NULL);
	for (i = 0; i < sizeof fixed / sizeof fixed[0]; i++)
		add_text(&l, fixed[i], NULL);
	buf_printf(&port, "port=%u", ctx->inst->port);
	add(&l, &port);
	add_text(&l, "unix_socket_directory=", ctx->socket_dir);
	add_text(&l, "application_name=", ctx->cfg->node);
	add_sync(&l, role);
	add_connections(ctx, &l, role, role->upstream[0] != '\0');
	rc = l.count < SETTINGS_MAX ? og_guc(ctx, "set", l.item, l.count, e)
	                            : err_set(e, ERR_INVAL, "instances: settings: there are more than %d", SETTINGS_MAX - 30);
	free_list(&l);
	return rc == ERR_OK ? write_hba(ctx, NULL, e) : rc;
}

static int is_sync_in_force(struct driver_ctx *ctx, const struct pg_role *role, bool *ret, struct err *e)
{
	char text[sizeof role->sync_members + 64];
	struct buf wanted = {0};
	int rc = og_query_text(ctx, "SHOW synchronous_standby_names", text, sizeof text, e);

	pg_role_sync_names(role, &wanted);
	if (rc == ERR_OK)
		*ret = strcmp(text, wanted.data != NULL ? wanted.data : "") == 0;
	buf_done(&wanted);
	return rc;
}

int og_reload_sync(struct driver_ctx *ctx, const struct pg_role *role, struct err *e)
{
	int64_t until_ms = clock_now_ms() + RELOAD_MS;
	struct list l = {0};
	bool is_done = false;
	int rc = is_sync_in_force(ctx, role, &is_done, e);

	if (rc != ERR_OK || is_done)
		return rc;
	add_sync(&l, role);
	rc = og_guc(ctx, "reload", l.item, l.count, e);
	free_list(&l);
	while (rc == ERR_OK && (rc = is_sync_in_force(ctx, role, &is_done, e)) == ERR_OK && !is_done) {
		if (clock_now_ms() >= until_ms)
			return err_set(e, ERR_TIMEOUT,
			               "the server has not applied synchronous_standby_names: check for an ALTER SYSTEM "
			               "override");
		usleep(OG_POLL_MS * 1000);
	}
	/* Sessions know them now. That commits wait at all is switched by another thread, which shows nothing of it. */
	usleep(TOLD_MS * 1000);
	return rc;
}

/* Also removes what ALTER SYSTEM has set: openGauss writes that to postgresql.conf. */
int og_repair(struct driver_ctx *ctx, struct err *e)
{
	struct dbd_report seen = {0}, after = {0};
	struct list l = {0};
	struct pg_role role;
	bool is_sync;
	int rc;

	og_probe(ctx, &seen);
	if (!seen.is_accepting)
		return err_set(e, ERR_UNREACHABLE, "the server does not respond");
	if ((rc = pg_role_read(ctx, &role, e)) != ERR_OK || seen.fault == DBD_FAULT_NONE)
		return rc;
	is_sync = seen.role == DBD_ROLE_PRIMARY && role.sync_members[0] != '\0';
	add_text(&l, "fsync=on", NULL);
	add_text(&l, "full_page_writes=on", NULL);
	if (is_sync) {
		add_text(&l, "synchronous_commit=on", NULL);
		add_text(&l, "most_available_sync=off", NULL);
		add_sync(&l, &role);
	}
	if ((rc = pg_durability_reset(ctx, is_sync, e)) == ERR_OK)
		rc = og_guc(ctx, "reload", l.item, l.count, e);
	free_list(&l);
	if (rc != ERR_OK)
		return rc;
	usleep(SETTLE_MS * 1000);
	ctx->needs_repair = false;
	og_probe(ctx, &after);
	if (!after.is_accepting || ctx->needs_repair)
		return err_set(e, ERR_TIMEOUT, "a reload did not help: %s", seen.fault_text);
	driver_note(ctx, ERR_REFUSED, "reloaded the required durability settings: %s", seen.fault_text);
	return ERR_OK;
}

int og_reload_peers(struct driver_ctx *ctx, const struct pg_role *role, struct err *e)
{
	struct list l = {0};
	int rc;

	add_connections(ctx, &l, role, false);
	rc = og_guc(ctx, "reload", l.item, l.count, e);
	free_list(&l);
	return rc;
}

/* A standby that took its time to answer has only its upstream in the list. */
int og_complete_peers(struct driver_ctx *ctx, const struct pg_role *role, struct err *e)
{
	char known[16];
	unsigned i, wanted = 0;
	int rc = og_query_text(ctx, "SELECT static_connections FROM pg_stat_get_stream_replications()", known, sizeof known, e);

	for (i = 0; i < ctx->peers.count; i++)
		wanted += strcmp(ctx->peers.address[i], ctx->cfg->address) != 0;
	return rc == ERR_OK && strtoul(known, NULL, 10) < wanted ? og_reload_peers(ctx, role, e) : rc;
}

int og_peers(struct driver_ctx *ctx, struct err *e)
{
	struct pg_role role;
	int rc;

	if (!pg_has_cluster(ctx))
		return ERR_OK;
	if ((rc = pg_role_read(ctx, &role, e)) != ERR_OK || (rc = write_hba(ctx, NULL, e)) != ERR_OK)
		return rc;
	return ctx->server_pid != 0 ? og_reload_peers(ctx, &role, e) : ERR_OK;
}

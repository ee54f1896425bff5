/* replication_tls replaces the server's certificate, so both ends can verify each other. replication_auth leaves a certificate
 * that the user has configured in place, because applications may verify it. Peers then cannot verify the server. */
#include "drivers/pgbase/server/certificate.h"

#include "drivers/host/file.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/connect.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define AUTHORITIES     "authorities.pem" /* the user's CA file and ours */
#define RELOAD_LIMIT_MS 2000
#define PEM_MAX         (4 << 20)
#define PATH_MAX_LEN    200 /* primary_conninfo names it three times, and PostgreSQL keeps 1023 bytes of that */

static enum replication_auth node_mode(const struct driver_ctx *ctx)
{
	return replication_auth_parse(ctx->inst->replication_tls);
}

enum replication_auth pg_auth(const struct driver_ctx *ctx)
{
	enum replication_auth group = auth_mode(ctx), mode = node_mode(ctx) > group ? node_mode(ctx) : group;

	return mode > AUTH_OFF ? mode : AUTH_OFF;
}

/* A server may start before there is a certificate: it loads it with a reload, and replicas wait until then. */
int pg_certificate_take(const struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	int rc;

	if (pg_auth(ctx) == AUTH_OFF)
		return ERR_OK;
	if (strlen(driver_path(ctx, PG_CERT, path)) > PATH_MAX_LEN)
		return err_set(e, ERR_INVAL, "state_dir is too long for encrypted replication: \"%s\" exceeds %d bytes", path,
		               PATH_MAX_LEN);
	rc = auth_copy_certificate(ctx, PG_CERT, NULL, e);
	return rc == ERR_NOTFOUND ? ERR_OK : rc;
}

/* Whether the setting, or else `standard`, names a readable file. buf: PATH_MAX, its path. */
static bool find_file(const struct driver_ctx *ctx, const char *value, const char *standard, char *buf)
{
	const char *name = value != NULL ? value : standard;

	snprintf(buf, PATH_MAX, "%s%s%s", name[0] == '/' ? "" : ctx->inst->data_dir, name[0] == '/' ? "" : "/", name);
	return name[0] != '\0' && access(buf, R_OK) == 0;
}

static bool has_own_certificate(const struct driver_ctx *ctx, const struct buf *conf)
{
	const char *cert = pg_conf_get(conf, "ssl_cert_file");
	char path[PATH_MAX];

	return (pg_conf_is(conf, "ssl", "on") || (cert != NULL && !pg_conf_is(conf, "ssl", "off"))) &&
	       find_file(ctx, cert, "server.crt", path) &&
	       find_file(ctx, pg_conf_get(conf, "ssl_key_file"), "server.key", path);
}

static void add_file_setting(const struct driver_ctx *ctx, const char *name, const char *file, struct buf *b)
{
	char path[DRIVER_PATH_SIZE];

	buf_printf(b, "%s = ", name);
	pg_add_setting(b, driver_path(ctx, file, path));
	buf_puts(b, "\n");
}

static int write_authorities(const struct driver_ctx *ctx, const char *users, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct buf pem = {0};
	int rc = file_read_tail(users, PEM_MAX, &pem, e);

	buf_puts(&pem, "\n");
	if (rc == ERR_OK)
		rc = file_read_tail(driver_path(ctx, PG_CERT, path), PEM_MAX, &pem, e);
	if (rc == ERR_OK)
		rc = file_update(driver_path(ctx, AUTHORITIES, path), pem.data, NULL, e);
	buf_done(&pem);
	return rc;
}

static int add_tls_settings(const struct driver_ctx *ctx, struct buf *b, struct err *e)
{
	struct buf conf = {0};
	char users[PATH_MAX];
	bool has_users;

	if (node_mode(ctx) <= AUTH_OFF)
		pg_conf_add_all(&conf, ctx);
	buf_puts(b, "ssl = on\n");
	if (!has_own_certificate(ctx, &conf)) {
		add_file_setting(ctx, "ssl_cert_file", PG_CERT, b);
		add_file_setting(ctx, "ssl_key_file", PG_CERT, b);
	}
	has_users = find_file(ctx, pg_conf_get(&conf, "ssl_ca_file"), "", users);
	add_file_setting(ctx, "ssl_ca_file", has_users ? AUTHORITIES : PG_CERT, b);
	buf_done(&conf);
	return has_users ? write_authorities(ctx, users, e) : ERR_OK;
}

int pg_tls_conf_write(const struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct buf b = {0};
	int rc = pg_certificate_take(ctx, e);

	buf_puts(&b, "");
	if (rc == ERR_OK && pg_auth(ctx) != AUTH_OFF && file_exists(driver_path(ctx, PG_CERT, path)))
		rc = add_tls_settings(ctx, &b, e);
	if (rc == ERR_OK)
		rc = file_update(driver_path(ctx, PG_TLS_CONF, path), b.data, NULL, e);
	buf_done(&b);
	return rc;
}

/* Changes whenever one of the files is replaced. */
static uint64_t stamp_files(const struct driver_ctx *ctx)
{
	static const char *const names[] = {PG_CERT, PG_TLS_CONF, AUTHORITIES};
	char path[DRIVER_PATH_SIZE];
	uint64_t stamp = 0;
	struct stat st;

	for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
		if (stat(driver_path(ctx, names[i], path), &st) == 0)
			stamp += (uint64_t)st.st_mtim.tv_sec * 1000000000 + (uint64_t)st.st_mtim.tv_nsec;
	return stamp;
}

int pg_certificate_keep(struct driver_ctx *ctx, struct err *e)
{
	uint64_t stamp;
	int rc;

	if (pg_auth(ctx) == AUTH_OFF)
		return ERR_OK;
	if ((rc = pg_tls_conf_write(ctx, e)) != ERR_OK)
		return rc;
	stamp = stamp_files(ctx);
	if (stamp != pg_of(ctx)->tls_stamp &&
	    (rc = pg_query(ctx, "SELECT pg_reload_conf()", RELOAD_LIMIT_MS, NULL, e)) != ERR_OK)
		return rc;
	pg_of(ctx)->tls_stamp = stamp;
	return pg_tls_check(ctx, e);
}

int pg_tls_check(const struct driver_ctx *ctx, struct err *e)
{
	static const char *const lists[] = {"ssl_crl_file", "ssl_crl_dir"};
	struct buf conf = {0};
	int rc = ERR_OK;

	if (node_mode(ctx) > AUTH_OFF)
		return ERR_OK;
	pg_conf_add_auto(&conf, ctx);
	if (pg_conf_is(&conf, "ssl", "off") || pg_conf_get(&conf, "ssl_ca_file") != NULL)
		rc = err_set(e, ERR_REFUSED,
		             "ALTER SYSTEM has set %s, so replicas cannot authenticate: reset it, or move it to "
		             "postgresql.conf",
		             pg_conf_is(&conf, "ssl", "off") ? "ssl = off" : "ssl_ca_file");
	pg_conf_add_all(&conf, ctx);
	for (size_t i = 0; rc == ERR_OK && i < sizeof lists / sizeof lists[0]; i++)
		if (pg_conf_get(&conf, lists[i]) != NULL && !pg_conf_is(&conf, lists[i], ""))
			rc = err_set(e, ERR_REFUSED,
			             "%s is set, but the cluster's CA has no revocation list: remove it, or turn authenticated "
			             "replication off",
			             lists[i]);
	buf_done(&conf);
	return rc;
}

void pg_tls_add_conninfo(const struct driver_ctx *ctx, struct buf *out)
{
	enum replication_auth mode = pg_auth(ctx);
	char path[DRIVER_PATH_SIZE];

	if (mode == AUTH_OFF)
		return;
	driver_path(ctx, PG_CERT, path);
	buf_printf(out, " sslmode=%s",
	           node_mode(ctx) == AUTH_REQUIRED ? "verify-ca"
	           : mode == AUTH_REQUIRED         ? "require"
	                                           : "prefer");
	pg_conninfo_add(out, "sslcert", path);
	pg_conninfo_add(out, "sslkey", path);
	/* libpq verifies the server whenever this file exists, and its default is a file of the user. */
	pg_conninfo_add(out, "sslrootcert", node_mode(ctx) > AUTH_OFF ? path : "/nonexistent");
}

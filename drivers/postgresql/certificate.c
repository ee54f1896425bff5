/* Encrypted replication (node.yaml: replication_tls). Between the servers both ends show a certificate of the cluster's CA. The
 * control process leaves this node's in <state_dir>/config/GROUP and replaces it there in time; PostgreSQL and libpq want a key
 * that belongs to their own user and that nobody else may read, so the server has a copy. */
#include "drivers/common/file.h"
#include "drivers/postgresql/group_conf.h"
#include "drivers/postgresql/pg.h"

#include <string.h>

#define RELOAD_LIMIT_MS 2000
#define PATH_MAX_LEN    240 /* primary_conninfo names it three times, and PostgreSQL keeps 1023 bytes of that */

bool pg_must_encrypt(const struct driver_ctx *ctx)
{
	return config_needs_server_cert(ctx->inst) && strcmp(ctx->inst->replication_tls, "required") == 0;
}

/* Key, certificate and CA are one file, so that they always fit each other. */
static int write_copy(const struct driver_ctx *ctx, const char *pem, struct err *e)
{
	static const char *const settings[] = {"ssl_cert_file", "ssl_key_file", "ssl_ca_file"};
	char path[DRIVER_PATH_SIZE], conf[DRIVER_PATH_SIZE];
	struct buf b = {0};
	size_t i;
	int rc;

	if (strlen(driver_path(ctx, PG_CERT, path)) > PATH_MAX_LEN)
		return err_set(e, ERR_INVAL, "state_dir is too long for replication_tls: \"%s\" exceeds %d bytes", path,
		               PATH_MAX_LEN);
	rc = file_update(path, pem, NULL, e);
	buf_puts(&b, "ssl = on\n");
	for (i = 0; i < sizeof settings / sizeof settings[0]; i++) {
		buf_printf(&b, "%s = ", settings[i]);
		pg_add_setting(&b, path);
		buf_puts(&b, "\n");
	}
	if (rc == ERR_OK)
		rc = file_update(driver_path(ctx, PG_TLS_CONF, conf), b.data, NULL, e);
	buf_done(&b);
	return rc;
}

/* A server may start before there is a certificate: it takes it up with a reload, and replicas wait until then. */
int pg_certificate_take(const struct driver_ctx *ctx, struct err *e)
{
	struct buf pem = {0};
	int rc;

	if (!config_needs_server_cert(ctx->inst))
		return ERR_OK;
	rc = group_conf_read(ctx, PG_CERT, &pem, e);
	if (rc == ERR_OK && pem.len > 0)
		rc = write_copy(ctx, pem.data, e);
	buf_done(&pem);
	return rc;
}

int pg_certificate_keep(struct driver_ctx *ctx, struct err *e)
{
	struct timespec *known = &pg_of(ctx)->cert_mtime;
	char path[DRIVER_PATH_SIZE];
	struct stat st;
	int rc = pg_certificate_take(ctx, e);

	if (rc != ERR_OK || !config_needs_server_cert(ctx->inst) || stat(driver_path(ctx, PG_CERT, path), &st) != 0 ||
	    (st.st_mtim.tv_sec == known->tv_sec && st.st_mtim.tv_nsec == known->tv_nsec))
		return rc;
	rc = pg_query(ctx, "SELECT pg_reload_conf()", RELOAD_LIMIT_MS, NULL, e);
	if (rc == ERR_OK)
		*known = st.st_mtim;
	return rc;
}

static void add_path(struct buf *b, const char *key, const char *path)
{
	buf_printf(b, " %s='", key);
	for (; *path != '\0'; path++) {
		if (*path == '\'' || *path == '\\')
			buf_puts(b, "\\");
		buf_add(b, path, 1);
	}
	buf_puts(b, "'");
}

void pg_peer_conninfo(const struct driver_ctx *ctx, const char *host, uint16_t port, const char *options, struct buf *out)
{
	char path[DRIVER_PATH_SIZE];

	buf_printf(out, "host=%s port=%u user=%s %s gssencmode=disable", host, port, ctx->inst->replication_user, options);
	if (!config_needs_server_cert(ctx->inst))
		return;
	driver_path(ctx, PG_CERT, path);
	buf_printf(out, " sslmode=%s", pg_must_encrypt(ctx) ? "verify-ca" : "prefer");
	add_path(out, "sslcert", path);
	add_path(out, "sslkey", path);
	add_path(out, "sslrootcert", path);
}

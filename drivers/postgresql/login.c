#include "drivers/postgresql/login.h"

#include "drivers/common/file.h"
#include "drivers/postgresql/pg.h"

#include <stdio.h>
#include <string.h>

#define LIMIT_MS    2000
#define REASON_SIZE 160

/* The file passes the upstream's reason from the maintenance worker to the probe. Returns buf. */
static char *refusal_path(const struct driver_ctx *ctx, const char *upstream, char *buf, size_t size)
{
	snprintf(buf, size, "%s/refused-by-%s", ctx->socket_dir, upstream);
	return buf;
}

static int check_upstream(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE + 64], reason[REASON_SIZE];
	struct pg_role role;
	bool is_streaming;
	int rc = pg_role_read(ctx, &role, e);

	if (rc != ERR_OK || role.upstream[0] == '\0')
		return rc;
	rc = pg_query_true(ctx, "SELECT EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')", &is_streaming,
	                   e);
	if (rc != ERR_OK)
		return rc;
	refusal_path(ctx, role.upstream, path, sizeof path);
	if (!is_streaming && pg_is_login_refused(ctx, &role, reason, sizeof reason))
		return file_update(path, reason, NULL, e);
	return file_exists(path) ? file_remove(path, e) : ERR_OK;
}

/* Open replication connections outlive the role, so its loss would show only at the next switchover or failover. */
static int keep_role(struct driver_ctx *ctx, struct err *e)
{
	unsigned major = (unsigned)PQserverVersion(pg_of(ctx)->conn) / 10000;
	struct buf sql = {0};
	bool is_complete = false;
	int rc;

	pg_add_role_check(ctx, major, &sql);
	rc = pg_query_true(ctx, sql.data, &is_complete, e);
	if (rc == ERR_OK && !is_complete) {
		buf_clear(&sql);
		pg_add_role_statements(ctx, major, &sql);
		rc = pg_query(ctx, sql.data, LIMIT_MS, NULL, e);
	}
	buf_done(&sql);
	if (rc != ERR_OK)
		return err_wrap(e, "replication role \"%s\"", ctx->inst->replication_user);
	if (!is_complete)
		driver_note(ctx, ERR_REFUSED, "restored the replication role \"%.63s\": it was missing or had lost privileges",
		            ctx->inst->replication_user);
	return ERR_OK;
}

int pg_login_keep(struct driver_ctx *ctx, struct err *e)
{
	bool is_standby;
	int rc = pg_is_standby(ctx, &is_standby, e);

	if (rc != ERR_OK)
		return rc;
	return is_standby ? check_upstream(ctx, e) : keep_role(ctx, e);
}

void pg_login_report(const struct driver_ctx *ctx, struct dbd_report *r)
{
	char path[DRIVER_PATH_SIZE + 64];
	struct buf reason = {0};

	if (file_read_tail(refusal_path(ctx, r->upstream, path, sizeof path), REASON_SIZE, &reason, NULL) == ERR_OK &&
	    reason.data != NULL)
		driver_replication(r, DBD_REPLICATION_RECEIVER_FAILED, DRIVER_LOGIN_REFUSED, r->upstream, reason.data);
	buf_done(&reason);
}

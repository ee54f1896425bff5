/* Where a fresh copy comes from: the configured command, the configured node, the order's peer, in this order until one works.
 */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "drivers/common/history_id.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/replication/replication.h"
#include "drivers/postgresql/verbs/basebackup.h"
#include "drivers/postgresql/verbs/verbs.h"

#include <stdlib.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define SOURCE_LIMIT_MS 2000
#define AGAIN_S         3600

/* A replica that receives, and applies it at once: what it has is the group's, and not old. */
static int check_source(struct driver_ctx *ctx, const struct dbd_msg *peer, struct err *e)
{
	PGconn *conn;
	PGresult *r;
	int rc = pg_connect_peer(ctx, peer, SOURCE_LIMIT_MS, &conn, e);

	if (rc != ERR_OK)
		return rc;
	rc = pg_run(conn,
	            "SELECT pg_is_in_recovery() AND EXISTS (SELECT FROM pg_stat_wal_receiver) AND "
	            "current_setting('recovery_min_apply_delay') = '0'",
	            SOURCE_LIMIT_MS, &r, e);
	PQfinish(conn);
	if (rc != ERR_OK)
		return rc;
	if (PQgetvalue(r, 0, 0)[0] != 't')
		rc = err_set(e, ERR_REFUSED, "node \"%s\" is not a streaming replica without a delay", peer->peer_node);
	PQclear(r);
	return rc;
}

/* Makes the node `from` the peer of *source, if it can be copied. */
static int choose_source(struct driver_ctx *ctx, struct dbd_msg *source, struct err *e)
{
	const struct config_node *from = config_find_node(ctx->cfg, ctx->inst->clone.from);
	struct dbd_msg peer = *source;
	int rc;

	if (from == NULL)
		return err_set(e, ERR_NOTFOUND, "unknown node \"%s\"", ctx->inst->clone.from);
	str_copy(peer.peer_node, sizeof peer.peer_node, from->name);
	str_copy(peer.peer_host, sizeof peer.peer_host, from->address);
	rc = check_source(ctx, &peer, e);
	if (rc == ERR_OK)
		*source = peer;
	return rc;
}

/* A clone by command that had to be replaced again so soon was of no use (an old backup, whose WAL nobody has): not twice. */
static bool was_just_used(const char *marker)
{
	struct stat st;

	return stat(marker, &st) == 0 && llabs(time(NULL) - st.st_mtim.tv_sec) < AGAIN_S;
}

static int clone_by_command(struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir, struct err *e)
{
	char marker[DRIVER_PATH_SIZE];
	int rc;

	if (was_just_used(driver_path(ctx, PG_COMMAND_RAN, marker))) {
		rc = file_remove(marker, e);
		return rc == ERR_OK ? err_set(e, ERR_REFUSED, "its previous copy had to be replaced within an hour") : rc;
	}
	if ((rc = file_make_dirs(dir, 0700, e)) != ERR_OK ||
	    (rc = pg_run_command(ctx, &ctx->inst->clone, dir, order, e)) != ERR_OK ||
	    (rc = pg_check_clone(ctx, order, dir, e)) != ERR_OK)
		return rc;
	if (history_id_differs(dir, order))
		return err_set(e, ERR_REFUSED, "its backup is from another history of the group: take a new backup");
	return file_write(marker, "", 0, e);
}

int pg_clone(struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir, struct err *e)
{
	const struct config_command *c = &ctx->inst->clone;
	struct dbd_msg source = *order;
	struct err why = ERR_INIT;

	if (c->from != NULL && strcmp(c->from, ctx->cfg->node) != 0 && strcmp(c->from, order->peer_node) != 0 &&
	    choose_source(ctx, &source, &why) != ERR_OK)
		driver_note(ctx, (int)why.code, "base backup from node \"%s\": %s -> using node \"%s\"", c->from, why.text,
		            order->peer_node);
	if (c->command != NULL) {
		if (clone_by_command(ctx, &source, dir, &why) == ERR_OK)
			return ERR_OK;
		driver_note(ctx, (int)why.code, "clone command: %s -> using pg_basebackup", why.text);
		if (file_remove_tree(dir, true, e) != ERR_OK)
			return (int)e->code;
	}
	if (strcmp(source.peer_node, order->peer_node) != 0) {
		if (pg_basebackup(ctx, &source, dir, &why) == ERR_OK && pg_check_clone(ctx, order, dir, &why) == ERR_OK) {
			log_info(ctx->obj, "took a base backup from node \"%s\"", c->from);
			return ERR_OK;
		}
		driver_note(ctx, (int)why.code, "base backup from node \"%s\": %s -> using node \"%s\"", c->from, why.text,
		            order->peer_node);
		if (file_remove_tree(dir, true, e) != ERR_OK)
			return (int)e->code;
	}
	return pg_basebackup(ctx, order, dir, e);
}

/* Where a fresh copy comes from: the configured command, the configured node, the order's peer, in this order until one works.
 */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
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

/* Makes the node `from` the peer of *source, if it can be copied. It must be a replica that receives, and applies it at once:
 * what it has is the group's, and not old. */
static int choose_source(struct driver_ctx *ctx, struct dbd_msg *source, struct err *e)
{
	static const char sql[] = "SELECT pg_is_in_recovery() AND EXISTS (SELECT FROM pg_stat_wal_receiver) AND "
	                          "current_setting('recovery_min_apply_delay') = '0'";
	const struct config_node *from = config_find_node(ctx->cfg, ctx->inst->clone.from);
	struct dbd_msg peer = *source;
	AUTO(PQfinish_local) PGconn *conn = nullptr;
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (from == NULL)
		return err_set(e, ERR_NOTFOUND, "unknown node \"%s\"", ctx->inst->clone.from);
	str_copy(peer.peer_node, sizeof peer.peer_node, from->name);
	str_copy(peer.peer_host, sizeof peer.peer_host, from->address);
	TRY(pg_connect_peer(ctx, &peer, SOURCE_LIMIT_MS, &conn, e));
	TRY(pg_run(conn, sql, SOURCE_LIMIT_MS, &r, e));
	if (PQgetvalue(r, 0, 0)[0] != 't')
		return err_set(e, ERR_REFUSED, "node \"%s\" is not a streaming replica without a delay", peer.peer_node);
	*source = peer;
	return ERR_OK;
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

	if (was_just_used(driver_path(ctx, PG_COMMAND_RAN, marker))) {
		TRY(file_remove(marker, e));
		return err_set(e, ERR_REFUSED, "its previous copy had to be replaced within an hour");
	}
	TRY(file_make_dirs(dir, 0700, e));
	TRY(pg_run_command(ctx, &ctx->inst->clone, dir, order, e));
	TRY(pg_check_clone(ctx, order, dir, e));
	if (history_id_differs(dir, order))
		return err_set(e, ERR_REFUSED, "its backup is from another history of the group: take a new backup");
	return file_write(marker, "", 0, e);
}

static int clone_from(struct driver_ctx *ctx, const struct dbd_msg *source, const struct dbd_msg *order, const char *dir,
                      struct err *e)
{
	TRY(pg_basebackup(ctx, source, dir, e));
	return pg_check_clone(ctx, order, dir, e);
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
		TRY(file_remove_tree(dir, true, e));
	}
	if (strcmp(source.peer_node, order->peer_node) != 0) {
		if (clone_from(ctx, &source, order, dir, &why) == ERR_OK) {
			log_info(ctx->obj, "took a base backup from node \"%s\"", c->from);
			return ERR_OK;
		}
		driver_note(ctx, (int)why.code, "base backup from node \"%s\": %s -> using node \"%s\"", c->from, why.text,
		            order->peer_node);
		TRY(file_remove_tree(dir, true, e));
	}
	return pg_basebackup(ctx, order, dir, e);
}

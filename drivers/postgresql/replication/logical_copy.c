/* A replica's copies of the group's logical slots. PostgreSQL 15 makes none on a replica, but one that starts takes up every
 * slot whose file it finds. So each start that has a primary to receive from brings the primary's files along; a server that
 * runs is not disturbed. Whether a promotion may use them is for logical_ready.c to say. */
#include "core/base/log.h"
#include "core/base/save.h"
#include "core/base/try.h"
#include "drivers/common/document.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/postgresql/replication/replication.h"
#include "drivers/postgresql/server/group_conf.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define PEER_LIMIT_MS 500
#define FILE_LIMIT_MS 1000

static char *slot_dir(const struct driver_ctx *ctx, const char *name, char *buf)
{
	snprintf(buf, DRIVER_PATH_SIZE, "%s/pg_replslot/%s", ctx->inst->data_dir, name);
	return buf;
}

bool pg_logical_is_here(const struct driver_ctx *ctx, const char *name)
{
	char path[DRIVER_PATH_SIZE];

	return file_exists(slot_dir(ctx, name, path));
}

/* The server does not start with a folder that lacks its file, and removes those whose names end in .tmp. */
static int move_dir(const char *from, const char *to, struct err *e)
{
	if (rename(from, to) != 0)
		return err_sys(e, errno, "rename \"%s\"", from);
	return save_sync_parent(to, e);
}

static int put(const struct driver_ctx *ctx, const char *name, const void *data, size_t len, struct err *e)
{
	char dir[DRIVER_PATH_SIZE], aside[DRIVER_PATH_SIZE + 8], path[DRIVER_PATH_SIZE + 16];

	slot_dir(ctx, name, dir);
	snprintf(aside, sizeof aside, "%s.tmp", dir);
	snprintf(path, sizeof path, "%s/state", file_exists(dir) ? dir : aside);
	if (file_exists(dir))
		return file_write(path, data, len, e);
	TRY(file_remove_tree(aside, true, e));
	TRY(file_make_dirs(aside, 0700, e));
	TRY(file_write(path, data, len, e));
	return move_dir(aside, dir, e);
}

static int discard(const struct driver_ctx *ctx, const char *name, struct err *e)
{
	char dir[DRIVER_PATH_SIZE], aside[DRIVER_PATH_SIZE + 8];

	if (!pg_logical_is_here(ctx, name))
		return ERR_OK;
	slot_dir(ctx, name, dir);
	snprintf(aside, sizeof aside, "%s.tmp", dir);
	TRY(file_remove_tree(aside, true, e));
	TRY(move_dir(dir, aside, e));
	return file_remove_tree(aside, true, e);
}

/* file: the name of a WAL file without its timeline. */
static bool has_wal(const struct driver_ctx *ctx, const char *file)
{
	char path[DRIVER_PATH_SIZE];

	snprintf(path, sizeof path, "%s/pg_wal", ctx->inst->data_dir);
	AUTO(closedir_local) DIR *dir = file_open_dir(path);
	for (const struct dirent *d; dir != NULL && (d = file_next_entry(dir)) != NULL;)
		if (strlen(d->d_name) == 24 && strcmp(d->d_name + 8, file) == 0)
			return true;
	return false;
}

/* ERR_NOTFOUND: the peer has no such slot, or is no primary. */
static int copy(struct driver_ctx *ctx, PGconn *peer, const char *name, struct err *e)
{
	char sql[512];
	size_t len = 0;
	AUTO(PQclear_local) PGresult *r = nullptr;
	AUTO(PQfreemem_local) unsigned char *data = nullptr;

	snprintf(sql, sizeof sql,
	         "SELECT substr(pg_walfile_name(restart_lsn), 9), pg_read_binary_file('pg_replslot/%s/state') FROM "
	         "pg_replication_slots WHERE slot_name = '%s' AND slot_type = 'logical' AND NOT temporary AND restart_lsn IS "
	         "NOT NULL AND NOT pg_is_in_recovery()",
	         name, name);
	TRY(pg_run(peer, sql, FILE_LIMIT_MS, &r, e));
	if (PQntuples(r) == 1)
		data = PQunescapeBytea((const unsigned char *)PQgetvalue(r, 0, 1), &len);
	if (data == NULL || len == 0)
		return err_set(e, ERR_NOTFOUND, "the upstream has no such slot");
	if (!has_wal(ctx, PQgetvalue(r, 0, 0)))
		return err_set(e, ERR_REFUSED, "its consumer has not yet read changes that are older than this base backup");
	return put(ctx, name, data, len, e);
}

/* Replication matters more than a slot: what cannot be copied is said, and waits for the next start. */
static void copy_all(struct driver_ctx *ctx, const struct dbd_msg *order, const struct pg_slots *wanted)
{
	struct err e = ERR_INIT;
	AUTO(PQfinish_local) PGconn *peer = nullptr;

	if (pg_connect_peer(ctx, order, PEER_LIMIT_MS, &peer, &e) != ERR_OK)
		return;
	for (unsigned i = 0; i < wanted->count; i++)
		if (copy(ctx, peer, wanted->slot[i].name, &e) != ERR_OK)
			log_warn(ctx->obj, "could not copy logical slot \"%s\" from node \"%s\": %s", wanted->slot[i].name,
			         order->peer_node, e.text);
}

int pg_logical_load(struct driver_ctx *ctx, const struct dbd_msg *peer, struct err *e)
{
	struct pg_slots wanted, made;
	AUTO(buf_done) struct buf text = {};

	TRY(document_read(ctx, "current", &text, e));
	if (text.len == 0)
		return ERR_OK;
	TRY(pg_logical_read_made(ctx, &made, e));
	pg_logical_want(text.data, &wanted);
	/* One that applies changes late never takes over, and would keep the primary from cleaning up. */
	if (group_conf_is_delayed(ctx, text.data))
		peer = NULL;
	/* A server does not start with a logical slot and less than wal_level=logical, which may be gone as well by now. */
	for (unsigned i = 0; i < made.count; i++)
		if (pg_slots_find(&wanted, made.slot[i].name) == NULL)
			TRY(discard(ctx, made.slot[i].name, e));
	if (peer == NULL || wanted.count == 0)
		return ERR_OK;
	/* Known as ours before they are there, so that they can be removed again. */
	TRY(pg_logical_write_made(ctx, &wanted, e));
	copy_all(ctx, peer, &wanted);
	return ERR_OK;
}

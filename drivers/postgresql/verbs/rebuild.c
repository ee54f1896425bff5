#include "core/base/fs_space.h"
#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/common/meter.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/file.h"
#include "drivers/host/space.h"
#include "drivers/host/swap.h"
#include "drivers/host/tree.h"
#include "drivers/pgbase/check/files.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/layout.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/log/log_end.h"
#include "drivers/postgresql/server/limits.h"
#include "drivers/postgresql/server/settings.h"
#include "drivers/postgresql/verbs/verbs.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#define OPEN_DIRS   8
#define BTRFS_MAGIC 0x9123683E
#define ZFS_MAGIC   0x2fc12fc1

/* About; 0: the peer does not say. */
static uint64_t read_size(PGconn *conn, const char *sql)
{
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (pg_run(conn, sql, DRIVER_COPY_MS, &r, NULL) != ERR_OK)
		return 0;
	return strtoull(PQgetvalue(r, 0, 0), NULL, 10);
}

/* A database's: all of it, and without its tablespaces, which have disks of their own. */
struct size {
	uint64_t bytes, main_bytes;
};

/* Chooses the programs of the peer's version. The old directory may be of any version: it is replaced. */
static int check_peer(struct driver_ctx *ctx, const struct dbd_msg *order, struct size *ret, struct err *e)
{
	unsigned here = pg_of(ctx)->major;
	AUTO(PQfinish_local) PGconn *conn = nullptr;

	pg_of(ctx)->major = 0; /* the peer may be too old for this version's session options */
	int rc = pg_connect_peer(ctx, order, PG_PEER_LIMIT_MS, &conn, e);
	pg_of(ctx)->major = here;
	TRY(rc);
	unsigned there = (unsigned)PQserverVersion(conn) / 10000;
	ret->bytes = read_size(conn, "SELECT sum(pg_database_size(oid)) FROM pg_database");
	ret->main_bytes = read_size(conn, "SELECT pg_tablespace_size('pg_default')");
	TRY(pg_program_major(ctx, there, &here, e));
	if (here != there)
		return err_set(e, ERR_REFUSED,
		               "node \"%s\" runs PostgreSQL %u, but the programs in \"%s\" are version %u: install version %u",
		               order->peer_node, there, ctx->inst->bin_dir, here, there);
	return pg_files_check_before_copy(ctx, conn, e);
}

/* The clone is the right database, and fenced before it is in its place. */
int pg_check_clone(struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir, struct err *e)
{
	struct pg_control c;

	TRY(pg_read_control(ctx, dir, &c, e));
	if (order->system_id[0] != '\0' && strcmp(c.system_id, order->system_id) != 0)
		return err_set(e, ERR_REFUSED, "node \"%s\" has a different database (system identifier %s, the group's is %s)",
		               order->peer_node, c.system_id, order->system_id);
	return pg_mark_standby(dir, e);
}

static int prepare_dir(struct driver_ctx *ctx, const char *clone, struct err *e)
{
	bool is_known = pg_interrupted(ctx) != NULL || pg_data_has(ctx, "PG_VERSION") || pg_has_cluster(ctx);
	const char *data_dir = ctx->inst->data_dir;

	TRY(pg_layout_check_wal(ctx, e));
	TRY(swap_prepare(data_dir, clone, is_known, e));
	if (!file_is_group_dir(data_dir) && chmod(data_dir, 0700) != 0)
		return err_sys(e, errno, "restrict the permissions of \"%s\"", data_dir);
	return ERR_OK;
}

static bool must_set_aside(struct driver_ctx *ctx, const struct dbd_msg *order)
{
	const struct tree data = {ctx->inst->data_dir, NULL};
	uint64_t bytes;

	if (tree_measure(&data, NULL, &bytes, NULL) == ERR_OK && bytes == 0)
		return false;
	return order->mode == DBD_REJOIN_KEEP || !pg_log_is_on_peer(ctx, order);
}

static uint64_t freeable_bytes;

/* A file with a second name has been set aside. */
static int add_freeable(const char *, const struct stat *st, int type, struct FTW *)
{
	if (type == FTW_F && st->st_nlink == 1)
		freeable_bytes += (uint64_t)st->st_size;
	return 0;
}

static bool would_free(const char *dir, uint64_t bytes)
{
	freeable_bytes = 0;
	return !swap_is_mount_point(dir) && nftw(dir, add_freeable, OPEN_DIRS, FTW_PHYS | FTW_MOUNT) == 0 &&
	       freeable_bytes > bytes;
}

/* Promise 4: a page that the peer cannot read, or that fails its checksum there, may be intact only here. */
static int rehearse(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char program[DRIVER_PATH_SIZE];
	const char *argv[] = {program, "-d", NULL, "-D-", "-Ft", "-Xnone", "-cfast", "-w", "--no-manifest", NULL};
	const struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS, .is_stdout_dropped = true};
	AUTO(buf_done) struct buf source = {};

	TRY(pg_find_program_of(ctx, pg_of(ctx)->major, "pg_basebackup", program, e));
	pg_session_conninfo(ctx, order, "connect_timeout=5 tcp_user_timeout=30000", &source);
	argv[2] = source.data;
	if (tool_run(&t, NULL, e) != ERR_OK)
		return err_wrap(e, "no space for a second copy, and the old one stays because a test backup failed");
	return ERR_OK;
}

/* A base backup is taken beside the old files. Where both do not fit, old tables that the primary also has can go first.
 * The caller has found all of this stopped server's log on the order's peer. Changes no table unless that frees missing_bytes.
 * Otherwise the directory is marked as an interrupted rebuild, and *ret_is_emptied is set. */
static int make_room(struct driver_ctx *ctx, const struct dbd_msg *order, uint64_t missing_bytes, bool *ret_is_emptied,
                     struct err *e)
{
	char tables[DRIVER_PATH_SIZE], path[DRIVER_PATH_SIZE];

	/* The rehearsal cannot read tablespaces. */
	if (!file_is_empty_dir(pg_data_path(ctx, "pg_tblspc", path)) ||
	    !would_free(pg_data_path(ctx, "base", tables), missing_bytes))
		return ERR_OK;
	TRY(rehearse(ctx, order, e));
	TRY(pg_only_copy_set_aside(ctx, order, e));
	if (!would_free(tables, missing_bytes))
		return ERR_OK;
	TRY(driver_require_stopped(ctx, e));
	TRY(file_write(driver_path(ctx, PG_REBUILDING, path), "", 0, e));
	TRY(file_write(pg_data_path(ctx, SWAP_INCOMPLETE, path), "", 0, e));
	driver_note(ctx, ERR_EXISTS, "no space for a second copy, and %s has all of this one -> removing it first",
	            order->peer_node);
	*ret_is_emptied = true;
	return file_remove_tree(tables, true, e);
}

/* A copy that cannot be completed would cost the peer all that reading, again and again, and fill the disk each time. What a
 * file system that compresses has room for shows only afterwards. */
static int find_room(struct driver_ctx *ctx, const struct dbd_msg *order, uint64_t bytes, bool *ret_is_emptied, struct err *e)
{
	const char *dir = ctx->inst->data_dir;
	uint64_t reserve_bytes = space_reserve_bytes(dir), free_bytes = fs_free_bytes(dir);
	struct statfs fs;

	if (statfs(dir, &fs) != 0 || fs.f_type == BTRFS_MAGIC || fs.f_type == ZFS_MAGIC)
		return ERR_OK;
	/* A tenth more, for the WAL that is written during the copy. */
	if (free_bytes < bytes + bytes / 10 + reserve_bytes && !must_set_aside(ctx, order)) {
		TRY(make_room(ctx, order, MAX(bytes + reserve_bytes, free_bytes) - free_bytes, ret_is_emptied, e));
		if (*ret_is_emptied)
			return ERR_OK;
	}
	if (free_bytes >= bytes + reserve_bytes)
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "a base backup needs %llu MB, but the disk of \"%s\" has %llu MB free: free up space; the old files are "
	               "kept until the backup is complete",
	               (unsigned long long)((bytes + reserve_bytes) >> 20), dir, (unsigned long long)(free_bytes >> 20));
}

/* Everything up to the exchange: the clone is complete, and what only the old directory has is set aside. */
static int take_clone(struct driver_ctx *ctx, const struct dbd_msg *order, const char *clone, uint64_t bytes, bool is_emptied,
                      struct err *e)
{
	meter_start(clone, "pg_wal", bytes);
	int rc = space_watch_end(pg_clone(ctx, order, clone, e), e);
	meter_stop();
	TRY(rc);
	TRY(pg_check_clone(ctx, order, clone, e));
	TRY(driver_require_stopped(ctx, e));
	if (is_emptied)
		return ERR_OK;
	if (must_set_aside(ctx, order))
		return set_aside_data_dir(ctx, order, pg_linked_dirs, e);
	if (pg_has_cluster(ctx))
		return pg_only_copy_set_aside(ctx, order, e);
	return ERR_OK;
}

int pg_rebuild(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char clone[DRIVER_PATH_SIZE];
	struct pg_role role;
	struct size size;
	bool is_emptied = false;

	snprintf(clone, sizeof clone, "%s/" SWAP_NEW, ctx->inst->data_dir);
	TRY(driver_require_stopped(ctx, e));
	TRY(pg_role_read(ctx, &role, e));
	TRY(pg_role_set_upstream(&role, order, e));
	TRY(check_peer(ctx, order, &size, e));
	TRY(prepare_dir(ctx, clone, e));
	TRY(find_room(ctx, order, size.main_bytes, &is_emptied, e));
	if (!is_emptied && must_set_aside(ctx, order))
		TRY(set_aside_check_space(ctx, pg_linked_dirs, e));
	TRY(space_watch_begin(ctx->inst->data_dir, e));
	int rc = take_clone(ctx, order, clone, size.bytes, is_emptied, e);
	if (rc != ERR_OK && file_remove_tree(clone, true, NULL) != ERR_OK)
		return err_wrap(e, "(could not remove \"%s\")", clone);
	TRY(rc);
	TRY(pg_exchange(ctx, clone, e));
	TRY(pg_limits_forget(ctx, e));
	TRY(pg_role_write(ctx, &role, NULL, e));
	return pg_settings_write(ctx, e);
}

#include "drivers/postgresql/upgrade/upgrade.h"

#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "drivers/host/file.h"
#include "drivers/host/tree.h"
#include "drivers/pgbase/backup/backup_spaces.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/upgrade/copy.h"
#include "drivers/postgresql/upgrade/subscriptions.h"
#include "drivers/postgresql/upgrade/work.h"

#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define OLD UPGRADE_WORK "/old"

/* pg_upgrade needs tablespaces to be links. */
static int link_space(const char *path, const char *oid, const void *work, struct err *e)
{
	char location[PATH_MAX];

	TRY(file_move_into(path, work, oid, e));
	return file_set_link(path, backup_path(work, oid, location), e);
}

/* Gives an upgraded tablespace the form that it has in a recovered copy (backup_spaces.h). */
static int gather_space(const char *path, const char *oid, const void *arg, struct err *e)
{
	const struct upgrade *u = arg;
	char files[PATH_MAX], name[PATH_MAX], link[PATH_MAX], location[PATH_MAX];
	AUTO(globfree) glob_t found = {};

	snprintf(name, sizeof name, "PG_%u_*", bin_dir_data_major(u->copy));
	if (!file_read_link(path, files) || glob(backup_path(files, name, link), 0, NULL, &found) != 0)
		return err_set(e, ERR_IO, "the upgraded tablespace %s is missing", oid);
	TRY(file_remove(path, e));
	TRY(file_make_dirs(path, 0700, e));
	TRY(file_move_into(found.gl_pathv[0], path, strrchr(found.gl_pathv[0], '/') + 1, e));
	backup_path("pg_tblspc", strrchr(files, '/') + 1, name);
	if (!file_read_link(pg_data_path(u->ctx, name, link), location))
		return ERR_OK;
	return file_set_link(backup_path(u->copy, backup_path(PG_LOCATIONS, oid, name), link), location, e);
}

/* Our own grant (login.c) names a function that version 15 has removed. pg_upgrade reports it if it remains. */
static void revoke_grant(struct driver_ctx *server, const char *database)
{
	struct err ignored = ERR_INIT;
	char sql[256];

	snprintf(sql, sizeof sql, "REVOKE ALL ON FUNCTION pg_start_backup FROM \"%s\"", server->inst->replication_user);
	(void)!upgrade_query(server, database, sql, NULL, &ignored);
}

static int prepare_old(const struct upgrade *u, const char *old, struct buf *subscriptions, struct err *e)
{
	struct upgrade_server s;

	TRY(upgrade_server_start(u, old, &s, e));
	if (bin_dir_data_major(old) < 15) {
		revoke_grant(&s.ctx, "postgres");
		revoke_grant(&s.ctx, PG_OWN_DATABASE);
	}
	int rc = upgrade_subscriptions_read(&s.ctx, subscriptions, e);
	return upgrade_server_stop(&s, rc, e);
}

/* The settings of ALTER SYSTEM follow those that the preparation has added for the new version. */
static int take_user_settings(const struct upgrade *u, struct err *e)
{
	char from[DRIVER_PATH_SIZE], to[PATH_MAX];
	AUTO(buf_done) struct buf text = {};

	buf_puts(&text, "");
	TRY(file_read_tail(backup_path(u->copy, "postgresql.auto.conf", to), INT32_MAX, &text, e));
	if (file_exists(pg_data_path(u->ctx, "postgresql.auto.conf", from)))
		TRY(file_read_tail(from, INT32_MAX, &text, e));
	TRY(file_write(to, text.data, text.len, e));
	return upgrade_copy_text(u->ctx->inst->data_dir, u->copy, "postgresql.conf", e);
}

static int convert(const struct upgrade *u, const struct pg_control *control, struct err *e)
{
	char old[PATH_MAX], path[PATH_MAX], work[PATH_MAX];
	AUTO(buf_done) struct buf subscriptions = {};

	backup_path(u->copy, OLD, old);
	backup_path(u->copy, UPGRADE_WORK, work);
	/* pg_upgrade starts the old server as a primary, so it gets a copy. */
	TRY(upgrade_copy_finish(u, control, old, e));
	TRY(upgrade_copy_settings(u, old, e));
	TRY(file_each_entry(backup_path(old, "pg_tblspc", path), link_space, work, e));
	if (bin_dir_data_major(old) < 17)
		TRY(prepare_old(u, old, &subscriptions, e));
	TRY(upgrade_run_pg_upgrade(u, old, "--link", "--jobs=2", e));
	TRY(upgrade_subscriptions_write(u, &subscriptions, e));
	TRY(file_each_entry(backup_path(u->copy, "pg_tblspc", path), gather_space, u, e));
	TRY(take_user_settings(u, e));
	TRY(file_remove_tree(old, true, e)); /* it need not be flushed */
	TRY(tree_sync(&(struct tree){u->copy, NULL}, e));
	return file_remove_tree(work, true, e); /* from here on the copy can be installed */
}

/* Promise 2: the data has every commit if it is that of this epoch's primary, after a clean shutdown. */
int pg_upgrade_finish(struct driver_ctx *ctx, const char *copy, uint64_t epoch, struct err *e)
{
	struct pg_control control;
	char path[PATH_MAX];

	if (!file_exists(backup_path(copy, UPGRADE_WORK, path)))
		return ERR_OK;
	if (rmdir(upgrade_epoch_path(copy, epoch, path)) != 0)
		return err_set(e, ERR_REFUSED, "the upgrade was interrupted, or the primary has changed");
	TRY(file_sync(backup_path(copy, UPGRADE_WORK, path), e));
	TRY(pg_read_control_within(ctx, ctx->inst->data_dir, BACKUP_SQL_MS, &control, e));
	if (strcmp(control.state, PG_SHUT_DOWN) != 0)
		return err_set(e, ERR_REFUSED, "the primary did not shut down cleanly for the upgrade");
	return convert(&(struct upgrade){ctx, copy}, &control, e);
}

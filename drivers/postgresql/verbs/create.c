#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/common/persisted.h"
#include "drivers/host/file.h"
#include "drivers/host/flush.h"
#include "drivers/host/swap.h"
#include "drivers/pgbase/replication/login.h"
#include "drivers/pgbase/server/layout.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/check/check.h"
#include "drivers/postgresql/verbs/verbs.h"

#include <errno.h>

#define INITDB_LIMIT_MS 120000
#define SINGLE_LIMIT_MS (12 * 60 * 60000) /* a restored backup recovers to its target first */

/* Whatever it restores becomes a group of its own, also from a standby's backup. */
static int run_bootstrap(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	if (file_make_dirs(ctx->inst->data_dir, 0700, e) != ERR_OK)
		return err_wrap(e, "bootstrap command");
	if (pg_run_command(ctx, &ctx->inst->bootstrap, ctx->inst->data_dir, order, e) != ERR_OK)
		return err_wrap(e, "bootstrap command");
	if (!pg_has_cluster(ctx))
		return err_set(e, ERR_INVAL,
		               "the bootstrap command succeeded but created no database in \"%s\": it must fill $MHA_DATA_DIR",
		               ctx->inst->data_dir);
	if (!file_is_group_dir(ctx->inst->data_dir) && chmod(ctx->inst->data_dir, 0700) != 0)
		return err_sys(e, errno, "restrict the permissions of \"%s\"", ctx->inst->data_dir);
	return file_remove(pg_data_path(ctx, "standby.signal", path), e);
}

/* initdb refuses a directory that has lost+found or a prepared pg_wal, so it fills a new one. */
static int run_initdb(struct driver_ctx *ctx, const struct pg_layout *layout, struct err *e)
{
	char program[DRIVER_PATH_SIZE], dir[DRIVER_PATH_SIZE];
	const char *argv[] = {program,
	                      "-D",
	                      pg_data_path(ctx, SWAP_NEW, dir),
	                      "-U",
	                      pg_of(ctx)->user,
	                      "--data-checksums",
	                      "--encoding=UTF8",
	                      "--locale=C.UTF-8",
	                      "--auth-local=peer",
	                      "--auth-host=reject",
	                      NULL};
	struct tool t = {.argv = argv, .limit_ms = INITDB_LIMIT_MS};

	TRY(pg_find_program(ctx, "initdb", program, e));
	TRY(file_make_dirs(ctx->inst->data_dir, 0700, e));
	TRY(tool_run(&t, NULL, e));
	TRY(pg_take_copy(ctx, layout, dir, e));
	return swap_remove_old(ctx->inst->data_dir, e);
}

static int make_database(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char program[DRIVER_PATH_SIZE], marker[DRIVER_PATH_SIZE];
	AUTO(pg_layout_done) struct pg_layout layout = {};

	driver_path(ctx, PG_CREATING, marker);
	TRY(pg_find_program(ctx, "initdb", program, e));
	TRY(pg_layout_check_wal(ctx, e));
	TRY(pg_set_aside_unfinished(ctx, order, e));
	pg_layout_read(ctx, &layout);
	TRY(swap_claim(ctx->inst->data_dir, marker, e));
	if (ctx->inst->bootstrap.command != NULL)
		TRY(run_bootstrap(ctx, order, e));
	else
		TRY(run_initdb(ctx, &layout, e));
	return file_remove(marker, e);
}

/* Single-user mode instead of a server that listens somewhere: nobody can connect while the roles are made, and nothing is left
 * running. The standby mark is last: it says that all the rest is done. */
int pg_create(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char marker[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf roles = {};
	unsigned major;

	if (ctx->server_pid != 0) /* somebody else's may run: it is adopted */
		return err_set(e, ERR_REFUSED, "the server is running: stop it first");
	TRY(pg_check_version(ctx, &major, e));
	bool is_new = !pg_has_cluster(ctx) || file_exists(driver_path(ctx, PG_CREATING, marker));
	if (is_new)
		TRY(make_database(ctx, order, e));
	else /* it may have just been copied here */
		TRY(flush_disks(ctx->inst->data_dir, NULL, e));
	TRY(pg_check_whole(ctx, e));
	TRY(pg_check_system_id(ctx, order, e));
	if (pg_data_has(ctx, "standby.signal") && file_exists(driver_path(ctx, PG_CONF, marker)))
		return ERR_OK;
	TRY(persisted_adopt(ctx, order, e));
	if (!is_new)
		TRY(pg_adopt(ctx, order, e));
	pg_login_add_statements(ctx, major, &roles);
	if (pg_single_run(ctx, roles.data, SINGLE_LIMIT_MS, e) != ERR_OK)
		return err_wrap(e, "create the replication roles");
	return pg_mark_standby(ctx->inst->data_dir, e);
}

#include "drivers/dbd/unmanage.h"

#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "core/config/catalog_removed.h"
#include "core/config/roster.h"
#include "drivers/common/history_id.h"
#include "drivers/common/standalone.h"
#include "drivers/dbd/registry.h"
#include "drivers/dbd/setup.h"
#include "drivers/dbd/socket_link.h"
#include "drivers/host/file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define SHOWN_BYTES 1500

/* A second run must not overwrite settings that the operator has edited since the first. */
static int convert_once(struct driver_ctx *ctx, long long id, struct err *e)
{
	char name[48], marker[DRIVER_PATH_SIZE], history[DRIVER_PATH_SIZE];

	snprintf(name, sizeof name, "unmanaged.%lld", id);
	if (file_exists(driver_path(ctx, name, marker)))
		return ERR_OK;
	TRY(driver_require_stopped(ctx, e));
	TRY(driver_open(ctx, e));
	int rc = ctx->driver->unmanage(ctx, e);

	ctx->driver->close(ctx);
	TRY(rc);
	snprintf(history, sizeof history, "%s/" HISTORY_ID_FILE, ctx->inst->data_dir);
	TRY(file_remove(history, e));
	return file_write(marker, "", 0, e);
}

/* The logs are about to be removed with the state directory, and may be all that explains the failure. */
static void show_log(const struct driver_ctx *ctx, const char *name)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};

	if (file_read_tail(driver_path(ctx, name, path), SHOWN_BYTES, &text, NULL) == ERR_OK && text.len > 0)
		printf("the end of %s:\n%s\n", path, text.data);
}

static int revert(struct driver_ctx *ctx, struct err *e)
{
	char history[DRIVER_PATH_SIZE];

	show_log(ctx, "command.log");
	show_log(ctx, "server.log");
	TRY(driver_require_stopped(ctx, e));
	TRY(driver_open(ctx, e));
	int rc = ctx->driver->revert(ctx, e);

	ctx->driver->close(ctx);
	snprintf(history, sizeof history, "%s/" HISTORY_ID_FILE, ctx->inst->data_dir);
	TRY(file_remove(history, e)); /* also if the driver has failed */
	TRY(standalone_remove_markers(ctx, e));
	return rc;
}

static int run(struct config *cfg, const char *group, bool is_revert, struct err *e)
{
	struct driver_ctx ctx = {.cfg = cfg, .obj = group};
	struct config_instance *inst = cfg->instances;
	struct roster roster;
	long long id = 0;

	if (!is_revert)
		TRY(catalog_removed_take(cfg, group, &inst, &id, e));
	else if (cfg->instances_count != 1 || strcmp(inst->group, group) != 0 ||
	         (roster_load(cfg, &roster, NULL) == ERR_OK && roster.count > 1))
		return err_set(e, ERR_REFUSED, "group %s is not being adopted: use `mhad unmanage`", group);
	ctx.inst = inst;
	ctx.driver = driver_find(inst->engine);
	if (ctx.driver == NULL || ctx.driver->unmanage == NULL)
		return err_set(e, ERR_REFUSED, "engine \"%s\" cannot run without mha4rdb", inst->engine);
	TRY(setup_become(inst, e));
	TRY(bin_dir_resolve(cfg, inst, e));
	snprintf(ctx.state_dir, sizeof ctx.state_dir, "%s/dbd/%s", cfg->state_dir, group);
	snprintf(ctx.socket_dir, sizeof ctx.socket_dir, "%s/%s", cfg->run_dir, group);
	if (chdir(ctx.state_dir) != 0)
		return err_sys(e, errno, "could not enter \"%s\"", ctx.state_dir);
	socket_link_remove(cfg, inst); /* after an mha-dbd that was killed */
	if (is_revert)
		return revert(&ctx, e);
	return convert_once(&ctx, id, e);
}

int unmanage_run(struct config *cfg, const char *group, bool is_revert)
{
	struct err e = ERR_INIT;

	if (run(cfg, group, is_revert, &e) == ERR_OK)
		return 0;
	fprintf(stderr, "%s\n", e.text);
	return 1;
}

#include "drivers/dbd/unmanage.h"

#include "core/config/bin_dir.h"
#include "core/config/catalog_removed.h"
#include "drivers/common/history_id.h"
#include "drivers/dbd/registry.h"
#include "drivers/dbd/setup.h"
#include "drivers/host/file.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

/* A second run must not overwrite settings that the operator has edited since the first. */
static int convert_once(struct driver_ctx *ctx, long long id, struct err *e)
{
	char name[48], marker[DRIVER_PATH_SIZE], history[DRIVER_PATH_SIZE];
	int rc;

	snprintf(name, sizeof name, "unmanaged.%lld", id);
	if (file_exists(driver_path(ctx, name, marker)))
		return ERR_OK;
	if ((rc = driver_require_stopped(ctx, e)) != ERR_OK || (rc = driver_open(ctx, e)) != ERR_OK)
		return rc;
	rc = ctx->driver->unmanage(ctx, e);
	ctx->driver->close(ctx);
	snprintf(history, sizeof history, "%s/" HISTORY_ID_FILE, ctx->inst->data_dir);
	if (rc == ERR_OK)
		rc = file_remove(history, e);
	if (rc != ERR_OK)
		return rc;
	return file_write(marker, "", 0, e);
}

static int run(struct config *cfg, const char *group, struct err *e)
{
	struct driver_ctx ctx = {.cfg = cfg, .obj = group};
	struct config_instance *inst;
	long long id;
	int rc = catalog_removed_take(cfg, group, &inst, &id, e);

	if (rc != ERR_OK)
		return rc;
	ctx.inst = inst;
	ctx.driver = driver_find(inst->engine);
	if (ctx.driver == NULL || ctx.driver->unmanage == NULL)
		return err_set(e, ERR_REFUSED, "engine \"%s\" cannot run without mha4rdb", inst->engine);
	if ((rc = setup_become(inst, e)) != ERR_OK || (rc = bin_dir_resolve(cfg, inst, e)) != ERR_OK)
		return rc;
	snprintf(ctx.state_dir, sizeof ctx.state_dir, "%s/dbd/%s", cfg->state_dir, group);
	snprintf(ctx.socket_dir, sizeof ctx.socket_dir, "%s/%s", cfg->run_dir, group);
	if (chdir(ctx.state_dir) != 0)
		return err_sys(e, errno, "could not enter \"%s\"", ctx.state_dir);
	return convert_once(&ctx, id, e);
}

int unmanage_run(struct config *cfg, const char *group)
{
	struct err e = ERR_INIT;

	if (run(cfg, group, &e) == ERR_OK)
		return 0;
	fprintf(stderr, "%s\n", e.text);
	return 1;
}

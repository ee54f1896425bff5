#include "drivers/opengauss/opengauss.h"

#include "drivers/common/file.h"
#include "drivers/opengauss/og.h"
#include "drivers/opengauss/slots.h"
#include "drivers/opengauss/survey.h"
#include "drivers/opengauss/unmanage.h"
#include "drivers/postgresql/activity.h"
#include "drivers/postgresql/drain.h"

#include <errno.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MINUTES 60000
#define HOURS   (60 * MINUTES)

static const struct og_flavour flavours[] = {
        {"opengauss", "openGauss", {"gaussdb", NULL}, "gs_ctl", "gs_guc", "gs_initdb", "openGauss"},
        {"vastbase", "Vastbase", {"vastbase", "gaussdb"}, "vb_ctl", "vb_guc", "vb_initdb", "Vastbase G100"},
};

const struct og_flavour *og_flavour(const struct driver_ctx *ctx)
{
	return &flavours[strcmp(ctx->inst->engine, flavours[1].engine) == 0];
}

/* The mode is an argument of the server, not a file of its own. The mark is made before each start in pending mode, which
 * refuses writes, and removed before the server is told to become primary. One that somebody else has started as a primary on a
 * marked directory is seen by the first probe. */
static bool is_fenced(const struct config_instance *inst)
{
	char path[DRIVER_PATH_SIZE];

	snprintf(path, sizeof path, "%s/" OG_FENCED, inst->data_dir);
	return file_exists(path);
}

/* The tools look for the server where the environment says, and must speak the language that is parsed here. */
static int set_environment(struct driver_ctx *ctx, struct err *e)
{
	char home[DRIVER_PATH_SIZE], libraries[DRIVER_PATH_SIZE];

	og_environment(ctx, home, libraries);
	if (setenv("LC_ALL", "C", 1) != 0 || setenv("PGHOST", ctx->socket_dir, 1) != 0 || unsetenv("PGOPTIONS") != 0 ||
	    unsetenv("PGSERVICE") != 0 || unsetenv("PGPORT") != 0 || setenv("PGDATA", ctx->inst->data_dir, 1) != 0 ||
	    setenv("GAUSSHOME", strchr(home, '=') + 1, 1) != 0 || setenv("LD_LIBRARY_PATH", strchr(libraries, '=') + 1, 1) != 0)
		return err_sys(e, errno, "environment");
	return ERR_OK;
}

static int open_driver(struct driver_ctx *ctx, struct err *e)
{
	int rc = pg_open_session(ctx, e);

	return rc == ERR_OK ? set_environment(ctx, e) : rc;
}

static int count_activity(struct driver_ctx *ctx, struct dbd_report *ret, struct err *e)
{
	int rc = og_connect(ctx, OG_SQL_MS, e);

	return rc == ERR_OK ? pg_activity(ctx, ret, e) : rc;
}

static int drain(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	int rc = og_connect(ctx, OG_SQL_MS, e);

	return rc == ERR_OK ? pg_drain_sessions(ctx, order, e) : rc;
}

static int refuse_document(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	(void)order;
	return err_set(e, ERR_REFUSED,
	               "group configuration is not supported for %s: put the settings in node.yaml (instances: settings, hba) "
	               "on each node",
	               og_flavour(ctx)->title);
}

/* The server ignores the authentication method of pg_hba.conf for the hosts in replconninfo. */
static int report_trust(struct driver_ctx *ctx, struct dbd_report *ret, struct err *e)
{
	(void)ctx;
	(void)e;
	ret->is_address_trusted = 1;
	return ERR_OK;
}

/* clang-format off */
#define OG_DRIVER(engine, programs) {                                        \
	.name = (engine),                                                    \
	.fast_signal = SIGINT,                                               \
	.immediate_signal = SIGQUIT,                                         \
	.program = (programs),                                               \
	.is_fenced = is_fenced,                                              \
	.open = open_driver,                                                 \
	.close = pg_close_session,                                               \
	.probe = og_probe,                                                   \
	.peers = og_peers,                                                   \
	.configure = report_trust,                                           \
	.repair = og_repair,                                                 \
	.unmanage = og_unmanage,                                             \
	.knock = og_knock,                                                   \
	.upkeep = og_slots_upkeep,                                           \
	.activity = count_activity,                                          \
	.examine = og_examine,                                               \
	.survey = og_survey,                                                 \
	.create = {og_create, 1 * HOURS},                                    \
	.start = {og_start, 2 * MINUTES},                                    \
	.promote = {og_promote, 3 * MINUTES},                                \
	.follow = {og_follow, 2 * MINUTES},                                  \
	.detach = {og_detach, 15000},                                        \
	.sync_set = {og_sync_set, 30000},                                    \
	.checkpoint = {og_checkpoint, 10 * MINUTES},                         \
	.drain = {drain, 2000},                                              \
	.rewind = {og_rewind, DRIVER_STALL_MS},                              \
	.rebuild = {og_rebuild, DRIVER_STALL_MS},                            \
	.config_try = {refuse_document, 1000},                               \
	.restart = {og_restart, 3 * MINUTES},                                \
}
/* clang-format on */

const struct driver driver_opengauss = OG_DRIVER("opengauss", "gaussdb");
const struct driver driver_vastbase = OG_DRIVER("vastbase", "vastbase/gaussdb");

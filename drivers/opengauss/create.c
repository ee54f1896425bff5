#include "core/base/tool.h"

#include "core/base/random.h"
#include "drivers/common/file.h"
#include "drivers/opengauss/og.h"
#include "drivers/common/swap.h"

#include <stdio.h>
#include <string.h>

#define INITDB_MS 600000

/* The initial user logs in by its uid over the unix socket, never by this password: nobody has to know it. The product wants
 * capitals, digits and a sign in it. */
static void make_password(char buf[40])
{
	random_hex(12, stpcpy(buf, "Mha@1"));
}

int og_initdb(struct driver_ctx *ctx, struct err *e)
{
	char program[DRIVER_PATH_SIZE], marker[DRIVER_PATH_SIZE], password[40];
	const char *argv[] = {program, "-D", ctx->inst->data_dir, "--nodename=mha", "-w", password, NULL};
	struct tool t = {.argv = argv, .limit_ms = INITDB_MS};
	int rc;

	driver_path(ctx, PG_CREATING, marker);
	make_password(password);
	if ((rc = pg_find_program(ctx, og_flavour(ctx)->initdb, program, e)) != ERR_OK ||
	    (rc = swap_claim(ctx->inst->data_dir, marker, e)) != ERR_OK || (rc = tool_run(&t, NULL, e)) != ERR_OK)
		return rc;
	return file_remove(marker, e);
}

int og_create(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct pg_role role;
	int rc;

	if (ctx->inst->bootstrap.command != NULL)
		return err_set(e, ERR_REFUSED,
		               "instances: bootstrap is not supported for %s: put the database in data_dir to have it adopted",
		               og_flavour(ctx)->title);
	if ((rc = driver_require_stopped(ctx, e)) != ERR_OK || (rc = og_check_alone(ctx, e)) != ERR_OK)
		return rc;
	if ((!pg_has_cluster(ctx) || file_exists(driver_path(ctx, PG_CREATING, path))) &&
	    (rc = pg_set_aside_unfinished(ctx, order, e)) == ERR_OK)
		rc = og_initdb(ctx, e);
	if (rc != ERR_OK || (rc = pg_check_whole(ctx, e)) != ERR_OK || (rc = pg_check_system_id(ctx, order, e)) != ERR_OK ||
	    (rc = pg_role_read(ctx, &role, e)) != ERR_OK || (rc = og_settings_write(ctx, &role, e)) != ERR_OK)
		return rc;
	snprintf(path, sizeof path, "%s/" OG_FENCED, ctx->inst->data_dir);
	return file_write(path, "", 0, e);
}

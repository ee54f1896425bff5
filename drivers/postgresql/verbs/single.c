#include "core/base/try.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/check/check.h"
#include "drivers/postgresql/server/limits.h"
#include "drivers/postgresql/server/restore_command.h"
#include "drivers/postgresql/server/scratch.h"
#include "drivers/postgresql/server/settings.h"
#include "drivers/postgresql/verbs/verbs.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define NO_SUCH_DATABASE "[3D000] "
#define OPTIONS_MAX      24

/* ERR_EXISTS: recovery has succeeded, but there is no such database. `option` may be NULL. */
static int run_in(struct driver_ctx *ctx, const char *database, const char *statements, const char *option, int limit_ms,
                  struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	/* With hot_standby a recovery to a point in time takes the place of the one session, and PostgreSQL 18 exits. Without
	 * it, the default action at the target is to shut down. */
	const char *options[OPTIONS_MAX] = {"--exit_on_error=off",
	                                    "--hot_standby=off",
	                                    "--recovery_target_action=promote",
	                                    "--lc_messages=C",
	                                    "--log_line_prefix=[%e] ",
	                                    "--log_min_messages=warning",
	                                    "--default_transaction_read_only=off",
	                                    "--search_path=pg_catalog",
	                                    "--standard_conforming_strings=on",
	                                    "--statement_timeout=0",
	                                    pg_of(ctx)->major >= 17 ? "--transaction_timeout=0" : "--lock_timeout=0",
	                                    option,
	                                    NULL};
	struct pg_scratch server = {.kind = PG_SCRATCH_OWN,
	                            .data_dir = ctx->inst->data_dir,
	                            .conf = driver_path(ctx, PG_CONF, path),
	                            .options = options,
	                            .database = database,
	                            .tool = {.input = statements, .limit_ms = limit_ms}};
	struct pg_limit_options limits;
	size_t count = 0;
	AUTO(buf_done) struct buf said = {};

	TRY(pg_settings_write(ctx, e));
	TRY(pg_restore_command_prepare(ctx, false, e));
	TRY(pg_remove_stale_pid_file(ctx, e));
	while (options[count] != NULL)
		count++;
	assert(count + PG_LIMITS < OPTIONS_MAX);
	pg_limits_prepare(ctx, false, options + count, &limits);
	int rc = pg_scratch_run(ctx, &server, &said, e);
	if (rc == ERR_IO && said.data != NULL && strstr(said.data, NO_SUCH_DATABASE) != NULL)
		rc = ERR_EXISTS;
	else if (rc == ERR_IO)
		rc = pg_trial_classify(ctx, e);
	if (rc == ERR_OK || rc == ERR_EXISTS) /* the recovery is complete */
		(void)remove(driver_path(ctx, PG_RESTORE_CONF, path));
	return rc;
}

int pg_single_recover(struct driver_ctx *ctx, int limit_ms, struct err *e)
{
	/* The closing checkpoint would remove WAL that pg_rewind has to read, back to the last common checkpoint. */
	int rc = run_in(ctx, "postgres", "", "--wal_keep_size=1TB", limit_ms, e);

	return rc == ERR_EXISTS ? ERR_OK : rc;
}

int pg_single_run(struct driver_ctx *ctx, const char *statements, int limit_ms, struct err *e)
{
	static const char create[] = "CREATE DATABASE " PG_OWN_DATABASE " TEMPLATE template0;\n";
	int rc = run_in(ctx, "postgres", statements, NULL, limit_ms, e);

	if (rc != ERR_EXISTS)
		return rc;
	TRY(run_in(ctx, "template0", create, NULL, limit_ms, e));
	return run_in(ctx, PG_OWN_DATABASE, statements, NULL, limit_ms, e);
}

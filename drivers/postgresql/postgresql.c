#include "drivers/postgresql/postgresql.h"

#include "core/base/try.h"
#include "drivers/pgbase/check/inspect.h"
#include "drivers/pgbase/check/scan.h"
#include "drivers/pgbase/server/activity.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/backup/backup.h"
#include "drivers/postgresql/check/check.h"
#include "drivers/postgresql/log/log_end.h"
#include "drivers/postgresql/replication/replication.h"
#include "drivers/postgresql/server/auto_conf.h"
#include "drivers/postgresql/server/hba.h"
#include "drivers/postgresql/verbs/verbs.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>

#define MINUTES 60000
#define HOURS   (60 * MINUTES)

static int open_driver(struct driver_ctx *ctx, struct err *e)
{
	TRY(pg_open_session(ctx, e));
	/* Tools must speak the language that is parsed here, and no PG* variable may redirect a connection. */
	if (setenv("LC_ALL", "C", 1) != 0 || unsetenv("PGHOST") != 0 || unsetenv("PGOPTIONS") != 0 ||
	    unsetenv("PGSERVICE") != 0 || unsetenv("PGDATA") != 0)
		return err_sys(e, errno, "environment");
	return ERR_OK;
}

const struct driver driver_postgresql = {
        .name = "postgresql",
        .fast_signal = SIGINT,
        .immediate_signal = SIGQUIT,
        .program = "postgres",
        .replayers = "*: startup*",
        .flushers = "*: checkpointer*",
        .log_dir = "pg_wal",
        .oom_variable = "PG_OOM_ADJUST_FILE",
        /* The server removes standby.signal at the end of recovery, before it accepts the first write; nothing puts it back
         * while it runs. */
        .fence_file = "standby.signal",
        .open = open_driver,
        .close = pg_close_session,
        .probe = pg_probe,
        .peers = pg_peers,
        .scan = &pg_scan_steps,
        .backup = &pg_backup_steps,
        .list_own_logs = pg_list_own_logs,
        .knock = pg_knock,
        .observe_service = pg_observe_service,
        .list_sessions = pg_list_sessions,
        .end_sessions = pg_end_sessions,
        .sessions_every_ms = PG_SESSIONS_EVERY_MS,
        .refuse_sessions = pg_refuse_sessions,
        .observe_slots = pg_observe_slots,
        .find_local_data = pg_find_local_data,
        .local_kinds = LOCAL_UNLOGGED | LOCAL_SLOTS,
        .inspect = &pg_inspect,
        .examine = pg_examine,
        .list_effective = pg_list_effective,
        .survey = pg_survey,
        .upkeep = pg_upkeep,
        .configure = pg_configure,
        .persisted = &pg_persisted_steps,
        .check_auth = pg_check_auth,
        .repair = pg_repair,
        .unmanage = pg_unmanage,
        .revert = pg_revert,
        .check_adoption = {pg_check_adoption, 30000},
        .create = {pg_create, 24 * HOURS},
        .start = {pg_start, 1 * MINUTES},
        .promote = {pg_promote, 1 * MINUTES},
        .follow = {pg_follow, 1 * MINUTES},
        .detach = {pg_detach, 15000},
        .sync_set = {pg_sync_set, 15000},
        .checkpoint = {pg_checkpoint, 2 * MINUTES},
        .compare_log = pg_log_compare,
        .diagnose = {pg_diagnose, DRIVER_STALL_MS},
        .rewind = {pg_rewind, DRIVER_STALL_MS},
        .rebuild = {pg_rebuild, DRIVER_STALL_MS},
        .config_try = {pg_config_try, 30000},
        .restart = {pg_restart, 2 * MINUTES},
};

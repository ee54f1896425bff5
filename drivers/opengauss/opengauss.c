#include "drivers/opengauss/opengauss.h"

#include "core/base/try.h"
#include "drivers/opengauss/backup/backup.h"
#include "drivers/opengauss/check/check.h"
#include "drivers/opengauss/replication/replication.h"
#include "drivers/opengauss/replication/slots.h"
#include "drivers/opengauss/server/server.h"
#include "drivers/opengauss/server/session.h"
#include "drivers/opengauss/server/tls.h"
#include "drivers/opengauss/verbs/verbs.h"
#include "drivers/pgbase/check/scan.h"
#include "drivers/pgbase/server/activity.h"
#include "drivers/pgbase/server/certificate.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MINUTES 60000
#define HOURS   (60 * MINUTES)

static const struct pg_scan_dialect scan_dialect = {
        .connect_database = og_connect_database,
        .flushed = "SELECT pg_current_xlog_location()",
        .replayed = "SELECT lsn FROM pg_last_xlog_replay_location()",
        .hash = "concat('x', substr(md5(r), 1, 16))::bit(64)::bigint",
};

static int open_driver(struct driver_ctx *ctx, struct err *e)
{
	char home[DRIVER_PATH_SIZE], libraries[DRIVER_PATH_SIZE];

	TRY(pg_open_session(ctx, e));
	pg_of(ctx)->connect = og_connect;
	pg_of(ctx)->scan_dialect = &scan_dialect;
	/* The tools look for the server where the environment says, and must speak the language that is parsed here. */
	og_environment(ctx, home, libraries);
	if (setenv("LC_ALL", "C", 1) != 0 || setenv("PGHOST", ctx->socket_dir, 1) != 0 || unsetenv("PGOPTIONS") != 0 ||
	    unsetenv("PGSERVICE") != 0 || unsetenv("PGPORT") != 0 || setenv("PGDATA", ctx->inst->data_dir, 1) != 0 ||
	    setenv("GAUSSHOME", strchr(home, '=') + 1, 1) != 0)
		return err_sys(e, errno, "environment");
	return driver_set_libraries(ctx, strchr(libraries, '=') + 1, false, e);
}

/* The reserved connections come on top of max_connections. Only the clients' port goes through the thread pool. */
static int observe_service(struct driver_ctx *ctx, struct observed_service *ret, struct err *e)
{
	static const char sql[] = "SELECT count(*), (SELECT setting FROM pg_settings WHERE name = 'max_connections')"
	                          " FROM pg_stat_activity WHERE client_port IS NOT NULL AND datid <> 0";
	struct err why = ERR_INIT;

	TRY(pg_observe_clients(ctx, sql, ret, e));
	if (ret->is_primary && pg_knock(ctx, &why) != ERR_OK)
		str_copy(ret->login_error, sizeof ret->login_error, why.text);
	return ERR_OK;
}

static int resume_replay(struct driver_ctx *ctx, struct err *e)
{
	return og_query(ctx, "SELECT pg_xlog_replay_resume()", OG_SQL_MS, NULL, e);
}

static int refuse_document(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	(void)order;
	return err_set(e, ERR_REFUSED,
	               "group configuration is not supported for %s: put settings and hba into the group's entry under engines "
	               "or instances in each node's node.yaml",
	               og_flavour(ctx)->title);
}

/* A paused replica starts no receiver. It would be taken for diverged, and get a build that ends the pause as well. */
static void resume_to_reconnect(struct driver_ctx *ctx)
{
	static const char sql[] = "SELECT CASE WHEN pg_is_in_recovery() THEN pg_is_xlog_replay_paused() END"
	                          " WHERE NOT EXISTS (SELECT 1 FROM pg_stat_get_wal_receiver() WHERE channel IS NOT NULL)";
	struct err why = ERR_INIT;
	struct pg_role role;
	char value[8];

	if (pg_role_read(ctx, &role, &why) != ERR_OK || role.upstream[0] == '\0')
		return;
	if (og_query_text(ctx, sql, value, sizeof value, &why) != ERR_OK || !pg_is_true(value))
		return;
	if (resume_replay(ctx, &why) == ERR_OK)
		driver_note(ctx, ERR_OK, "resumed WAL replay, because a paused replica cannot connect to %s", role.upstream);
}

static int upkeep(struct driver_ctx *ctx, struct err *e)
{
	int rc = pg_certificate_take(ctx, e);
	int slots_rc = og_slots_upkeep(ctx, e);

	resume_to_reconnect(ctx);
	og_settings_end_delay(ctx);
	TRY(slots_rc);
	return rc;
}

/* clang-format off */
#define OG_DRIVER(engine, programs) {                                        \
	.name = (engine),                                                    \
	.fast_signal = SIGINT,                                               \
	.immediate_signal = SIGQUIT,                                         \
	.program = (programs),                                               \
	.replayers = "?(*: )@(startup|pageredo)*",                           \
	.flushers = "?(*: )@(checkpointer|pagewriter)*",                     \
	.fence_file = OG_FENCED,                                             \
	.open = open_driver,                                                 \
	.close = pg_close_session,                                               \
	.probe = og_probe,                                                   \
	.peers = og_peers,                                                   \
	.configure = og_tls_configure,                                       \
	.check_auth = og_tls_check_auth,                                     \
	.compare_log = og_wal_compare,                                       \
	.repair = og_repair,                                                 \
	.revert = og_revert,                                                 \
	.unmanage = og_unmanage,                                             \
	.scan = &pg_scan_steps,                                              \
	.backup = &og_backup_steps,                                          \
	.list_own_logs = pg_list_own_logs,                                   \
	.knock = og_knock,                                                   \
	.upkeep = upkeep,                                                    \
	.observe_service = observe_service,                                  \
	.list_sessions = pg_list_sessions,                                   \
	.end_sessions = pg_end_sessions,                                     \
	.sessions_every_ms = PG_SESSIONS_EVERY_MS,                           \
	.resume_replay = resume_replay,                                      \
	.inspect = &og_inspect,                                              \
	.find_local_data = og_find_local_data,                               \
	.local_kinds = LOCAL_UNLOGGED | LOCAL_SLOTS,                         \
	.examine = og_examine,                                               \
	.survey = og_survey,                                                 \
	.check_adoption = {og_check_create, 30000},                          \
	.create = {og_create, 1 * HOURS},                                    \
	.start = {og_start, 2 * MINUTES},                                    \
	.promote = {og_promote, 3 * MINUTES},                                \
	.follow = {og_follow, 2 * MINUTES},                                  \
	.detach = {og_detach, 15000},                                        \
	.sync_set = {og_sync_set, 30000},                                    \
	.checkpoint = {og_checkpoint, 2 * MINUTES},                          \
	.diagnose = {og_diagnose, DRIVER_STALL_MS},                          \
	.rewind = {og_rewind, DRIVER_STALL_MS},                              \
	.rebuild = {og_rebuild, DRIVER_STALL_MS},                            \
	.config_try = {refuse_document, 1000},                               \
	.restart = {og_restart, 3 * MINUTES},                                \
}
/* clang-format on */

const struct driver driver_opengauss = OG_DRIVER("opengauss", "gaussdb");
const struct driver driver_vastbase = OG_DRIVER("vastbase", "vastbase/gaussdb");

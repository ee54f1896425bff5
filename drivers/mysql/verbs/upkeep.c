/* The keeper's part: it looks again and again at what may hang, and puts right what verbs had to leave. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/mysql/replication/completeness.h"
#include "drivers/mysql/replication/durability.h"
#include "drivers/mysql/replication/errant.h"
#include "drivers/mysql/replication/events.h"
#include "drivers/mysql/replication/history.h"
#include "drivers/mysql/replication/other_values.h"
#include "drivers/mysql/replication/purge.h"
#include "drivers/mysql/replication/relay_sync.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/replication/stuck_accounts.h"
#include "drivers/mysql/replication/stuck_copy.h"
#include "drivers/mysql/server/admin.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/group_files.h"
#include "drivers/mysql/server/lost_clients.h"
#include "drivers/mysql/server/quiet.h"
#include "drivers/mysql/server/read_only.h"
#include "drivers/mysql/server/reserve.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/tls.h"
#include "drivers/mysql/verbs/verbs.h"

#include <signal.h>
#include <unistd.h>

#define ROUND_MS   1600 /* the guard asks again after two seconds */
#define PRIMARY_MS 150
#define REPLICA_MS 200
#define KNOCK_MS   5000
#define DRAIN_MS   1000
#define IDLE_MS    3000

#define LOCKOUT_LOOKS 3

static int restore_admin(struct driver_ctx *ctx, struct err *e)
{
	AUTO(close_local) int lock = -1;

	usleep(MY_SETTLE_MS * 1000);
	TRY(my_lock(ctx, &lock, e));
	return admin_ensure(ctx, e);
}

/* ERR_REFUSED: no open session can restore the account, so only a restart will. The controller deals with such a primary, as
 * with any that does not respond. A replica is stopped here, and the agent starts it again. */
static int end_lockout(struct driver_ctx *ctx, struct err *e)
{
	struct err why = ERR_INIT;
	MYSQL *conn = NULL;
	int rc = restore_admin(ctx, &why);

	if (rc == ERR_OK || rc == ERR_TIMEOUT)
		return ERR_OK;
	log_warn(ctx->obj, "%s", why.text);
	rc = my_open_admin(ctx, MY_QUERY_MS, &conn, e);
	mysql_close(conn);
	if (rc == ERR_REFUSED && ++my_of(ctx)->lockouts >= LOCKOUT_LOOKS && driver_is_fenced(ctx->driver, ctx->inst)) {
		driver_note(ctx, rc,
		            "mha-dbd cannot log in to this replica -> stopping it; its next start restores the account");
		kill(ctx->server_pid, SIGTERM);
	}
	return rc;
}

/* A session is made by a thread that the server starts for it, so an error from the server is an answer. */
int my_knock(struct driver_ctx *ctx, struct err *e)
{
	int rc = admin_check(ctx, KNOCK_MS, e);

	if (rc == ERR_REFUSED && my_has_started(ctx))
		rc = end_lockout(ctx, e);
	if (rc != ERR_REFUSED)
		my_of(ctx)->lockouts = 0;
	return rc == ERR_SQL || rc == ERR_NOMEM ? ERR_OK : rc;
}

/* Another door may be open, or the upstream may be reached again, or be about to stop. */
static int keep_replica(struct driver_ctx *ctx, struct err *e)
{
	if (history_is_lost(ctx, NULL, 0))
		return my_stop_receiver(ctx, MY_STATEMENT_MS, e); /* a replica that receives nothing is repaired */
	TRY(completeness_check_filters(ctx, e));
	TRY(errant_keep(ctx, e));
	TRY(my_watch_upstream(ctx, e));
	return my_attach(ctx, DRAIN_MS, e);
}

/* A primary that version 0.1 has promoted has no mark yet. */
static int keep_primary(struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];
	struct my_role role;

	TRY(my_mark_promoted(ctx, e));
	TRY(my_role_read(ctx, &role, e));
	TRY(my_note_standbys(ctx, &role, e));
	if (!file_exists(my_data_path(ctx, GROUP_FILES_MARK, path)))
		(void)!file_write(path, "", 0, nullptr); /* a full disk must not stop the rest */
	TRY(my_serve_clones(ctx, true, e));
	TRY(stuck_copy_release(ctx, &role, e));
	stuck_accounts_prepare(ctx, &role);
	return ERR_OK;
}

/* is_first: of the passes of this round. */
static int keep_once(struct driver_ctx *ctx, bool is_first, int *ret_pause_ms, struct err *checks, struct err *e)
{
	struct err why = ERR_INIT;
	bool is_primary;

	TRY(my_is_primary(ctx, &is_primary, e));
	*ret_pause_ms = is_primary ? PRIMARY_MS : REPLICA_MS;
	if (!my_has_started(ctx))
		return my_mend_half_start(ctx, e);
	/* A failure of these must not keep replication from being looked after. */
	if (reserve_keep(ctx, MY_QUERY_MS, checks) != ERR_OK)
		err_wrap(checks, "cannot reserve connections");
	if (!is_primary && read_only_keep(ctx, &why) != ERR_OK)
		err_set(checks, why.code, "cannot revoke READ_ONLY ADMIN on this replica: %s", why.text);
	if (durability_keep(ctx, &why) != ERR_OK)
		err_set(checks, why.code, "cannot check the durability settings: %s", why.text);
	if ((!is_primary || is_first) && relay_sync_keep(ctx, is_primary, &why) != ERR_OK) /* a primary writes no relay log */
		err_set(checks, why.code, "cannot set " RELAY_SYNC_OPTION ": %s", why.text);
	if ((is_primary ? events_resume(ctx, &why) : events_record(ctx, &why)) != ERR_OK)
		err_set(checks, why.code, "cannot carry over the scheduled events: %s", why.text);
	if (other_values_find(ctx, &why) != ERR_OK)
		err_set(checks, why.code, "cannot examine the logged statements: %s", why.text);
	if (!is_primary && my_serve_clones(ctx, false, &why) != ERR_OK)
		err_set(checks, why.code, "cannot serve the replicas of this replica: %s", why.text);
	return is_primary ? keep_primary(ctx, e) : keep_replica(ctx, e);
}

static int keep_certificates(struct driver_ctx *ctx, struct err *e)
{
	TRY(tls_keep(ctx, e));
	return tls_keep_own(ctx, e);
}

int my_upkeep(struct driver_ctx *ctx, struct err *e)
{
	int64_t until_ms = clock_now_ms() + ROUND_MS;
	struct err checks = ERR_INIT;
	int pause_ms = 0, rc;
	long long logs_logins;

	my_of(ctx)->is_keeper = true;
	peer_close_idle(ctx, IDLE_MS);
	do {
		rc = keep_once(ctx, pause_ms == 0, &pause_ms, &checks, e);
		usleep((unsigned)pause_ms * 1000);
	} while (rc == ERR_OK && clock_now_ms() < until_ms);
	if (rc == ERR_TIMEOUT)
		stuck_accounts_end(ctx);
	if (rc != ERR_TIMEOUT && my_has_started(ctx) && my_restore_accounts(ctx, &checks) != ERR_OK)
		err_wrap(&checks, "cannot restore the replication accounts");
	if (rc == ERR_OK && my_has_started(ctx) && keep_certificates(ctx, &checks) != ERR_OK)
		err_wrap(&checks, "cannot load the renewed certificate");
	if (rc != ERR_TIMEOUT && my_has_started(ctx) && my_lost_clients_end(ctx, &checks) != ERR_OK)
		err_wrap(&checks, "cannot end the sessions of lost clients");
	if (rc != ERR_TIMEOUT && my_has_started(ctx) && purge_logs(ctx, &checks) != ERR_OK)
		err_wrap(&checks, "cannot purge the binary logs");
	if (rc != ERR_TIMEOUT && my_query_number(ctx, QUIET_LOGS_LOGINS_SQL, &logs_logins, NULL) == ERR_OK)
		ctx->logs_logins = logs_logins != 0;
	return rc == ERR_OK && checks.code != ERR_OK ? err_set(e, checks.code, "%s", checks.text) : rc;
}

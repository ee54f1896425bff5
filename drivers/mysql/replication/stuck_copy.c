/* One session waits for the replica on behalf of its commit group, and later groups queue behind it. When that wait ends, the
 * whole group is acknowledged, so it must have no live member by then (promise 2).
 *
 * In MariaDB a killed session does not wait. So a lock request holds off new writers until the killed sessions are gone, and
 * the session that waits is killed last. In MySQL a killed session goes on waiting. So the binary log is acknowledged
 * afterwards, as far as it went before the sessions were listed. */
#include "drivers/mysql/replication/stuck_copy.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/mysql/replication/clients.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"

#include <assert.h>
#include <glob.h>
#include <stdio.h>
#include <unistd.h>

#define PROCESSES    " FROM information_schema.processlist"
#define AWAITS_ACK   "COALESCE(state, '') LIKE '%semi-sync ACK%'"
#define STALL_MS     2000
#define STAGES_SINCE 101108 /* in an older MariaDB, the copy's last statement also waits for the earlier locks */

/* Whether a commit waits, and too few replicas are connected to acknowledge it. */
static int check_waiting_in_vain(struct driver_ctx *ctx, const struct my_role *role, bool *ret, struct err *e)
{
	long long replicas = 0, waiting = 0;

	TRY(my_query_number(ctx, my_of(ctx)->f->acknowledgers, &replicas, e));
	if (replicas < role->sync_count)
		TRY(my_query_number(ctx, "SELECT SUM(" AWAITS_ACK ")" PROCESSES, &waiting, e));
	*ret = waiting > 0;
	return ERR_OK;
}

static long long count_copies(const struct driver_ctx *ctx)
{
	char pattern[DRIVER_PATH_SIZE];
	AUTO(globfree) glob_t found = {};
	long long count = 0;

	if (glob(driver_path(ctx, "clone-*", pattern), GLOB_NOSORT, NULL, &found) == 0)
		count = (long long)found.gl_pathc;
	return count;
}

/* The statement that is stuck may be a base backup's, behind which the replicas' copies wait. The first stage waits for DDL,
 * but also for another copy, which is no reason to disconnect anybody. */
static int check_stalled_backup(struct driver_ctx *ctx, bool *ret, struct err *e)
{
	long long copies = count_copies(ctx), stalled = 0;
	char sql[640];

	*ret = false;
	if (copies == 0)
		return ERR_OK;
	snprintf(sql, sizeof sql,
	         "SELECT SUM(info LIKE 'BACKUP STAGE%%' AND info <> 'BACKUP STAGE START') OR "
	         "SUM(info = 'BACKUP STAGE START') >= %lld AND SUM(state <> 'Waiting for backup lock' AND "
	         "info NOT REGEXP "
	         "'(?s)^([[:space:]]|/[*].*?[*]/)*(SELECT|INSERT|UPDATE|DELETE|REPLACE|COMMIT|BACKUP)')" PROCESSES
	         " WHERE time >= 2 AND user <> 'system user'",
	         copies);
	TRY(my_query_number(ctx, sql, &stalled, e));
	*ret = stalled > 0;
	return ERR_OK;
}

/* MySQL runs one CLONE at a time. A base backup cannot finish now, and would keep the replicas out for five minutes. */
static int cancel_base_backup(struct driver_ctx *ctx, struct err *e)
{
	long long id = 0;
	char text[384];

	snprintf(text, sizeof text,
	         "SELECT IF(SUM(%s AND time >= 30), MAX(IF(user = '%s' AND info LIKE 'CLONE LOCAL%%', id, 0)), 0)" PROCESSES,
	         AWAITS_ACK, my_of(ctx)->user);
	TRY(my_query_number(ctx, text, &id, e));
	if (id == 0)
		return ERR_OK;
	driver_note(ctx, ERR_TIMEOUT, "a base backup cannot finish while commits wait for a replica -> cancelling it");
	snprintf(text, sizeof text, "%lld", id);
	return clients_end(ctx, text, e);
}

/* CLONE does not show what it waits for, but it sends nothing meanwhile. */
static int check_stalled_clone(struct driver_ctx *ctx, bool *ret, struct err *e)
{
	static const char sql[] = "SELECT SUM(variable_value) FROM performance_schema.threads JOIN "
	                          "performance_schema.status_by_thread USING (thread_id) WHERE processlist_command = 'clone' "
	                          "AND variable_name = 'Bytes_sent'";
	struct my *my = my_of(ctx);
	long long bytes = 0;
	int rc = my_query_number(ctx, sql, &bytes, e);

	if (bytes != my->cloned_bytes) {
		my->cloned_bytes = bytes;
		my->cloned_ms = clock_now_ms();
	}
	*ret = bytes > 0 && clock_now_ms() - my->cloned_ms >= STALL_MS;
	return rc;
}

/* A request that is still pending already keeps statements that write from starting. */
static int hold_off_writers(struct driver_ctx *ctx, struct err *e)
{
	int64_t until_ms = clock_now_ms() + MY_QUERY_MS;
	struct my *my = my_of(ctx);
	long long is_pending = 0;
	char sql[160];

	assert(my->fence == NULL);
	TRY(my_open_own(ctx, MY_QUERY_MS, &my->fence, e));
	if (call_send(my->fence, "FLUSH TABLES WITH READ LOCK") != ERR_OK)
		return err_set(e, ERR_SQL, "%s", mysql_error(my->fence));
	snprintf(sql, sizeof sql, "SELECT state LIKE 'Waiting for %%'" PROCESSES " WHERE id = %lu", mysql_thread_id(my->fence));
	for (;;) {
		TRY(my_query_number(ctx, sql, &is_pending, e));
		if (is_pending)
			return ERR_OK;
		if (clock_now_ms() >= until_ms)
			return err_set(e, ERR_TIMEOUT, "cannot hold off writers for a replica's copy");
		usleep(MY_POLL_MS * 1000);
	}
}

/* The server would notice a closed connection only a second later. */
static int admit_writers(struct driver_ctx *ctx, struct err *e)
{
	struct my *my = my_of(ctx);
	char id[24];

	assert(my->fence != NULL);
	snprintf(id, sizeof id, "%lu", mysql_thread_id(my->fence));
	mysql_close(my->fence);
	my->fence = NULL;
	return clients_end(ctx, id, e);
}

/* An idle session may have a transaction to commit, which only the last lock of MariaDB's copy holds back. In MySQL it would
 * commit after the acknowledged part of the log. */
static int check_idle_is_safe(struct driver_ctx *ctx, bool *ret, struct err *e)
{
	long long is_held = 0;

	*ret = true;
	if (!my_of(ctx)->f->is_mariadb)
		return ERR_OK;
	TRY(my_query_number(ctx, "SELECT SUM(info = 'BACKUP STAGE BLOCK_COMMIT')" PROCESSES, &is_held, e));
	*ret = is_held > 0 && mysql_get_server_version(my_of(ctx)->conn) >= STAGES_SINCE;
	return ERR_OK;
}

/* Appends their ids, comma separated, the leaders of commit groups last. Our own account is spared only while it is known not
 * to write. */
static int list_writers(struct driver_ctx *ctx, struct buf *out, struct err *e)
{
	struct my *my = my_of(ctx);
	AUTO(buf_done) struct buf sql = {};
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;
	bool is_idle_safe;

	TRY(check_idle_is_safe(ctx, &is_idle_safe, e));
	buf_printf(&sql,
	           "SELECT id" PROCESSES " WHERE id <> %lu AND command NOT IN ('Daemon', 'Binlog Dump', 'Binlog Dump GTID') "
	           "AND user NOT IN ('system user', 'unauthenticated user', '%s') AND (user <> '%s' OR time >= 2 AND "
	           "LOWER(state) LIKE '%%commit%%' AND info NOT LIKE 'BACKUP%%' OR "
	           "info NOT REGEXP '^(BACKUP|CLONE|SELECT|SHOW|SET) ')",
	           mysql_thread_id(my->fence), ctx->inst->replication_user, my->user);
	if (is_idle_safe)
		buf_puts(&sql, " AND command <> 'Sleep'");
	buf_puts(&sql, " OR " AWAITS_ACK " ORDER BY " AWAITS_ACK ", time");
	TRY(my_query(ctx, sql.data, MY_QUERY_MS, &r, e));
	while ((row = mysql_fetch_row(r)) != NULL)
		buf_printf(out, "%s%s", out->len > 0 ? "," : "", row[0]);
	return ERR_OK;
}

static int require_killed(struct driver_ctx *ctx, const char *ids, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};
	long long alive = 0;

	buf_printf(&sql, "SELECT COUNT(*)" PROCESSES " WHERE command <> 'Killed' AND id IN (%s)", ids);
	TRY(my_query_number(ctx, sql.data, &alive, e));
	if (alive > 0)
		return err_set(e, ERR_TIMEOUT, "cannot disconnect %lld sessions that keep a replica from being copied", alive);
	return ERR_OK;
}

static int end_commits(struct driver_ctx *ctx, const struct my_role *role, struct err *e)
{
	bool needs_ack = !my_of(ctx)->f->is_mariadb;
	struct log_place end = {0};
	AUTO(buf_done) struct buf ids = {};

	if (needs_ack)
		TRY(acknowledge_find_end(ctx, &end, e));
	TRY(list_writers(ctx, &ids, e));
	if (ids.len > 0)
		TRY(clients_end(ctx, ids.data, e));
	if (ids.len > 0 && needs_ack)
		TRY(require_killed(ctx, ids.data, e));
	if (!needs_ack)
		return ERR_OK;
	return acknowledge_killed(ctx, &end, role->sync_count, e);
}

/* Killed sessions may be queued behind a commit that has not been released yet. */
static int finish_release(struct driver_ctx *ctx, const struct my_role *role, struct err *e)
{
	long long killed = 0;
	bool is_in_vain;

	TRY(my_query_number(ctx, "SELECT SUM(command = 'Killed')" PROCESSES, &killed, e));
	if (killed == 0)
		return admit_writers(ctx, e);
	TRY(check_waiting_in_vain(ctx, role, &is_in_vain, e));
	if (!is_in_vain)
		return ERR_OK;
	return end_commits(ctx, role, e);
}

int stuck_copy_release(struct driver_ctx *ctx, const struct my_role *role, struct err *e)
{
	struct my *my = my_of(ctx);
	bool is_in_vain = false, is_stalled;

	if (my->fence != NULL)
		return finish_release(ctx, role, e);
	if (role->sync_count > 0)
		TRY(check_waiting_in_vain(ctx, role, &is_in_vain, e));
	if (!is_in_vain)
		return ERR_OK;
	if (my->f->is_mariadb) {
		TRY(check_stalled_backup(ctx, &is_stalled, e));
	} else {
		TRY(cancel_base_backup(ctx, e));
		TRY(check_stalled_clone(ctx, &is_stalled, e));
	}
	if (!is_stalled)
		return ERR_OK;
	log_warn(ctx->obj, "a replica's copy waits for commits that wait for a replica -> disconnecting their sessions");
	my->cloned_ms = clock_now_ms();
	TRY(hold_off_writers(ctx, e));
	return end_commits(ctx, role, e);
}

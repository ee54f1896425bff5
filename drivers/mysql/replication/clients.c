#include "drivers/mysql/replication/clients.h"

#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/common/sessions.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/reserve.h"
#include "drivers/mysql/server/server.h"

#include <mysqld_error.h>
#include <stdio.h>

int clients_disconnect(struct driver_ctx *ctx, unsigned long spared, struct err *e)
{
	char sql[384];
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;
	unsigned count = 0;

	snprintf(sql, sizeof sql,
	         "SELECT id FROM information_schema.processlist WHERE id NOT IN (CONNECTION_ID(), %lu) AND user <> 'system "
	         "user' "
	         "AND command NOT IN ('Daemon', 'Binlog Dump', 'Binlog Dump GTID') AND LOWER(COALESCE(state, '')) NOT REGEXP "
	         "'semi-sync|commit$'",
	         spared);
	TRY(my_query(ctx, sql, MY_QUERY_MS, &r, e));
	while ((row = mysql_fetch_row(r)) != NULL) {
		snprintf(sql, sizeof sql, "KILL %.20s", row[0]);
		count += my_query(ctx, sql, MY_QUERY_MS, NULL, NULL) == ERR_OK; /* it may have ended by itself */
	}
	log_info(ctx->obj, "a statement or lock is in the way -> disconnected %u sessions", count);
	return ERR_OK;
}

/* The statement is admitted and takes locks as a write does, but logs nothing. No server starts without the table. A dump may
 * lock or replace it, which says nothing about the others. */
static void try_write(struct driver_ctx *ctx, struct observed_service *ret)
{
	static const char in_use_sql[] = "SHOW OPEN TABLES FROM mysql WHERE `Table` = 'db' AND In_use > 0";
	const char *sql = "SELECT /*+ SET_VAR(lock_wait_timeout = 1) */ 1 FROM mysql.db WHERE false FOR UPDATE";
	struct my *my = my_of(ctx);
	struct err why = ERR_INIT;
	AUTO(buf_done) struct buf in_use = {};

	if (my->f->is_mariadb)
		sql = "SELECT 1 FROM mysql.db WHERE false FOR UPDATE NOWAIT";
	if (my_query(ctx, sql, MY_QUERY_MS, NULL, &why) != ERR_SQL || my->conn == NULL)
		return;
	if (mysql_errno(my->conn) == ER_LOCK_WAIT_TIMEOUT)
		ret->is_locked = my_query_text(ctx, in_use_sql, MY_QUERY_MS, &in_use, NULL) == ERR_OK && in_use.len == 0;
	else if (mysql_errno(my->conn) != ER_NO_SUCH_TABLE)
		STR_COPY(ret->write_error, why.text);
}

/* A lock that blocks only commits is found by those who wait for it. In MySQL a backup lock blocks only DDL. MariaDB shows who
 * holds a lock only with a plugin. */
static void observe_locks(struct driver_ctx *ctx, struct observed_service *ret)
{
	static const char holder_sql[] =
	        "SELECT processlist_id FROM performance_schema.metadata_locks JOIN "
	        "performance_schema.threads ON thread_id = owner_thread_id WHERE object_type = 'GLOBAL' "
	        "AND lock_type = 'SHARED' AND lock_status = 'GRANTED'";
	bool is_mariadb = my_of(ctx)->f->is_mariadb;
	long long waiting = 0, holder = 0;
	char sql[256];

	snprintf(sql, sizeof sql,
	         "SELECT COUNT(*) FROM information_schema.processlist WHERE time >= 2 AND state IN "
	         "('Waiting for global read lock', 'Waiting for commit lock'%s)",
	         is_mariadb ? ", 'Waiting for backup lock'" : "");
	if (!ret->is_locked && (my_query_number(ctx, sql, &waiting, NULL) != ERR_OK || waiting == 0))
		return;
	if (my_query_number(ctx,
	                    is_mariadb ? "SELECT thread_id FROM information_schema.metadata_lock_info WHERE lock_mode REGEXP "
	                                 "'FTWRL|WAIT_COMMIT'"
	                               : holder_sql,
	                    &holder, NULL) == ERR_OK)
		ret->lock_holder = (uint64_t)holder;
	ret->is_locked = true;
}

/* A commit is a GTID: a transaction that wrote, here or upstream. */
int clients_observe(struct driver_ctx *ctx, struct observed_service *ret, struct err *e)
{
	struct my *my = my_of(ctx);
	AUTO(gtid_done) struct gtid_set executed = {};
	AUTO(buf_done) struct buf variable = {};

	TRY(my_executed(ctx, &executed, e));
	ret->commits = gtid_position(&executed);
	TRY(my_is_primary(ctx, &ret->is_primary, e));
	if (!ret->is_primary)
		return ERR_OK;
	if (my_keep(ctx, my_text(my->conn, my->f->refusal, MY_QUERY_MS, &variable, NULL)) == ERR_OK && variable.len > 0)
		STR_COPY(ret->read_only_setting, variable.data);
	ret->connections = ret->connection_limit = (unsigned)reserve_full_limit(ctx);
	try_write(ctx, ret);
	observe_locks(ctx, ret);
	return ERR_OK;
}

/* A transaction gets its ID with its first write, and shows 0 or a number from 2^48 until then. trx_started is in whole
 * seconds, in the time zone of the server's host. */
int clients_list(struct driver_ctx *ctx, struct sessions *ret, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;

	buf_printf(&sql,
	           "SELECT p.id, p.user, COALESCE(p.db, 'none'), t.trx_started, IF(t.trx_id < 281474976710656, t.trx_id, 0),"
	           " TIMESTAMPDIFF(SECOND, t.trx_started, CONVERT_TZ(UTC_TIMESTAMP(), '+00:00', 'SYSTEM')) - 1,"
	           " (p.command <> 'Sleep' AND t.trx_id IS NULL) OR LOWER(p.state) REGEXP 'semi-sync|commit$', p.user = '%s'"
	           " FROM information_schema.processlist p"
	           " LEFT JOIN information_schema.innodb_trx t ON t.trx_mysql_thread_id = p.id"
	           " WHERE p.command NOT LIKE 'Binlog Dump%%' AND p.user NOT LIKE 'mha\\_sync\\_%%' AND p.id <> CONNECTION_ID()"
	           " AND p.user NOT IN ('system user', 'event_scheduler', 'unauthenticated user', '%s')"
	           " AND (p.user <> '%s' OR p.time >= 2)",
	           my_of(ctx)->user, ctx->inst->replication_user, my_of(ctx)->user);
	TRY(my_query(ctx, sql.data, MY_QUERY_MS, &r, e));
	while ((row = mysql_fetch_row(r)) != NULL)
		sessions_add(ret, (const char *const *)row);
	return ERR_OK;
}

int clients_end(struct driver_ctx *ctx, const char *ids, struct err *e)
{
	while (*ids != '\0') {
		int length = (int)strcspn(ids, ",");
		char sql[32];

		snprintf(sql, sizeof sql, "KILL %.*s", length, ids);
		TRY(my_query_kill(ctx, sql, MY_STATEMENT_MS, e)); /* MariaDB can take 2 s to wake a session */
		ids += length + (ids[length] == ',');
	}
	return ERR_OK;
}

#include "drivers/mysql/replication/lost_log.h"

#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/mysql/log/binlog.h"
#include "drivers/mysql/log/held_logs.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/fault.h"
#include "drivers/mysql/server/server.h"

#include <errno.h>
#include <mysqld_error.h>
#include <string.h>
#include <unistd.h>

#define LOST_TEXT "the server could not create a new binary log and stopped logging: check its disk and its server.log"
#define FLUSH_MS  300

/* A replica that applies changes without logging them has no position any more, but it has nothing that the primary lacks. */
static enum my_fault fault_of_role(const struct driver_ctx *ctx)
{
	if (fault_get(ctx, MY_FAULT_UNLOGGED, NULL, 0) || !driver_is_fenced(ctx->driver, ctx->inst))
		return MY_FAULT_UNLOGGED;
	return MY_FAULT_LOG_LOST;
}

void lost_log_report(const struct driver_ctx *ctx, struct dbd_report *ret)
{
	fault_add(ret, fault_of_role(ctx), LOST_TEXT);
}

/* InnoDB leaves it to the binary log to make a commit durable, also for a transaction that began before the log was lost.
 * Crash recovery would roll those back. With the value 3, InnoDB flushes every commit itself. */
static int flush_commits(struct driver_ctx *ctx, struct err *e)
{
	TRY(my_query(ctx, "SET GLOBAL innodb_flush_log_at_trx_commit=3", FLUSH_MS, NULL, e));
	return my_query(ctx, "FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS", FLUSH_MS, NULL, e);
}

/* The fault comes first, because it keeps the maintenance worker from setting that value back. */
void lost_log_take(struct driver_ctx *ctx, struct dbd_report *ret)
{
	enum my_fault fault = fault_of_role(ctx);
	struct err e = ERR_INIT;

	if (!fault_get(ctx, fault, NULL, 0) && fault_set(ctx, fault, LOST_TEXT, &e) != ERR_OK)
		log_warn(ctx->obj, "could not record the loss of the binary log: %s", e.text);
	if (fault == MY_FAULT_UNLOGGED && flush_commits(ctx, &e) != ERR_OK)
		log_warn(ctx->obj, "could not flush the commits that are not in the binary log: %s", e.text);
	fault_add(ret, fault, LOST_TEXT);
}

/* Unlike SHOW MASTER STATUS, this function does not wait behind a commit that waits for a replica. */
int lost_log_check(struct driver_ctx *ctx, struct err *e)
{
	struct my *my = my_of(ctx);
	struct dbd_report unused = {0};
	int rc;

	if (!my->f->is_mariadb)
		return ERR_OK;
	rc = my_query(ctx, "SELECT BINLOG_GTID_POS('none', 4)", MY_STATEMENT_MS, NULL, e);
	if (rc != ERR_SQL || my->conn == NULL || mysql_errno(my->conn) != ER_NO_BINARY_LOGGING)
		return rc;
	lost_log_take(ctx, &unused);
	return err_set(e, ERR_IO, LOST_TEXT);
}

/* The server does not start with an index of missing files, as after their disk was replaced. They would be erased anyway. */
static int forget_missing_logs(const struct driver_ctx *ctx, struct err *e)
{
	char index[MY_PATH_SIZE], *save = NULL;
	AUTO(buf_done) struct buf files = {};
	bool has_logs = binlog_list(ctx->inst->data_dir, "binlog", &files, NULL) != ERR_OK;

	for (char *path = text_first_line(&files, &save); path != NULL; path = strtok_r(NULL, "\n", &save))
		has_logs = has_logs || access(path, F_OK) == 0 || errno != ENOENT;
	return has_logs ? ERR_OK : file_remove(my_data_path(ctx, "binlog.index", index), e);
}

/* A fault that had to be stored elsewhere is copied to the data directory. */
int lost_log_check_files(const struct driver_ctx *ctx, struct err *e)
{
	enum my_fault fault = fault_of_role(ctx);
	AUTO(binlog_state_done) struct binlog_state log = {};
	bool is_lost = fault_get(ctx, fault, NULL, 0);

	if (!is_lost && my_flavour_of(ctx->inst->engine)->is_mariadb)
		is_lost = binlog_read(ctx->inst->data_dir, &log, NULL) == ERR_OK && log.lacks_successor;
	if (!is_lost)
		return ERR_OK;
	TRY(fault_set(ctx, fault, LOST_TEXT, e));
	return fault == MY_FAULT_UNLOGGED ? forget_missing_logs(ctx, e) : ERR_OK;
}

int lost_log_forget(const struct driver_ctx *ctx, struct err *e)
{
	TRY(fault_clear(ctx, MY_FAULT_LOG_LOST, e));
	return fault_clear(ctx, MY_FAULT_UNLOGGED, e);
}

/* Otherwise the next GTID would follow the last logged one, and neither a replica nor a backup would notice the gap. */
int lost_log_erase_history(struct driver_ctx *ctx, struct err *e)
{
	if (!fault_get(ctx, MY_FAULT_UNLOGGED, NULL, 0))
		return ERR_OK;
	log_warn(ctx->obj, "the binary log lacks commits -> beginning a new GTID history");
	TRY(held_logs_release(ctx, e));
	return my_query(ctx, "RESET MASTER", DRIVER_COPY_MS, NULL, e);
}

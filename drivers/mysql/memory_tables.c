#include "drivers/mysql/memory_tables.h"

#include "core/base/log.h"
#include "drivers/common/file.h"
#include "drivers/mysql/my.h"

#include <stdio.h>

#define SEARCHED "memory-tables.searched"
#define OPENED   "memory-tables.opened" /* there were some */

static const char list_sql[] =
        "SELECT CONCAT('`', REPLACE(table_schema, '`', '``'), '`.`', REPLACE(table_name, '`', '``'), '`') FROM "
        "information_schema.tables WHERE table_schema NOT IN ('information_schema', 'performance_schema', 'sys') AND "
        "table_type = 'BASE TABLE' AND engine = 'MEMORY'";

static char *marker_path(const struct driver_ctx *ctx, const char *name, char *buf)
{
	snprintf(buf, MY_PATH_SIZE, "%s/%s", ctx->socket_dir, name);
	return buf;
}

int memory_tables_reset(const struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];
	int rc = file_remove(marker_path(ctx, SEARCHED, path), e);

	return rc == ERR_OK ? file_remove(marker_path(ctx, OPENED, path), e) : rc;
}

static int visit(MYSQL *conn, const char *table, bool is_promotion, struct err *e)
{
	struct buf sql = {0}, row = {0};
	int rc;

	buf_printf(&sql, "SELECT 1 FROM %s LIMIT 1", table);
	rc = my_text(conn, sql.data, MY_QUERY_MS, &row, e);
	buf_clear(&sql);
	buf_printf(&sql, "TRUNCATE TABLE %s", table);
	if (rc == ERR_OK && is_promotion && row.len == 0)
		rc = my_run(conn, sql.data, MY_QUERY_MS, NULL, e);
	buf_done(&sql);
	buf_done(&row);
	return rc;
}

/* In a session of its own, so that its settings end with it. */
static int visit_all(struct driver_ctx *ctx, bool is_promotion, struct err *e)
{
	char path[MY_PATH_SIZE], settings[96];
	MYSQL_RES *r = NULL;
	MYSQL_ROW row;
	MYSQL *conn;
	int rc = my_open_own(ctx, MY_QUERY_MS, &conn, e);

	if (rc != ERR_OK)
		return rc;
	snprintf(settings, sizeof settings, "SET NAMES utf8mb4, SESSION lock_wait_timeout=1, SESSION sql_log_bin=%d",
	         is_promotion);
	if ((rc = my_run(conn, settings, MY_QUERY_MS, NULL, e)) == ERR_OK &&
	    (rc = my_run(conn, list_sql, MY_STATEMENT_MS, &r, e)) == ERR_OK && !is_promotion && mysql_num_rows(r) > 0)
		rc = file_write(marker_path(ctx, OPENED, path), "", 0, e);
	while (rc == ERR_OK && (row = mysql_fetch_row(r)) != NULL)
		rc = visit(conn, row[0], is_promotion, e);
	mysql_free_result(r);
	mysql_close(conn);
	return rc;
}

void memory_tables_open(struct driver_ctx *ctx)
{
	char path[MY_PATH_SIZE];
	struct err e = ERR_INIT;

	if (!my_of(ctx)->f->is_mariadb || file_exists(marker_path(ctx, SEARCHED, path)))
		return;
	if (file_write(path, "", 0, &e) != ERR_OK || visit_all(ctx, false, &e) != ERR_OK)
		log_warn(ctx->obj, "cannot open the MEMORY tables: %s", e.text);
}

void memory_tables_truncate(struct driver_ctx *ctx)
{
	char path[MY_PATH_SIZE];
	struct err e = ERR_INIT;

	if (file_exists(marker_path(ctx, OPENED, path)) && visit_all(ctx, true, &e) != ERR_OK)
		driver_note(ctx, (int)e.code, "cannot empty the replicas' MEMORY tables: %s", e.text);
}

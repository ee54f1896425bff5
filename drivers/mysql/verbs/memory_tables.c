#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/verbs/verbs.h"

#include <stdio.h>

#define FIND_MS 5000 /* MariaDB reads the definition of every table */

typedef int visit_fn(struct driver_ctx *ctx, MYSQL *conn, const char *table, struct err *e);

#define MEMORY_TABLES                                                                                                          \
	" FROM information_schema.tables WHERE table_schema NOT IN ('information_schema', 'performance_schema', 'sys') AND "   \
	"table_type = 'BASE TABLE' AND engine = 'MEMORY'"

static const char list_sql[] =
        "SELECT CONCAT('`', REPLACE(table_schema, '`', '``'), '`.`', REPLACE(table_name, '`', '``'), '`')" MEMORY_TABLES;

/* The file exists if the server had MEMORY tables when it started. */
static char *marker_path(const struct driver_ctx *ctx, char *buf)
{
	snprintf(buf, MY_PATH_SIZE, "%s/memory-tables", ctx->socket_dir);
	return buf;
}

static int read_row(MYSQL *conn, const char *table, bool *ret_is_empty, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};
	AUTO(buf_done) struct buf row = {};

	buf_printf(&sql, "SELECT 1 FROM %s LIMIT 1", table);
	TRY(my_text(conn, sql.data, MY_QUERY_MS, &row, e));
	*ret_is_empty = row.len == 0;
	return ERR_OK;
}

static int truncate_table(MYSQL *conn, const char *table, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};

	buf_printf(&sql, "TRUNCATE TABLE %s", table);
	return my_run(conn, sql.data, MY_QUERY_MS, NULL, e);
}

static int truncate_behind_fence(struct driver_ctx *ctx, MYSQL *conn, const char *table, struct err *e)
{
	TRY(my_query(ctx, my_of(ctx)->f->let_admin, MY_QUERY_MS, NULL, e));
	return truncate_table(conn, table, e);
}

/* MySQL logs its TRUNCATE whatever sql_log_bin is, unless the statement that opens the table is a TRUNCATE itself. */
static int open_unlogged(struct driver_ctx *ctx, MYSQL *conn, const char *table, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	char path[MY_PATH_SIZE];
	bool is_empty;

	TRY(file_update(marker_path(ctx, path), "", NULL, e));
	TRY(my_run(conn, "SET SESSION sql_log_bin=0", MY_QUERY_MS, NULL, e));
	if (f->is_mariadb)
		return read_row(conn, table, &is_empty, e);
	int rc = truncate_behind_fence(ctx, conn, table, e);
	int shut = my_query(ctx, f->shut_admin, MY_STATEMENT_MS, NULL, rc == ERR_OK ? e : NULL);
	return rc == ERR_OK ? shut : rc;
}

static int truncate_if_empty(struct driver_ctx *, MYSQL *conn, const char *table, struct err *e)
{
	bool is_empty;

	TRY(read_row(conn, table, &is_empty, e));
	return is_empty ? truncate_table(conn, table, e) : ERR_OK;
}

/* In a session of its own, so that its settings end with it. */
static int visit_all(struct driver_ctx *ctx, visit_fn *visit, struct err *e)
{
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;
	AUTO(mysql_close_local) MYSQL *conn = NULL;

	TRY(my_open_own(ctx, MY_QUERY_MS, &conn, e));
	TRY(my_run(conn, "SET SESSION lock_wait_timeout=1", MY_QUERY_MS, NULL, e));
	TRY(my_run(conn, list_sql, MY_STATEMENT_MS, &r, e));
	while ((row = mysql_fetch_row(r)) != NULL)
		TRY(visit(ctx, conn, row[0], e));
	return ERR_OK;
}

static int open_all(struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];

	TRY(file_remove(marker_path(ctx, path), e));
	return visit_all(ctx, open_unlogged, e);
}

void memory_tables_open(struct driver_ctx *ctx)
{
	struct err e = ERR_INIT;

	if (open_all(ctx, &e) != ERR_OK)
		log_warn(ctx->obj, "cannot open the MEMORY tables: %s", e.text);
}

void memory_tables_truncate(struct driver_ctx *ctx)
{
	char path[MY_PATH_SIZE];
	struct err e = ERR_INIT;

	if (file_exists(marker_path(ctx, path)) && visit_all(ctx, truncate_if_empty, &e) != ERR_OK)
		driver_note(ctx, (int)e.code, "cannot empty the replicas' MEMORY tables: %s", e.text);
}

/* The engine's own count is exact, and unlike a SELECT waits for no lock on the table. It is NULL during DDL. */
static int has_rows(struct driver_ctx *ctx, const char *schema, const char *table, bool *ret, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};
	long long rows = 0;

	buf_puts(&sql, "SELECT COALESCE(MAX(table_rows), 1) FROM information_schema.tables WHERE table_schema = ");
	my_add_literal(&sql, schema);
	buf_puts(&sql, " AND table_name = ");
	my_add_literal(&sql, table);
	TRY(my_query_number(ctx, sql.data, &rows, e));
	*ret = rows > 0;
	return ERR_OK;
}

int memory_tables_find(struct driver_ctx *ctx, struct local_data *ret, struct err *e)
{
	char path[MY_PATH_SIZE], name[400];
	AUTO(mysql_free_result_local) MYSQL_RES *r = nullptr;
	bool is_filled, has_space = true;

	if (!my_has_started(ctx)) /* memory_tables_open must be the first to open them */
		return err_set(e, ERR_REFUSED, "the server is starting");
	TRY(my_query(ctx, "SELECT table_schema, table_name" MEMORY_TABLES " ORDER BY 1, 2", FIND_MS, &r, e));
	if (mysql_num_rows(r) > 0 && !my_of(ctx)->f->is_mariadb)
		TRY(my_query(ctx, "SET SESSION information_schema_stats_expiry = 0", MY_QUERY_MS, nullptr, e));
	for (MYSQL_ROW row; has_space && (row = mysql_fetch_row(r)) != nullptr;) {
		TRY(has_rows(ctx, row[0], row[1], &is_filled, e));
		if (!is_filled)
			continue;
		snprintf(name, sizeof name, "%s.%s", row[0], row[1]);
		ret->kinds |= LOCAL_MEMORY;
		has_space = local_data_add_name(ret->tables, sizeof ret->tables, name);
	}
	if (ret->kinds == 0 && file_exists(marker_path(ctx, path)))
		ret->kinds = LOCAL_EMPTIED;
	return ERR_OK;
}

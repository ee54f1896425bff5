#include "drivers/mysql/replication/applied.h"

#include "core/base/try.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"

/* Empty on a primary, whose binary log is the history. */
static int read_recorded(MYSQL *conn, const struct my_flavour *f, int limit_ms, struct gtid_set *ret, struct err *e)
{
	AUTO(buf_done) struct buf text = {};

	if (f->recorded == NULL)
		return ERR_OK;
	TRY(my_text(conn, f->recorded, limit_ms, &text, e));
	if (text.len > 0)
		TRY(gtid_parse(ret, text.data, e));
	return ERR_OK;
}

int applied_read_recorded(struct driver_ctx *ctx, struct gtid_set *ret, struct err *e)
{
	TRY(my_connect(ctx, MY_QUERY_MS, e));
	return my_keep(ctx, read_recorded(my_of(ctx)->conn, my_of(ctx)->f, MY_QUERY_MS, ret, e));
}

int applied_correct(MYSQL *conn, const struct my_flavour *f, int limit_ms, struct gtid_set *executed, struct err *e)
{
	AUTO(gtid_done) struct gtid_set recorded = {};

	TRY(read_recorded(conn, f, limit_ms, &recorded, e));
	gtid_align(executed, &recorded);
	return ERR_OK;
}

int applied_read(struct driver_ctx *ctx, struct gtid_set *ret, struct err *e)
{
	TRY(my_executed(ctx, ret, e));
	return my_keep(ctx, applied_correct(my_of(ctx)->conn, my_of(ctx)->f, MY_QUERY_MS, ret, e));
}

/* A running applier logs a transaction before it records it, but never before it was received. The binary log is read first, so
 * that either bound covers it. */
int applied_find_extra(struct driver_ctx *ctx, bool *ret_is_found, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	AUTO(gtid_done) struct gtid_set logged = {};
	AUTO(gtid_done) struct gtid_set bound = {};
	AUTO(mysql_free_result_local) MYSQL_RES *status = NULL;

	*ret_is_found = false;
	if (f->recorded == NULL)
		return ERR_OK;
	TRY(my_executed(ctx, &logged, e));
	TRY(my_query(ctx, f->receiver, MY_QUERY_MS, &status, e));
	MYSQL_ROW row = mysql_fetch_row(status);
	if (row == NULL)
		return ERR_OK;
	if (strcmp(my_field(status, row, f->sql_running), "No") == 0)
		TRY(applied_read_recorded(ctx, &bound, e));
	else if (strcmp(my_field(status, row, f->io_running), "Yes") == 0 &&
	         strcmp(my_field(status, row, "Using_Gtid"), "No") != 0)
		TRY(gtid_parse(&bound, my_field(status, row, f->received), e));
	*ret_is_found = gtid_limit(&logged, &bound);
	return ERR_OK;
}

int applied_suspend_strict_mode(struct driver_ctx *ctx, bool *ret_was_on, struct err *e)
{
	long long is_on;

	TRY(my_query_number(ctx, "SELECT @@global.gtid_strict_mode", &is_on, e));
	*ret_was_on = is_on != 0;
	int rc = my_query(ctx, "SET GLOBAL gtid_strict_mode=0", MY_QUERY_MS, NULL, e);
	return rc == ERR_OK ? ERR_OK : applied_restore_strict_mode(ctx, *ret_was_on, rc, e);
}

int applied_restore_strict_mode(struct driver_ctx *ctx, bool was_on, int rc, struct err *e)
{
	int restored;

	if (!was_on)
		return rc;
	restored = my_query(ctx, "SET GLOBAL gtid_strict_mode=1", MY_QUERY_MS, NULL, rc == ERR_OK ? e : NULL);
	return rc == ERR_OK ? restored : rc;
}

/* Strict mode refuses a position before a GTID of this server's own. */
int applied_record(struct driver_ctx *ctx, const struct gtid_range *gtid, struct err *e)
{
	AUTO(gtid_done) struct gtid_set recorded = {};
	AUTO(buf_done) struct buf position = {};
	AUTO(buf_done) struct buf sql = {};
	bool was_strict = false;

	TRY(applied_read_recorded(ctx, &recorded, e));
	gtid_add(&recorded, gtid->key, gtid->first, gtid->last);
	gtid_list(&recorded, false, &position);
	buf_printf(&sql, "SET GLOBAL gtid_slave_pos='%s'", position.data);
	TRY(applied_suspend_strict_mode(ctx, &was_strict, e));
	int rc = my_query(ctx, sql.data, MY_STATEMENT_MS, NULL, e);
	return applied_restore_strict_mode(ctx, was_strict, rc, e);
}

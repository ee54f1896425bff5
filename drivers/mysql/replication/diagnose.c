#include "drivers/mysql/replication/diagnose.h"

#include "core/base/try.h"
#include "drivers/mysql/replication/history.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/fault.h"
#include "drivers/mysql/server/server.h"

#include <stdcountof.h>
#include <stdlib.h>

#define TEXT_SIZE              192
#define SOURCE_LACKS_LOG       1236  /* ER_MASTER_FATAL_ERROR_READING_BINLOG */
#define MYSQL_SOURCE_LACKS_LOG 13114 /* the same, as MySQL's receiver reports it */

/* An apply error that has its cause in the host, the settings or another session, and so goes away with the same data. */
static bool is_transient(long code)
{
	static const long codes[] = {
	        3,    28,   1021, 1026, 1114,       /* no disk space */
	        5,    1037, 1038, 1041, 1135, 1206, /* no memory */
	        1205, 1213, 1223,                   /* locks */
	        1153, 1197, 1286, 1290, 1705,       /* settings */
	        1053, 1317, 1927, 1969,             /* interrupted */
	};

	for (size_t i = 0; i < countof(codes); i++)
		if (codes[i] == code)
			return true;
	return false;
}

static int check_threads(const struct my_flavour *f, MYSQL_RES *r, MYSQL_ROW row, struct err *e)
{
	long receiver = strtol(my_field(r, row, "Last_IO_Errno"), NULL, 10);
	long applier = strtol(my_field(r, row, "Last_SQL_Errno"), NULL, 10);
	char text[MY_APPLIER_ERROR_SIZE];

	if (receiver == SOURCE_LACKS_LOG || receiver == MYSQL_SOURCE_LACKS_LOG)
		return err_set(e, ERR_STRANDED, "the upstream cannot send the binary log that this replica needs: %s",
		               my_field(r, row, "Last_IO_Error"));
	if (my_has_applier_error(f, r, row) && !is_transient(applier))
		return err_set(e, ERR_STRANDED, "the primary's changes do not apply to this replica: %s",
		               my_applier_error(r, row, NULL, text));
	return ERR_OK;
}

int diagnose_record(struct driver_ctx *ctx, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	struct err found = ERR_INIT;
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	TRY(my_query(ctx, f->receiver, MY_QUERY_MS, &r, e));
	MYSQL_ROW row = my_next_row(r);
	if (row == NULL || check_threads(f, r, row, &found) == ERR_OK)
		return ERR_OK;
	found.text[TEXT_SIZE - 1] = '\0';
	return fault_set(ctx, MY_FAULT_STRANDED, found.text, e);
}

int my_diagnose(struct driver_ctx *ctx, const struct dbd_msg *, struct err *e)
{
	static const enum my_fault faults[] = {MY_FAULT_DIVERGED, MY_FAULT_PURGED, MY_FAULT_STRANDED};
	char text[TEXT_SIZE];

	if (history_is_lost(ctx, text, sizeof text))
		return err_set(e, ERR_STRANDED, "%s", text);
	for (size_t i = 0; i < countof(faults); i++)
		if (fault_get(ctx, faults[i], text, sizeof text))
			return err_set(e, ERR_STRANDED, "%s", text);
	return ERR_OK;
}

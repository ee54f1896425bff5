#include "drivers/mysql/replication/completeness.h"

#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/fault.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"

#include <mysqld_error.h>
#include <stdio.h>
#include <strings.h>

#define UNCHECKED        "mha.unchecked"
#define CATALOG_LIMIT_MS 60000

/* CLONE copies InnoDB only. The other engines that are listed store no rows. */
static const char uncloned_table[] =
        "SELECT CONCAT(engine, ' table ', table_schema, '.', table_name) FROM information_schema.tables WHERE table_type = "
        "'BASE TABLE' AND engine NOT IN ('InnoDB', 'BLACKHOLE', 'FEDERATED', 'PERFORMANCE_SCHEMA') AND NOT (table_schema = "
        "'mysql' AND table_name IN ('general_log', 'slow_log')) LIMIT 1";

/* A dump sets gtid_purged first and then loads its rows unlogged: a copy made meanwhile would claim them all. Our own
 * sessions change only accounts and event states, which each server sets for itself. */
static const char unlogged_session[] = "SELECT thread_id FROM performance_schema.variables_by_thread WHERE "
                                       "variable_name = 'sql_log_bin' AND variable_value = 'OFF' OR "
                                       "variable_name = 'group_concat_max_len' AND variable_value <> '" MY_SESSION_MARK "' "
                                       "GROUP BY thread_id HAVING COUNT(*) = 2 LIMIT 1";

/* A donor that is managed by version 0.1 has not granted the privileges for this; completeness_check_copy covers its tables. */
int completeness_check_donor(MYSQL *donor, struct err *e)
{
	AUTO(buf_done) struct buf found = {};

	TRY(my_text(donor, uncloned_table, DRIVER_COPY_MS, &found, e));
	if (found.len > 0)
		return err_set(e, ERR_REFUSED, "MySQL cannot clone %.80s: convert it to InnoDB on the primary", found.data);
	int rc = my_text(donor, unlogged_session, CATALOG_LIMIT_MS, &found, e);
	if (rc == ERR_SQL && mysql_errno(donor) == ER_TABLEACCESS_DENIED_ERROR)
		return ERR_OK;
	TRY(rc);
	if (found.len > 0)
		return err_set(e, ERR_REFUSED,
		               "a session on the primary (thread %.20s) has sql_log_bin=0, so a copy could miss its changes: "
		               "wait for it to finish or close it",
		               found.data);
	return ERR_OK;
}

int completeness_mark_copy(const char *dir, struct err *e)
{
	char path[MY_PATH_SIZE];

	snprintf(path, sizeof path, "%s/" UNCHECKED, dir);
	return file_write(path, "", 0, e);
}

int completeness_check_copy(struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE], text[192];
	AUTO(buf_done) struct buf table = {};

	if (!file_exists(my_data_path(ctx, UNCHECKED, path)))
		return ERR_OK;
	TRY(my_connect(ctx, MY_QUERY_MS, e));
	TRY(my_keep(ctx, my_text(my_of(ctx)->conn, uncloned_table, CATALOG_LIMIT_MS, &table, e)));
	if (table.len > 0) {
		snprintf(text, sizeof text,
		         "%.80s is empty in this copy: convert it to InnoDB on the primary, then reinitialize this replica",
		         table.data);
		TRY(fault_set(ctx, MY_FAULT_INCOMPLETE, text, e));
	}
	return file_remove(path, e);
}

/* A partition's file is TABLE#P#NAME.ibd. */
int completeness_check_tablespaces(const char *dir, struct err *e)
{
	static const char script[] =
	        "cd \"$1\" || exit; [ -e \"$2\" ] || exit 0; while read -r f; do t=${f%.*}; why=; "
	        "[ \"$f\" = \"$t.ibd\" ] || why=': " LINKED_ARIA_ADVICE "'; "
	        "if [ -e \"${t%%#[Pp]#*}.frm\" ] && [ ! -e \"$f\" ]; then echo \"$f is missing$why\" >&2; exit 1; fi; "
	        "done <\"$2\"; rm \"$2\"";
	const char *argv[] = {"/bin/sh", "-c", script, "mha-dbd", dir, TABLESPACES_FILE, NULL};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS, .name = "checking the copy"};

	return tool_run(&t, NULL, e);
}

/* The name of a filter that is set in this row of the replica's status, or NULL. */
static const char *find_filter(MYSQL_RES *r, MYSQL_ROW row)
{
	unsigned i;

	for (i = 0; i < mysql_num_fields(r); i++) {
		const char *name = mysql_fetch_field_direct(r, i)->name;

		if (strcmp(name, "Replicate_Ignore_Table") == 0 && row[i] != NULL && strcmp(row[i], OPTION_APPLIER_TABLE) == 0)
			continue;
		if (strncasecmp(name, "Replicate_", strlen("Replicate_")) == 0 && row[i] != NULL && row[i][0] != '\0')
			return name;
	}
	return NULL;
}

/* What a filter has skipped stays missing when the filter is removed, so the fault stays too. */
int completeness_check_filters(struct driver_ctx *ctx, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	AUTO(buf_done) struct buf variable = {};
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	char text[192];

	TRY(my_query(ctx, f->receiver, MY_QUERY_MS, &r, e));
	MYSQL_ROW row = my_next_row(r);
	if (row == NULL)
		return ERR_OK;
	const char *filter = find_filter(r, row);
	if (filter == NULL) {
		TRY(my_keep(ctx, my_text(my_of(ctx)->conn, f->skips_errors, MY_QUERY_MS, &variable, e)));
		filter = variable.data;
	}
	if (filter == NULL)
		return ERR_OK;
	snprintf(text, sizeof text, "%.40s made this replica skip changes: remove the setting, then reinitialize the replica",
	         filter);
	if (!fault_get(ctx, MY_FAULT_INCOMPLETE, NULL, 0))
		driver_note(ctx, ERR_INVAL, "%s", text);
	return fault_set(ctx, MY_FAULT_INCOMPLETE, text, e);
}

/* A replica that stays connected is not told when gtid_purged is set on its upstream, as loading a dump does. */
int completeness_check_purged(struct driver_ctx *ctx, MYSQL *upstream, struct err *e)
{
	AUTO(gtid_done) struct gtid_set purged = {};
	AUTO(gtid_done) struct gtid_set own = {};
	const struct gtid_range *missing = NULL;
	AUTO(buf_done) struct buf answer = {};
	char text[192];

	if (my_of(ctx)->f->is_mariadb)
		return ERR_OK;
	TRY(my_text(upstream, "SELECT @@global.gtid_purged", MY_QUERY_MS, &answer, e));
	TRY(gtid_parse(&purged, answer.data != NULL ? answer.data : "", e));
	TRY(my_own_history(ctx, &own, e));
	if (gtid_is_within(&purged, &own, &missing))
		return fault_clear(ctx, MY_FAULT_PURGED, e);
	snprintf(text, sizeof text,
	         "lacks transactions of %.36s that are in the primary's gtid_purged: reinitialize this replica (if a dump is "
	         "being loaded, after that has finished)",
	         missing->key);
	return fault_set(ctx, MY_FAULT_PURGED, text, e);
}

int completeness_require(const struct driver_ctx *ctx, struct err *e)
{
	char text[192];

	if (fault_get(ctx, MY_FAULT_INCOMPLETE, text, sizeof text) || fault_get(ctx, MY_FAULT_PURGED, text, sizeof text) ||
	    fault_get(ctx, MY_FAULT_LOG_LOST, text, sizeof text))
		return err_set(e, ERR_REFUSED, "this copy is incomplete: %s", text);
	return ERR_OK;
}

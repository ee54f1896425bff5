/* The running server's global variables, with their sources. Accounts take the place of access rules, and are not listed. */
#include "drivers/check/effective.h"

#include "drivers/mysql/check/check.h"
#include "drivers/mysql/replication/relay_sync.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"

#include <string.h>

enum column { NAME, VALUE, ORIGIN };

static const char mariadb_sql[] = "SELECT LOWER(variable_name), COALESCE(global_value, ''), global_value_origin "
                                  "FROM information_schema.system_variables WHERE variable_scope <> 'SESSION ONLY' ORDER BY 1";
static const char mysql_sql[] = "SELECT variable_name, COALESCE(variable_value, ''), variable_source "
                                "FROM performance_schema.global_variables "
                                "JOIN performance_schema.variables_info USING (variable_name) ORDER BY 1";

static bool is_of_node(const struct driver_ctx *ctx, const char *variable)
{
	char wanted[OPTION_NAME_SIZE], name[OPTION_NAME_SIZE], value[OPTION_VALUE_SIZE];

	options_split(variable, wanted, value);
	for (unsigned i = 0; i < ctx->inst->settings_count; i++) {
		options_split(ctx->inst->settings[i], name, value);
		if (strcmp(name, wanted) == 0)
			return true;
	}
	return false;
}

/* The server knows only one option file, and does not tell our SET GLOBAL from the user's. */
static const char *name_source(const struct driver_ctx *ctx, const char *name, const char *origin, const json_t *applied)
{
	bool is_at_run_time = str_is_one_of(origin, "SQL|DYNAMIC") && strcmp(name, RELAY_SYNC_OPTION) != 0;

	if (options_reason(ctx, name) != NULL)
		return EFFECTIVE_OURS;
	if (strcmp(origin, "PERSISTED") == 0)
		return "SET PERSIST";
	if (json_object_get(applied, name) != NULL)
		return EFFECTIVE_GROUP;
	if (is_at_run_time)
		return "SET GLOBAL";
	if (is_of_node(ctx, name))
		return EFFECTIVE_NODE;
	return str_is_one_of(origin, "COMPILE-TIME|COMPILED|AUTO") ? EFFECTIVE_DEFAULT : EFFECTIVE_OURS;
}

int my_list_effective(struct driver_ctx *ctx, struct effective *ret, struct err *e)
{
	char path[MY_PATH_SIZE];
	json_auto_t *applied = json_load_file(my_run_path(ctx, MY_APPLIED, path), 0, NULL);
	MYSQL_RES *r = NULL;
	MYSQL_ROW row;
	int rc = my_query(ctx, my_of(ctx)->f->is_mariadb ? mariadb_sql : mysql_sql, EFFECTIVE_LIMIT_MS, &r, e);

	while (rc == ERR_OK && (row = mysql_fetch_row(r)) != NULL)
		effective_add_setting(ret, row[NAME], row[VALUE],
		                      name_source(ctx, row[NAME], row[ORIGIN] != NULL ? row[ORIGIN] : "AUTO", applied));
	mysql_free_result(r);
	return rc;
}

/* The running server's global variables, with their sources. Accounts take the place of access rules, and are not listed. */
#include "drivers/check/effective.h"

#include "core/base/try.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/replication/relay_sync.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/expiry.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"

#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

enum column { NAME, VALUE, ORIGIN };

static const char mariadb_sql[] = "SELECT LOWER(variable_name), COALESCE(global_value, ''), global_value_origin "
                                  "FROM information_schema.system_variables WHERE variable_scope <> 'SESSION ONLY' ORDER BY 1";
static const char mysql_sql[] = "SELECT variable_name, COALESCE(variable_value, ''), variable_source "
                                "FROM performance_schema.global_variables "
                                "JOIN performance_schema.variables_info USING (variable_name) ORDER BY 1";

const char *my_alias_of(const char *name)
{
	static const char *const pairs[] = {"time_zone",           "default_time_zone",
	                                    "tx_isolation",        "transaction_isolation",
	                                    "tx_read_only",        "transaction_read_only",
	                                    "log_slow_query",      "slow_query_log",
	                                    "log_slow_query_file", "slow_query_log_file",
	                                    "log_slow_query_time", "long_query_time",
	                                    "expire_logs_days",    "binlog_expire_logs_seconds"};

	for (size_t i = 0; i < countof(pairs); i++)
		if (strcmp(name, pairs[i]) == 0)
			return pairs[i ^ 1];
	return name;
}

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
static const char *name_source(struct driver_ctx *ctx, const char *name, const char *origin, const json_t *applied)
{
	bool is_at_run_time = str_is_one_of(origin, "SQL|DYNAMIC") && strcmp(name, RELAY_SYNC_OPTION) != 0;
	char value[OPTION_VALUE_SIZE];

	if (options_reason(ctx, name) != NULL)
		return EFFECTIVE_OURS;
	if (strcmp(origin, "PERSISTED") == 0)
		return "SET PERSIST";
	if (json_object_get(applied, name) != NULL || json_object_get(applied, my_alias_of(name)) != NULL)
		return EFFECTIVE_GROUP;
	if (is_at_run_time)
		return "SET GLOBAL";
	if (is_of_node(ctx, name) || is_of_node(ctx, my_alias_of(name)))
		return EFFECTIVE_NODE;
	if (options_get(ctx, name, value))
		return EFFECTIVE_OURS;
	return str_is_one_of(origin, "COMPILE-TIME|COMPILED|AUTO") ? EFFECTIVE_DEFAULT : EFFECTIVE_OURS;
}

/* The server's own expiry is off, because mha-dbd purges the logs. */
static const char *show_expiry(const char *name, long long expiry_s, char text[32])
{
	if (strstr(name, "auto_purge") != NULL)
		return expiry_s != 0 ? "ON" : "OFF";
	snprintf(text, 32, "%.10g", (double)expiry_s / (strstr(name, "days") != NULL ? 86400 : 1));
	return text;
}

int my_list_effective(struct driver_ctx *ctx, struct effective *ret, struct err *e)
{
	char path[MY_PATH_SIZE], text[32];
	json_auto_t *applied = json_load_file(my_run_path(ctx, MY_APPLIED, path), 0, NULL);
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;
	long long expiry_s = 0;
	bool is_expiry_ours = false;

	TRY(expiry_is_ours(ctx, &is_expiry_ours, e));
	TRY(expiry_read(ctx, &expiry_s, e));
	TRY(my_query(ctx, my_of(ctx)->f->is_mariadb ? mariadb_sql : mysql_sql, EFFECTIVE_LIMIT_MS, &r, e));
	while ((row = mysql_fetch_row(r)) != NULL) {
		const char *value = is_expiry_ours && expiry_is_option(ctx, row[NAME]) ? show_expiry(row[NAME], expiry_s, text)
		                                                                       : row[VALUE];

		effective_add_setting(ret, row[NAME], value,
		                      name_source(ctx, row[NAME], row[ORIGIN] != NULL ? row[ORIGIN] : "AUTO", applied));
	}
	return ERR_OK;
}

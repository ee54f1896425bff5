/* The global variables of a running server that the leader compares. */
#include "drivers/check/settings.h"

#include "core/base/try.h"
#include "core/config/config_spelling.h"
#include "core/config/settings_snapshot.h"
#include "drivers/check/inspect.h"
#include "drivers/common/document.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PUBLIC_KEY  "Caching_sha2_password_rsa_public_key"
#define KEY_REMEDY  "`group restart` copies the primary's RSA keys"
#define ZONE_REMEDY "the hosts' time zones differ: set the same TZ under `environment` in each node.yaml"

static const char *const ignored[] = {
        /* They look like the others, but limit what a statement can do, or decide what a replica keeps. */
        "+@(log_bin_trust_function_creators|max_binlog_*cache_size|innodb_@(log_checksums|undo_log_encrypt|redo_log_encrypt))",
        "+@(slave|replica)_@(*exec_mode|skip_errors|type_conversions|run_triggers_for_rbr)",
        /* Of a host, a build or a session. */
        "@(hostname|server_@(uuid|uid|id_bits|memory)|*port|*socket|*_address|*dir|*_directory|*_directories|*_dirs)",
        "@(*_file|*_filename|*_path|secure_file_priv|*ssl_@(ca|capath|cert|key|crl|crlpath)|system_time_zone|wsrep_*)",
        "@(version*|innodb_version|build_id|license|have_*|large_*|lower_case_file_system|locked_in_memory|container_aware)",
        "@(character_set_@(client|connection|database|results|system)|collation_@(connection|database))",
        /* Of a role, or managed by mha-dbd. options_reason knows more. */
        "@(gtid_*|rpl_*|slave_*|replica_*|replication_*|report_*|relay_log*|sync_@(relay_log*|master_info|source_info))",
        "@(init_@(slave|replica)|clone_*|max_connections|max_user_connections|sql_@(slave|replica)_skip_counter)",
        "@(expire_logs_days|binlog_expire_*|max_@(binlog|relay_log|binlog_total)_size|binlog_space_limit|read_binlog_*)",
        "replicate_annotate_row_events",
        /* Logging and statistics. */
        "@(log_*|general_log|slow_*|long_query_time|min_examined_row_limit|sql_log_off|performance_schema*|profiling*)",
        "@(userstat|server_audit_*|audit_log_*|innodb_@(monitor_*|print_*|status_*|deadlock_report|cmp_*|ft_aux_table))",
        /* Memory, I/O and background work. */
        "@(*cache*|*buffer_size|*buffer_length|*_alloc_block_size|*_prealloc_size|join_buffer_*|tmp_*table_size|temptable_*)",
        "@(thread_*|*_threads|back_log|open_files_limit|tcp_*|extra_max_connections|*_sort_file_size|myisam_*mmap*)",
        "binlog_@(*commit_*|row_event_max_size|transaction_*)",
        "innodb_@(buf*|adaptive_*|change_buffer*|io_capacity*|log_*|redo_log_*|*undo_log_*|lru_*|max_@(dirty|purge)_*)",
        "innodb_@(flush_@(method|neighbors|sync)|flushing_*|idle_flush_pct|*read_ahead*|old_blocks_*|purge_*|page_cleaners)",
        "innodb_@(use_*|linux_aio|numa_*|open_files|*spin_*|sync_array_size|*concurrency*|thread_*|dedicated_server)",
        "innodb_@(data_file_@(buffering|write_through)|doublewrite_*|autoextend_increment|fast_shutdown|stats_*|defragment*)",
        /* The optimizer. */
        "@(optimizer_*|range_optimizer_*|histogram_*|analyze_*|eq_range_index_dive_limit|use_stat_tables|max_seeks_for_key)",
        nullptr,
};

/* The origin of a value is in another table, which costs more to read. */
static const char mariadb_defaults_sql[] = "SELECT LOWER(variable_name) FROM information_schema.system_variables "
                                           "WHERE global_value_origin IN ('COMPILE-TIME', 'AUTO')";
static const char mysql_defaults_sql[] =
        "SELECT variable_name FROM performance_schema.variables_info WHERE variable_source = 'COMPILED'";

/* Matching every name against the list would cost more than the query. */
static bool is_ignored(const struct driver_ctx *ctx, const char *name)
{
	static json_t *known;

	if (known == nullptr)
		known = json_object();
	if (json_object_get(known, name) == nullptr)
		json_object_set_new(known, name,
		                    json_boolean(options_reason(ctx, name) != nullptr || settings_is_ignored(ignored, name)));
	return json_is_true(json_object_get(known, name));
}

/* Adds the rows of sql, a name and perhaps a value, to an object. */
static int read_variables(struct driver_ctx *ctx, const char *sql, json_t *ret, struct err *e)
{
	AUTO(mysql_free_result_local) MYSQL_RES *result = nullptr;
	MYSQL_ROW row;

	TRY(my_query(ctx, sql, INSPECT_LIMIT_MS, &result, e));
	while ((row = mysql_fetch_row(result)) != nullptr) {
		const char *value = mysql_num_fields(result) > 1 && row[1] != nullptr ? row[1] : "";

		if (!is_ignored(ctx, row[0]))
			json_object_set_new(ret, row[0], json_string_nocheck(value));
	}
	return ERR_OK;
}

/* The server may have started in another zone than the host has now. */
static int describe_system_zone(struct driver_ctx *ctx, struct buf *out, struct err *e)
{
	long offsets_s[SETTINGS_ZONE_WEEKS];
	AUTO(buf_done) struct buf sql = {};
	AUTO(buf_done) struct buf answer = {};

	buf_puts(&sql, "SELECT CONCAT_WS(' '");
	for (long week = 0; week < SETTINGS_ZONE_WEEKS; week++) {
		long time_s = SETTINGS_ZONE_START_S + week * SETTINGS_WEEK_S;

		buf_printf(&sql, ", UNIX_TIMESTAMP(CONVERT_TZ(FROM_UNIXTIME(%ld), '+00:00', 'SYSTEM')) - %ld", time_s, time_s);
	}
	buf_puts(&sql, ")");
	TRY(my_query_text(ctx, sql.data, INSPECT_LIMIT_MS, &answer, e));
	char *at = answer.data;
	for (int week = 0; week < SETTINGS_ZONE_WEEKS; week++)
		offsets_s[week] = (long)strtod(at, &at);
	buf_puts(out, "SYSTEM: ");
	settings_describe_zone(offsets_s, out);
	return ERR_OK;
}

static bool sets_variable(const char *option, const char *variable)
{
	char a[OPTION_NAME_SIZE], b[OPTION_NAME_SIZE], value[OPTION_VALUE_SIZE];
	const char *pair = CHARACTER_SET_OPTION "|" COLLATION_OPTION; /* either changes the other */

	options_split(option, a, value);
	options_split(variable, b, value);
	return strcmp(a, b) == 0 || strcmp(a, my_alias_of(b)) == 0 || (str_is_one_of(a, pair) && str_is_one_of(b, pair));
}

static bool has_variable(json_t *options, const char *variable)
{
	const char *option;
	json_t *value;

	json_object_foreach(options, option, value) {
		if (sets_variable(option, variable))
			return true;
	}
	return false;
}

/* The document's options that the server has not taken. Returned: json_decref. */
static json_t *list_pending(json_t *wanted, json_t *applied)
{
	json_t *pending = json_copy(wanted), *value;
	const char *name;

	json_object_update(pending, applied);
	json_object_foreach(wanted, name, value) {
		if (json_equal(value, json_object_get(applied, name)))
			json_object_del(pending, name);
	}
	return pending;
}

static int add_variables(struct driver_ctx *ctx, const char *document, json_t *applied, json_t *variables, json_t *snapshot,
                         struct err *e)
{
	json_auto_t *defaults = json_object(), *ordered = json_object(), *wanted = nullptr, *pending = nullptr;
	char scope[DOCUMENT_SCOPE_SIZE], configured[OPTION_VALUE_SIZE];
	AUTO(buf_done) struct buf zone = {};
	const char *name;
	json_t *value;

	TRY(read_variables(ctx, my_of(ctx)->f->is_mariadb ? mariadb_defaults_sql : mysql_defaults_sql, defaults, e));
	snprintf(scope, sizeof scope, "node:%s", ctx->cfg->node);
	options_take_scope(document, scope, ordered);
	options_take_scope(document, "primary", ordered);
	options_take_scope(document, "replica", ordered);
	wanted = options_of_role(ctx, document, false); /* what depends on the role is not compared */
	pending = list_pending(wanted, applied);
	json_object_foreach(variables, name, value) {
		/* MariaDB misses the origin of a variable whose option has code of its own. */
		bool is_configured = has_variable(wanted, name) || options_get(ctx, name, configured) ||
		                     options_get(ctx, my_alias_of(name), configured);
		unsigned flags = 0;

		if (has_variable(ordered, name))
			flags |= SETTING_ORDERED;
		else if (has_variable(pending, name))
			flags |= SETTING_PENDING;
		if (strcmp(name, "time_zone") == 0 && strcmp(json_string_value(value), "SYSTEM") == 0) {
			TRY(describe_system_zone(ctx, &zone, e));
			settings_snapshot_add(snapshot, name, zone.data, flags, ZONE_REMEDY);
			continue;
		}
		if (!is_configured && json_object_get(defaults, name) != nullptr)
			flags |= SETTING_DEFAULT;
		settings_snapshot_add(snapshot, name, json_string_value(value), flags, nullptr);
	}
	return ERR_OK;
}

/* Clients may have pinned it. It changes only with a start. */
static int add_public_key(struct driver_ctx *ctx, json_t *snapshot, struct err *e)
{
	AUTO(mysql_free_result_local) MYSQL_RES *result = nullptr;
	MYSQL_ROW row;

	TRY(my_query(ctx, "SHOW GLOBAL STATUS LIKE '" PUBLIC_KEY "'", INSPECT_LIMIT_MS, &result, e));
	if ((row = mysql_fetch_row(result)) != nullptr && row[1] != nullptr)
		settings_snapshot_add(snapshot, PUBLIC_KEY, row[1], SETTING_SECRET, KEY_REMEDY);
	return ERR_OK;
}

static uint32_t hash_values(json_t *values)
{
	uint32_t hash = 0;
	const char *name;
	json_t *value;

	json_object_foreach(values, name, value) {
		hash = hash * 31 + str_hash(name, strlen(name));
		hash = hash * 31 + str_hash(json_string_value(value), json_string_length(value));
	}
	return hash;
}

/* What has been applied is read first, so that a change in between counts as pending. */
int my_inspect_settings(struct driver_ctx *ctx, const char *document, uint32_t *stamp, json_t *snapshot, struct err *e)
{
	char path[MY_PATH_SIZE];
	json_auto_t *applied = json_load_file(my_run_path(ctx, MY_APPLIED, path), 0, nullptr), *variables = json_object();

	TRY(read_variables(ctx, "SHOW GLOBAL VARIABLES", variables, e));
	uint32_t hash = (hash_values(variables) + hash_values(applied)) << 1 | 1;
	if (hash == *stamp)
		return ERR_OK;
	*stamp = hash;
	settings_snapshot_describe(snapshot, mysql_get_server_info(my_of(ctx)->conn), SETTINGS_GROUP_REMEDY);
	TRY(add_variables(ctx, document, applied, variables, snapshot, e));
	if (!my_of(ctx)->f->is_mariadb)
		TRY(add_public_key(ctx, snapshot, e));
	return ERR_OK;
}

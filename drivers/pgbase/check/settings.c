/* No session shows the server's own value of a parameter that the session, its role or its database sets, and pg_settings omits
 * those of applications. Such values come from the files, which are read only when the server has just read them too. */
#include "drivers/pgbase/check/settings.h"

#include "core/base/try.h"
#include "core/config/settings_snapshot.h"
#include "drivers/check/inspect.h"
#include "drivers/check/settings.h"
#include "drivers/common/document.h"
#include "drivers/common/text.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/connect.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum column { NAME, VALUE, UNIT, CONTEXT, SOURCE, BOOT_VALUE, IS_PENDING };

static const char *const ignored[] = {
        /* Of a host or a session. */
        "@(port|listen_addresses|unix_socket_*|bonjour*|cluster_name|data_directory*|*_file|*_directory|*_dir|*_destdir)",
        "@(dynamic_library_path|extension_control_path|krb_server_keyfile|ssl|ssl_passphrase_*|*_command|archive_library)",
        "@(application_name|transaction_@(isolation|read_only|deferrable)|role|session_authorization|seed)",
        /* Of a role, or managed by mha-dbd. */
        "@(mha.*|cron.host|primary_*|promote_trigger_file|recovery_*|hot_standby*|max_standby_*|synchronous_standby_names)",
        "@(synchronized_standby_slots|sync_replication_slots|fsync|full_page_writes|restart_after_crash)",
        "max_@(connections|prepared_transactions|locks_per_transaction|wal_senders|worker_processes|replication_slots)",
        /* Logging and statistics. */
        "+@(track_commit_timestamp|wal_level)",
        "@(log_*|logging_*|syslog_*|event_source|debug_*|trace_*|track_*|stats_*|compute_query_id|update_process_title)",
        "@(auto_explain|pg_stat_statements|pg_prewarm|pgaudit).*",
        /* Memory, I/O and background work. */
        "@(*_buffers|*_mem|*_memory|*memory_type|hash_mem_multiplier|huge_page*|max_stack_depth|max_files_per_process)",
        "@(*_flush_after|*io_concurrency|io_*|file_*_method|bgwriter_*|checkpoint_*|commit_@(delay|siblings))",
        "@(wal_*|m@(in|ax)_wal_size|max_slot_wal_keep_size|archive_timeout|autovacuum*|vacuum_*|gin_pending_list_limit)",
        "@(max_*_workers*|max_pred_locks_*|*reserved_connections|tcp_*|client_connection_check_interval|deadlock_timeout)",
        /* The planner. */
        "enable_@(*scan|*join|*agg|*sort|*merge|*append|*_hash|nestloop|material|memoize|partition*|*_reordering)",
        "enable_@(presorted_aggregate|self_join_elimination|eager_aggregate)",
        "@(*_cost|effective_cache_size|geqo*|jit*|*parallel_*|*_collapse_limit|constraint_exclusion|plan_cache_mode)",
        "@(cursor_tuple_fraction|default_statistics_target|recursive_worktable_factor|synchronize_seqscans)",
        nullptr,
};

struct reader {
	struct driver_ctx *ctx;
	const struct pg_settings_dialect *dialect;
	struct buf files;   /* what the configuration files set */
	struct buf ordered; /* what the document sets for this node or for a role */
	json_t *snapshot;
};

static void reader_done(struct reader *r)
{
	buf_done(&r->files);
	buf_done(&r->ordered);
}

static void read_ordered(struct reader *r, const char *document)
{
	char scope[DOCUMENT_SCOPE_SIZE], name[PG_CONF_NAME_SIZE], *save = nullptr;
	AUTO(buf_done) struct buf lines = {};

	snprintf(scope, sizeof scope, "node:%s", r->ctx->cfg->node);
	document_pick(document, scope, "set", &lines);
	document_pick(document, "primary", "set", &lines);
	document_pick(document, "replica", "set", &lines);
	for (char *line = text_first_line(&lines, &save); line != nullptr; line = strtok_r(nullptr, "\n", &save)) {
		pg_conf_parse(line, name, nullptr);
		pg_conf_add(&r->ordered, name, "");
	}
}

static bool is_ignored(const struct reader *r, const char *name)
{
	return settings_is_ignored(ignored, name) || settings_is_ignored(r->dialect->ignored, name);
}

static unsigned ordered_flag(const struct reader *r, const char *name)
{
	return pg_conf_get(&r->ordered, name) != nullptr ? SETTING_ORDERED : 0;
}

/* Replaces value by the answer to sql, unless the server refuses the statement. */
static int ask_value(struct reader *r, const char *sql, struct buf *value, struct err *e)
{
	AUTO(PQclear_local) PGresult *result = nullptr;
	int rc = pg_query(r->ctx, sql, INSPECT_LIMIT_MS, &result, e);

	if (rc == ERR_SQL)
		return ERR_OK;
	TRY(rc);
	if (PQntuples(result) == 1) {
		buf_clear(value);
		buf_puts(value, PQgetvalue(result, 0, 0));
	}
	return ERR_OK;
}

/* The server spells a value from a file as it would show it. The change lasts only for this statement. */
static int normalize(struct reader *r, const char *name, struct buf *value, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};

	buf_printf(&sql, "SELECT pg_catalog.set_config('%s', E", name);
	text_add_quoted(&sql, '\'', '\\', value->data);
	buf_puts(&sql, ", true)");
	/* backslash_quote may forbid \', and a value with a quote has no other spelling anyway. */
	if (strchr(value->data, '\'') == nullptr)
		TRY(ask_value(r, sql.data, value, e));
	return ERR_OK;
}

static int describe_host_zone(struct reader *r, struct buf *value, struct err *e)
{
	long offsets_s[SETTINGS_ZONE_WEEKS] = {0};
	AUTO(PQclear_local) PGresult *result = nullptr;
	char sql[256];

	snprintf(sql, sizeof sql,
	         "SELECT extract(epoch FROM timezone('localtime', t) - timezone('UTC', t)) FROM "
	         "(SELECT to_timestamp(%d + w * %d) AS t FROM generate_series(0, %d) w) weeks ORDER BY t",
	         SETTINGS_ZONE_START_S, SETTINGS_WEEK_S, SETTINGS_ZONE_WEEKS - 1);
	int rc = pg_query(r->ctx, sql, INSPECT_LIMIT_MS, &result, e);
	if (rc == ERR_SQL)
		return ERR_OK;
	TRY(rc);
	for (int week = 0; week < PQntuples(result) && week < SETTINGS_ZONE_WEEKS; week++)
		offsets_s[week] = strtol(PQgetvalue(result, week, 0), nullptr, 10);
	buf_puts(value, ": ");
	settings_describe_zone(offsets_s, value);
	return ERR_OK;
}

static int add_parameter(struct reader *r, const PGresult *rows, int row, struct err *e)
{
	const char *name = PQgetvalue(rows, row, NAME), *source = PQgetvalue(rows, row, SOURCE);
	bool is_hidden = str_is_one_of(source, "client|session|user|database|database user|global|override");
	bool is_settable = str_is_one_of(PQgetvalue(rows, row, CONTEXT), "user|superuser");
	char lower[PG_CONF_NAME_SIZE], text[PG_CONF_NAME_SIZE + 48];
	AUTO(buf_done) struct buf value = {};

	snprintf(text, sizeof text, "%s = 0", name);
	pg_conf_parse(text, lower, nullptr);
	const char *in_file = pg_conf_get(&r->files, lower);
	unsigned flags = ordered_flag(r, lower);
	if (is_hidden ? in_file == nullptr : strcmp(source, "default") == 0)
		flags |= SETTING_DEFAULT;
	if (is_hidden && in_file != nullptr)
		buf_puts(&value, in_file);
	else
		buf_puts(&value, PQgetvalue(rows, row, is_hidden ? BOOT_VALUE : VALUE));
	snprintf(text, sizeof text, "SELECT pg_catalog.current_setting('%s')", lower);
	if (is_hidden && is_settable && value.len > 0)
		TRY(normalize(r, lower, &value, e));
	else if (!is_hidden && PQgetvalue(rows, row, UNIT)[0] != '\0')
		TRY(ask_value(r, text, &value, e));
	if (strcmp(lower, "timezone") == 0 && strcasecmp(value.data, "localtime") == 0)
		TRY(describe_host_zone(r, &value, e));
	if (pg_is_true(PQgetvalue(rows, row, IS_PENDING)))
		flags |= SETTING_PENDING;
	if (r->dialect->pending_sql == nullptr && strcmp(PQgetvalue(rows, row, CONTEXT), "postmaster") == 0) {
		bool is_removed = in_file == nullptr && strcmp(source, "configuration file") == 0;

		if (is_removed || (in_file != nullptr && !pg_conf_is(&r->files, lower, value.data)))
			flags |= SETTING_PENDING;
	}
	settings_snapshot_add(r->snapshot, name, value.data, flags, nullptr);
	return ERR_OK;
}

static int add_parameters(struct reader *r, struct err *e)
{
	const char *pending = r->dialect->pending_sql != nullptr ? r->dialect->pending_sql : "false";
	AUTO(PQclear_local) PGresult *rows = nullptr;
	AUTO(buf_done) struct buf sql = {};

	buf_printf(&sql,
	           "SELECT name, setting, unit, context, source, boot_val, %s FROM pg_catalog.pg_settings "
	           "WHERE context <> 'internal' ORDER BY name",
	           pending);
	TRY(pg_query(r->ctx, sql.data, INSPECT_LIMIT_MS, &rows, e));
	for (int row = 0; row < PQntuples(rows); row++) {
		const char *name = PQgetvalue(rows, row, NAME);

		if (strchr(name, '.') == nullptr && !is_ignored(r, name))
			TRY(add_parameter(r, rows, row, e));
	}

	/* Whether the server lists those of an extension depends on what this session has loaded. */
	for (const char *name = nullptr; (name = pg_conf_next(&r->files, name)) != nullptr;)
		if (strchr(name, '.') != nullptr && !is_ignored(r, name))
			settings_snapshot_add(r->snapshot, name, pg_conf_get(&r->files, name), ordered_flag(r, name), nullptr);
	return ERR_OK;
}

int pg_settings_read(struct driver_ctx *ctx, const struct pg_settings_dialect *d, const char *document, uint32_t *stamp,
                     json_t *snapshot, struct err *e)
{
	static const char sql[] = "SELECT pg_catalog.pg_conf_load_time(), pg_catalog.current_setting('config_file'), "
	                          "pg_catalog.version()";
	AUTO(reader_done) struct reader r = {.ctx = ctx, .dialect = d, .snapshot = snapshot};
	AUTO(PQclear_local) PGresult *server = nullptr;

	TRY(pg_query(ctx, sql, INSPECT_LIMIT_MS, &server, e));
	uint32_t loaded = str_hash(PQgetvalue(server, 0, 0), (size_t)PQgetlength(server, 0, 0)) | 1;
	if (loaded == *stamp)
		return ERR_OK;
	*stamp = loaded;
	settings_snapshot_describe(snapshot, PQgetvalue(server, 0, 2), d->remedy);
	pg_conf_add_file(&r.files, PQgetvalue(server, 0, 1));
	pg_conf_add_auto(&r.files, ctx);
	read_ordered(&r, document);
	return add_parameters(&r, e);
}

/* The server's flag stays set when a setting is removed before its restart. */
int pg_inspect_settings(struct driver_ctx *ctx, const char *document, uint32_t *stamp, json_t *snapshot, struct err *e)
{
	static const char *const nothing[] = {nullptr};
	static const struct pg_settings_dialect postgresql = {
	        .ignored = nothing,
	        .pending_sql =
	                "pending_restart AND (source <> 'default' OR name IN (SELECT lower(name) FROM pg_file_settings))",
	        .remedy = SETTINGS_GROUP_REMEDY,
	};

	return pg_settings_read(ctx, &postgresql, document, stamp, snapshot, e);
}

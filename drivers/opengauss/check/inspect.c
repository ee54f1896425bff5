#include "core/base/try.h"
#include "drivers/opengauss/check/check.h"
#include "drivers/opengauss/replication/slots.h"
#include "drivers/opengauss/server/session.h"
#include "drivers/pgbase/check/access.h"
#include "drivers/pgbase/check/files.h"
#include "drivers/pgbase/check/inspect.h"
#include "drivers/pgbase/check/retention.h"
#include "drivers/pgbase/check/served_certificate.h"
#include "drivers/pgbase/check/settings.h"
#include "drivers/pgbase/check/unlogged.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

/* The database's owner can set its defaults. */
static int open_database(struct driver_ctx *ctx, const char *name, int limit_ms, PGconn **ret, struct err *e)
{
	AUTO(PQfinish_local) PGconn *conn = nullptr;

	TRY(og_connect_database(ctx, name, limit_ms, &conn, e));
	TRY(pg_run(conn, "SET search_path = pg_catalog; SET statement_timeout = 2000", limit_ms, NULL, e));
	return pg_hand_over(&conn, ret);
}

/* The catalog does not give the paths of files and libraries as PostgreSQL's does, so those are not checked. */
static const struct pg_inspect_dialect dialect = {
        .query = og_query,
        .connect = open_database,
        .damage_sql = "SELECT datname FROM pg_catalog.pg_stat_bad_block LEFT JOIN pg_catalog.pg_database d ON d.oid = "
                      "databaseid::oid WHERE databaseid = 0 OR d.oid IS NOT NULL ORDER BY 1 LIMIT 1",
};

static int inspect_server(struct driver_ctx *ctx, struct buf *databases, struct defects *found, struct err *e)
{
	return pg_inspect_server(ctx, &dialect, databases, found, e);
}

static int inspect_database(struct driver_ctx *ctx, const char *name, unsigned *cursor, struct defects *found, struct err *e)
{
	*cursor = 0;
	return pg_inspect_database(ctx, &dialect, name, found, e);
}

int og_find_local_data(struct driver_ctx *ctx, struct local_data *ret, struct err *e)
{
	char is_standby[8];

	TRY(og_query_text(ctx, "SELECT pg_is_in_recovery()", is_standby, sizeof is_standby, e));
	if (pg_is_true(is_standby))
		return ERR_OK;
	TRY(og_slots_find_local(ctx, ret, e));
	return pg_find_unlogged(ctx, &dialect, ret, e);
}

static void find_retention(struct driver_ctx *ctx, struct disks *ret)
{
	static const char sql[] = "SELECT concat('slot \"', slot_name, '\"'), CASE WHEN pg_is_in_recovery() THEN 0 ELSE "
	                          "pg_xlog_location_diff(pg_current_xlog_location(), restart_lsn::text) END "
	                          "FROM pg_replication_slots WHERE restart_lsn IS NOT NULL ORDER BY 2 DESC LIMIT 1";

	pg_find_retention_with(ctx, sql, "pg_xlog", ret);
}

static int check_access(struct driver_ctx *ctx, const struct networks *, const struct network *guests, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	return pg_access_check(ctx, pg_data_path(ctx, "pg_hba.conf", path), guests, e);
}

/* The settings of a running server that the leader does not compare. */
static const char *const ignored[] = {
        /* Of a host or a session. */
        "@(pgxc_node_name|local_bind_address|available_zone|*_port|*_path|archive_dest|alarm_*|enable_alarm|comm_*|ss_*|dcf_*)",
        "@(connection_info|current_schema|remotetype|xc_maintenance_mode|cgroup_name|*_bind*_attr|*_cpu_bind|numa_*)",
        /* Of a role, or managed by mha-dbd. */
        "@(*replconninfo*|repl_*|synchronous_commit|most_available_sync|enable_stream_replication|sync_config_strategy)",
        "@(*standby_*|catchup2normal_wait_time|hadr_*|max_size_for_xlog_prune|enable_xlog_prune|max_inner_tool_connections)",
        /* Logging and statistics. */
        "@(audit_@(rotation|space|file|thread)_*|*asp_*|enable_asp|*wdr_*|*instr_*|enable_stmt_track|*bbox_*|query_log_*)",
        "@(*resource_track*|*_metric_*|enable_slow_query_log|*auto_explain*|backtrace_min_messages|plog_merge_age)",
        /* Memory, I/O and background work. */
        "@(*memory*|*_buffer_size|*_ring_size|*_syscache*|*thread_pool*|*_thread_num|pagewriter_*|dw_file_*|max_io_capacity)",
        "@(enable_huge_pages|incremental_checkpoint_timeout|walwriter_*|walsender_*|xloginsert_locks|advance_xlog_file_num)",
        "@(autoanalyze*|cstore_*_quantity|num_internal_lock_partitions|undo_zone_count)",
        /* The planner. */
        "@(query_dop|*codegen*|enable_*opfusion*|enable_sonic_*|enable_*vector_engine|enable_bloom_filter|cost_*)",
        nullptr,
};

static int inspect_settings(struct driver_ctx *ctx, const char *document, uint32_t *stamp, json_t *snapshot, struct err *e)
{
	static const struct pg_settings_dialect opengauss = {
	        .ignored = ignored,
	        .remedy = "give it the same value in postgresql.conf or node.yaml on every node",
	};

	return pg_settings_read(ctx, &opengauss, document, stamp, snapshot, e);
}

const struct driver_inspect og_inspect = {
        .server = inspect_server,
        .database = inspect_database,
        .directories = pg_list_directories,
        .retention = find_retention,
        .files = pg_files_check,
        .certificate = pg_read_served_expiry,
        .access = check_access,
        .settings = inspect_settings,
};

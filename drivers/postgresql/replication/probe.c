#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/pgbase/replication/durability.h"
#include "drivers/pgbase/replication/receiver.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/log/log.h"
#include "drivers/postgresql/log/log_end.h"
#include "drivers/postgresql/replication/replication.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PROBE_BUDGET_MS 500

/* clang-format off */
/* One row. The CASEs keep functions from being called in
 * the role in which they are errors. A standby has everything it can get when its receiver is gone and it knows what that one received,
 * or recovery has come to wait for more. The timeline of what it has is in the names of its WAL files then: the control file says it only
 * after the next restartpoint, and a replica that seems to be on an older timeline than it is loses an election that it must win.
 * With remote_apply, a standby has confirmed only what it has replayed. */
static const char probe_sql[] =
	"SELECT pg_is_in_recovery(),"
	" CASE WHEN pg_is_in_recovery()"
	"  THEN greatest(coalesce(pg_last_wal_receive_lsn(), '0/0'), coalesce(pg_last_wal_replay_lsn(), '0/0'))"
	"  ELSE pg_current_wal_lsn() END,"
	" CASE WHEN pg_is_in_recovery()"
	"  THEN greatest(r.received_tli, (SELECT min_recovery_end_timeline FROM pg_control_recovery()),"
	"   (SELECT timeline_id FROM pg_control_checkpoint()),"
	"   CASE WHEN r.pid IS NULL THEN (SELECT max(('x' || substr(name, 1, 8))::bit(32)::int) FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$') END)"
	"  ELSE ('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::bit(32)::int END,"
	" (SELECT system_identifier FROM pg_control_system()),"
	" r.status, r.sender_host, r.sender_port, (extract(epoch FROM r.last_msg_receipt_time) * 1000)::int8,"
	" (extract(epoch FROM clock_timestamp() - r.last_msg_receipt_time) * 1000)::int8,"
	" current_setting('primary_conninfo') = '' AND r.pid IS NULL AND (pg_last_wal_receive_lsn() IS NOT NULL OR " PG_AWAITS_WAL_SQL "),"
	" (greatest(pg_last_wal_receive_lsn() - pg_last_wal_replay_lsn(), 0) / 1024)::int8,"
	" current_setting('synchronous_standby_names'),"
	" (SELECT string_agg(format('%s %s %s %s', application_name,"
	"   coalesce(CASE set_config('synchronous_commit', NULL, true) WHEN 'remote_apply' THEN replay_lsn ELSE flush_lsn END, '0/0') - '0/0',"
	"   (state = 'streaming')::int,"
	"   (sync_state IN ('sync', 'quorum'))::int), ',')"
	"  FROM (SELECT DISTINCT ON (application_name) a.application_name, s.* FROM pg_stat_get_wal_senders() s"
	"   JOIN pg_stat_get_activity(NULL) a USING (pid) WHERE s.state IN ('streaming', 'catchup')"
	"   AND coalesce(a.datid, 0) = 0 AND a.application_name ~ '^[a-z0-9_-]+$'"
	"   ORDER BY a.application_name, s.state = 'streaming' DESC, s.flush_lsn DESC) senders),"
	" CASE WHEN pg_is_in_recovery() THEN pg_last_wal_receive_lsn() ELSE pg_current_wal_flush_lsn() END, pg_last_wal_replay_lsn(),"
	" pg_size_bytes(current_setting('wal_segment_size')), current_setting('wal_block_size'), " PG_WEAK_SQL ","
	" " PG_IS_SYNC_SQL " AND EXISTS (SELECT FROM pg_db_role_setting WHERE " PG_WEAK_OVERRIDE_SQL "),"
	" CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() END, current_setting('recovery_min_apply_delay') <> '0',"
	" CASE WHEN pg_last_wal_receive_lsn() > pg_last_wal_replay_lsn() AND r.pid IS NOT NULL"
	"  THEN (SELECT max('recovery waits for ' || wait_event) FROM pg_stat_get_activity(NULL) WHERE backend_type = 'startup') END,"
	" CASE WHEN pg_is_in_recovery() AND r.pid IS NULL THEN NOT " PG_AWAITS_WAL_SQL " END"
	" FROM (SELECT 1) one LEFT JOIN pg_stat_get_wal_receiver() r ON r.pid IS NOT NULL";
/* clang-format on */

enum column {
	C_RECOVERY,
	C_POSITION,
	C_TIMELINE,
	C_SYSTEM_ID,
	C_STATUS,
	C_HOST,
	C_PORT,
	C_STAMP,
	C_AGE,
	C_DETACHED,
	C_BACKLOG,
	C_SYNC,
	C_STANDBYS,
	C_FLUSHED,
	C_REPLAYED,
	C_SEGMENT_BYTES,
	C_PAGE_BYTES,
	C_WEAK,
	C_HAS_OVERRIDE,
	C_IS_PAUSED,
	C_IS_DELAYED,
	C_REPLAY_WAIT,
	C_IS_REPLAYING
};

static void parse_standbys(const char *text, struct dbd_report *ret)
{
	ret->standby_count = 0;
	while (*text != '\0' && ret->standby_count < DBD_MAX_STANDBYS) {
		struct dbd_standby *s = &ret->standbys[ret->standby_count];
		unsigned streaming, sync;

		if (sscanf(text, "%39s %" SCNu64 " %u %u", s->name, &s->flushed, &streaming, &sync) == 4) {
			s->is_streaming = streaming != 0;
			s->is_sync = sync != 0;
			ret->standby_count++;
		}
		text += strcspn(text, ",");
		text += *text == ',';
	}
}

/* The server stamps messages with the wall clock, which may jump: what counts is when the stamp was seen to change. Only the
 * first one of a connection is taken at its word. */
static int32_t measure_age(struct pg *pg, int64_t stamp, int64_t said_age_ms)
{
	int64_t now_ms = clock_now_ms();

	if (stamp != pg->received_stamp) {
		bool is_first = pg->received_stamp == 0;

		pg->received_stamp = stamp;
		pg->received_seen_ms = is_first && said_age_ms > 0 && said_age_ms < 60000 ? now_ms - said_age_ms : now_ms;
	}
	return (int32_t)(now_ms - pg->received_seen_ms);
}

static void take_receiver(struct driver_ctx *ctx, PGresult *r, const struct pg_role *role, struct dbd_report *ret)
{
	struct pg *pg = pg_of(ctx);

	if (PQgetisnull(r, 0, C_STATUS) || PQgetisnull(r, 0, C_STAMP)) {
		pg->received_stamp = 0;
		return;
	}
	ret->is_receiving = strcmp(PQgetvalue(r, 0, C_STATUS), "streaming") == 0 &&
	                    strcmp(PQgetvalue(r, 0, C_HOST), role->host) == 0 &&
	                    strtoul(PQgetvalue(r, 0, C_PORT), NULL, 10) == role->port && role->upstream[0] != '\0';
	ret->received_age_ms =
	        measure_age(pg, strtoll(PQgetvalue(r, 0, C_STAMP), NULL, 10), strtoll(PQgetvalue(r, 0, C_AGE), NULL, 10));
}

static void take_replay(struct driver_ctx *ctx, PGresult *r, struct dbd_report *ret)
{
	struct observed_replica *seen = &ctx->replica;

	seen->received = ret->durable_position;
	seen->applied = pg_parse_lsn(PQgetvalue(r, 0, C_REPLAYED));
	seen->is_delayed = PQgetvalue(r, 0, C_IS_DELAYED)[0] == 't';
	str_copy(seen->applier_wait, sizeof seen->applier_wait, PQgetvalue(r, 0, C_REPLAY_WAIT));
	if (PQgetvalue(r, 0, C_IS_PAUSED)[0] == 't')
		str_copy(seen->resume_call, sizeof seen->resume_call, "pg_wal_replay_resume()");
	pg_receiver_report(ctx, ret);
	if (PQgetvalue(r, 0, C_IS_REPLAYING)[0] == 't' && !seen->is_login_refused)
		snprintf(seen->receiver_error, sizeof seen->receiver_error,
		         "it connects when it has replayed the WAL that it has%s", seen->is_delayed ? ", after its delay" : "");
}

/* What a replica has replayed is complete and flushed. A flush position may lie inside a record, and the newest timeline that a
 * replica knows may begin after its last record. */
static void take_durable(struct driver_ctx *ctx, PGresult *r, struct dbd_report *ret)
{
	uint64_t flushed = pg_parse_lsn(PQgetvalue(r, 0, C_FLUSHED)), replayed = pg_parse_lsn(PQgetvalue(r, 0, C_REPLAYED));
	struct pg_wal w = {.data_dir = ctx->inst->data_dir};
	struct pg *pg = pg_of(ctx);

	flushed = flushed > replayed ? flushed : replayed;
	if (pg->durable.pid != ctx->server_pid || pg->durable.flushed != flushed || pg->durable.timeline != ret->timeline ||
	    pg->durable.end < replayed) {
		uint64_t end;

		if (flushed == 0 || pg_history_read(ctx, ret->timeline, &w.history, NULL) != ERR_OK)
			return;
		w.segment_bytes = (uint32_t)strtoul(PQgetvalue(r, 0, C_SEGMENT_BYTES), NULL, 10);
		w.page_bytes = (uint32_t)strtoul(PQgetvalue(r, 0, C_PAGE_BYTES), NULL, 10);
		end = flushed > replayed ? pg_wal_record_end(&w, flushed) : 0;
		pg->durable.pid = ctx->server_pid;
		pg->durable.flushed = flushed;
		pg->durable.timeline = ret->timeline;
		pg->durable.end = end > replayed ? end : replayed;
		pg->durable.end_timeline = w.history.part[pg_history_at(&w.history, pg->durable.end - 1)].timeline;
	}
	ret->durable_position = pg->durable.end;
	ret->durable_timeline = pg->durable.end != 0 ? pg->durable.end_timeline : 0;
}

static void take_durability(struct driver_ctx *ctx, PGresult *r, const struct pg_role *role, struct dbd_report *ret)
{
	bool is_sync = ret->role == DBD_ROLE_PRIMARY && role->sync_members[0] != '\0';
	const char *weak = PQgetvalue(r, 0, C_WEAK);

	if (strncmp(weak, "fsync", strlen("fsync")) != 0)
		take_durable(ctx, r, ret);
	if (is_sync)
		pg_durability_check_overrides(ctx, PQgetvalue(r, 0, C_HAS_OVERRIDE)[0] == 't', ret);
	pg_durability_report(ctx, weak, ret);
	if (pg_durability_is_overridden(ctx, is_sync))
		ctx->needs_repair = true;
}

static void take_row(struct driver_ctx *ctx, PGresult *r, const struct pg_role *role, struct dbd_report *ret)
{
	int version = PQserverVersion(pg_of(ctx)->conn);

	snprintf(ret->version, sizeof ret->version, "%d.%d", version / 10000, version % 10000);
	ret->is_accepting = 1;
	ret->role = PQgetvalue(r, 0, C_RECOVERY)[0] == 't' ? DBD_ROLE_REPLICA : DBD_ROLE_PRIMARY;
	ret->position = pg_parse_lsn(PQgetvalue(r, 0, C_POSITION));
	str_copy(ret->position_text, sizeof ret->position_text, PQgetvalue(r, 0, C_POSITION));
	ret->timeline = (uint32_t)strtoul(PQgetvalue(r, 0, C_TIMELINE), NULL, 10);
	str_copy(ret->system_id, sizeof ret->system_id, PQgetvalue(r, 0, C_SYSTEM_ID));
	take_durability(ctx, r, role, ret);
	if (ret->role == DBD_ROLE_REPLICA) {
		ret->is_detached = PQgetvalue(r, 0, C_DETACHED)[0] == 't';
		ret->backlog = (uint32_t)strtoul(PQgetvalue(r, 0, C_BACKLOG), NULL, 10);
		take_receiver(ctx, r, role, ret);
		take_replay(ctx, r, ret);
	} else {
		pg_parse_sync_names(PQgetvalue(r, 0, C_SYNC), ret);
		parse_standbys(PQgetvalue(r, 0, C_STANDBYS), ret);
	}
}

/* Resumes at the last record that the previous probe found. Reading it again shows that the files are still the same. */
static int scan_log(struct driver_ctx *ctx, int limit_ms, struct pg_log *log, struct err *e)
{
	struct pg *pg = pg_of(ctx);
	struct pg_scan resumed = {.end = pg->scan.last, .timeline = pg->scan.timeline};

	pg->scan = (struct pg_scan){0};
	TRY(pg_log_open(ctx, &pg->control, log, e));
	if (resumed.end != 0 && pg_wal_scan(&log->wal, 0, &resumed, NULL) == ERR_OK && resumed.last != 0)
		log->scan = resumed;
	if (!log->scan.is_complete)
		TRY(pg_log_scan(log, limit_ms, e));
	pg->scan = log->scan;
	return ERR_OK;
}

/* The control file, and the end of the WAL. A long scan continues with the next call. */
static void probe_stopped(struct driver_ctx *ctx, const struct pg_role *role, struct dbd_report *ret)
{
	int64_t until_ms = clock_now_ms() + PROBE_BUDGET_MS;
	struct err e = ERR_INIT;
	struct pg_log log;

	if (!pg_probe_control(ctx, ret))
		return;
	/* A promotion writes its history file before the control file or any record names the new timeline. */
	uint32_t begun = pg_timelines_newest_begun(ctx);
	if (begun > ret->timeline && (begun == role->timeline || !pg_data_has(ctx, "standby.signal")))
		ret->timeline = begun;
	int rc = scan_log(ctx, (int)(until_ms - clock_now_ms()), &log, &e);
	if (rc != ERR_OK && rc != ERR_NOTFOUND)
		driver_fault(ret, DBD_FAULT_NO_POSITION, "%s", e.text);
	if (rc != ERR_OK)
		return;
	if (pg_log_is_short(&log)) {
		driver_fault(ret, DBD_FAULT_INCOMPLETE,
		             "the WAL ends at " PG_LSN ", but the data is not consistent before " PG_LSN,
		             PG_LSN_PARTS(log.scan.end), PG_LSN_PARTS(log.control.position));
		return;
	}
	ret->durable_position = log.scan.end;
	ret->durable_timeline = log.scan.timeline;
	ret->is_log_end = log.scan.is_complete;
	if (log.scan.timeline > ret->timeline)
		ret->timeline = log.scan.timeline;
}

void pg_probe(struct driver_ctx *ctx, struct dbd_report *ret)
{
	struct pg_role role = {0};
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (pg_role_read(ctx, &role, NULL) != ERR_OK)
		role.upstream[0] = '\0';
	str_copy(ret->upstream, sizeof ret->upstream, role.upstream);
	if (ctx->server_pid == 0) {
		pg_disconnect(pg_of(ctx));
		probe_stopped(ctx, &role, ret);
		return;
	}
	pg_of(ctx)->has_control = false;
	ctx->is_stopping = pg_is_stopping(ctx);
	if (pg_query(ctx, probe_sql, driver_probe_ms(ctx), &r, NULL) != ERR_OK) {
		ret->is_starved = pg_is_starved(ctx);
		return;
	}
	ret->major = (uint8_t)(PQserverVersion(pg_of(ctx)->conn) / 10000);
	if (PQntuples(r) == 1)
		take_row(ctx, r, &role, ret);
}

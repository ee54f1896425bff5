#include "core/base/clock.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/log/log.h"
#include "drivers/postgresql/log/log_end.h"
#include "drivers/postgresql/replication/replication.h"

#define PROBE_BUDGET_MS 500

/* Resumes at the last record that the previous probe found. Reading it again shows that the files are still the same. */
static int scan_log(struct driver_ctx *ctx, int limit_ms, struct pg_log *log, struct err *e)
{
	struct pg *pg = pg_of(ctx);
	int rc = pg_log_open(ctx, &pg->control, log, e);

	if (rc == ERR_OK && pg->scan.last != 0) {
		struct pg_scan resumed = {.end = pg->scan.last, .timeline = pg->scan.timeline};

		if (pg_wal_scan(&log->wal, 0, &resumed, NULL) == ERR_OK && resumed.last != 0)
			log->scan = resumed;
	}
	if (rc == ERR_OK && !log->scan.is_complete)
		rc = pg_log_scan(log, limit_ms, e);
	pg->scan = rc == ERR_OK ? log->scan : (struct pg_scan){0};
	return rc;
}

void pg_probe_stopped(struct driver_ctx *ctx, const struct pg_role *role, struct dbd_report *ret)
{
	int64_t until_ms = clock_now_ms() + PROBE_BUDGET_MS;
	struct err e = ERR_INIT;
	struct pg_log log;
	uint32_t begun;
	int rc;

	if (!pg_probe_control(ctx, ret))
		return;
	/* A promotion writes its history file before the control file or any record names the new timeline. */
	begun = pg_timelines_newest_begun(ctx);
	if (begun > ret->timeline && (begun == role->timeline || !pg_data_has(ctx, "standby.signal")))
		ret->timeline = begun;
	rc = scan_log(ctx, (int)(until_ms - clock_now_ms()), &log, &e);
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

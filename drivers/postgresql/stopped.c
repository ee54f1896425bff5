#include "drivers/postgresql/stopped.h"

#include "core/base/clock.h"
#include "drivers/postgresql/log_end.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define PROBE_BUDGET_MS 500

/* The cache is keyed by the change time, which a restored file cannot keep. */
static int refresh_control(struct driver_ctx *ctx, struct err *e)
{
	struct pg *pg = pg_of(ctx);
	char path[DRIVER_PATH_SIZE];
	struct stat st;
	int rc;

	snprintf(path, sizeof path, "%s/global/pg_control", ctx->inst->data_dir);
	if (stat(path, &st) != 0) {
		pg->has_control = false;
		return err_sys(e, errno, "stat \"%s\"", path);
	}
	if (pg->has_control && st.st_ctim.tv_sec == pg->control_ctime.tv_sec && st.st_ctim.tv_nsec == pg->control_ctime.tv_nsec)
		return ERR_OK;
	pg->control_ctime = st.st_ctim;
	pg->scan = (struct pg_scan){0};
	rc = pg_read_control(ctx, ctx->inst->data_dir, &pg->control, e);
	pg->has_control = rc == ERR_OK;
	return rc;
}

bool pg_probe_control(struct driver_ctx *ctx, struct dbd_report *ret)
{
	const struct pg_control *c = &pg_of(ctx)->control;
	const char *interrupted = pg_interrupted(ctx);
	struct err e = ERR_INIT;

	ret->process = pg_has_cluster(ctx) || (interrupted == NULL && pg_has_remains(ctx)) ? DBD_PROC_STOPPED : DBD_PROC_ABSENT;
	if (interrupted != NULL)
		driver_fault(ret, DBD_FAULT_INCOMPLETE, "%s was interrupted; the instance must be reinitialized", interrupted);
	if (refresh_control(ctx, &e) != ERR_OK) {
		if (ret->process != DBD_PROC_ABSENT)
			driver_fault(ret, DBD_FAULT_NO_POSITION, "could not read pg_control: %s", e.text);
		return false;
	}
	ret->position = c->position;
	ret->timeline = c->timeline;
	ret->is_clean = c->is_clean && interrupted == NULL;
	str_copy(ret->system_id, sizeof ret->system_id, c->system_id);
	snprintf(ret->position_text, sizeof ret->position_text, PG_LSN, PG_LSN_PARTS(ret->position));
	return interrupted == NULL;
}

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

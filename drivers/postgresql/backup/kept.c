#include "drivers/postgresql/backup/kept.h"

#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/backup/backup_kept.h"
#include "drivers/pgbase/backup/backup_spaces.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/backup/isolate.h"
#include "drivers/postgresql/log/log.h"
#include "drivers/postgresql/log/log_end.h"
#include "drivers/postgresql/server/scratch.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define AUTO_CONF  "postgresql.auto.conf"
#define INIT_FORKS "{base,pg_tblspc/*/*}/*/*_init"
#define HIDDEN     ".hidden"

static int hide(const char *path, const char *, const void *, struct err *e)
{
	char hidden[PATH_MAX];

	snprintf(hidden, sizeof hidden, "%s" HIDDEN, path);
	if (rename(path, hidden) != 0)
		return err_sys(e, errno, "rename \"%s\"", path);
	return ERR_OK;
}

static int reveal(const char *hidden, const char *, const void *, struct err *e)
{
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%.*s", (int)(strlen(hidden) - strlen(HIDDEN)), hidden);
	if (rename(hidden, path) != 0)
		return err_sys(e, errno, "rename \"%s\"", hidden);
	return ERR_OK;
}

static int write_conf(const struct backup_recovery *r, const struct pg_control *control, const char *path, struct err *e)
{
	char spaces[PATH_MAX];
	AUTO(buf_done) struct buf text = {};

	buf_puts(&text, "restore_command = 'false'\nhot_standby = off\nfsync = off\nshared_buffers = 64MB\n"
	                "lc_messages = 'C'\nlog_min_messages = fatal\nexit_on_error = on\nlock_timeout = 10s\n");
	buf_printf(&text, "recovery_target_timeline = '%u'\ntrack_commit_timestamp = %d\n", r->kept->timeline,
	           control->has_commit_timestamps);
	buf_printf(&text, "max_prepared_transactions = %u\nmax_locks_per_transaction = %u\n", control->max_prepared + 1000,
	           control->max_locks);
	buf_printf(&text, "%s = 20000\n",
	           bin_dir_data_major(r->data_dir) >= 18 ? "max_active_replication_origins" : "max_replication_slots");
	/* Releases before August 2022 lack this setting. */
	if (!file_is_empty_dir(backup_path(r->data_dir, PG_LOCATIONS, spaces)) ||
	    !file_is_empty_dir(backup_path(r->data_dir, "pg_tblspc", spaces)))
		buf_puts(&text, "allow_in_place_tablespaces = on\n");
	return file_write(path, text.data, text.len, e);
}

/* Only a recovery begins a new timeline, which the user's archive needs. It empties every relation that has an init fork, but
 * those of a cleanly stopped primary are intact. */
static int run_recovery(struct driver_ctx *scratch, const struct backup_recovery *r, const struct pg_control *control,
                        struct err *e)
{
	char conf[PATH_MAX], path[PATH_MAX];
	const struct pg_scratch server = {.kind = PG_SCRATCH_COPY,
	                                  .data_dir = r->data_dir,
	                                  .conf = backup_path(r->work_dir, "recovery.conf", conf),
	                                  .database = "template0",
	                                  .tool = {.input = pg_isolate_sql, .limit_ms = DRIVER_COPY_MS}};
	AUTO(buf_done) struct buf out = {};

	TRY(write_conf(r, control, conf, e));
	TRY(backup_each_match(r->data_dir, AUTO_CONF, hide, NULL, e));
	if (strcmp(control->state, PG_SHUT_DOWN) == 0)
		TRY(backup_each_match(r->data_dir, INIT_FORKS, hide, NULL, e));
	TRY(file_write(backup_path(r->data_dir, "recovery.signal", path), "", 0, e));
	buf_puts(&out, "");
	int rc = pg_scratch_run(scratch, &server, &out, e);
	pg_isolate_warn(r, out.data);
	TRY(rc);
	return backup_each_match(r->data_dir, "{" AUTO_CONF "," INIT_FORKS "}" HIDDEN, reveal, NULL, e);
}

static int warn_of_unlogged(const char *, const char *, const void *recovery, struct err *)
{
	static const char text[] = "unlogged tables are empty, as after a failover";
	struct backup_outcome *outcome = ((const struct backup_recovery *)recovery)->outcome;

	if (strstr(outcome->warning, text) == nullptr)
		backup_warn(outcome, "%s", text);
	return ERR_OK;
}

int pg_kept_replay(struct driver_ctx *scratch, const struct backup_recovery *r, uint32_t used, struct err *e)
{
	struct pg_control control;
	struct pg_log log;

	assert(r->kept != nullptr);
	if (r->kept->is_live) /* this node has not seen the timeline of the data that replaced it */
		used++;
	TRY(pg_read_control_within(scratch, r->data_dir, BACKUP_SQL_MS, &control, e));
	TRY(pg_log_open(scratch, &control, &log, e));
	TRY(pg_kept_prepare(r->kept, &log.wal, &control, e));
	TRY(pg_timelines_take(scratch, used + 1, e));
	TRY(run_recovery(scratch, r, &control, e));
	if (strcmp(control.state, PG_SHUT_DOWN) != 0)
		TRY(backup_each_match(r->data_dir, INIT_FORKS, warn_of_unlogged, r, e));
	return pg_kept_check_recovered(scratch, r->kept, e);
}

#include "drivers/postgresql/upgrade/work.h"

#include "core/base/clock.h"
#include "core/base/tool.h"
#include "core/config/bin_dir.h"
#include "drivers/common/progress.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/server.h"

#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define REPORT    "pg_upgrade.log" /* in state_dir */
#define LOG_TAIL  16384
#define SILENT_MS 600000

/* Overrides what users have set for their databases. */
const char upgrade_session_options[] =
        "PGOPTIONS=-c role=none -c statement_timeout=0 -c lock_timeout=1min -c synchronous_commit=local";

char *upgrade_epoch_path(const char *copy, uint64_t epoch, char buf[PATH_MAX])
{
	char name[64];

	snprintf(name, sizeof name, UPGRADE_WORK "/epoch-%" PRIu64, epoch);
	return backup_path(copy, name, buf);
}

/* The files that pg_upgrade refers to are about to be removed. The message names the step that follows the last good one. */
static int report_failure(const struct upgrade *u, struct buf *said, struct err *e)
{
	const char *step = said->data;
	char path[PATH_MAX];
	glob_t files = {0};

	for (const char *at = step; (at = strstr(at, " ok\n")) != NULL; at++)
		step = at + strlen(" ok\n");
	step += strspn(step, "\n");
	str_copy(path, sizeof path, step);
	path[strcspn(path, "\n")] = '\0';
	if (strstr(path, "  ") != NULL)
		*strstr(path, "  ") = '\0';
	(void)err_set(e, ERR_REFUSED, "pg_upgrade failed (%.80s): see %s/" REPORT, path, u->ctx->state_dir);
	(void)glob(backup_path(u->copy, "{" UPGRADE_WORK ",pg_upgrade_output.d/*{,/log}}/*.{txt,log}", path), GLOB_BRACE, NULL,
	           &files);
	for (size_t i = 0; i < files.gl_pathc; i++) {
		buf_printf(said, "\n--- %s\n", strrchr(files.gl_pathv[i], '/') + 1);
		(void)!file_read_tail(files.gl_pathv[i], LOG_TAIL, said, NULL);
	}
	globfree(&files);
	(void)!file_write(driver_path(u->ctx, REPORT, path), said->data, said->len, NULL);
	return ERR_REFUSED;
}

/* pg_upgrade's servers have sessions of their own, so their work is not observed. */
static bool assume_progress(void *arg, const struct buf *said)
{
	static int64_t until_ms;
	size_t *len = arg;

	if (said->len != *len)
		until_ms = clock_now_ms() + SILENT_MS;
	*len = said->len;
	progress_assume(clock_now_ms() < until_ms);
	return false;
}

/* The servers open no TCP port. One that outlives an interruption exits when its directory is gone, and until then its socket
 * must not be in the way. */
int upgrade_run_pg_upgrade(const struct upgrade *u, const char *old, const char *mode, const char *option, struct err *e)
{
	char program[DRIVER_PATH_SIZE], old_bin[PATH_MAX], work[PATH_MAX], old_port[16], new_port[16];
	const char *argv[] = {"/usr/bin/env",
	                      "-C",
	                      backup_path(u->copy, UPGRADE_WORK, work),
	                      upgrade_session_options,
	                      program,
	                      "-b",
	                      old_bin,
	                      "-d",
	                      old,
	                      "-D",
	                      u->copy,
	                      "-s",
	                      u->ctx->socket_dir,
	                      "-p",
	                      old_port,
	                      "-P",
	                      new_port,
	                      mode,
	                      option,
	                      NULL};
	unsigned port = u->ctx->inst->port, other = (port + (unsigned)(clock_now_ms() % 60000)) % UINT16_MAX + 1;
	size_t len = 0;
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS, .should_interrupt = assume_progress, .arg = &len};
	struct buf said = {0};
	int rc = pg_find_program_of(u->ctx, bin_dir_data_major(u->copy), "pg_upgrade", program, e);

	str_copy(old_bin, sizeof old_bin, pg_bin_dir(u->ctx, bin_dir_data_major(old)));
	snprintf(old_port, sizeof old_port, "%u", old == u->ctx->inst->data_dir ? port : other);
	snprintf(new_port, sizeof new_port, "%u", other);
	if (rc == ERR_OK)
		rc = tool_run(&t, &said, e);
	progress_assume(false);
	if (rc != ERR_OK && said.len > 0)
		rc = report_failure(u, &said, e);
	buf_done(&said);
	return rc;
}

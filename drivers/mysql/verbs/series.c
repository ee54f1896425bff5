#include "drivers/mysql/verbs/series.h"

#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/host/flush.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/log/binlog_event.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/server.h"

#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

#define UPGRADING       "mha.upgrading"
#define FRM_VERSION_AT  51
#define SERIES(version) ((version) / 100)

static bool runs_installed_program(struct driver_ctx *ctx)
{
	char program[MY_PATH_SIZE], exe[32];
	struct stat installed, running;

	snprintf(exe, sizeof exe, "/proc/%d/exe", (int)ctx->server_pid);
	if (my_find_program(ctx, my_of(ctx)->f->program, program, NULL) != ERR_OK || stat(program, &installed) != 0 ||
	    stat(exe, &running) != 0)
		return false;
	return installed.st_dev == running.st_dev && installed.st_ino == running.st_ino;
}

int series_require_same(struct driver_ctx *ctx, struct err *e)
{
	unsigned long installed;

	if (runs_installed_program(ctx) || version_read(ctx, &installed, NULL) != ERR_OK)
		return ERR_OK;
	TRY(my_connect(ctx, MY_QUERY_MS, e));
	if (SERIES(installed) != SERIES(mysql_get_server_version(my_of(ctx)->conn)))
		return err_set(e, ERR_REFUSED, "another version is installed, and an upgrade needs a clean shutdown");
	return ERR_OK;
}

bool series_is_half_upgraded(const char *data_dir)
{
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/" UPGRADING, data_dir);
	return file_exists(path);
}

/* A table's definition has the version that last altered it, and mariadb-upgrade always alters this one. The program's own
 * record is no help, because copies and backups lack it. */
bool series_needs_upgrade(const char *data_dir, unsigned long version)
{
	char path[PATH_MAX];
	AUTO(buf_done) struct buf frm = {};
	bool is_older = false;

	snprintf(path, sizeof path, "%s/mysql/proc.frm", data_dir);
	if (file_read_tail(path, 1 << 20, &frm, NULL) == ERR_OK && frm.len >= FRM_VERSION_AT + 4)
		is_older = SERIES(little((const unsigned char *)frm.data + FRM_VERSION_AT, 4)) < SERIES(version);
	return is_older || series_is_half_upgraded(data_dir);
}

static int run_upgrade(struct driver_ctx *ctx, const char *data_dir, const char *socket, const char *mark, struct err *e)
{
	char program[MY_PATH_SIZE];
	const char *argv[] = {program, "--no-defaults", "--force", "--silent", "-u", my_of(ctx)->user, "-S", socket, NULL};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS, .name = "mariadb-upgrade"};

	TRY(file_write(mark, "", 0, e));
	TRY(my_find_program(ctx, t.name, program, e));
	TRY(tool_run(&t, NULL, e));
	return flush_disks(data_dir, NULL, e); /* the server does not flush all of its system tables */
}

int series_upgrade(struct driver_ctx *ctx, const char *data_dir, const char *socket, struct err *e)
{
	char mark[PATH_MAX];

	snprintf(mark, sizeof mark, "%s/" UPGRADING, data_dir);
	if (run_upgrade(ctx, data_dir, socket, mark, e) != ERR_OK)
		return err_wrap(e, "the system tables were not upgraded");
	return file_remove(mark, e);
}

#include "drivers/postgresql/upgrade/work.h"

#include "core/base/clock.h"
#include "core/base/tool.h"
#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "drivers/common/progress.h"
#include "drivers/host/file.h"
#include "drivers/host/procs.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/server/scratch.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define REPORT     "pg_upgrade.log" /* in state_dir */
#define LOG_TAIL   16384
#define TEXT_MAX   (1 << 20)
#define OUTPUT_MAX (64 << 20)
#define ARGS_MAX   24
#define POLL_MS    10
#define SILENT_MS  600000

/* Overrides what users have set for their databases. */
#define SESSION_OPTIONS                                                                                                        \
	"PGOPTIONS=-c role=none -c statement_timeout=0 -c lock_timeout=1min -c synchronous_commit=local "                      \
	"-c default_transaction_read_only=off -c default_transaction_isolation=read\\ committed "                              \
	"-c idle_in_transaction_session_timeout=0"

const char *upgrade_session_options(const struct driver_ctx *ctx)
{
	return pg_has_login_triggers(ctx) ? SESSION_OPTIONS " " PG_NO_TRIGGERS_OPTION : SESSION_OPTIONS;
}

char *upgrade_epoch_path(const char *copy, uint64_t epoch, char buf[PATH_MAX])
{
	char name[64];

	snprintf(name, sizeof name, UPGRADE_WORK "/epoch-%" PRIu64, epoch);
	return backup_path(copy, name, buf);
}

void upgrade_warn(struct backup_upgrade *u, const char *text)
{
	size_t len = strlen(u->warning);

	snprintf(u->warning + len, sizeof u->warning - len, "%s%s", len > 0 ? "; " : "", text);
}

int upgrade_copy_text(const char *from, const char *to, const char *name, struct err *e)
{
	char path[PATH_MAX];
	AUTO(buf_done) struct buf text = {};

	buf_puts(&text, "");
	int rc = file_read_tail(backup_path(from, name, path), TEXT_MAX, &text, e);
	if (rc != ERR_NOTFOUND)
		TRY(rc);
	return file_write(backup_path(to, name, path), text.data, text.len, e);
}

int upgrade_copy_settings(const struct upgrade *u, const char *dir, struct err *e)
{
	char path[PATH_MAX];

	TRY(file_remove(backup_path(dir, "postgresql.auto.conf", path), e));
	TRY(upgrade_copy_text(u->copy, dir, "postgresql.conf", e));
	TRY(upgrade_copy_text(u->copy, dir, "pg_hba.conf", e));
	/* The instance's may be a link, which is not copied. */
	return file_make_dirs(backup_path(dir, "pg_stat_tmp", path), 0700, e);
}

/* The files that pg_upgrade refers to are about to be removed. The message names the step that follows the last good one. */
static int report_failure(const struct upgrade *u, struct buf *said, struct err *e)
{
	const char *step = said->data;
	char path[PATH_MAX];
	AUTO(globfree) glob_t files = {};

	for (const char *at = step; (at = strstr(at, " ok\n")) != NULL; at++)
		step = at + strlen(" ok\n");
	step += strspn(step, "\n");
	STR_COPY(path, step);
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
	(void)!file_write(driver_path(u->ctx, REPORT, path), said->data, said->len, NULL);
	return ERR_REFUSED;
}

/* A server's processes have sessions of their own, so their work is not observed. */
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

static struct tool watched_tool(const char *const *argv, size_t *len)
{
	*len = SIZE_MAX;
	return (struct tool){.argv = argv,
	                     .limit_ms = DRIVER_COPY_MS,
	                     .output_max = OUTPUT_MAX,
	                     .should_interrupt = assume_progress,
	                     .arg = len};
}

int upgrade_run_server(const struct upgrade *u, const char *dir, const char *const *options, struct err *e)
{
	size_t len;
	struct pg_scratch s = {.kind = PG_SCRATCH_COPY, .data_dir = dir, .options = options, .tool = watched_tool(NULL, &len)};
	int rc = pg_scratch_run(u->ctx, &s, NULL, e);

	progress_assume(false);
	return rc;
}

static int run_program(const char *name, const char *const *argv, struct buf *said, struct err *e)
{
	size_t len;
	struct tool t = watched_tool(argv, &len);
	int rc;

	t.name = name;
	rc = tool_run(&t, said, e);
	progress_assume(false);
	return rc;
}

int upgrade_run_client(const struct upgrade *u, const struct driver_ctx *server, const char *name, const char *const *args,
                       struct buf *said, struct err *e)
{
	char program[DRIVER_PATH_SIZE], port[8];
	const char *options = upgrade_session_options(u->ctx);
	const char *argv[ARGS_MAX] = {"/usr/bin/env", options, program, "-h", server->socket_dir, "-p", port};
	size_t count = 7;

	TRY(pg_find_program_of(u->ctx, bin_dir_data_major(u->copy), name, program, e));
	snprintf(port, sizeof port, "%u", server->inst->port);
	for (; *args != NULL; args++) {
		assert(count < ARGS_MAX - 1);
		argv[count++] = *args;
	}
	return run_program(name, argv, said, e);
}

/* It only names a socket, and is never the instance's. A server that outlives an interruption exits when its directory is gone,
 * and until then its socket must not be in the way. */
static uint16_t choose_port(const struct driver_ctx *ctx)
{
	return (uint16_t)((ctx->inst->port + clock_now_ms() % 60000) % UINT16_MAX + 1);
}

int upgrade_query(struct driver_ctx *server, const char *database, const char *sql, PGresult **ret, struct err *e)
{
	AUTO(PQfinish_local) PGconn *conn = nullptr;

	TRY(pg_connect_database(server, database, DRIVER_STALL_MS, &conn, e));
	return pg_run(conn, sql, DRIVER_STALL_MS, ret, e);
}

static int await_server(struct upgrade_server *s, const char *log, struct err *e)
{
	int64_t until_ms = clock_now_ms() + DRIVER_STALL_MS;
	int rc;

	do {
		if (!procs_is_alive(s->process.pid, POLL_MS))
			return backup_explain_exit(log, e);
		rc = upgrade_query(&s->ctx, "template1", "SELECT", NULL, e);
	} while (rc != ERR_OK && clock_now_ms() < until_ms);
	return rc;
}

int upgrade_server_start(const struct upgrade *u, const char *dir, struct upgrade_server *ret, struct err *e)
{
	char log[PATH_MAX], port[8];
	const char *options[] = {"-b", "-k", u->ctx->socket_dir, "-p", port, "--log_min_messages=fatal", NULL};
	const struct pg_scratch s = {.kind = PG_SCRATCH_COPY, .data_dir = dir, .options = options};

	*ret = (struct upgrade_server){.ctx = *u->ctx, .inst = *u->ctx->inst};
	ret->ctx.inst = &ret->inst;
	ret->inst.port = choose_port(u->ctx);
	snprintf(port, sizeof port, "%u", ret->inst.port);
	backup_path(u->copy, UPGRADE_WORK "/server.out", log);
	AUTO(close_local) int fd = open(log, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (fd < 0)
		return err_sys(e, errno, "create \"%s\"", log);
	TRY(pg_scratch_start(u->ctx, &s, fd, &ret->process, e));
	int rc = await_server(ret, log, e);
	if (rc != ERR_OK)
		return upgrade_server_stop(ret, rc, e);
	return ERR_OK;
}

int upgrade_server_stop(struct upgrade_server *s, int rc, struct err *e)
{
	int status = -1;

	kill(s->process.pid, SIGINT);
	if (procs_is_alive(s->process.pid, DRIVER_STALL_MS))
		kill(s->process.pid, SIGKILL);
	waitpid(s->process.pid, &status, 0);
	close(s->process.pidfd);
	if (rc == ERR_OK && status != 0)
		return err_set(e, ERR_IO, "a temporary server did not shut down cleanly");
	return rc;
}

int upgrade_run_pg_upgrade(const struct upgrade *u, const char *old, const char *mode, const char *option, struct err *e)
{
	char program[DRIVER_PATH_SIZE], old_bin[PATH_MAX], work[PATH_MAX], old_port[16], new_port[16];
	const char *no_sync = bin_dir_data_major(u->copy) >= 15 ? "--no-sync" : NULL;
	AUTO(buf_done) struct buf isolation = {}, said = {};
	unsigned port = u->ctx->inst->port, other = choose_port(u->ctx);

	TRY(pg_find_program_of(u->ctx, bin_dir_data_major(u->copy), "pg_upgrade", program, e));
	STR_COPY(old_bin, pg_bin_dir(u->ctx, bin_dir_data_major(old)));
	snprintf(old_port, sizeof old_port, "%u", old == u->ctx->inst->data_dir ? port : other);
	snprintf(new_port, sizeof new_port, "%u", other);
	pg_scratch_add_options(&isolation);
	const char *argv[] = {"/usr/bin/env",
	                      "-C",
	                      backup_path(u->copy, UPGRADE_WORK, work),
	                      upgrade_session_options(u->ctx),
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
	                      "-o",
	                      isolation.data,
	                      "-O",
	                      isolation.data,
	                      mode,
	                      option,
	                      no_sync,
	                      NULL};

	int rc = run_program("pg_upgrade", argv, &said, e);
	if (rc != ERR_OK && said.len > 0)
		return report_failure(u, &said, e);
	return rc;
}

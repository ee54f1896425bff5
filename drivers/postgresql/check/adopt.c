/* Somebody's database becomes the group's first primary. Its server may be running, with clients: it is ended cleanly, and only
 * after everything has been looked at that could keep the next one from starting. */
#include "core/base/log.h"
#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/host/flush.h"
#include "drivers/host/procs.h"
#include "drivers/pgbase/server/certificate.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/layout.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/check/check.h"
#include "drivers/postgresql/server/hba.h"
#include "drivers/postgresql/server/server_conf.h"
#include "drivers/postgresql/server/settings.h"

#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#define OPTIONS_MAX        4096
#define SETTINGS_MAX       (1 << 20)
#define COPY_LIMIT_MS      10000
#define IMMEDIATE_LIMIT_MS 10000

/* The last server's command line says where its settings are, when they are not in the data directory. */
static bool find_settings(const struct driver_ctx *ctx, char *ret, size_t size)
{
	static const char mark[] = "config_file=";
	AUTO(buf_done) struct buf options = {};
	char path[DRIVER_PATH_SIZE];
	const char *at = NULL;

	snprintf(path, sizeof path, "%s/postmaster.opts", ctx->inst->data_dir);
	if (file_read_tail(path, OPTIONS_MAX, &options, NULL) == ERR_OK && options.data != NULL &&
	    (at = strstr(options.data, mark)) != NULL)
		snprintf(ret, size, "%.*s", (int)strcspn(at + strlen(mark), "\"\n"), at + strlen(mark));
	return at != NULL;
}

/* The folder that Debian's settings include, beside them. */
static int copy_folder(const struct driver_ctx *ctx, const char *settings, struct err *e)
{
	char from[DRIVER_PATH_SIZE];
	const char *argv[] = {"/bin/cp", "-a", from, ctx->inst->data_dir, NULL};
	struct tool t = {.argv = argv, .limit_ms = COPY_LIMIT_MS};
	const char *slash = strrchr(settings, '/');

	snprintf(from, sizeof from, "%.*s/conf.d", slash != NULL ? (int)(slash - settings) : 0, settings);
	if (file_exists(from))
		return tool_run(&t, NULL, e);
	return ERR_OK;
}

/* Debian keeps the settings in /etc, where no copy of the database would have them. */
static int bring_settings(const struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE], from[DRIVER_PATH_SIZE - 16];
	AUTO(buf_done) struct buf text = {};

	if (file_exists(pg_data_path(ctx, "postgresql.conf", path)))
		return ERR_OK;
	if (!find_settings(ctx, from, sizeof from))
		return err_set(e, ERR_REFUSED,
		               "no postgresql.conf in %s: copy the database's configuration there, or create an empty file",
		               ctx->inst->data_dir);
	TRY(file_read_tail(from, SETTINGS_MAX, &text, e));
	TRY(copy_folder(ctx, from, e));
	TRY(flush_disks(ctx->inst->data_dir, NULL, e));
	TRY(file_write(path, text.data != NULL ? text.data : "", text.len, e));
	log_info(ctx->obj, "copied %s to the data directory; only the copy is used from now on", from);
	return ERR_OK;
}

/* No acknowledged commit depends on how it ends. */
static int end_server(struct driver_ctx *ctx, pid_t pid, struct err *e)
{
	int rc;

	log_info(ctx->obj, "adopting the running server (process %d) -> restarting it cleanly", (int)pid);
	ctx->server_pid = pid;
	rc = pg_stop_and_wait(ctx, (int)ctx->inst->stop_limit_s * 1000, e);
	if (rc == ERR_TIMEOUT && kill(pid, SIGQUIT) == 0)
		rc = pg_stop_and_wait(ctx, IMMEDIATE_LIMIT_MS, e);
	ctx->server_pid = 0;
	return rc;
}

/* A new group authenticates replication if it can. */
static bool will_authenticate(const struct driver_ctx *ctx)
{
	if (auth_mode(ctx) != AUTH_UNKNOWN)
		return auth_mode(ctx) != AUTH_OFF;
	return replication_auth_is_possible(ctx->cfg, ctx->inst->engine);
}

int pg_check_access(const struct driver_ctx *ctx, struct err *e)
{
	TRY(pg_hba_check(ctx, e));
	if (!will_authenticate(ctx))
		return ERR_OK;
	AUTO(buf_done) struct buf conf = pg_conf_read_all(ctx);
	return pg_tls_check(ctx, &conf, e);
}

int pg_check_hazards(struct driver_ctx *ctx, bool may_repair, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	if (pg_data_has(ctx, "standby.signal") && !file_exists(driver_path(ctx, PG_CONF, path)))
		return err_set(e, ERR_REFUSED,
		               "\"%s\" is a replica of another server: promote it first, or use the primary's data directory",
		               ctx->inst->data_dir);
	TRY(pg_layout_check(ctx, may_repair, e));
	TRY(pg_spaces_check(ctx, e));
	return pg_check_access(ctx, e);
}

static pid_t find_server(const struct driver_ctx *ctx)
{
	char real[PATH_MAX];

	return procs_find_main(procs_real_dir(ctx->inst->data_dir, real), "postgres");
}

/* An error in the settings of a stopped server shows at its start, without harm. */
int pg_check_adoption(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	unsigned major;

	if (!pg_has_cluster(ctx) || pg_interrupted(ctx) != NULL)
		return ERR_OK;
	TRY(pg_check_version(ctx, &major, e));
	TRY(bring_settings(ctx, e));
	TRY(pg_check_hazards(ctx, true, e));
	if (find_server(ctx) == 0)
		return ERR_OK;
	TRY(pg_conf_write(ctx, e));
	return pg_config_try(ctx, order, e);
}

int pg_adopt(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	AUTO(buf_done) struct buf replaced = {};
	pid_t pid = find_server(ctx);

	TRY(pg_check_adoption(ctx, order, e));
	pg_server_conf_list_replaced(ctx, &replaced);
	if (replaced.len > 0)
		driver_note(ctx, ERR_OK, "the adoption replaces these settings with managed values: %s", replaced.data);
	if (pid != 0)
		TRY(end_server(ctx, pid, e));
	snprintf(ctx->note, sizeof ctx->note,
	         "adopted the existing database%s; client access is now controlled by hba in node.yaml, not by its pg_hba.conf",
	         pid != 0 ? " after a clean shutdown" : "");
	return ERR_OK;
}

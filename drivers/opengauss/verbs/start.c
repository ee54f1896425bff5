#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/common/failed_start.h"
#include "drivers/host/disk_work.h"
#include "drivers/host/file.h"
#include "drivers/opengauss/check/check.h"
#include "drivers/opengauss/replication/replication.h"
#include "drivers/opengauss/server/hba.h"
#include "drivers/opengauss/server/layout.h"
#include "drivers/opengauss/server/replconninfo.h"
#include "drivers/opengauss/server/server.h"
#include "drivers/opengauss/server/session.h"
#include "drivers/opengauss/server/tls.h"
#include "drivers/opengauss/server/window.h"
#include "drivers/opengauss/verbs/verbs.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define ARGS_MAX        24
#define START_POLL_MS   100 /* a starting server logs each connection that it closes */
#define START_ANSWER_MS 15000
#define ROLE_MS         10000
#define AGAIN_MS        1000
#define RECEIVER_MS     1500
#define STOP_MS         60000
#define OPTIONS_FILE    "postmaster.opts"

static bool has_version(const struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};

	return file_read_tail(pg_data_path(ctx, "PG_VERSION", path), 16, &text, NULL) == ERR_OK && text.len > 0 &&
	       strspn(text.data, "0123456789") > 0;
}

/* The server writes OPTIONS_FILE when it has its settings, libraries, sockets and shared memory. Of the data it has read only
 * the control file by then. */
static int explain_death(struct driver_ctx *ctx, struct err *e)
{
	struct err why = ERR_INIT;
	struct pg_control control;

	if (failed_start_explain(ctx, e) != ERR_IO || pg_data_has(ctx, OPTIONS_FILE) || !has_version(ctx))
		return (int)e->code;
	if (pg_read_control(ctx, ctx->inst->data_dir, &control, &why) == ERR_OK)
		e->code = ERR_CONFIG;
	return (int)e->code;
}

/* A plain start returns while the server recovers. Other callers need the answer, and wait while recovery progresses. */
static int wait_answer(struct driver_ctx *ctx, int limit_ms, struct err *e)
{
	int64_t until_ms = clock_now_ms() + limit_ms;
	struct disk_work work = {0};
	struct err why = ERR_INIT;
	enum og_role role;
	int rc;

	for (;;) {
		rc = og_connect(ctx, driver_probe_ms(ctx), &why);
		if (rc == ERR_OK || strstr(why.text, "in pending mode") != NULL)
			return og_read_role(ctx, &role, e);
		if (rc == ERR_REFUSED)
			return err_set(e, why.code, "%s", why.text);
		if (kill(ctx->server_pid, 0) != 0 && errno == ESRCH) {
			ctx->server_pid = 0;
			return explain_death(ctx, e);
		}
		if (limit_ms > START_ANSWER_MS && disk_work_has_advanced(&work, ctx->server_pid, ctx->driver->replayers))
			until_ms = clock_now_ms() + limit_ms;
		if (clock_now_ms() >= until_ms)
			return err_set(e, ERR_TIMEOUT, "the server is running but does not accept queries yet: %.200s",
			               why.text);
		usleep(START_POLL_MS * 1000);
	}
}

/* The program itself and not `gs_ctl start`: the guard is its parent, sees its end at once and can end it. */
static int run_server(struct driver_ctx *ctx, const char *mode, struct err *e)
{
	char program[DRIVER_PATH_SIZE], home[DRIVER_PATH_SIZE], libraries[DRIVER_PATH_SIZE], path[DRIVER_PATH_SIZE];
	const char *argv[ARGS_MAX] = {"/usr/bin/env",      home, libraries, "LC_ALL=C", program, "-D",
	                              ctx->inst->data_dir, "-M", mode};
	AUTO(buf_done) struct buf args = {};
	size_t n = 0;

	TRY(og_tls_prepare(ctx, &args, e));
	while (argv[n] != NULL)
		n++;
	for (size_t at = 0; at < args.len && n + 1 < ARGS_MAX; at += strlen(args.data + at) + 1)
		argv[n++] = args.data + at;
	og_environment(ctx, home, libraries);
	failed_start_mark(driver_path(ctx, PG_LOG, path));
	TRY(og_find_server(ctx, program, e));
	TRY(og_hba_write(ctx, NULL, e));
	TRY(file_remove(pg_data_path(ctx, OPTIONS_FILE, path), e));
	return ctx->run_server(ctx, argv, e);
}

/* The guard knows that no server runs here; the number in a dead one's file may be somebody else's by now. What was locked for
 * another upstream, or for none, would keep a copy that lacks WAL from ever becoming consistent. */
static int remove_remains(const struct driver_ctx *ctx, bool has_upstream, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	TRY(file_remove(pg_data_path(ctx, "postmaster.pid", path), e));
	if (has_upstream)
		TRY(file_remove(pg_data_path(ctx, OG_LOCK, path), e));
	return ERR_OK;
}

static int start_server(struct driver_ctx *ctx, const struct dbd_msg *order, bool is_primary, int limit_ms, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct err why = ERR_INIT;
	struct pg_role role;

	TRY(og_check_alone(ctx, e));
	TRY(pg_check_whole(ctx, e));
	TRY(pg_check_system_id(ctx, order, e));
	TRY(pg_role_read(ctx, &role, e));
	TRY(og_hazards_check(ctx, e));
	TRY(og_settings_write(ctx, &role, is_primary, e));
	if (og_hba_check(ctx, &why) != ERR_OK) /* an existing group must still start */
		driver_note(ctx, ERR_REFUSED, "%s", why.text);
	if (og_layout_remove_lost_found(ctx, &why) != ERR_OK) /* this server can run, but not be copied */
		driver_note(ctx, ERR_REFUSED, "%s", why.text);
	snprintf(path, sizeof path, "%s/" OG_FENCED, ctx->inst->data_dir);
	ctx->is_committed = is_primary;
	const char *mode = role.upstream[0] != '\0' ? "standby" : "pending";
	if (is_primary)
		TRY(file_remove(path, e));
	else
		TRY(file_write(path, "", 0, e));
	TRY(remove_remains(ctx, is_primary || role.upstream[0] != '\0', e));
	TRY(run_server(ctx, is_primary ? "primary" : mode, e));
	return wait_answer(ctx, limit_ms, e);
}

int og_start_fenced(struct driver_ctx *ctx, const struct dbd_msg *order, int limit_ms, struct err *e)
{
	return start_server(ctx, order, false, limit_ms, e);
}

int og_start_direct(struct driver_ctx *ctx, const struct dbd_msg *order, int limit_ms, struct err *e)
{
	struct pg_control c;

	if (ctx->server_pid != 0 || pg_read_control(ctx, ctx->inst->data_dir, &c, NULL) != ERR_OK ||
	    strcmp(c.state, PG_SHUT_DOWN) != 0 || pg_data_has(ctx, "backup_label"))
		return ERR_OK;
	return start_server(ctx, order, true, limit_ms, e);
}

int og_require_standby(struct driver_ctx *ctx, const char *why, enum og_role *ret, struct err *e)
{
	TRY(og_read_role(ctx, ret, e));
	if (*ret != OG_STANDBY && *ret != OG_PENDING)
		return err_set(e, ERR_REFUSED, "the server is a primary: %s", why);
	return ERR_OK;
}

/* `notify` changes the role a moment after it has ended, or not at all: it is told again until the server says so. */
static int become_standby(struct driver_ctx *ctx, struct err *e)
{
	static const char *const notify[] = {"notify", "-M", "standby", "-W", NULL};
	int64_t now_ms = clock_now_ms(), until_ms = now_ms + ROLE_MS, again_ms = now_ms;
	enum og_role role;

	for (;;) {
		TRY(og_read_role(ctx, &role, e));
		if (role != OG_PENDING)
			return ERR_OK;
		now_ms = clock_now_ms();
		if (now_ms >= until_ms)
			return err_set(e, ERR_TIMEOUT,
			               "the server is still in pending mode after the request to become a standby");
		if (now_ms >= again_ms && og_ctl_in_window(ctx, notify, e) != ERR_OK)
			log_warn(ctx->obj, "%s", e->text);
		if (now_ms >= again_ms)
			again_ms = clock_now_ms() + AGAIN_MS;
		usleep(OG_POLL_MS * 1000);
	}
}

/* The upstream may still be becoming a primary, and its first commits will wait for this replica. */
static void hasten_receiver(struct driver_ctx *ctx, const struct pg_role *role)
{
	static const char sql[] = "SELECT channel FROM pg_stat_get_wal_receiver() WHERE peer_role = 'Primary'";
	int64_t until_ms = clock_now_ms() + RECEIVER_MS;
	struct og_waker waker = {0};
	char channel[160];

	while (clock_now_ms() < until_ms && og_query_text(ctx, sql, channel, sizeof channel, NULL) == ERR_OK &&
	       !og_channel_is_from(channel, role->host, OG_HA_PORT(role->port))) {
		og_wake(ctx, &waker);
		usleep(OG_POLL_MS * 1000);
	}
}

int og_forget_upstream(struct driver_ctx *ctx, struct pg_role role, struct err *e)
{
	role.upstream[0] = role.host[0] = '\0';
	TRY(og_role_write(ctx, &role, e));
	return og_replconninfo_reload(ctx, e);
}

/* disable_conn lifts the lock of a detach. The new replconninfo ends a receiver that streams from another server. */
static int start_receiver(struct driver_ctx *ctx, const struct pg_role *role, struct err *e)
{
	char sql[160];

	snprintf(sql, sizeof sql, "SELECT * FROM pg_catalog.disable_conn('specify_connection', '%s', %u)", role->host,
	         OG_HA_PORT(role->port));
	TRY(og_query(ctx, sql, OG_SQL_MS, NULL, e));
	TRY(og_replconninfo_reload(ctx, e));
	TRY(become_standby(ctx, e));
	hasten_receiver(ctx, role);
	return ERR_OK;
}

int og_receive(struct driver_ctx *ctx, const struct pg_role *role, struct err *e)
{
	int rc = start_receiver(ctx, role, e);

	/* The agent tries again only while the report names another upstream. */
	if (rc != ERR_OK)
		(void)og_forget_upstream(ctx, *role, &(struct err)ERR_INIT);
	return rc;
}

int og_start(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	bool has_peer = order->peer_node[0] != '\0';
	struct pg_role role;
	enum og_role is;

	if (ctx->server_pid != 0) {
		TRY(og_require_standby(ctx, "stop it first", &is, e));
		if (has_peer)
			return og_follow(ctx, order, e);
		return ERR_OK;
	}
	TRY(pg_role_read(ctx, &role, e));
	role.upstream[0] = role.host[0] = '\0';
	if (has_peer)
		TRY(pg_role_set_upstream(&role, order, e));
	TRY(og_role_write(ctx, &role, e));
	int rc = og_start_fenced(ctx, order, START_ANSWER_MS, e);
	if (rc == ERR_TIMEOUT) {
		/* Fenced and running is what was asked for; a standby answers when it has received enough. */
		str_copy(ctx->note, sizeof ctx->note, e->text);
		return ERR_OK;
	}
	TRY(rc);
	if (has_peer)
		return og_receive(ctx, &role, e);
	return ERR_OK;
}

int og_restart(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct pg_role role;
	enum og_role is;

	if (ctx->server_pid == 0)
		return ERR_OK;
	TRY(og_require_standby(ctx, "restart it with a switchover", &is, e));
	TRY(pg_role_read(ctx, &role, e));
	TRY(pg_stop_and_wait(ctx, STOP_MS, e));
	TRY(og_start_fenced(ctx, order, START_ANSWER_MS, e));
	if (role.upstream[0] != '\0')
		return og_receive(ctx, &role, e);
	return ERR_OK;
}

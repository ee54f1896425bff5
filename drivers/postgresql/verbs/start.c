#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/common/failed_start.h"
#include "drivers/common/persisted.h"
#include "drivers/host/disk_work.h"
#include "drivers/host/file.h"
#include "drivers/host/procs.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/check/check.h"
#include "drivers/postgresql/log/log.h"
#include "drivers/postgresql/replication/replication.h"
#include "drivers/postgresql/server/group_conf.h"
#include "drivers/postgresql/server/limits.h"
#include "drivers/postgresql/server/restore_command.h"
#include "drivers/postgresql/server/settings.h"
#include "drivers/postgresql/verbs/verbs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CONNECT_LIMIT_MS 300
#define START_ANSWER_MS  5000
#define QUICK_START_MS   500
#define RESTART_STOP_MS  60000
#define LOG_TAIL         8192

/* What the logging collector wrote since the server was started. */
static void read_collected(const char *path, struct buf *text)
{
	char *at, *start;

	buf_clear(text);
	if (file_read_tail(path, LOG_TAIL, text, NULL) != ERR_OK || text->data == NULL)
		return;
	start = text->data;
	for (at = text->data; (at = strstr(at, "starting PostgreSQL")) != NULL; at++)
		start = at;
	text->len -= (size_t)(start - text->data);
	memmove(text->data, start, text->len + 1);
}

static int on_death(struct driver_ctx *ctx, struct err *e)
{
	char own[DRIVER_PATH_SIZE], collected[DRIVER_PATH_SIZE];
	const char *path = driver_path(ctx, PG_LOG, own);
	AUTO(buf_done) struct buf text = {};

	failed_start_read(&text);
	if (failed_start_cause(text.data) == NULL && strcmp(pg_server_log_path(ctx, collected), own) != 0) {
		path = collected;
		read_collected(path, &text);
	}
	failed_start_describe(ctx, &text, path, e);
	return pg_trial_classify(ctx, e);
}

/* Recovery that has nobody to receive from and asks in vain for WAL will not become consistent any more. */
static bool is_in_vain(struct driver_ctx *ctx)
{
	struct pg_role role;

	return pg_is_starved(ctx) && pg_role_read(ctx, &role, NULL) == ERR_OK && role.upstream[0] == '\0';
}

/* A plain start returns while the server recovers. Other callers need the answer, and wait while recovery progresses. */
static int wait_answer(struct driver_ctx *ctx, int limit_ms, struct err *e)
{
	int64_t since_ms = clock_now_ms(), until_ms = since_ms + limit_ms;
	struct disk_work work = {0};
	struct err why = ERR_INIT;

	for (;;) {
		if (pg_connect(ctx, CONNECT_LIMIT_MS, &why) == ERR_OK)
			return ERR_OK;
		/* Each refused connection costs a recovering server a new process. */
		if (!procs_is_alive(ctx->server_pid, clock_now_ms() - since_ms < QUICK_START_MS ? 5 : 50)) {
			ctx->server_pid = 0;
			return on_death(ctx, e);
		}
		if (is_in_vain(ctx))
			return err_set(e, ERR_TIMEOUT, "the server lacks WAL that it needs to become consistent");
		if (limit_ms > START_ANSWER_MS && disk_work_has_advanced(&work, ctx->server_pid, ctx->driver->replayers))
			until_ms = clock_now_ms() + limit_ms;
		if (clock_now_ms() >= until_ms)
			return err_set(e, ERR_TIMEOUT, "the server is running but does not accept queries yet: %.200s",
			               why.text);
	}
}

static int prepare(struct driver_ctx *ctx, const struct dbd_msg *order, bool has_peer, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct pg_role role;
	unsigned major;

	TRY(pg_check_version(ctx, &major, e));
	TRY(pg_check_whole(ctx, e));
	TRY(pg_check_system_id(ctx, order, e));
	TRY(pg_role_read(ctx, &role, e));
	role.upstream[0] = '\0';
	if (has_peer) {
		TRY(pg_role_set_upstream(&role, order, e));
		pg_slot_claim(ctx, order, &role);
	}
	TRY(pg_role_write(ctx, &role, NULL, e));
	TRY(pg_settings_write(ctx, e));
	TRY(file_update(driver_path(ctx, PG_FORK_CONF, path), "", NULL, e));
	TRY(pg_restore_command_prepare(ctx, has_peer, e));
	TRY(pg_mark_standby(ctx->inst->data_dir, e));
	TRY(pg_timelines_release(ctx, e));
	TRY(pg_drop_half_wal(ctx, e));
	TRY(pg_logical_load(ctx, has_peer ? order : NULL, e));
	return pg_remove_stale_pid_file(ctx, e);
}

static int run_server(struct driver_ctx *ctx, int limit_ms, struct err *e)
{
	char program[DRIVER_PATH_SIZE], conf[DRIVER_PATH_SIZE + 16], path[DRIVER_PATH_SIZE];
	struct pg_limit_options limits;
	/* The command line overrides every configuration file, ALTER SYSTEM's included. */
	const char *argv[9 + PG_LIMITS + 1] = {program, "-D",         ctx->inst->data_dir,     "-c",
	                                       conf,    "--fsync=on", "--full_page_writes=on", "--restart_after_crash=off"};
	size_t count = 8;

	TRY(pg_find_program(ctx, "postgres", program, e));
	snprintf(conf, sizeof conf, "config_file=%s", driver_path(ctx, PG_CONF, path));
	if (!pg_restore_command_is_needed(ctx))
		argv[count++] = "--restore_command=";
	pg_limits_prepare(ctx, pg_data_has(ctx, "standby.signal"), argv + count, &limits);
	failed_start_mark(driver_path(ctx, PG_LOG, path));
	TRY(ctx->run_server(ctx, argv, e));
	return wait_answer(ctx, limit_ms, e);
}

int pg_start_fenced(struct driver_ctx *ctx, const struct dbd_msg *order, bool has_peer, int limit_ms, struct err *e)
{
	TRY(prepare(ctx, order, has_peer, e));
	for (int i = 0; i <= PG_LIMITS; i++) {
		int rc = run_server(ctx, limit_ms, e);

		if (rc == ERR_OK || rc == ERR_NOTFOUND || ctx->server_pid != 0 || !pg_limits_have_risen(ctx))
			return rc;
	}
	return err_set(e, ERR_IO, "the server repeatedly rejected its settings: see %s/" PG_LOG, ctx->state_dir);
}

int pg_start_primary(struct driver_ctx *ctx, const struct dbd_msg *order, uint32_t timeline, int limit_ms, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct pg_role role;

	TRY(prepare(ctx, order, false, e));
	TRY(pg_role_read(ctx, &role, e));
	role.timeline = timeline;
	TRY(pg_role_set_sync(&role, order, e));
	TRY(pg_role_write(ctx, &role, NULL, e));
	TRY(group_conf_write(ctx, true, NULL, e));
	TRY(pg_timelines_set_parent(ctx, timeline, e));
	TRY(persisted_sync(ctx, true, e));
	ctx->is_committed = true;
	TRY(file_remove(pg_data_path(ctx, "standby.signal", path), e));
	return run_server(ctx, limit_ms, e);
}

int pg_start(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	bool has_peer = order->peer_node[0] != '\0', is_standby;

	if (ctx->server_pid != 0) {
		TRY(pg_is_standby(ctx, &is_standby, e));
		if (!is_standby)
			return err_set(e, ERR_REFUSED, "the server is running as a primary: stop it first");
		if (has_peer)
			return pg_follow(ctx, order, e);
		return ERR_OK;
	}
	int rc = pg_start_fenced(ctx, order, has_peer, START_ANSWER_MS, e);
	if (rc != ERR_TIMEOUT)
		return rc;
	/* Fenced and running is what was asked for; a standby becomes readable when it has received enough. */
	str_copy(ctx->note, sizeof ctx->note, e->text);
	return ERR_OK;
}

int pg_restart(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct dbd_msg again = *order;
	struct pg_role role;
	bool is_standby;

	if (ctx->server_pid == 0)
		return ERR_OK;
	TRY(pg_is_standby(ctx, &is_standby, e));
	TRY(pg_role_read(ctx, &role, e));
	if (!is_standby)
		return err_set(e, ERR_REFUSED, "the server is running as a primary: restart it with a switchover");
	pg_role_get_upstream(&role, &again);
	TRY(pg_stop_and_wait(ctx, RESTART_STOP_MS, e));
	int rc = pg_start_fenced(ctx, &again, role.upstream[0] != '\0', START_ANSWER_MS, e);
	if (rc == ERR_OK)
		pg_logical_wait(ctx);
	if (rc != ERR_TIMEOUT)
		return rc;
	str_copy(ctx->note, sizeof ctx->note, e->text);
	return ERR_OK;
}

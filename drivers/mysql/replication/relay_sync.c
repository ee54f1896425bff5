/* Promise 2: UNFLUSHED is on disk before the server first skips a flush, and is removed only after a flush. So a replica that
 * has lost an acknowledged commit in a power loss finds the file, with the id of another boot. */
#include "drivers/mysql/replication/relay_sync.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "core/os/boot_id.h"
#include "drivers/host/file.h"
#include "drivers/mysql/log/binlog.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#define UNFLUSHED      "mha.unflushed"
#define REBOOTED       "mha.rebooted" /* UNFLUSHED of an earlier boot, until the replica has caught up */
#define EACH_EVENT     1
#define SERVER_DEFAULT 10000
#define UPSTREAM_MS    1000
#define POLL_MS        50

/* The configured number of events between flushes, or else ours. */
static uint32_t choose_period(const struct driver_ctx *ctx, bool is_awaited)
{
	char value[OPTION_VALUE_SIZE];

	if (options_get_for_replica(ctx, RELAY_SYNC_OPTION, value) && strspn(value, "0123456789") > 0)
		return (uint32_t)MIN(options_parse_size(value), UINT32_MAX);
	return is_awaited ? EACH_EVENT : SERVER_DEFAULT;
}

bool relay_sync_is_unflushed(const struct driver_ctx *ctx)
{
	char path[MY_PATH_SIZE];

	return file_exists(my_data_path(ctx, UNFLUSHED, path));
}

/* True also if that cannot be determined. */
static bool was_unflushed_at_reboot(const struct driver_ctx *ctx)
{
	char path[MY_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};
	uint64_t boot;
	int rc = file_read_tail(my_data_path(ctx, UNFLUSHED, path), MY_PATH_SIZE, &text, NULL);
	bool is_same_boot =
	        text.len > 0 && boot_id_get(ctx->socket_dir, &boot, NULL) == ERR_OK && strtoull(text.data, NULL, 10) == boot;

	return rc != ERR_NOTFOUND && !is_same_boot;
}

void relay_sync_report(const struct driver_ctx *ctx, struct dbd_report *ret)
{
	char path[MY_PATH_SIZE];

	ret->is_unflushed = relay_sync_is_unflushed(ctx);
	ret->is_flush_relaxed = ret->is_unflushed && choose_period(ctx, true) != EACH_EVENT;
	ret->may_lack_commits = was_unflushed_at_reboot(ctx) || file_exists(my_data_path(ctx, REBOOTED, path));
}

static int set_variable(struct driver_ctx *ctx, uint32_t period, struct err *e)
{
	char sql[64];

	snprintf(sql, sizeof sql, "SET GLOBAL " RELAY_SYNC_OPTION "=%" PRIu32, period);
	return my_query(ctx, sql, MY_STATEMENT_MS, NULL, e);
}

int relay_sync_flush(struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];

	if (!relay_sync_is_unflushed(ctx))
		return ERR_OK;
	TRY(set_variable(ctx, EACH_EVENT, e));
	TRY(binlog_flush(ctx->inst->data_dir, e));
	return file_remove(my_data_path(ctx, UNFLUSHED, path), e);
}

static int set_period(struct driver_ctx *ctx, uint32_t period, struct err *e)
{
	char path[MY_PATH_SIZE], text[24];
	uint64_t boot;

	if (period == EACH_EVENT)
		return relay_sync_flush(ctx, e);
	TRY(boot_id_get(ctx->socket_dir, &boot, e));
	snprintf(text, sizeof text, "%" PRIu64 "\n", boot);
	TRY(file_update(my_data_path(ctx, UNFLUSHED, path), text, NULL, e));
	return set_variable(ctx, period, e);
}

int relay_sync_attach(struct driver_ctx *ctx, bool is_awaited, struct err *e)
{
	return is_awaited ? set_period(ctx, choose_period(ctx, true), e) : ERR_OK;
}

int relay_sync_promote(struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];

	TRY(relay_sync_flush(ctx, e));
	if (file_exists(my_data_path(ctx, REBOOTED, path)))
		TRY(file_remove(path, e));
	return ERR_OK;
}

int relay_sync_start(struct driver_ctx *ctx, struct err *e)
{
	const struct my_flavour *f = my_of(ctx)->f;
	char from[MY_PATH_SIZE], to[MY_PATH_SIZE];

	TRY(set_variable(ctx, EACH_EVENT, e));
	if (!was_unflushed_at_reboot(ctx))
		return relay_sync_flush(ctx, e);
	/* MySQL's applier may have recorded a position beyond what is left of the relay log. */
	if (!f->is_mariadb)
		TRY(my_query(ctx, f->forget, MY_STATEMENT_MS, NULL, e));
	if (rename(my_data_path(ctx, UNFLUSHED, from), my_data_path(ctx, REBOOTED, to)) != 0)
		return err_sys(e, errno, "cannot rename \"%s\"", from);
	return ERR_OK;
}

/* ret_history, unless NULL, is read after the answer. */
static int read_answer(const struct my_flavour *f, MYSQL *upstream, const char *sql, struct buf *ret,
                       struct gtid_set *ret_history)
{
	TRY(my_text(upstream, sql, UPSTREAM_MS, ret, NULL));
	if (ret_history != NULL)
		TRY(my_history(upstream, f, UPSTREAM_MS, ret_history, NULL));
	return ERR_OK;
}

/* Whether the upstream answers sql with this digit. */
static bool ask_upstream(struct driver_ctx *ctx, const struct my_role *role, const char *sql, char digit,
                         struct gtid_set *ret_history)
{
	AUTO(buf_done) struct buf answer = {};
	MYSQL *upstream;

	if (peer_acquire(ctx, role->host, role->port, UPSTREAM_MS, &upstream, NULL) != ERR_OK)
		return false;
	int rc = read_answer(my_of(ctx)->f, upstream, sql, &answer, ret_history);
	peer_release(ctx, upstream, rc);
	return rc == ERR_OK && answer.len > 0 && answer.data[0] == digit;
}

/* A primary has every acknowledged commit. Another replica may not. */
static bool has_caught_up(struct driver_ctx *ctx, const struct my_role *role)
{
	AUTO(gtid_done) struct gtid_set goal = {};

	if (!ask_upstream(ctx, role, my_of(ctx)->f->is_promoted, '1', &goal))
		return false;
	for (int64_t until_ms = clock_now_ms() + UPSTREAM_MS; clock_now_ms() < until_ms;) {
		AUTO(gtid_done) struct gtid_set own = {};

		usleep(POLL_MS * 1000);
		if (my_own_history(ctx, &own, NULL) == ERR_OK && gtid_is_within(&goal, &own, NULL))
			return true;
	}
	return false;
}

/* The upstream was asked without the lock, so an operation may have replaced it since. */
static int change_period(struct driver_ctx *ctx, const struct my_role *seen, uint32_t period, struct err *e)
{
	struct my_role role;
	AUTO(close_local) int lock = -1;

	TRY(my_lock(ctx, &lock, e));
	TRY(my_role_read(ctx, &role, e));
	if (strcmp(role.upstream, seen->upstream) == 0)
		TRY(set_period(ctx, period, e));
	return ERR_OK;
}

static int keep_replica(struct driver_ctx *ctx, long long current, struct err *e)
{
	uint32_t period = choose_period(ctx, true);
	bool is_unflushed = relay_sync_is_unflushed(ctx);
	char user[MY_USER_SIZE], path[MY_PATH_SIZE];
	struct my_role role;

	TRY(my_role_read(ctx, &role, e));
	if (role.upstream[0] == '\0')
		return ERR_OK;
	TRY(my_receiving_user(ctx, &role, user, e));
	/* A new member connects as such before commits wait for it, and must not fall behind again meanwhile. */
	if (strcmp(user, ctx->inst->replication_user) == 0 ||
	    (is_unflushed && period == EACH_EVENT && ask_upstream(ctx, &role, my_of(ctx)->f->semi_is_on, '0', NULL)))
		period = choose_period(ctx, false);
	if (period != current || is_unflushed != (period != EACH_EVENT))
		TRY(change_period(ctx, &role, period, e));
	if (user[0] != '\0' && file_exists(my_data_path(ctx, REBOOTED, path)) && has_caught_up(ctx, &role))
		TRY(file_remove(path, e));
	return ERR_OK;
}

/* A primary only shows the value: it is restarted before it receives anything. */
int relay_sync_keep(struct driver_ctx *ctx, bool is_primary, struct err *e)
{
	long long current;

	TRY(my_query_number(ctx, "SELECT @@global." RELAY_SYNC_OPTION, &current, e));
	if (!is_primary)
		return keep_replica(ctx, current, e);
	uint32_t period = choose_period(ctx, true);
	return period != current ? set_variable(ctx, period, e) : ERR_OK;
}

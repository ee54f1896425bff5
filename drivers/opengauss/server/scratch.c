#include "drivers/opengauss/server/scratch.h"

#include "core/base/try.h"
#include "drivers/host/disk_work.h"
#include "drivers/host/file.h"
#include "drivers/host/procs.h"
#include "drivers/opengauss/server/server.h"
#include "drivers/opengauss/server/session.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/subscriptions.h"

#include <fnmatch.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#define POLL_MS   200
#define SETTLE_MS 1000
#define STOP_MS   30000
#define ATTEMPTS  3
#define LICENCE   "*licen[cs]e*" /* such as Vastbase's license_path */

void og_scratch_settings(const struct driver_ctx *ctx, const char *copy, struct buf *ret)
{
	char path[PATH_MAX];
	AUTO(buf_done) struct buf own = {};

	pg_conf_add_file(ret, backup_path(copy, "postgresql.conf", path));
	pg_conf_add_user(&own, ctx);
	for (const char *name = NULL; (name = pg_conf_next(&own, name)) != NULL;)
		if (fnmatch(LICENCE, name, FNM_EXTMATCH) == 0)
			pg_conf_add(ret, name, pg_conf_get(&own, name));
}

void og_scratch_isolate(struct og_conf *conf)
{
	og_conf_set(conf, "archive_mode", "off");
	og_conf_set(conf, "job_queue_processes", "0");
	og_conf_set(conf, "max_logical_replication_workers", "0");
}

/* The source's other settings may name its files, ports and archive, or need all of the host's memory.
 * An empty listen_addresses is refused, but a blank one is not. */
static int write_conf(const struct driver_ctx *ctx, const struct buf *source, const char *data_dir, struct err *e)
{
	static const char fixed[] =
	        "listen_addresses = ' '\nshared_buffers = 64MB\ncstore_buffers = 16MB\nfsync = off\n"
	        "enable_double_write = off\nenable_incremental_checkpoint = off\nwal_file_init_num = 0\nhot_standby = off\n"
	        "logging_collector = off\nlog_min_messages = fatal\naudit_enabled = off\nautovacuum = off\n"
	        "synchronous_standby_names = ''\n";
	static const char kept[] = "@(pgxc_node_name|max_prepared_transactions|wal_level|enable_ustore|max_replication_slots|"
	                           "max_locks_per_transaction|timezone|" LICENCE ")";
	char path[PATH_MAX];
	AUTO(og_conf_done) struct og_conf c = {};

	buf_printf(&c.text, "%sport = %u\n", fixed, ctx->inst->port);
	og_scratch_isolate(&c);
	og_conf_set_text(&c, "unix_socket_directory", ctx->socket_dir);
	for (const char *name = NULL; (name = pg_conf_next(source, name)) != NULL;)
		if (fnmatch(kept, name, FNM_EXTMATCH) == 0)
			og_conf_set_text(&c, name, pg_conf_get(source, name));
	return file_write(backup_path(data_dir, "postgresql.conf", path), c.text.data, c.text.len, e);
}

/* The server accepts sessions during its recovery, whatever hot_standby says. */
static bool has_recovered(struct driver_ctx *ctx)
{
	AUTO(PQfinish_local) PGconn *conn = nullptr;

	if (og_connect_database(ctx, "postgres", BACKUP_SQL_MS, &conn, NULL) != ERR_OK)
		return false;
	AUTO(PQclear_local) PGresult *r = PQexec(conn, "SELECT 1 WHERE NOT pg_is_in_recovery()");
	return PQntuples(r) == 1;
}

/* Before version 3 there is no such catalog. */
static int disable_subscriptions(struct driver_ctx *ctx, const struct backup_recovery *r, struct err *e)
{
	AUTO(PQfinish_local) PGconn *conn = nullptr;
	AUTO(PQclear_local) PGresult *found = nullptr;

	TRY(og_connect_database(ctx, "postgres", BACKUP_SQL_MS, &conn, e));
	int rc = pg_run(conn, "SELECT 1 FROM pg_subscription WHERE subenabled", BACKUP_SQL_MS, &found, e);
	if (rc != ERR_SQL)
		TRY(rc);
	if (PQntuples(found) == 0)
		return ERR_OK;
	pg_subscriptions_warn(r);
	return pg_run(conn, "SET TRANSACTION READ WRITE; " PG_DISABLE_SUBSCRIPTIONS_SQL, BACKUP_SQL_MS, nullptr, e);
}

static bool exits_within(const struct spawned *server, int ms)
{
	return poll(&(struct pollfd){server->pidfd, POLLIN, 0}, 1, ms) > 0;
}

/* Threads that are still starting miss the signal, and the shutdown then waits for them forever. False: it was killed. */
static bool stop(const struct driver_ctx *ctx, const struct spawned *server)
{
	(void)exits_within(server, SETTLE_MS);
	kill(server->pid, SIGINT);
	return disk_work_await_exit(server->pid, ctx->driver->flushers, STOP_MS) || kill(server->pid, SIGKILL) != 0;
}

static int run(struct driver_ctx *ctx, const struct backup_recovery *r, struct err *e)
{
	char program[DRIVER_PATH_SIZE], log[PATH_MAX], home[DRIVER_PATH_SIZE], libraries[DRIVER_PATH_SIZE];
	const char *argv[] = {"/usr/bin/env", "-u", "PGHOST", "-u", "GAUSSLOG", libraries, program, "-D", r->data_dir, NULL};
	struct spawned server;
	bool is_recovered = false;
	int rc = ERR_OK, status = 0;

	TRY(og_find_server(ctx, program, e));
	og_environment(ctx, home, libraries);
	TRY(procs_start_scratch(argv, backup_path(r->work_dir, PG_LOG, log), &server, e));
	while (!is_recovered && !exits_within(&server, POLL_MS))
		is_recovered = has_recovered(ctx);
	if (is_recovered && !r->is_drill)
		rc = disable_subscriptions(ctx, r, e);
	if (is_recovered && !stop(ctx, &server))
		rc = err_set(e, ERR_TIMEOUT, "the temporary server did not shut down");
	waitpid(server.pid, &status, 0);
	close(server.pidfd);
	TRY(rc);
	if (!is_recovered || status != 0)
		return backup_explain_exit(log, e);
	return ERR_OK;
}

int og_scratch_run(struct driver_ctx *ctx, const struct buf *source, const struct backup_recovery *r, struct err *e)
{
	struct driver_ctx own = *ctx;
	char socket_dir[PATH_MAX];

	STR_COPY(own.socket_dir, backup_path(ctx->socket_dir, r->name, socket_dir));
	TRY(file_remove_tree(socket_dir, true, e));
	TRY(file_make_dirs(socket_dir, 0700, e));
	TRY(write_conf(&own, source, r->data_dir, e));
	int rc = ERR_TIMEOUT;
	for (int i = 0; i < ATTEMPTS && rc == ERR_TIMEOUT; i++)
		rc = run(&own, r, e);
	TRY(rc);
	return file_remove_tree(socket_dir, true, e);
}

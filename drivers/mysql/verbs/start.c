#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/common/failed_start.h"
#include "drivers/common/persisted.h"
#include "drivers/host/file.h"
#include "drivers/host/procs.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/check/hazards.h"
#include "drivers/mysql/check/startable.h"
#include "drivers/mysql/log/binlog.h"
#include "drivers/mysql/replication/completeness.h"
#include "drivers/mysql/replication/durability.h"
#include "drivers/mysql/replication/events.h"
#include "drivers/mysql/replication/history.h"
#include "drivers/mysql/replication/lost_log.h"
#include "drivers/mysql/replication/other_values.h"
#include "drivers/mysql/replication/relay_sync.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/layout.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/persisted.h"
#include "drivers/mysql/server/read_only.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/temporary.h"
#include "drivers/mysql/server/zone.h"
#include "drivers/mysql/verbs/series.h"
#include "drivers/mysql/verbs/verbs.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define CONNECT_LIMIT_MS 500
#define ANSWER_LIMIT_MS  (23 * 60 * 60000) /* crash recovery */
#define STOP_LIMIT_MS    60000
#define GROUP_FILES_MS   2000
#define CA_DIR           "/etc/ssl/certs"
#define ARGS_MAX         32

static int wait_answer(struct driver_ctx *ctx, struct err *e)
{
	int64_t until_ms = clock_now_ms() + ANSWER_LIMIT_MS;
	struct err why = ERR_INIT;
	char real[PATH_MAX];

	procs_real_dir(ctx->inst->data_dir, real);
	while (my_connect(ctx, CONNECT_LIMIT_MS, &why) != ERR_OK) {
		if (!procs_is_server(ctx->server_pid, real, my_of(ctx)->f->program) && kill(ctx->server_pid, 0) != 0) {
			ctx->server_pid = 0;
			return startable_explain(ctx, e);
		}
		if (why.code == ERR_REFUSED)
			return err_set(e, ERR_REFUSED, "the server refuses its OS user on the Unix socket: %.200s", why.text);
		if (clock_now_ms() >= until_ms)
			return err_set(e, ERR_TIMEOUT, "the server is running but does not answer queries yet: %.200s",
			               why.text);
		usleep(MY_POLL_MS * 1000);
	}
	return ERR_OK;
}

/* For each connection to its upstream, the server parses the system's whole CA bundle, and commits wait meanwhile. Where the
 * same CAs are in a hashed directory, OpenSSL loads them from there when it needs one. */
static bool can_skip_ca_bundle(const struct driver_ctx *ctx)
{
	glob_t found;

	for (unsigned i = 0; i < ctx->inst->environment_count; i++)
		if (strncmp(ctx->inst->environment[i], "SSL_CERT_", strlen("SSL_CERT_")) == 0)
			return false;
	if (getenv("SSL_CERT_FILE") != NULL || getenv("SSL_CERT_DIR") != NULL ||
	    glob(CA_DIR "/*.0", GLOB_NOSORT, NULL, &found) != 0)
		return false;
	globfree(&found);
	return true;
}

static int run_server(struct driver_ctx *ctx, const char *const *extra, struct err *e)
{
	char program[MY_PATH_SIZE], conf[MY_PATH_SIZE + 32], path[DRIVER_PATH_SIZE], zone[PATH_MAX], tz[PATH_MAX + 8];
	const char *argv[ARGS_MAX] = {"/usr/bin/env", "SSL_CERT_FILE=/dev/null", "SSL_CERT_DIR=" CA_DIR};
	const char *system_zone = zone_find(ctx, ctx->inst->data_dir, zone);
	size_t n = can_skip_ca_bundle(ctx) ? 3 : 1;

	startable_mark_log(ctx);
	TRY(my_find_program(ctx, my_of(ctx)->f->program, program, e));
	if (system_zone != nullptr) {
		snprintf(tz, sizeof tz, "TZ=%s", system_zone);
		argv[n++] = tz;
	}
	snprintf(conf, sizeof conf, "--defaults-file=%s", driver_path(ctx, MY_CONF, path));
	argv[n++] = program;
	argv[n++] = conf;
	while (extra != NULL && *extra != NULL && n + 1 < ARGS_MAX)
		argv[n++] = *extra++;
	argv[n] = NULL;
	return ctx->run_server(ctx, argv, e);
}

int my_stop_and_wait(struct driver_ctx *ctx, struct err *e)
{
	my_disconnect(my_of(ctx));
	if (ctx->server_pid == 0)
		return ERR_OK;
	kill(ctx->server_pid, SIGTERM);
	/* One that has missed the signal would seem to progress, by answering probes. */
	if (procs_is_alive(ctx->server_pid, STOP_LIMIT_MS) && my_connect(ctx, MY_QUERY_MS, NULL) == ERR_OK)
		return err_set(e, ERR_TIMEOUT, "the server did not begin to shut down within %d ms", STOP_LIMIT_MS);
	return driver_stop_server(ctx, 0, STOP_LIMIT_MS, e);
}

int my_kill_and_wait(struct driver_ctx *ctx, struct err *e)
{
	my_disconnect(my_of(ctx));
	return driver_stop_server(ctx, SIGKILL, STOP_LIMIT_MS, e);
}

static int start_scheduler(struct driver_ctx *ctx, struct err *e)
{
	TRY(events_suspend(ctx, e));
	if (options_defer_scheduler(ctx))
		TRY(my_query(ctx, "SET GLOBAL event_scheduler=ON", MY_STATEMENT_MS, NULL, e));
	return ERR_OK;
}

static int complete(struct driver_ctx *ctx, struct err *e)
{
	struct my_role nobody = {0};
	bool is_primary;

	/* An option that we do not know of may have let it write. */
	TRY(my_is_primary(ctx, &is_primary, e));
	if (is_primary)
		return err_set(e, ERR_REFUSED, "the server started with read_only=0: remove the cause from `settings`");
	TRY(read_only_start(ctx, e));
	TRY(other_values_find(ctx, e)); /* before a seed replaces the log */
	TRY(my_sow_seed(ctx, e));
	TRY(lost_log_erase_history(ctx, e));
	TRY(history_check_start(ctx, e));
	TRY(my_write_base(ctx, e));
	TRY(durability_check_start(ctx, e));
	TRY(completeness_check_copy(ctx, e));
	TRY(my_accounts(ctx, &nobody, false, e));
	/* A server whose events cannot be read or disabled still starts, but MariaDB's scheduler does not. */
	int rc = start_scheduler(ctx, e);
	if (rc == ERR_SQL)
		driver_note(ctx, rc, "scheduled events may not work on this server: %s", e->text);
	else
		TRY(rc);
	hazards_note(ctx);
	memory_tables_open(ctx);
	TRY(other_values_find(ctx, e)); /* a new log is examined from here on */
	TRY(relay_sync_start(ctx, e));
	TRY(my_recover_relay(ctx, e));
	return my_finish_start(ctx, e);
}

/* What every start has to do once the server answers. A server for which that fails is ended, unless it is only busy: then who
 * comes next goes on. */
static int my_complete_start(struct driver_ctx *ctx, struct err *e)
{
	int rc = complete(ctx, e);

	if (rc != ERR_OK && rc != ERR_TIMEOUT && my_kill_and_wait(ctx, NULL) != ERR_OK)
		return err_wrap(e, "(the server could not be killed)");
	return rc;
}

/* The stop is a clean one: the account is restored without the binary log, which crash recovery needs. */
static int start_with_new_account(struct driver_ctx *ctx, const char *const *extra, struct err *e)
{
	driver_note(ctx, ERR_REFUSED, "restoring the account '%s'@'localhost': %s", my_of(ctx)->user, e->text);
	TRY(my_stop_and_wait(ctx, e));
	TRY(my_add_admin(ctx, false, e));
	TRY(run_server(ctx, extra, e));
	return wait_answer(ctx, e);
}

static bool has_unresolved_commits(void)
{
	AUTO(buf_done) struct buf log = {};

	failed_start_read(&log);
	return log.len > 0 && strstr(log.data, "--tc-heuristic-recover") != NULL;
}

/* A stopping MariaDB closes its binary log before InnoDB flushes the last commits. After a power failure in between, it finds
 * prepared transactions and exits, because it looks them up only in a log that was not closed. */
static int start_with_recovery(struct driver_ctx *ctx, const char *const *extra, struct err *e)
{
	if (binlog_mark_in_use(ctx->inst->data_dir, e) != ERR_OK)
		return err_wrap(e, "cannot resolve the server's prepared transactions");
	log_warn(ctx->obj, "the server's last shutdown was interrupted -> starting it with crash recovery");
	TRY(run_server(ctx, extra, e));
	return wait_answer(ctx, e);
}

static int launch(struct driver_ctx *ctx, const char *const *extra, struct err *e)
{
	TRY(run_server(ctx, extra, e));
	int rc = wait_answer(ctx, e);
	if (rc != ERR_OK && ctx->server_pid == 0 && has_unresolved_commits())
		rc = start_with_recovery(ctx, extra, e);
	if (rc == ERR_REFUSED)
		rc = start_with_new_account(ctx, extra, e);
	return rc;
}

/* In a run of its own, before the server applies anything. A server with old system tables still serves its data, so a failure
 * does not keep it down, and the next start tries again. */
static int upgrade(struct driver_ctx *ctx, struct err *e)
{
	static const char *const options[] = {TEMPORARY_OPTIONS, "--enforce-storage-engine=", NULL};
	struct err why = ERR_INIT;
	char socket[108];

	TRY(my_spoil_start(ctx, e));
	TRY(launch(ctx, options, e));
	memory_tables_open(ctx);
	if (series_upgrade(ctx, ctx->inst->data_dir, my_socket_path(ctx, socket), &why) == ERR_OK)
		driver_note(ctx, ERR_OK, "upgraded the system tables with mariadb-upgrade");
	else
		driver_note(ctx, why.code, "%s", why.text);
	return my_stop_and_wait(ctx, e);
}

/* A database that already belongs to a group is started with any version: refusing it would take the group down. */
static int start_anew(struct driver_ctx *ctx, int mark, const char *const *extra, struct err *e)
{
	char path[MY_PATH_SIZE];
	struct err why = ERR_INIT;
	unsigned long version;

	assert(mark >= 0);
	if (version_read(ctx, &version, &why) == ERR_REFUSED)
		driver_note(ctx, why.code, "%s", why.text);
	TRY(lost_log_check_files(ctx, e));
	if (driver_variable(ctx, "TZ") != nullptr) /* for new replicas and backups */
		TRY(zone_record(ctx, e));
	TRY(my_set_fenced(ctx, e));
	TRY(my_forget_final(ctx, e));
	TRY(file_remove(my_run_path(ctx, MY_PROMOTED, path), e));
	TRY(layout_prepare(ctx, e));
	TRY(persisted_remove_managed(ctx, e));
	TRY(my_mend_relay(ctx, e));
	TRY(identity_renew(ctx, e));
	TRY(persisted_sync(ctx, false, e));
	if (series_needs_upgrade(ctx->inst->data_dir, version))
		TRY(upgrade(ctx, e));
	if (ftruncate(mark, 0) != 0)
		return err_sys(e, errno, "cannot truncate \"" MY_STARTING "\"");
	TRY(launch(ctx, extra, e));
	return my_complete_start(ctx, e);
}

/* An interrupted start has left a server that runs. While this one waited for the mark the keeper may have ended it. */
static int go_on(struct driver_ctx *ctx, int mark, const char *const *extra, struct err *e)
{
	struct err why = ERR_INIT;

	my_disconnect(my_of(ctx));
	int rc = wait_answer(ctx, &why);
	if (rc == ERR_REFUSED)
		rc = my_kill_and_wait(ctx, &why);
	if (ctx->server_pid == 0)
		return start_anew(ctx, mark, extra, e);
	if (rc != ERR_OK)
		return err_set(e, (enum err_code)rc, "%s", why.text);
	if (extra == NULL && !my_is_spoiled(mark))
		return my_complete_start(ctx, e);
	TRY(my_kill_and_wait(ctx, e));
	return start_anew(ctx, mark, extra, e);
}

int my_start_fenced(struct driver_ctx *ctx, const struct dbd_msg *order, const char *const *extra, struct err *e)
{
	struct my_id id;
	AUTO(close_local) int fd = -1;

	TRY(my_check_whole(ctx, e));
	TRY(my_id_read(ctx->inst->data_dir, &id, e));
	TRY(my_check_system_id(ctx, order, e));
	TRY(my_begin_start(ctx, &fd, e));
	if (fd < 0)
		return ERR_OK;
	if (ctx->server_pid != 0)
		return go_on(ctx, fd, extra, e);
	return start_anew(ctx, fd, extra, e);
}

int my_start(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct my_role role;

	if (order->peer_node[0] != '\0')
		return my_follow(ctx, order, e);
	if (my_has_started(ctx))
		return my_require_replica(ctx, "stop it first", e);
	TRY(my_role_read(ctx, &role, e));
	role.upstream[0] = '\0';
	TRY(my_role_write(ctx, &role, e));
	return my_start_fenced(ctx, order, NULL, e);
}

void my_refresh_group_files(struct driver_ctx *ctx, const struct my_role *role)
{
	struct err why = ERR_INIT;

	if (role->upstream[0] != '\0' && my_fetch_group_files(ctx, role, ctx->inst->data_dir, GROUP_FILES_MS, &why) != ERR_OK)
		log_warn(ctx->obj, "%s -> starting with its own", why.text);
}

int my_restart(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct my_role role;

	if (ctx->server_pid == 0)
		return ERR_OK;
	TRY(my_require_replica(ctx, "restart it with a switchover", e));
	TRY(my_role_read(ctx, &role, e));
	TRY(my_stop_and_wait(ctx, e));
	my_refresh_group_files(ctx, &role);
	TRY(my_start_fenced(ctx, order, NULL, e));
	if (role.upstream[0] != '\0')
		TRY(my_attach(ctx, 0, e));
	if (series_is_half_upgraded(ctx->inst->data_dir)) /* ends a rolling restart before the switchover */
		return err_set(e, ERR_REFUSED, "the server is running, but mariadb-upgrade has failed: see `cluster events`");
	return ERR_OK;
}

/* What it had received may take hours to apply, which a verb has. It ends in good order, so that nothing is recovered twice;
 * nobody waits for that here. */
static int leave_to_verb(struct driver_ctx *ctx, struct err *e)
{
	int rc = my_spoil_start(ctx, e);

	log_warn(ctx->obj, "the server's start was interrupted and its relay log is not applied -> restarting it");
	my_disconnect(my_of(ctx));
	TRY(rc);
	if (kill(ctx->server_pid, SIGTERM) != 0)
		return err_sys(e, errno, "cannot stop process %d", (int)ctx->server_pid);
	return ERR_OK;
}

/* The list of peers may be newer than this process. */
static int finish_start(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct peer_list peers;
	int rc = my_recover_relay(ctx, e);

	if (rc == ERR_REFUSED)
		return leave_to_verb(ctx, e);
	TRY(rc);
	if (peer_list_load(driver_path(ctx, PEER_LIST_FILE, path), &peers, NULL) == ERR_OK)
		ctx->peers = peers;
	log_info(ctx->obj, "the server's start was interrupted -> completing it");
	return my_complete_start(ctx, e);
}

/* Called for a server that answers: crash recovery may go on without whoever has begun it. A file without a name belongs to a
 * start that has just been finished. */
int my_mend_half_start(struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];
	AUTO(close_local) int fd = open(my_data_path(ctx, MY_STARTING, path), O_RDWR | O_CLOEXEC | O_NOFOLLOW);
	struct stat st;

	if (fd < 0 || flock(fd, LOCK_EX | LOCK_NB) != 0 || fstat(fd, &st) != 0 || st.st_nlink == 0)
		return ERR_OK;
	if (!my_is_spoiled(fd))
		return finish_start(ctx, e);
	log_warn(ctx->obj, "the server's start was interrupted -> killing and restarting it");
	return my_kill_and_wait(ctx, e);
}

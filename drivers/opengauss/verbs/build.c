/* gs_ctl build: a copy of the primary, or an old primary made to match it. It may throw away what is here before it has found
 * out that nobody answers there, so that is found out first. */
#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/file.h"
#include "drivers/host/space.h"
#include "drivers/host/swap.h"
#include "drivers/host/tree.h"
#include "drivers/opengauss/check/check.h"
#include "drivers/opengauss/replication/replication.h"
#include "drivers/opengauss/server/conf_file.h"
#include "drivers/opengauss/server/layout.h"
#include "drivers/opengauss/server/server.h"
#include "drivers/opengauss/server/session.h"
#include "drivers/opengauss/server/window.h"
#include "drivers/opengauss/verbs/verbs.h"
#include "drivers/pgbase/check/files.h"
#include "drivers/pgbase/check/links.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

#include <errno.h>
#include <fnmatch.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define REACH_MS      5000
#define ADMIT_MS      15000
#define ADMIT_POLL_MS 250
#define CONF_SQL      "SELECT pg_catalog.pg_read_file('postgresql.conf')"

static int finish_connect(int fd)
{
	struct pollfd p = {fd, POLLOUT, 0};
	int error = ETIMEDOUT;
	socklen_t len = sizeof error;

	if (poll(&p, 1, REACH_MS) > 0)
		getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &len);
	return error;
}

static int check_reachable(const struct dbd_msg *order, struct err *e)
{
	struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM}, *a;
	int error = 0;
	char port[8];

	snprintf(port, sizeof port, "%u", order->peer_port);
	if (getaddrinfo(order->peer_host, port, &hints, &a) != 0)
		return err_set(e, ERR_INVAL, "invalid address \"%s\"", order->peer_host);
	AUTO(close_local) int fd = socket(a->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0 || (connect(fd, a->ai_addr, a->ai_addrlen) != 0 && errno != EINPROGRESS))
		error = errno;
	else
		error = finish_connect(fd);
	freeaddrinfo(a);
	if (error != 0)
		return err_set(e, ERR_UNREACHABLE, "node \"%s\" at %s:%u: %s: the local data is unchanged", order->peer_node,
		               order->peer_host, order->peer_port, strerror(error));
	return ERR_OK;
}

/* The last line says only that the build has failed. Another one shows repl_uuid. */
static void explain_failure(char *output, struct err *e)
{
	const char *line, *cause = NULL;

	while ((line = strsep(&output, "\n")) != NULL)
		if (fnmatch("*@(could not|cannot|fail|fatal|error)*", line, FNM_EXTMATCH | FNM_CASEFOLD) == 0 &&
		    fnmatch("*@(build failed|repl_uuid)*", line, FNM_EXTMATCH) != 0)
			cause = line;
	if (cause == NULL || strstr(e->text, "build failed") == NULL)
		return;
	if (strstr(cause, "]: ") != NULL)
		cause = strstr(cause, "]: ") + strlen("]: ");
	err_set(e, e->code, "build failed: %s", cause);
}

static int run_build(struct driver_ctx *ctx, const char *const *args, struct err *e)
{
	AUTO(buf_done) struct buf out = {};
	int rc = og_ctl(ctx, args, DRIVER_COPY_MS, &out, e);

	if (rc != ERR_OK)
		explain_failure(out.data, e);
	return rc;
}

static int run_watched(struct driver_ctx *ctx, const char *const *args, struct err *e)
{
	TRY(space_watch_begin(ctx->inst->data_dir, e));
	return space_watch_end(run_build(ctx, args, e), e);
}

/* The old files have been set aside. A build that has reached the reserve gives back the space of its tables and its WAL. */
static int run_full_build(struct driver_ctx *ctx, const char *const *args, const char *dir, struct err *e)
{
	static const char *const large[] = {"base", "pg_xlog", "pg_wal"};
	char path[DRIVER_PATH_SIZE + sizeof "/pg_xlog/"];
	int rc = run_watched(ctx, args, e);

	if (rc == ERR_OK || space_spare_bytes(ctx->inst->data_dir) > 0)
		return rc;
	if (file_write(pg_data_path(ctx, SWAP_INCOMPLETE, path), "", 0, NULL) != ERR_OK)
		return rc;
	for (size_t i = 0; i < sizeof large / sizeof large[0]; i++) {
		snprintf(path, sizeof path, "%s/%s/", dir, large[i]);
		if (file_remove_tree(path, false, NULL) != ERR_OK)
			return err_wrap(e, "(could not empty \"%s\")", path);
	}
	return rc;
}

/* From the marker on the directory is usable only if the build ends well, and what was built is the group's database. */
static int build(struct driver_ctx *ctx, const struct dbd_msg *order, const char *kind, const char *marker, struct err *e)
{
	char path[DRIVER_PATH_SIZE], fenced[DRIVER_PATH_SIZE], dir[DRIVER_PATH_SIZE];
	const char *const args[] = {"build", "-b", kind, "-q", "-D", dir, NULL};
	bool is_full = strcmp(kind, "full") == 0;

	str_copy(dir, sizeof dir, ctx->inst->data_dir);
	TRY(file_write(driver_path(ctx, marker, path), "", 0, e));
	if (is_full) {
		TRY(og_layout_stage(ctx, dir, e));
		TRY(run_full_build(ctx, args, dir, e));
	} else {
		TRY(run_build(ctx, args, e));
	}
	TRY(og_layout_unstage(ctx, e));
	TRY(pg_check_system_id(ctx, order, e));
	if (is_full)
		TRY(og_survey_inherit(ctx, e));
	snprintf(fenced, sizeof fenced, "%s/" OG_FENCED, ctx->inst->data_dir);
	TRY(file_write(fenced, "", 0, e));
	TRY(og_layout_sync(ctx, e));
	return file_remove(path, e);
}

/* What both need; *role is written when the build has ended well. */
static int prepare(struct driver_ctx *ctx, const struct dbd_msg *order, struct pg_role *role, struct err *e)
{
	TRY(driver_require_stopped(ctx, e));
	TRY(og_check_alone(ctx, e));
	TRY(pg_role_read(ctx, role, e));
	TRY(pg_role_set_upstream(role, order, e));
	TRY(check_reachable(order, e));
	TRY(og_layout_unstage(ctx, e));
	TRY(og_hazards_check(ctx, e));
	return og_layout_remove_lost_found(ctx, e);
}

/* The primary admits a new node a moment after it has joined. */
static int ask_peer(struct driver_ctx *ctx, const struct dbd_msg *order, const char *sql, int wait_ms, PGresult **ret,
                    struct err *e)
{
	int64_t until_ms = clock_now_ms() + wait_ms;
	AUTO(PQfinish_local) PGconn *conn = nullptr;
	int rc;

	while ((rc = og_connect_peer(ctx, order, &conn, e)) != ERR_OK && clock_now_ms() < until_ms)
		usleep(ADMIT_POLL_MS * 1000);
	TRY(rc);
	return pg_run(conn, sql, OG_PEER_MS, ret, e);
}

static int copy_secret(struct driver_ctx *ctx, struct og_conf *c, const void *theirs, struct err *e)
{
	static const char *const names[] = {"repl_auth_mode", "repl_uuid"};
	char value[OG_VALUE_SIZE];

	(void)ctx;
	(void)e;
	for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
		if (og_conf_get(theirs, names[i], value))
			og_conf_set_text(c, names[i], value);
		else if (og_conf_get(c, names[i], value))
			og_conf_remove(c, names[i]);
	return ERR_OK;
}

/* The directory may be left from another database. If the primary cannot be asked, the build shows whether that matters. */
static int renew_secret(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	AUTO(og_conf_done) struct og_conf theirs = {};
	struct err why = ERR_INIT;
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (ask_peer(ctx, order, CONF_SQL, 0, &r, &why) != ERR_OK)
		return ERR_OK;
	buf_puts(&theirs.text, PQgetvalue(r, 0, 0));
	return og_conf_update(ctx, copy_secret, &theirs, NULL, e);
}

/* A build needs a postgresql.conf and does not copy one. A derivative that does not hand it out costs a gs_initdb. */
static int prepare_dir(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char marker[DRIVER_PATH_SIZE], dir[DRIVER_PATH_SIZE], wal[DRIVER_PATH_SIZE];
	struct err why = ERR_INIT;
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (!file_exists(driver_path(ctx, PG_CREATING, marker)) && pg_data_has(ctx, "postgresql.conf"))
		return renew_secret(ctx, order, e);
	if (ask_peer(ctx, order, CONF_SQL, ADMIT_MS, &r, &why) != ERR_OK) {
		driver_note(ctx, ERR_REFUSED, "using default settings, because those of %s cannot be read: %s",
		            order->peer_node, why.text);
		return og_initdb(ctx, NULL, e);
	}
	TRY(og_layout_claim(ctx, marker, dir, wal, e));
	TRY(og_layout_unstage(ctx, e));
	TRY(file_make_dirs(ctx->inst->data_dir, 0700, e));
	TRY(og_survey_write_shared(ctx, PQgetvalue(r, 0, 0), e));
	if (chmod(ctx->inst->data_dir, 0700) != 0)
		return err_sys(e, errno, "chmod \"%s\"", ctx->inst->data_dir);
	return file_remove(marker, e);
}

/* The old files stay as hard links, so the build needs about as much space again. */
static int keep_data_dir(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	const struct tree data = {ctx->inst->data_dir, NULL};
	struct set_aside trial;
	uint64_t bytes;

	TRY(tree_measure(&data, NULL, &bytes, e));
	TRY(set_aside_begin(ctx, order, "data", bytes, &trial, e));
	set_aside_abort(&trial);
	return set_aside_data_dir(ctx, order, pg_linked_dirs, e);
}

/* A full build deletes the files before it copies. What a failed one leaves behind has been set aside before. */
static int set_aside_data(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char marker[DRIVER_PATH_SIZE], path[DRIVER_PATH_SIZE];
	bool is_retry = file_exists(driver_path(ctx, PG_REBUILDING, marker)) &&
	                (pg_data_has(ctx, SWAP_INCOMPLETE) || pg_data_has(ctx, OG_BUILDING) || !pg_has_cluster(ctx));

	if (!pg_has_remains(ctx) || (file_exists(driver_path(ctx, PG_CREATING, path)) && !pg_has_cluster(ctx)))
		return ERR_OK;
	TRY(og_only_copy_release(ctx, order, e));
	if (!is_retry)
		TRY(keep_data_dir(ctx, order, e));
	TRY(file_write(marker, "", 0, e));
	return file_write(pg_data_path(ctx, SWAP_INCOMPLETE, path), "", 0, e);
}

/* The server compares its last record with the primary's at each connection, and has one state for a fork and for missing WAL.
 */
int og_diagnose(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	static const char sql[] = "SELECT detail_information FROM pg_stat_get_stream_replications() WHERE detail_information"
	                          " IN ('WAL segment removed', 'Timeline not matched')";
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(og_query(ctx, sql, OG_PEER_MS, &r, e));
	if (PQntuples(r) > 0)
		return err_set(e, ERR_STRANDED, "this replica cannot continue with the WAL of node \"%s\": %s",
		               order->peer_node, PQgetvalue(r, 0, 0));
	return ERR_OK;
}

static int rewind_in_window(struct driver_ctx *ctx, const struct dbd_msg *order, struct pg_role role, struct err *e)
{
	enum log_relation relation = LOG_UNKNOWN;
	char path[DRIVER_PATH_SIZE];

	TRY(renew_secret(ctx, order, e));
	TRY(og_settings_write_for_build(ctx, &role, e));
	TRY(set_aside_before_rewind(ctx, order, pg_linked_dirs, e));
	TRY(og_only_copy_release(ctx, order, e));
	TRY(og_wal_compare(ctx, order, &relation, e));
	if (relation == LOG_CONTAINED) {
		TRY(file_write(pg_data_path(ctx, OG_FENCED, path), "", 0, e));
		return og_role_write(ctx, &role, e);
	}
	TRY(og_wal_set_aside(ctx, order, e));
	TRY(og_only_copy_hold(ctx, e));
	if (build(ctx, order, "incremental", PG_REWINDING, e) != ERR_OK)
		return err_wrap(e, "incremental build from node \"%s\" failed, reinitialize the instance", order->peer_node);
	TRY(og_only_copy_release(ctx, order, e));
	return og_role_write(ctx, &role, e);
}

int og_rewind(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct pg_role role;

	TRY(prepare(ctx, order, &role, e));
	TRY(pg_check_whole(ctx, e));
	TRY(pg_check_system_id(ctx, order, e));
	og_window_open(ctx, order);
	int rc = rewind_in_window(ctx, order, role, e);
	og_window_close(ctx, order);
	return rc;
}

/* Promise 9: a build skips a database whose directory is a symbolic link, and succeeds. A peer that refuses the question, as a
 * derivative may, is copied without this check. */
static int build_all_databases(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	static const char sql[] = "SELECT concat('base/', d) FROM pg_catalog.pg_ls_dir('base') d WHERE d ~ '^[0-9]+$'";
	char marker[DRIVER_PATH_SIZE];
	struct err why = ERR_INIT;
	AUTO(PQclear_local) PGresult *dirs = nullptr;

	(void)ask_peer(ctx, order, sql, 0, &dirs, &why);
	TRY(build(ctx, order, "full", PG_REBUILDING, e));
	for (int i = 0; i < PQntuples(dirs); i++) {
		if (pg_data_has(ctx, PQgetvalue(dirs, i, 0)))
			continue;
		TRY(file_write(driver_path(ctx, PG_REBUILDING, marker), "", 0, e));
		return err_set(e, ERR_REFUSED,
		               "the build skipped \"%s\" of node \"%s\", as it does a symbolic link: " PG_LINK_ADVICE,
		               PQgetvalue(dirs, i, 0), order->peer_node);
	}
	return ERR_OK;
}

int og_rebuild(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct pg_role role;

	if (ctx->inst->clone.command != NULL || ctx->inst->clone.from != NULL)
		return err_set(e, ERR_REFUSED,
		               "instances: clone is not supported for %s, which builds replicas with %s: remove it",
		               og_flavour(ctx)->title, og_flavour(ctx)->ctl);
	TRY(pg_files_check_before_copy(ctx, NULL, e));
	TRY(prepare(ctx, order, &role, e));
	TRY(set_aside_data(ctx, order, e));
	TRY(prepare_dir(ctx, order, e));
	TRY(og_settings_write_for_build(ctx, &role, e));
	TRY(build_all_databases(ctx, order, e));
	TRY(file_remove(driver_path(ctx, PG_REWINDING, path), e));
	TRY(file_remove(pg_data_path(ctx, SWAP_INCOMPLETE, path), e));
	TRY(file_remove(driver_path(ctx, PG_CREATING, path), e));
	return og_role_write(ctx, &role, e);
}

/* gs_ctl build: a copy of the primary, or an old primary made to match it. It may throw away what is here before it has found
 * out that nobody answers there, so that is found out first. */
#include "core/base/clock.h"
#include "drivers/common/file.h"
#include "drivers/opengauss/hazards.h"
#include "drivers/opengauss/layout.h"
#include "drivers/opengauss/og.h"
#include "drivers/opengauss/survey.h"
#include "drivers/common/set_aside.h"
#include "drivers/common/swap.h"
#include "drivers/common/tree.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define REACH_MS 5000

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
	int fd, error = 0;
	char port[8];

	snprintf(port, sizeof port, "%u", order->peer_port);
	if (getaddrinfo(order->peer_host, port, &hints, &a) != 0)
		return err_set(e, ERR_INVAL, "invalid address \"%s\"", order->peer_host);
	fd = socket(a->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0 || (connect(fd, a->ai_addr, a->ai_addrlen) != 0 && errno != EINPROGRESS))
		error = errno;
	else
		error = finish_connect(fd);
	if (fd >= 0)
		close(fd);
	freeaddrinfo(a);
	return error == 0 ? ERR_OK
	                  : err_set(e, ERR_UNREACHABLE, "node \"%s\" at %s:%u: %s: the local data is unchanged",
	                            order->peer_node, order->peer_host, order->peer_port, strerror(error));
}

/* From the marker on the directory is usable only if the build ends well, and what was built is the group's database. */
static int build(struct driver_ctx *ctx, const struct dbd_msg *order, const char *kind, const char *marker, struct err *e)
{
	char path[DRIVER_PATH_SIZE], fenced[DRIVER_PATH_SIZE], dir[DRIVER_PATH_SIZE];
	const char *const args[] = {"build", "-b", kind, "-q", "-D", dir, NULL};
	int rc = file_write(driver_path(ctx, marker, path), "", 0, e);

	str_copy(dir, sizeof dir, ctx->inst->data_dir);
	if (rc != ERR_OK || (strcmp(kind, "full") == 0 && (rc = og_layout_stage(ctx, dir, e)) != ERR_OK))
		return rc;
	rc = og_ctl(ctx, args, DRIVER_COPY_MS, NULL, e);
	if (rc != ERR_OK || (rc = og_layout_unstage(ctx, e)) != ERR_OK || (rc = pg_check_system_id(ctx, order, e)) != ERR_OK)
		return rc;
	if (strcmp(kind, "full") == 0 && (rc = og_survey_inherit(ctx, e)) != ERR_OK)
		return rc;
	snprintf(fenced, sizeof fenced, "%s/" OG_FENCED, ctx->inst->data_dir);
	if ((rc = file_write(fenced, "", 0, e)) != ERR_OK)
		return rc;
	return file_remove(path, e);
}

/* What both need; *role is written when the build has ended well. */
static int prepare(struct driver_ctx *ctx, const struct dbd_msg *order, struct pg_role *role, struct err *e)
{
	int rc;

	if ((rc = driver_require_stopped(ctx, e)) != ERR_OK || (rc = og_check_alone(ctx, e)) != ERR_OK ||
	    (rc = pg_role_read(ctx, role, e)) != ERR_OK || (rc = pg_role_set_upstream(role, order, e)) != ERR_OK ||
	    (rc = check_reachable(order, e)) != ERR_OK || (rc = og_layout_unstage(ctx, e)) != ERR_OK ||
	    (rc = og_hazards_check(ctx, e)) != ERR_OK)
		return rc;
	return og_layout_remove_lost_found(ctx, e);
}

/* Neither the fork point nor the end of the WAL can be read from these files, so all of the WAL is kept. */
static int set_aside_wal(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char dir[DRIVER_PATH_SIZE];
	const struct tree wal = {og_layout_wal(ctx, dir), NULL};
	struct set_aside s;
	uint64_t bytes;
	int rc;

	if ((rc = tree_measure(&wal, NULL, &bytes, e)) != ERR_OK ||
	    (rc = set_aside_begin(ctx, order, "wal", bytes, &s, e)) != ERR_OK)
		return rc;
	if ((rc = tree_copy(&wal, s.dir, e)) != ERR_OK ||
	    (rc = set_aside_commit(ctx, &s, "the WAL before an incremental build", e)) != ERR_OK)
		set_aside_abort(&s);
	return rc;
}

int og_rewind(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct pg_role role;
	int rc;

	if ((rc = prepare(ctx, order, &role, e)) != ERR_OK || (rc = pg_check_whole(ctx, e)) != ERR_OK ||
	    (rc = pg_check_system_id(ctx, order, e)) != ERR_OK || (rc = og_settings_write_for_build(ctx, &role, e)) != ERR_OK ||
	    (rc = set_aside_wal(ctx, order, e)) != ERR_OK)
		return rc;
	if (build(ctx, order, "incremental", PG_REWINDING, e) != ERR_OK)
		return err_wrap(e, "incremental build from node \"%s\" failed, reinitialize the instance", order->peer_node);
	return og_role_write(ctx, &role, e);
}

/* A build wants a configuration to read, so an empty directory gets a database that is then replaced. */
static int prepare_dir(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	snprintf(path, sizeof path, "%s/postgresql.conf", ctx->inst->data_dir);
	if (file_exists(path) && !file_exists(driver_path(ctx, PG_CREATING, path)))
		return ERR_OK;
	return og_initdb(ctx, e);
}

static int clear_markers(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	int rc = file_remove(driver_path(ctx, PG_REWINDING, path), e);

	if (rc == ERR_OK)
		rc = file_remove(pg_data_path(ctx, SWAP_INCOMPLETE, path), e);
	return rc == ERR_OK ? file_remove(driver_path(ctx, PG_CREATING, path), e) : rc;
}

/* A full build deletes the files before it copies. What a failed one leaves behind has been set aside before. */
static int set_aside_data(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char marker[DRIVER_PATH_SIZE], path[DRIVER_PATH_SIZE];
	bool is_retry = file_exists(driver_path(ctx, PG_REBUILDING, marker)) &&
	                (pg_data_has(ctx, SWAP_INCOMPLETE) || pg_data_has(ctx, OG_BUILDING) || !pg_has_cluster(ctx));
	int rc;

	if (!pg_has_remains(ctx) || (file_exists(driver_path(ctx, PG_CREATING, path)) && !pg_has_cluster(ctx)))
		return ERR_OK;
	if ((!is_retry && (rc = set_aside_data_dir(ctx, order, pg_linked_dirs, e)) != ERR_OK) ||
	    (rc = file_write(marker, "", 0, e)) != ERR_OK)
		return rc;
	return file_write(pg_data_path(ctx, SWAP_INCOMPLETE, path), "", 0, e);
}

int og_rebuild(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct pg_role role;
	int rc;

	if (ctx->inst->clone.command != NULL || ctx->inst->clone.from != NULL)
		return err_set(e, ERR_REFUSED,
		               "instances: clone is not supported for %s, which builds replicas with %s: remove it",
		               og_flavour(ctx)->title, og_flavour(ctx)->ctl);
	if ((rc = prepare(ctx, order, &role, e)) != ERR_OK || (rc = set_aside_data(ctx, order, e)) != ERR_OK ||
	    (rc = prepare_dir(ctx, e)) != ERR_OK || (rc = og_settings_write_for_build(ctx, &role, e)) != ERR_OK ||
	    (rc = build(ctx, order, "full", PG_REBUILDING, e)) != ERR_OK || (rc = clear_markers(ctx, e)) != ERR_OK)
		return rc;
	return og_role_write(ctx, &role, e);
}

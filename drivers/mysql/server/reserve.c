/* Both servers keep a single connection beyond max_connections, for administrators. Commits that wait for a replica hold their
 * connections even after their clients have gone, so they can lock out the replica that they wait for. A second port would have
 * to be fenced and opened in firewalls. Instead max_connections is raised while the server is full, and max_user_connections=1
 * keeps clients out of the additional connections. */
#include "drivers/mysql/server/reserve.h"

#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/server.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#define SAVED   "connection-limits"
#define RESERVE 100 /* a client occupies one until it has been refused, and many may try at once */
#define MARGIN  4   /* for a server that is almost full: attaching a replica takes several connections at a time */

struct limits {
	long total, per_user;
};

/* The operator's limits. They are in the file while ours are in effect; one that the operator has changed since then counts. */
static struct limits read_configured(int fd, pid_t server, struct limits current)
{
	struct limits saved, configured = current;
	char text[64] = "", *at = text;

	if (pread(fd, text, sizeof text - 1, 0) <= 0 || strtol(at, &at, 10) != server)
		return current;
	saved.total = strtol(at, &at, 10);
	saved.per_user = strtol(at, &at, 10);
	if (current.total == saved.total + MARGIN || current.total == saved.total + RESERVE)
		configured.total = saved.total;
	if (current.per_user == 1)
		configured.per_user = saved.per_user;
	return configured;
}

static int save_configured(int fd, pid_t server, struct limits configured, struct err *e)
{
	char text[64];
	int len = snprintf(text, sizeof text, "%-12d %-12ld %-12ld\n", (int)server, configured.total, configured.per_user);

	return pwrite(fd, text, (size_t)len, 0) == len ? ERR_OK : err_sys(e, errno, "cannot save the connection limits");
}

/* MariaDB cannot change max_user_connections if it was started with 0. */
static struct limits choose(const struct my_flavour *f, struct limits configured, long connected)
{
	if (connected >= configured.total)
		return (struct limits){configured.total + RESERVE, f->is_mariadb && configured.per_user == 0 ? 0 : 1};
	if (connected >= configured.total - MARGIN)
		configured.total += MARGIN;
	return configured;
}

static int read_server(struct my *my, int limit_ms, struct limits *ret, long *ret_connected, struct err *e)
{
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	TRY(my_run(my->conn, my->f->connections, limit_ms, &r, e));
	MYSQL_ROW row = my_next_row(r);
	if (row == NULL)
		return err_set(e, ERR_PROTOCOL, "the server does not report Threads_connected");
	*ret = (struct limits){strtol(row[0], NULL, 10), strtol(row[1], NULL, 10)};
	*ret_connected = strtol(row[2], NULL, 10);
	return ERR_OK;
}

/* Clients are kept out before the reserve opens, and until it has closed. */
static int set_limits(struct my *my, struct limits current, struct limits wanted, int limit_ms, struct err *e)
{
	char sql[160];

	if (wanted.per_user == current.per_user)
		snprintf(sql, sizeof sql, "SET GLOBAL max_connections=%ld", wanted.total);
	else if (wanted.per_user == 1)
		snprintf(sql, sizeof sql, "SET GLOBAL max_user_connections=1, GLOBAL max_connections=%ld", wanted.total);
	else
		snprintf(sql, sizeof sql, "SET GLOBAL max_connections=%ld, GLOBAL max_user_connections=%ld", wanted.total,
		         wanted.per_user);
	return my_run(my->conn, sql, limit_ms, NULL, e);
}

static int adjust(struct driver_ctx *ctx, int fd, int limit_ms, struct err *e)
{
	struct my *my = my_of(ctx);
	struct limits current = {0};
	long connected = 0;

	TRY(read_server(my, limit_ms, &current, &connected, e));
	struct limits configured = read_configured(fd, ctx->server_pid, current);
	struct limits wanted = choose(my->f, configured, connected);
	if (wanted.total == current.total && wanted.per_user == current.per_user)
		return ERR_OK;
	if (connected >= configured.total)
		log_warn(ctx->obj, "all %ld connections are in use -> opening the reserve for replication", configured.total);
	TRY(save_configured(fd, ctx->server_pid, configured, e));
	TRY(set_limits(my, current, wanted, limit_ms, e));
	if (wanted.total == configured.total && ftruncate(fd, 0) != 0)
		return err_sys(e, errno, "cannot clear the saved connection limits");
	return ERR_OK;
}

int reserve_keep(struct driver_ctx *ctx, int limit_ms, struct err *e)
{
	char path[MY_PATH_SIZE];

	AUTO(close_local) int fd = open(my_run_path(ctx, SAVED, path), O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	if (fd < 0)
		return err_sys(e, errno, "cannot open \"%s\"", path);
	if (flock(fd, LOCK_EX | LOCK_NB) == 0) /* else another worker is doing the same */
		TRY(my_keep(ctx, adjust(ctx, fd, limit_ms, e)));
	return ERR_OK;
}

long reserve_full_limit(struct driver_ctx *ctx)
{
	char path[MY_PATH_SIZE];
	struct limits current = {};
	long connected = 0;
	AUTO(close_local) int fd = open(my_run_path(ctx, SAVED, path), O_RDONLY | O_CLOEXEC);

	if (fd < 0 || my_connect(ctx, MY_QUERY_MS, NULL) != ERR_OK)
		return 0;
	if (my_keep(ctx, read_server(my_of(ctx), MY_QUERY_MS, &current, &connected, NULL)) != ERR_OK)
		return 0;
	struct limits configured = read_configured(fd, ctx->server_pid, current);
	return current.total == configured.total + RESERVE ? configured.total : 0;
}

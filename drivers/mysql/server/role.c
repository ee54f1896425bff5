/* What the driver keeps about an instance. */
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/server.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#define LOCK_LIMIT_MS 20000
#define FILE_MAX      4096

static const char *word(const char *s)
{
	return s[0] != '\0' ? s : "-";
}

static void unword(char *s)
{
	if (strcmp(s, "-") == 0)
		s[0] = '\0';
}

/* No file yet: nobody. */
int my_role_read(const struct driver_ctx *ctx, struct my_role *ret, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct my_role r = {0};
	AUTO(buf_done) struct buf text = {};
	int rc = file_read_tail(driver_path(ctx, MY_ROLE, path), FILE_MAX, &text, e);

	if (rc == ERR_NOTFOUND) {
		*ret = r;
		return ERR_OK;
	}
	TRY(rc);
	int n = sscanf(text.data != NULL ? text.data : "", "%39s %63s %u %u %319s", r.upstream, r.host, &r.port, &r.sync_count,
	               r.sync_members);
	if (n != 5)
		return err_set(e, ERR_IO, "\"%s\" is damaged: remove it", path);
	unword(r.upstream);
	unword(r.host);
	unword(r.sync_members);
	*ret = r;
	return ERR_OK;
}

int my_role_write(const struct driver_ctx *ctx, const struct my_role *r, struct err *e)
{
	char path[DRIVER_PATH_SIZE], text[FILE_MAX];

	snprintf(text, sizeof text, "%s %s %u %u %s\n", word(r->upstream), word(r->host), r->port, r->sync_count,
	         word(r->sync_members));
	return file_update(driver_path(ctx, MY_ROLE, path), text, NULL, e);
}

/* The names go into statements, so they are checked here, once. */
int my_role_set_upstream(struct my_role *role, const struct dbd_msg *order, struct err *e)
{
	if (order->peer_node[0] == '\0' || order->peer_port == 0)
		return err_set(e, ERR_INVAL, "the command names no node to replicate from");
	if (!str_is_name(order->peer_node) || strspn(order->peer_host, "0123456789abcdefABCDEF.:") != strlen(order->peer_host))
		return err_set(e, ERR_INVAL, "invalid node name \"%s\" or IP address \"%s\"", order->peer_node,
		               order->peer_host);
	str_copy(role->upstream, sizeof role->upstream, order->peer_node);
	str_copy(role->host, sizeof role->host, order->peer_host);
	role->port = order->peer_port;
	return ERR_OK;
}

bool my_has_id(const char *data_dir)
{
	char path[MY_PATH_SIZE];

	snprintf(path, sizeof path, "%s/" MY_ID, data_dir);
	return file_exists(path);
}

int my_id_read(const char *data_dir, struct my_id *ret, struct err *e)
{
	char path[MY_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};
	struct my_id id = {0};

	snprintf(path, sizeof path, "%s/" MY_ID, data_dir);
	int rc = file_read_tail(path, FILE_MAX, &text, e);
	if (rc == ERR_NOTFOUND)
		return err_set(e, ERR_REFUSED,
		               "data directory \"%s\" holds a database that does not belong to this cluster: move away its "
		               "contents, and it will be reinitialized from the primary",
		               data_dir);
	TRY(rc);
	int n = sscanf(text.data != NULL ? text.data : "", "%39s %u", id.system, &id.server);
	if (n != 2)
		return err_set(e, ERR_IO, "\"%s\" is damaged: reinitialize this instance", path);
	*ret = id;
	return ERR_OK;
}

int my_id_write(const char *data_dir, const struct my_id *id, struct err *e)
{
	char path[MY_PATH_SIZE], text[128];

	snprintf(path, sizeof path, "%s/" MY_ID, data_dir);
	snprintf(text, sizeof text, "%s %u\n", id->system, id->server);
	return file_write(path, text, strlen(text), e);
}

int my_check_system_id(const struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct my_id id;

	if (order->system_id[0] == '\0')
		return ERR_OK;
	TRY(my_id_read(ctx->inst->data_dir, &id, e));
	if (strcmp(id.system, order->system_id) != 0)
		return err_set(e, ERR_REFUSED, DBD_FOREIGN_DATA, id.system, order->system_id);
	return ERR_OK;
}

char *my_run_path(const struct driver_ctx *ctx, const char *name, char *buf)
{
	snprintf(buf, MY_PATH_SIZE, "%s/%s", ctx->socket_dir, name);
	return buf;
}

int my_write_json(const char *path, const json_t *value, struct err *e)
{
	AUTO(free_local) char *text = json_dumps(value, JSON_COMPACT);

	if (text == NULL)
		return err_set(e, ERR_NOMEM, "out of memory for \"%s\"", path);
	return file_update(path, text, NULL, e);
}

int my_lock(const struct driver_ctx *ctx, int *ret_fd, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	int fd = open(driver_path(ctx, MY_LOCK, path), O_RDWR | O_CREAT | O_CLOEXEC, 0600), tries = LOCK_LIMIT_MS / MY_POLL_MS;

	if (fd < 0)
		return err_sys(e, errno, "cannot open \"%s\"", path);
	while (flock(fd, LOCK_EX | LOCK_NB) != 0) {
		if (errno != EWOULDBLOCK || --tries == 0) {
			close(fd);
			return err_set(e, ERR_TIMEOUT, "another mha-dbd process is changing the server's replication");
		}
		usleep(MY_POLL_MS * 1000);
	}
	*ret_fd = fd;
	return ERR_OK;
}

bool my_counts_as_primary(const struct driver_ctx *ctx, bool is_read_only)
{
	char path[MY_PATH_SIZE];

	if (!is_read_only)
		return true;
	return file_exists(my_run_path(ctx, MY_PROMOTED, path)) && !driver_is_fenced(ctx->driver, ctx->inst);
}

int my_mark_promoted(const struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];

	if (file_exists(my_run_path(ctx, MY_PROMOTED, path)) || driver_is_fenced(ctx->driver, ctx->inst))
		return ERR_OK;
	return file_write(path, "", 0, e);
}

int my_is_primary(struct driver_ctx *ctx, bool *ret, struct err *e)
{
	long long is_fenced = 0;

	TRY(my_query_number(ctx, my_of(ctx)->f->is_fenced, &is_fenced, e));
	*ret = my_counts_as_primary(ctx, is_fenced != 0);
	return ERR_OK;
}

int my_require_replica(struct driver_ctx *ctx, const char *why, struct err *e)
{
	bool is_primary;

	TRY(my_is_primary(ctx, &is_primary, e));
	if (is_primary)
		return err_set(e, ERR_REFUSED, "the server is running as a primary: %s", why);
	return ERR_OK;
}

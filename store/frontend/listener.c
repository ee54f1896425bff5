#include "store/frontend/listener.h"

#include "core/base/log.h"
#include "core/base/str.h"
#include "store/frontend/protocol/connection.h"
#include "store/frontend/protocol/sql_tls.h"
#include "store/frontend/session/admission.h"
#include "store/frontend/session/role.h"
#include "store/frontend/tcp_listener.h"
#include "store/frontend/work/link.h"
#include "store/shim/stream_listen.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define BACKLOG 4096 /* the kernel has a limit of its own */

struct listener {
	struct frontend *f;
	uv_pipe_t pipe, nodes;
	struct tcp_listener *tcp; /* NULL: none */
	bool has_pipe, has_nodes; /* initialised, so to be closed */
	unsigned handles_open;
	char path[108];
	void (*done_cb)(void *arg);
	void *done_arg;
};

static void connection_cb(uv_stream_t *server, int status)
{
	struct listener *l = server->data;

	if (status < 0)
		log_warn("sql", "could not accept connection: %s", uv_strerror(status));
	else if (server == (uv_stream_t *)&l->nodes)
		guest_accept(&l->f->works, server);
	else
		session_accept(l->f, server, server == (uv_stream_t *)&l->pipe);
}

/* libuv of this age knows no abstract names: bound here. */
static int listen_nodes(struct listener *l, struct err *e)
{
	const char *name = node_sql_address(l->f->node);
	struct sockaddr_un sun = {.sun_family = AF_UNIX};
	socklen_t len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(name));
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	memcpy(sun.sun_path, name, strlen(name));
	sun.sun_path[0] = '\0';
	uv_pipe_init(l->f->loop, &l->nodes, 0);
	l->nodes.data = l;
	l->has_nodes = true;
	if (fd < 0 || bind(fd, (struct sockaddr *)&sun, len) != 0 || uv_pipe_open(&l->nodes, fd) != 0) {
		(void)err_sys(e, errno, "could not bind socket %s for forwarded SQL", name);
		if (fd >= 0)
			close(fd);
		return ERR_IO;
	}
	if (stream_listen((uv_stream_t *)&l->nodes, BACKLOG, connection_cb) != 0)
		return err_set(e, ERR_IO, "could not listen on socket %s for forwarded SQL", name);
	return ERR_OK;
}

static int listen_unix(struct listener *l, const struct config *c, struct err *e)
{
	int n = snprintf(l->path, sizeof(l->path), "%s/.s.PGSQL.%u", c->run_dir, c->ports.sql);
	int rc;

	if (n < 0 || (size_t)n >= sizeof(l->path)) {
		l->path[0] = '\0';
		return err_set(e, ERR_INVAL, "run_dir \"%s\" is too long for a Unix socket path: use a shorter one",
		               c->run_dir);
	}
	if (mkdir(c->run_dir, 0755) != 0 && errno != EEXIST)
		return err_sys(e, errno, "could not create run_dir \"%s\"", c->run_dir);
	unlink(l->path); /* what a dead process left: the dqlite directory's lock has shown that none is alive */
	uv_pipe_init(l->f->loop, &l->pipe, 0);
	l->pipe.data = l;
	l->has_pipe = true;
	rc = uv_pipe_bind(&l->pipe, l->path);
	if (rc == 0)
		rc = chmod(l->path, 0666) == 0 ? 0 : -errno; /* who may do what is decided by the peer's uid */
	if (rc == 0)
		rc = stream_listen((uv_stream_t *)&l->pipe, BACKLOG, connection_cb);
	if (rc != 0)
		return err_set(e, ERR_IO, "could not listen on SQL socket \"%s\": %s; check that run_dir is writable", l->path,
		               uv_strerror(rc));
	return ERR_OK;
}

static void part_closed(void *arg)
{
	struct listener *l = arg;

	if (--l->handles_open > 0)
		return;
	if (l->done_cb != NULL)
		l->done_cb(l->done_arg);
	free(l);
}

static void closed_cb(uv_handle_t *handle)
{
	part_closed(handle->data);
}

/* Sessions that are still on their way out find neither. */
static void close_parts(struct listener *l)
{
	struct frontend *f = l->f;
	struct tls_server *tls = f->tls;
	struct roles *roles = f->roles;

	f->tls = NULL;
	f->roles = NULL;
	tls_server_close(tls, part_closed, l);
	roles_close(roles, part_closed, l);
}

void listener_close(struct listener *l, void (*done_cb)(void *arg), void *arg)
{
	l->done_cb = done_cb;
	l->done_arg = arg;
	l->handles_open = 2 + (l->has_pipe ? 1 : 0) + (l->tcp != NULL ? 1 : 0) + (l->has_nodes ? 1 : 0);
	close_parts(l);
	if (l->has_pipe && l->path[0] != '\0')
		unlink(l->path);
	if (l->has_pipe)
		uv_close((uv_handle_t *)&l->pipe, closed_cb);
	if (l->has_nodes)
		uv_close((uv_handle_t *)&l->nodes, closed_cb);
	if (l->tcp != NULL)
		tcp_listener_close(l->tcp, part_closed, l);
}

int listener_start(struct frontend *f, struct listener **ret, struct err *e)
{
	struct listener *l = mem_alloc(sizeof(*l));
	int rc = ERR_OK;

	l->f = f;
	admission_start(f);
	f->roles = roles_new(f);
	f->tls = tls_server_new(f);
	if (f->config->sql.auth != SQL_AUTH_OFF && !config_is_arbiter(f->config))
		rc = tcp_listener_start(f, &l->tcp, e);
	if (rc == ERR_OK)
		rc = listen_nodes(l, e);
	if (rc == ERR_OK)
		rc = listen_unix(l, f->config, e); /* last: its file is the sign that the store is ready */
	if (rc != ERR_OK) {
		listener_close(l, NULL, NULL);
		return rc;
	}
	*ret = l;
	return ERR_OK;
}

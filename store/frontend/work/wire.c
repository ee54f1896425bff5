#include "store/frontend/work/wire.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define READ_BYTES 65536

struct wire {
	uv_pipe_t pipe;
	uv_timer_t kick; /* tells what broke inside of a call */
	const struct wire_events *events;
	void *arg;
	struct buf in, out;
	size_t writing; /* bytes on their way */
	bool is_broken, is_closed;
	unsigned handles_open;
};

struct write {
	uv_write_t req;
	struct buf data;
};

static void broken_cb(uv_timer_t *timer)
{
	struct wire *w = timer->data;

	w->events->on_broken(w->arg);
}

static void break_soon(struct wire *w)
{
	if (w->is_broken || w->is_closed)
		return;
	w->is_broken = true;
	uv_read_stop((uv_stream_t *)&w->pipe);
	uv_timer_start(&w->kick, broken_cb, 0, 0);
}

/* --- in --- */

static void alloc_cb(uv_handle_t *handle, size_t suggested, uv_buf_t *ret)
{
	struct wire *w = handle->data;

	(void)suggested;
	if (w->in.cap < w->in.len + READ_BYTES) {
		w->in.cap = 2 * w->in.len + READ_BYTES;
		w->in.data = mem_resize(w->in.data, w->in.cap);
	}
	*ret = uv_buf_init(w->in.data + w->in.len, (unsigned)(w->in.cap - w->in.len));
}

static void take_frames(struct wire *w)
{
	size_t at = 0, size;
	const char *why;
	struct msg_in m;
	enum frame_status status = FRAME_OK;

	while (!w->is_broken && !w->is_closed &&
	       (status = msg_next_frame(w->in.data + at, w->in.len - at, &m, &size, &why)) == FRAME_OK) {
		at += size;
		w->events->on_frame(w->arg, &m);
	}
	if (status == FRAME_BAD)
		break_soon(w);
	if (w->is_closed)
		return;
	memmove(w->in.data, w->in.data + at, w->in.len - at);
	w->in.len -= at;
}

static void read_cb(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
	struct wire *w = stream->data;

	(void)buf;
	if (n < 0) {
		break_soon(w);
		return;
	}
	w->in.len += (size_t)n;
	take_frames(w);
}

/* --- out --- */

static void written_cb(uv_write_t *req, int status)
{
	struct write *write = req->data;
	struct wire *w = req->handle->data;

	w->writing -= write->data.len;
	buf_done(&write->data);
	free(write);
	if (status < 0) {
		break_soon(w);
		return;
	}
	wire_flush(w);
	if (w->events->on_written != NULL && !w->is_closed)
		w->events->on_written(w->arg);
}

void wire_flush(struct wire *w)
{
	struct write *write;
	uv_buf_t buf;

	if (w->writing > 0 || w->out.len == 0 || w->is_broken || w->is_closed)
		return;
	write = mem_alloc(sizeof(*write));
	write->req.data = write;
	write->data = w->out;
	memset(&w->out, 0, sizeof(w->out));
	buf = uv_buf_init(write->data.data, (unsigned)write->data.len);
	w->writing = write->data.len;
	if (uv_write(&write->req, (uv_stream_t *)&w->pipe, &buf, 1, written_cb) == 0)
		return;
	w->writing = 0;
	buf_done(&write->data);
	free(write);
	break_soon(w);
}

struct buf *wire_out(struct wire *w)
{
	return &w->out;
}

size_t wire_queued(const struct wire *w)
{
	return w->writing + w->out.len;
}

/* --- life --- */

static struct wire *wire_init(uv_loop_t *loop, const struct wire_events *events, void *arg)
{
	struct wire *w = mem_alloc(sizeof(*w));

	w->events = events;
	w->arg = arg;
	uv_pipe_init(loop, &w->pipe, 0);
	uv_timer_init(loop, &w->kick);
	w->pipe.data = w;
	w->kick.data = w;
	w->handles_open = 2;
	return w;
}

static void start(struct wire *w, int rc)
{
	if (rc != 0 || uv_read_start((uv_stream_t *)&w->pipe, alloc_cb, read_cb) != 0)
		break_soon(w);
}

struct wire *wire_new(uv_loop_t *loop, int fd, const struct wire_events *events, void *arg)
{
	struct wire *w = wire_init(loop, events, arg);
	int rc = uv_pipe_open(&w->pipe, fd);

	if (rc != 0)
		close(fd);
	start(w, rc);
	return w;
}

struct wire *wire_accept(uv_loop_t *loop, uv_stream_t *server, const struct wire_events *events, void *arg)
{
	struct wire *w = wire_init(loop, events, arg);

	start(w, uv_accept(server, (uv_stream_t *)&w->pipe));
	return w;
}

bool wire_is_own(struct wire *w)
{
	struct ucred peer;
	socklen_t len = sizeof(peer);
	int fd;

	return uv_fileno((uv_handle_t *)&w->pipe, &fd) == 0 && getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0 &&
	       peer.pid == getpid();
}

static void closed_cb(uv_handle_t *handle)
{
	struct wire *w = handle->data;

	if (--w->handles_open > 0)
		return;
	buf_done(&w->in);
	buf_done(&w->out);
	free(w);
}

void wire_close(struct wire *w)
{
	if (w == NULL || w->is_closed)
		return;
	w->is_closed = true;
	uv_close((uv_handle_t *)&w->pipe, closed_cb);
	uv_close((uv_handle_t *)&w->kick, closed_cb);
}

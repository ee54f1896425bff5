/* What a session sends. */
#include "store/frontend/protocol/command.h"
#include "store/frontend/protocol/connection.h"
#include "store/frontend/protocol/limit.h"

#include "store/frontend/pg/messages.h"
#include "store/frontend/protocol/sql_tls.h"
#include "store/frontend/session/notify.h"

#include <stdlib.h>
#include <string.h>

struct write {
	uv_write_t req;
	struct session *s;
	struct buf data;
};

static void written_cb(uv_write_t *req, int status)
{
	struct write *w = req->data;
	struct session *s = w->s;

	buf_done(&w->data);
	free(w);
	if (s->phase == SESSION_CLOSED)
		return;
	s->is_writing = false;
	if (status < 0) {
		session_close(s);
		return;
	}
	if (s->wants_flush || s->phase == SESSION_ENDING)
		session_flush(s);
	exec_written(s);
	if (s->phase == SESSION_ENDING && !s->is_writing)
		session_close(s);
	else
		notify_idle(s);
}

/* Rows of a running operation that have not been accepted yet under the lease stay behind. Its marks move with what is left. */
static void take_out(struct session *s, struct buf *ret)
{
	struct op *op = &s->op;
	bool is_writing = op->done != NULL && op->in.sink == &s->out;

	if (!is_writing || op->is_accepted) {
		op->was_flushed = op->was_flushed || (is_writing && s->out.len > op->rows_at);
		*ret = s->out;
		memset(&s->out, 0, sizeof(s->out));
		if (is_writing)
			op->mark = op->rows_at = 0;
		return;
	}
	buf_add(ret, s->out.data, op->mark);
	if (op->mark > 0)
		memmove(s->out.data, s->out.data + op->mark, s->out.len - op->mark + 1);
	s->out.len -= op->mark;
	op->rows_at -= op->mark;
	op->mark = 0;
}

/* Most answers fit into the socket at once; then libuv's request, its callback and its epoll_ctl are spared. Returns what was
 * taken; an error comes again with the request for the rest. */
static size_t write_now(struct session *s, const struct buf *data)
{
	uv_buf_t buf = uv_buf_init(data->data, (unsigned)data->len);
	int n = s->phase == SESSION_READY && data->len > 0 ? uv_try_write(&s->io.stream, &buf, 1) : 0;

	return n > 0 ? (size_t)n : 0;
}

void session_flush(struct session *s)
{
	struct buf data = {0};
	struct write *w;
	uv_buf_t buf;
	size_t done;

	s->wants_flush = true;
	if (s->is_writing || s->out.len == 0 || s->phase == SESSION_CLOSED)
		return;
	take_out(s, &data);
	sql_tls_seal(s, &data);
	s->wants_flush = false;
	session_watch_client(s);
	done = write_now(s, &data);
	if (done == data.len) {
		buf_done(&data);
		return;
	}
	w = mem_alloc(sizeof(*w));
	w->s = s;
	w->req.data = w;
	w->data = data;
	buf = uv_buf_init(data.data + done, (unsigned)(data.len - done));
	s->is_writing = true;
	if (uv_write(&w->req, &s->io.stream, &buf, 1, written_cb) != 0) {
		s->is_writing = false;
		buf_done(&w->data);
		free(w);
	}
}

void session_ready(struct session *s)
{
	char status = s->tx == TX_FAILED ? 'E' : s->tx == TX_EXPLICIT ? 'T' : 'I';

	limit_stop(s);
	activity_note_ready(s);
	if (status == 'I')
		command_end_tx(s, true);
	notify_deliver(s);
	msg_put_ready(&s->out, status);
	session_flush(s);
}

/* What a session sends. */
#include "store/frontend/protocol/command.h"
#include "store/frontend/protocol/connection.h"
#include "store/frontend/protocol/limit.h"

#include "store/frontend/pg/messages.h"
#include "store/frontend/protocol/sql_tls.h"
#include "store/frontend/session/notify.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define SEAL_BYTES ((size_t)256 << 10) /* encrypted in one step of the loop */

struct write {
	uv_write_t req;
	struct session *s;
	struct buf data;
	size_t taken; /* of data: these bytes are written, or on their way */
	struct buf sealed;
};

static void write_done(struct write *w)
{
	buf_done(&w->data);
	buf_done(&w->sealed);
}

/* The next bytes for the socket; borrowed from w. */
static uv_buf_t take_part(struct write *w)
{
	char *at = w->data.data + w->taken;
	size_t len = w->data.len - w->taken;

	if (w->s->tls == nullptr) {
		w->taken += len;
		return uv_buf_init(at, (unsigned)len);
	}
	len = MIN(len, SEAL_BYTES);
	w->taken += len;
	buf_clear(&w->sealed);
	sql_tls_seal(w->s, at, len, w->taken == w->data.len, &w->sealed);
	return uv_buf_init(w->sealed.data, (unsigned)w->sealed.len);
}

static void written_cb(uv_write_t *req, int status)
{
	struct write *w = req->data;
	struct session *s = w->s;

	if (s->phase != SESSION_CLOSED && status == 0 && w->taken < w->data.len) {
		uv_buf_t part = take_part(w);

		status = uv_write(req, &s->io.stream, &part, 1, written_cb);
		if (status == 0)
			return;
	}
	write_done(w);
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
static size_t write_now(struct session *s, const uv_buf_t *part)
{
	int n = s->phase == SESSION_READY && part->len > 0 ? uv_try_write(&s->io.stream, part, 1) : 0;

	return n > 0 ? (size_t)n : 0;
}

void session_flush(struct session *s)
{
	struct write first = {.s = s}, *w;
	uv_buf_t part;
	size_t done;

	s->wants_flush = true;
	if (s->is_writing || s->out.len == 0 || s->phase == SESSION_CLOSED)
		return;
	take_out(s, &first.data);
	s->wants_flush = false;
	session_watch_client(s);
	part = take_part(&first);
	done = write_now(s, &part);
	if (done == part.len && first.taken == first.data.len) {
		write_done(&first);
		return;
	}
	w = mem_alloc(sizeof(*w));
	*w = first;
	w->req.data = w;
	part = uv_buf_init(part.base + done, (unsigned)(part.len - done));
	s->is_writing = true;
	if (uv_write(&w->req, &s->io.stream, &part, 1, written_cb) != 0) {
		s->is_writing = false;
		write_done(w);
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

#include "store/frontend/protocol/connection.h"

#include "core/base/random.h"
#include "store/dq/stats.h"
#include "store/frontend/pg/messages.h"
#include "store/frontend/protocol/command.h"
#include "store/frontend/protocol/copy.h"
#include "store/frontend/protocol/cursor.h"
#include "store/frontend/protocol/extended.h"
#include "store/frontend/protocol/keepalive.h"
#include "store/frontend/protocol/limit.h"
#include "store/frontend/protocol/login.h"
#include "store/frontend/protocol/lookahead.h"
#include "store/frontend/protocol/simple.h"
#include "store/frontend/protocol/sql_tls.h"
#include "store/frontend/protocol/startup.h"
#include "store/frontend/session/notify.h"
#include "store/frontend/session/restoring.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define STARTUP_MS     60000 /* as PostgreSQL's authentication_timeout */
#define EXCESS_MS      3000  /* the same for a client that will be refused */
#define ENDING_MS      2000
#define READ_BYTES     8192
#define BACKLOG_BYTES  (1024 * 1024) /* no more is read while the session is busy */
#define STRANGER_BYTES 16384         /* nor this much from somebody who has not logged in */

/* How long an unreachable client may block others. */
#define SILENT_WRITER_MS      5000
#define SILENT_LOCK_HOLDER_MS 30000

/* Keeps the session if it can, because the network may return. Advisory locks end only with their session. */
static void unblock_writers(struct session *s)
{
	if (s->advisory.held != NULL || s->cancel_text != NULL || s->is_writing)
		session_close(s);
	else if (s->is_busy || copy_is_reading(s))
		limit_cancel(s, "canceling statement because the client was unreachable");
	else
		work_lose(s->tx_work);
}

static void probe_cb(uv_timer_t *timer)
{
	struct session *s = timer->data;
	bool can_block = s->tx_work != NULL && !exec_has_lost_tx(s) && (s->tx_may_block || !s->has_slot);
	bool is_urgent = can_block || s->advisory.held != NULL;
	bool is_watched = is_urgent || keepalive_has_unacknowledged(&s->io.tcp);

	keepalive_set(&s->io.tcp, is_urgent);
	s->silent_ms = is_watched ? keepalive_count_silence(&s->io.tcp, s->silent_ms) : 0;
	if (!is_watched)
		uv_timer_stop(timer);
	else if (s->silent_ms >= (is_urgent ? SILENT_LOCK_HOLDER_MS : KEEPALIVE_LIMIT_MS))
		session_close(s);
	else if (can_block && s->silent_ms >= SILENT_WRITER_MS)
		unblock_writers(s);
}

void session_watch_client(struct session *s)
{
	if (!s->is_unix && !uv_is_active((uv_handle_t *)&s->probe))
		uv_timer_start(&s->probe, probe_cb, KEEPALIVE_TICK_MS, KEEPALIVE_TICK_MS);
}

/* --- the end --- */

/* What the session has on the leader besides its operation. */
static void leave_leader(struct session *s)
{
	exec_drop(s);
	restoring_drop(s);
	advisory_release_all(s);
	channel_unwind(s, 0, false);
	channel_unlisten(s, NULL);
	watch_end_all(s);
}

void session_close(struct session *s)
{
	if (s->phase == SESSION_CLOSED)
		return;
	cluster_forget(s);
	leave_leader(s);
	login_drop(s);
	sql_tls_free(s);
	simple_done(&s->simple);
	extended_done(s);
	command_done(s);
	s->phase = SESSION_CLOSED;
	TAILQ_REMOVE(&s->f->sessions, s, link);
	uv_close(&s->io.handle, session_handle_closed);
	uv_close((uv_handle_t *)&s->timer, session_handle_closed);
	uv_close((uv_handle_t *)&s->limit, session_handle_closed);
	uv_close((uv_handle_t *)&s->probe, session_handle_closed);
}

void session_end(struct session *s, const struct sqlerr *e)
{
	bool is_asked = s->phase == SESSION_READY && s->is_busy;

	if (s->phase >= SESSION_ENDING)
		return;
	if (s->op.done != NULL && s->op.in.sink == &s->out && s->out.len > s->op.mark)
		s->out.len = s->op.mark; /* rows that nobody may see */
	leave_leader(s);
	login_drop(s);
	s->phase = SESSION_ENDING;
	s->is_busy = true;
	msg_put_error(&s->out, "FATAL", e);
	if (is_asked) /* else libpq waits for it, meets the end of the stream, and keeps only "server closed the connection" */
		msg_put_ready(&s->out, 'I');
	session_timer_start(s, ENDING_MS, session_close);
	session_flush(s);
}

/* --- errors --- */

static void failed_tx_ended(struct session *s, const struct sqlerr *e)
{
	(void)e;
	session_resume(s);
}

void session_fail(struct session *s, const struct sqlerr *e)
{
	/* Nothing can follow but ROLLBACK, unless there is a savepoint to go back to: the slot is others' now. */
	bool can_roll_back = s->tx == TX_IMPLICIT || (s->tx == TX_EXPLICIT && s->savepoints == 0);
	struct sqlerr canceled = SQLERR_INIT;

	if (s->phase != SESSION_READY)
		return;
	msg_put_error(&s->out, "ERROR", limit_explain(s, e, &canceled));
	limit_stop(s);
	schema_end_statement(s);
	repeat_forget(&s->repeats);
	if (s->tx == TX_NONE || s->tx == TX_IMPLICIT)
		command_end_tx(s, false);
	if (s->simple.is_active)
		simple_abort(s);
	else
		s->is_skipping = true;
	s->tx = s->tx == TX_EXPLICIT ? TX_FAILED : s->tx == TX_IMPLICIT ? TX_NONE : s->tx;
	if (can_roll_back && s->tx_work != NULL) {
		s->is_busy = true;
		exec_end_tx(s, false, failed_tx_ended);
	} else {
		session_resume(s);
	}
}

/* How long the client may keep its transaction waiting; 0: for ever. Who holds the slot keeps others from writing. */
static int64_t idle_limit_ms(const struct session *s)
{
	int64_t ms = settings_get_ms(&s->settings, SETTING_IDLE_TX_TIMEOUT);

	return ((s->tx_may_block || s->savepoints > 0) && s->has_slot && !exec_has_lost_tx(s)) ||
	                       ((s->tx == TX_EXPLICIT || s->tx == TX_FAILED) && ms < SETTINGS_IDLE_TX_MAX_MS)
	               ? ms
	               : 0;
}

static void idle_tx_cb(struct session *s)
{
	struct sqlerr e = SQLERR_INIT;

	if (idle_limit_ms(s) == 0) /* the transaction was lost meanwhile, and blocks nobody */
		return;
	sqlerr_set(&e, "25P03", "terminating connection due to idle-in-transaction timeout");
	sqlerr_hint(&e, "%s is %s, because an open transaction can block other writers.", SETTING_IDLE_TX_TIMEOUT,
	            settings_get(&s->settings, SETTING_IDLE_TX_TIMEOUT));
	session_end(s, &e);
}

static void protocol_error(struct session *s, const char *why)
{
	struct sqlerr e = SQLERR_INIT;

	sqlerr_set(&e, "08P01", "protocol violation: %s", why);
	session_end(s, &e);
}

/* Its answer ends with ReadyForQuery, as that of a Query. */
static void refuse_call(struct session *s)
{
	struct sqlerr e = SQLERR_INIT;

	s->simple.is_active = true;
	if (s->tx == TX_FAILED)
		sqlerr_set(&e, "25P02", "current transaction is aborted, commands ignored until end of transaction block");
	else
		sqlerr_set(&e, "0A000", "fast-path function calls are not supported: use SELECT");
	session_fail(s, &e);
}

/* --- in --- */

static void handle_message(struct session *s, struct msg_in *m)
{
	if (copy_is_reading(s) && m->type != 'X') {
		copy_take(s, m);
		return;
	}
	switch (m->type) {
	case 'Q':
		if (!s->is_skipping)
			simple_query(s, m);
		break;
	case 'S':
		s->is_skipping = false;
		extended_sync(s);
		break;
	case 'H':
		session_flush(s);
		break;
	case 'X':
		session_close(s);
		break;
	case 'F': /* a function by its OID */
		if (!s->is_skipping)
			refuse_call(s);
		break;
	case 'd': /* COPY that was refused: what the client had under way */
	case 'c':
	case 'f':
		break;
	default:
		if (s->is_skipping)
			break;
		if (!extended_handle(s, m))
			protocol_error(s, "unknown message type");
	}
}

/* A statement or its parameters, of a length that PostgreSQL would accept, fail without ending the session. */
static bool refuse_long_message(struct session *s, const char *data)
{
	int32_t size = msg_get_i32(&(struct msg_in){.body = data + 1, .len = 4});
	struct sqlerr e = SQLERR_INIT;

	if ((data[0] != 'Q' && data[0] != 'P' && data[0] != 'B') || size <= MSG_MAX_BYTES || size >= 1 << 30 ||
	    copy_is_reading(s))
		return false;
	s->in_excess = 1 + (size_t)size;
	if (s->is_skipping)
		return true;
	session_timer_stop(s);
	s->simple.is_active = data[0] == 'Q';
	sqlerr_set(&e, "54000", "the statement or its parameters exceed the limit of %d MB", MSG_MAX_BYTES / 1024 / 1024);
	sqlerr_hint(&e, "Use COPY, or split it into several statements.");
	session_fail(s, &e);
	return true;
}

/* False when no whole message is there. */
static bool take_message(struct session *s)
{
	const char *data = s->in.data + s->in_at, *why = "";
	bool is_startup = s->phase == SESSION_STARTUP;
	struct msg_in m;
	size_t size;

	if (s->in.len == s->in_at)
		return false;
	if (s->in_excess > 0) {
		size = s->in.len - s->in_at < s->in_excess ? s->in.len - s->in_at : s->in_excess;
		s->in_at += size;
		s->in_excess -= size;
		return true;
	}
	switch (msg_next(data, s->in.len - s->in_at, is_startup, &m, &size, &why)) {
	case FRAME_MORE:
		if (s->phase == SESSION_LOGIN && s->in.len - s->in_at > STRANGER_BYTES)
			protocol_error(s, "authentication message is too long");
		return false;
	case FRAME_BAD:
		if (s->phase == SESSION_READY && refuse_long_message(s, data))
			return true;
		protocol_error(s, why);
		return false;
	default:
		break;
	}
	s->in_at += size;
	if (is_startup) {
		startup_handle(s, &m);
	} else if (s->phase == SESSION_LOGIN) {
		login_message(s, &m);
	} else {
		session_timer_stop(s); /* the limit of an idle transaction counts from the last work */
		handle_message(s, &m);
	}
	return true;
}

static bool step(struct session *s)
{
	if (s->simple.is_active && !copy_is_reading(s)) {
		simple_next(s);
		return true;
	}
	if (s->phase == SESSION_READY && s->in.len > s->in_at && slice_is_over(s)) {
		slice_wait(s, session_pump);
		return false;
	}
	return take_message(s);
}

static void alloc_cb(uv_handle_t *handle, size_t suggested, uv_buf_t *ret)
{
	struct session *s = handle->data;
	struct buf *in = &s->in;

	(void)suggested;
	if (s->in_at > 0) {
		memmove(in->data, in->data + s->in_at, in->len - s->in_at);
		in->len -= s->in_at;
		s->in_at = 0;
	}
	if (in->cap < in->len + READ_BYTES) {
		in->cap = 2 * in->len + READ_BYTES;
		in->data = mem_resize(in->data, in->cap);
	}
	*ret = uv_buf_init(in->data + in->len, (unsigned)(in->cap - in->len));
}

static void read_cb(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
	struct session *s = stream->data;

	(void)buf;
	if (n < 0) {
		session_close(s);
		return;
	}
	if (sql_tls_take(s, (size_t)n))
		session_pump(s);
}

void session_read(struct session *s, bool is_wanted)
{
	if (is_wanted == s->is_reading || s->phase == SESSION_CLOSED)
		return;
	s->is_reading = is_wanted;
	if (!is_wanted)
		uv_read_stop(&s->io.stream);
	else if (uv_read_start(&s->io.stream, alloc_cb, read_cb) != 0)
		session_close(s);
}

void session_pump(struct session *s)
{
	int64_t idle_ms;
	bool is_occupied;

	if (s->is_pumping)
		return;
	s->is_pumping = true;
	while (!s->is_busy && s->slice.cb == nullptr && s->phase <= SESSION_READY && step(s))
		;
	s->is_pumping = false;
	if (s->phase == SESSION_CLOSED)
		return;
	(void)slice_is_over(s); /* accounts for the last step */
	is_occupied = s->is_busy || s->slice.cb != nullptr;
	/* A transaction that holds or awaits the write slot ends within seconds if its client's host dies. */
	if (s->tx != TX_NONE || s->advisory.held != NULL)
		session_watch_client(s);
	idle_ms = s->phase == SESSION_READY && !is_occupied ? idle_limit_ms(s) : 0;
	if (idle_ms > 0 && !uv_is_active((uv_handle_t *)&s->timer))
		session_timer_start(s, idle_ms, idle_tx_cb);
	if (s->in_at == s->in.len && s->in.cap > BACKLOG_BYTES) { /* after a large message */
		buf_done(&s->in);
		s->in_at = 0;
	}
	session_read(s, !is_occupied || s->in.len - s->in_at < (s->phase == SESSION_READY ? BACKLOG_BYTES : STRANGER_BYTES));
}

void session_resume(struct session *s)
{
	s->is_busy = false;
	session_pump(s);
}

/* --- the beginning --- */

static void startup_late_cb(struct session *s)
{
	session_close(s);
}

static void setup_tcp(struct session *s)
{
	uv_tcp_nodelay(&s->io.tcp, 1);
	keepalive_set(&s->io.tcp, false);
}

/* Who is on the other end of a unix socket: root and the own user are administrators. */
static void setup_unix(struct session *s)
{
	struct ucred peer;
	socklen_t len = sizeof(peer);
	int fd;

	if (uv_fileno(&s->io.handle, &fd) != 0 || getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) != 0)
		return;
	s->is_admin = peer.uid == 0 || peer.uid == geteuid();
	s->is_own_user = peer.uid == geteuid();
}

static struct session *session_new(struct frontend *f, bool is_unix)
{
	static const struct protocol protocol = {session_flush,   session_end, limit_cancel,
	                                         copy_is_reading, cursor_list, lookahead_repeats};
	struct session *s = mem_alloc(sizeof(*s));
	uint32_t random[2] = {0, 0};

	s->f = f;
	s->protocol = &protocol;
	s->is_unix = is_unix;
	if (is_unix)
		uv_pipe_init(f->loop, &s->io.pipe, 0);
	else
		uv_tcp_init(f->loop, &s->io.tcp);
	uv_timer_init(f->loop, &s->timer);
	uv_timer_init(f->loop, &s->limit);
	uv_timer_init(f->loop, &s->probe);
	s->io.handle.data = s;
	s->timer.data = s->limit.data = s->probe.data = s;
	s->handles_open = 4;
	random_fill(random, sizeof(random));
	s->pid = (int32_t)(random[0] & 0x7fffffff);
	s->secret = (int32_t)random[1];
	random_fill(&s->owner_id, sizeof(s->owner_id));
	stats.clients = ++f->session_count;
	f->admitted[s->admission]++;
	TAILQ_INSERT_TAIL(&f->sessions, s, link);
	return s;
}

void session_accept(struct frontend *f, uv_stream_t *server, bool is_unix)
{
	struct session *s = session_new(f, is_unix);
	struct sqlerr e = SQLERR_INIT;

	if (uv_accept(server, &s->io.stream) != 0) {
		session_close(s);
		return;
	}
	if (is_unix)
		setup_unix(s);
	else
		setup_tcp(s);
	/* This is the last resort, because libpq hides an error that comes before the TLS handshake. The socket is closed
	 * immediately, so that a burst of connections holds no descriptors. */
	if (!admission_request(s)) {
		admission_explain(f, &e);
		session_end(s, &e);
		session_close(s);
		return;
	}
	session_timer_start(s, s->admission == ADMISSION_EXCESS ? EXCESS_MS : STARTUP_MS, startup_late_cb);
	session_read(s, true);
}

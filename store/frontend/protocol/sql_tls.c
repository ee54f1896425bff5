#include "store/frontend/protocol/sql_tls.h"

#include "core/base/clock.h"
#include "store/frontend/protocol/connection.h"
#include "store/frontend/protocol/sql_cert.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define SLICE_NS   (2 * CLOCK_NS_PER_MS) /* of one turn of the loop, for handshakes */
#define ROOM_BYTES 8192
#define TLS_RECORD 0x16 /* the first byte of a TLS connection; a startup packet begins with 0 */

/* As PostgreSQL's. libpq may read no more at a time, and then waits on its socket while the rest of the record is in OpenSSL. */
#define RECORD_BYTES 8192

struct sql_tls {
	struct session *s;
	SSL *ssl; /* NULL: its turn has not come */
	bool is_direct, is_ready;
	struct buf early; /* a hello that came before its turn */
};

struct tls_server {
	struct sql_cert cert;
	uv_idle_t turn; /* runs while somebody waits */
	struct session_list waiting;
	void (*done_cb)(void *arg);
	void *done_arg;
};

/* --- bytes that are no session's: handshakes, alerts --- */

struct raw_write {
	uv_write_t req;
	struct buf data;
};

static void raw_written_cb(uv_write_t *req, int status)
{
	struct raw_write *w = req->data;

	(void)status; /* the session's reading side notices a broken connection */
	buf_done(&w->data);
	free(w);
}

/* Takes data. */
static void send_raw(struct session *s, struct buf *data)
{
	struct raw_write *w = mem_alloc(sizeof(*w));
	uv_buf_t buf = uv_buf_init(data->data, (unsigned)data->len);

	w->req.data = w;
	w->data = *data;
	if (uv_write(&w->req, &s->io.stream, &buf, 1, raw_written_cb) != 0)
		raw_written_cb(&w->req, -1);
}

static void take_sealed(struct sql_tls *t, struct buf *ret)
{
	BIO *out = SSL_get_wbio(t->ssl);
	char *data;
	long len = BIO_get_mem_data(out, &data);

	if (len > 0)
		buf_add(ret, data, (size_t)len);
	(void)BIO_reset(out);
}

static void send_pending(struct sql_tls *t)
{
	struct buf data = {0};

	take_sealed(t, &data);
	if (data.len > 0)
		send_raw(t->s, &data);
}

/* --- reading --- */

static void make_room(struct buf *in)
{
	if (in->cap >= in->len + ROOM_BYTES)
		return;
	in->cap = 2 * in->len + ROOM_BYTES;
	in->data = mem_resize(in->data, in->cap);
}

/* Everything that can be read now. False: the session is closed. */
static bool open_sealed(struct sql_tls *t)
{
	struct session *s = t->s;
	int n, why;

	do {
		make_room(&s->in);
		n = SSL_read(t->ssl, s->in.data + s->in.len, (int)(s->in.cap - s->in.len));
		if (n > 0)
			s->in.len += (size_t)n;
	} while (n > 0);
	why = SSL_get_error(t->ssl, n);
	ERR_clear_error();
	send_pending(t); /* an answer to a change of keys */
	/* After a farewell the end of the stream follows: what came before it is still handled. */
	if (why == SSL_ERROR_WANT_READ || why == SSL_ERROR_ZERO_RETURN)
		return true;
	session_close(s);
	return false;
}

static void put_sealed(struct sql_tls *t, const char *data, size_t len)
{
	if (t->ssl == NULL)
		buf_add(&t->early, data, len);
	else if (BIO_write(SSL_get_rbio(t->ssl), data, (int)len) != (int)len)
		abort(); /* no memory */
}

/* --- handshakes, in turn --- */

static void turn_cb(uv_idle_t *turn);

/* Nothing more is read from it meanwhile. */
static void wait_for_turn(struct session *s)
{
	struct tls_server *v = s->f->tls;

	if (s->is_in_turn || v == NULL)
		return;
	s->is_in_turn = true;
	TAILQ_INSERT_TAIL(&v->waiting, s, turn_link);
	session_read(s, false);
	uv_idle_start(&v->turn, turn_cb);
}

static void leave_turn(struct session *s)
{
	if (s->is_in_turn)
		TAILQ_REMOVE(&s->f->tls->waiting, s, turn_link);
	s->is_in_turn = false;
}

/* The client may begin now; a direct one has begun. False: not possible (any more). */
static bool begin(struct tls_server *v, struct sql_tls *t)
{
	SSL_CTX *ctx = sql_cert_context(&v->cert);
	BIO *in = BIO_new(BIO_s_mem()), *out = BIO_new(BIO_s_mem());
	struct buf yes = {0};

	if (ctx == NULL || in == NULL || out == NULL || (t->ssl = SSL_new(ctx)) == NULL) {
		BIO_free(in);
		BIO_free(out);
		return false;
	}
	SSL_set_bio(t->ssl, in, out);
	SSL_set_accept_state(t->ssl);
	if (!t->is_direct) {
		buf_add(&yes, "S", 1);
		send_raw(t->s, &yes);
	}
	if (t->early.len > 0)
		put_sealed(t, t->early.data, t->early.len);
	buf_done(&t->early);
	return true;
}

/* Whoever speaks TLS from the first byte on must name the protocol: else a browser could be made to talk to this port. */
static bool is_for_us(const struct sql_tls *t)
{
	const unsigned char *name = NULL;
	unsigned len = 0;

	SSL_get0_alpn_selected(t->ssl, &name, &len);
	return !t->is_direct || len > 0;
}

/* False: it has failed. */
static bool shake_hands(struct sql_tls *t)
{
	int rc = SSL_do_handshake(t->ssl), why = SSL_get_error(t->ssl, rc);

	ERR_clear_error();
	send_pending(t);
	t->is_ready = rc == 1 && is_for_us(t);
	return t->is_ready || (rc != 1 && why == SSL_ERROR_WANT_READ);
}

static void step(struct tls_server *v, struct session *s)
{
	struct sql_tls *t = s->tls;

	if (t == NULL)
		session_pump(s);
	else if ((t->ssl == NULL && !begin(v, t)) || (!t->is_ready && !shake_hands(t)))
		session_close(s);
	else if (t->is_ready && open_sealed(t))
		session_pump(s);
}

static void turn_cb(uv_idle_t *turn)
{
	struct tls_server *v = turn->data;
	int64_t end_ns = clock_now_ns() + SLICE_NS;
	struct session *s;

	while ((s = TAILQ_FIRST(&v->waiting)) != NULL) {
		leave_turn(s);
		session_read(s, true);
		step(v, s);
		if (clock_now_ns() >= end_ns)
			return;
	}
	uv_idle_stop(turn);
}

/* --- for the session --- */

static void start(struct session *s, bool is_direct)
{
	s->tls = mem_alloc(sizeof(*s->tls));
	s->tls->s = s;
	s->tls->is_direct = is_direct;
	wait_for_turn(s);
}

static bool is_available(const struct session *s)
{
	return s->tls == NULL && !s->is_unix && s->f->tls != NULL && sql_cert_context(&s->f->tls->cert) != NULL;
}

bool sql_tls_accept(struct session *s)
{
	if (!is_available(s))
		return false;
	if (s->in.len > s->in_at)
		session_close(s);
	else
		start(s, false);
	return true;
}

bool sql_tls_take(struct session *s, size_t n)
{
	const char *data = s->in.data + s->in.len;
	bool is_stranger = s->phase < SESSION_READY && !s->is_unix && s->f->tls != NULL;

	if (s->tls == NULL && s->phase == SESSION_STARTUP && s->in.len == 0 && data[0] == TLS_RECORD && is_available(s))
		start(s, true);
	if (s->tls == NULL)
		s->in.len += n;
	else
		put_sealed(s->tls, data, n);
	if (is_stranger)
		wait_for_turn(s);
	else if (s->tls != NULL)
		return s->tls->is_ready && open_sealed(s->tls);
	return !is_stranger;
}

/* One record at a time, because the BIO never shrinks, and each reset clears all of its memory. */
void sql_tls_seal(struct session *s, const char *data, size_t len, bool is_last, struct buf *ret)
{
	struct sql_tls *t = s->tls;

	if (!t->is_ready)
		return;
	for (size_t at = 0; at < len; at += RECORD_BYTES) {
		/* Into memory; after a failure there is nothing to send. */
		if (SSL_write(t->ssl, data + at, (int)MIN(len - at, RECORD_BYTES)) <= 0)
			ERR_clear_error();
		take_sealed(t, ret);
	}
	if (is_last && s->phase == SESSION_ENDING && s->out.len == 0) {
		(void)SSL_shutdown(t->ssl);
		ERR_clear_error();
		take_sealed(t, ret);
	}
}

size_t sql_tls_binding(const struct session *s, unsigned char *ret)
{
	X509 *cert = s->tls != NULL ? SSL_get_certificate(s->tls->ssl) : NULL;
	int digest = NID_undef;
	const EVP_MD *md;
	unsigned len = 0;

	if (cert == NULL || X509_get_signature_info(cert, &digest, NULL, NULL, NULL) != 1 || digest == NID_undef)
		return 0;
	/* RFC 5929, section 4.1: the hash of the certificate's signature, and SHA-256 in the place of MD5 and SHA-1. */
	md = digest == NID_md5 || digest == NID_sha1 ? EVP_sha256() : EVP_get_digestbynid(digest);
	return md != NULL && X509_digest(cert, md, ret, &len) == 1 ? len : 0;
}

void sql_tls_free(struct session *s)
{
	struct sql_tls *t = s->tls;

	leave_turn(s);
	if (t == NULL)
		return;
	SSL_free(t->ssl);
	buf_done(&t->early);
	free(t);
	s->tls = NULL;
}

/* --- the server --- */

struct tls_server *tls_server_new(struct frontend *f)
{
	struct tls_server *v = mem_alloc(sizeof(*v));

	sql_cert_init(&v->cert, f->config);
	TAILQ_INIT(&v->waiting);
	uv_idle_init(f->loop, &v->turn);
	v->turn.data = v;
	return v;
}

static void closed_cb(uv_handle_t *handle)
{
	struct tls_server *v = handle->data;

	v->done_cb(v->done_arg);
	free(v);
}

void tls_server_close(struct tls_server *v, void (*done_cb)(void *arg), void *arg)
{
	struct session *s;

	while ((s = TAILQ_FIRST(&v->waiting)) != NULL) {
		TAILQ_REMOVE(&v->waiting, s, turn_link);
		s->is_in_turn = false;
	}
	sql_cert_done(&v->cert);
	v->done_cb = done_cb;
	v->done_arg = arg;
	uv_close((uv_handle_t *)&v->turn, closed_cb);
}

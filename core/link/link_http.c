/* The HTTP side of the port: a request is collected, handed to the owner and answered whenever the owner likes. */
#include "core/link/link_internal.h"

#include "core/base/try.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ARG_MAX_BYTES 512
#define HEAD_MAX      2048          /* of an answer */
#define SWALLOW_MAX   (1024 * 1024) /* of a body that is too large, so that the client gets to read the answer */
#define REPLY_SECS    20            /* to take an answer */

/* libwebsockets' room per connection. */
struct http_session {
	struct http_request *request;
};

_Static_assert(sizeof(struct http_session) == LINK_HTTP_SESSION_SIZE, "the size given to libwebsockets");

/* The connection needs its request no more: freed, unless the owner still has to answer. */
static void detach_request(struct http_session *s)
{
	struct http_request *r = s->request;

	s->request = NULL;
	if (r == NULL)
		return;
	r->wsi = NULL;
	if (!r->is_with_owner)
		request_free(r);
}

static void set_reply(struct http_request *r, int status, const char *content_type, const char *body)
{
	r->is_answered = true;
	r->status = status;
	r->content_type = mem_strdup(content_type != NULL ? content_type : "text/plain");
	r->reply = mem_strdup(body != NULL ? body : "");
	lws_set_timeout(r->wsi, PENDING_TIMEOUT_HTTP_CONTENT, REPLY_SECS);
	lws_callback_on_writable(r->wsi);
}

void http_reply(struct http_request *r, int status, const char *content_type, const char *body)
{
	r->is_with_owner = false;
	if (r->hub->h.answered != NULL)
		r->hub->h.answered(r->hub->h.arg, r, status, body != NULL ? body : "");
	if (r->wsi == NULL) {
		if (r->answer != NULL)
			r->answer(r->answer_arg, status, content_type, body != NULL ? body : "");
		request_free(r);
		return;
	}
	set_reply(r, status, content_type, body);
}

static void dispatch(struct http_request *r)
{
	struct link_hub *l = r->hub;

	if (l->is_stopping)
		return;
	if (r->is_too_large) {
		set_reply(r, 413, "application/json",
		          "{\"version\":1,\"error\":\"invalid\",\"message\":\"the body is larger than 64 KiB\"}");
		return;
	}
	if (r->method == NULL) {
		set_reply(r, 405, "application/json",
		          "{\"version\":1,\"error\":\"invalid\",\"message\":\"use GET, HEAD, OPTIONS or POST\"}");
		return;
	}
	/* The owner's own deadlines count while it has the request. */
	lws_set_timeout(r->wsi, NO_PENDING_TIMEOUT, 0);
	r->is_with_owner = true;
	l->h.http(l->h.arg, r);
}

static const char *read_method(struct lws *wsi)
{
	if (lws_hdr_total_length(wsi, WSI_TOKEN_GET_URI) > 0)
		return "GET";
	if (lws_hdr_total_length(wsi, WSI_TOKEN_POST_URI) > 0)
		return "POST";
	if (lws_hdr_total_length(wsi, WSI_TOKEN_HEAD_URI) > 0)
		return "HEAD";
	if (lws_hdr_total_length(wsi, WSI_TOKEN_OPTIONS_URI) > 0)
		return "OPTIONS";
	return NULL;
}

/* One that libwebsockets has no number for; name: in lower case, with its colon. "" when it is missing or too long. */
static void read_header(struct lws *wsi, const char *name, char *ret, size_t size)
{
	int name_len = (int)strlen(name), len = lws_hdr_custom_length(wsi, name, name_len);

	if (len <= 0 || (size_t)len >= size || lws_hdr_custom_copy(wsi, ret, (int)size, name, name_len) < 0)
		ret[0] = '\0';
}

static void read_headers(struct http_request *r)
{
	static const char scheme[] = "Bearer ";
	char text[HTTP_BEARER_SIZE + sizeof scheme] = "";

	read_header(r->wsi, "x-request-id:", text, sizeof text);
	request_set_id(r, text);
	read_header(r->wsi, "traceparent:", r->trace, sizeof r->trace);
	if (lws_hdr_copy(r->wsi, r->version, sizeof r->version, WSI_TOKEN_HTTP_IF_NONE_MATCH) < 0)
		r->version[0] = '\0';
	if (lws_hdr_copy(r->wsi, text, sizeof text, WSI_TOKEN_HTTP_AUTHORIZATION) > 0 &&
	    strncmp(text, scheme, sizeof scheme - 1) == 0)
		str_copy(r->bearer, sizeof r->bearer, text + sizeof scheme - 1);
	explicit_bzero(text, sizeof text);
}

/* False if they do not all fit. Dropping one would answer another question than the client has asked. */
[[nodiscard]] static bool read_args(struct http_request *r)
{
	char arg[ARG_MAX_BYTES];
	int i;

	for (i = 0; lws_hdr_copy_fragment(r->wsi, arg, sizeof arg, WSI_TOKEN_HTTP_URI_ARGS, i) >= 0; i++) {
		if (i == HTTP_ARGS_MAX)
			return false;
		r->args[r->args_count++] = mem_strdup(arg);
	}
	return lws_hdr_fragment_length(r->wsi, WSI_TOKEN_HTTP_URI_ARGS, i) == 0;
}

/* The length of the body that will follow; -1 when it comes in a way that is not understood. */
static long long read_body_length(struct lws *wsi)
{
	char text[24] = "";

	if (lws_hdr_total_length(wsi, WSI_TOKEN_HTTP_TRANSFER_ENCODING) > 0)
		return -1;
	if (lws_hdr_copy(wsi, text, sizeof text, WSI_TOKEN_HTTP_CONTENT_LENGTH) <= 0)
		return 0;
	return strspn(text, "0123456789") == strlen(text) ? strtoll(text, NULL, 10) : -1;
}

static void set_sender(struct http_request *r, struct conn *c)
{
	guest_identify(c);
	c->deadline_ms = 0; /* from now on libwebsockets' time limits count */
	str_copy(r->from, sizeof r->from, c->from);
	/* A browser shows its certificate for every page that asks; a token is known only to the page that it was given to. */
	if (guest_is_foreign(r->wsi)) {
		str_copy(r->why, sizeof r->why, "cross-site request: the client certificate is ignored");
		return;
	}
	r->who = c->who;
	r->credential = c->credential;
	str_copy(r->name, sizeof r->name, c->name);
	if (c->who == HTTP_NOBODY)
		str_copy(r->why, sizeof r->why, c->why);
}

static uint64_t count_tls_bytes(struct lws *wsi)
{
	const SSL *ssl = lws_get_ssl(wsi);

	return ssl != NULL ? BIO_number_read(SSL_get_rbio(ssl)) : 0;
}

/* libwebsockets 4.1 can only measure the headers that it knows by name. The bytes read through TLS cover the others, but also
 * the handshake and up to one record (16 KiB) of the body. */
static bool are_headers_too_large(const struct conn *c, struct lws *wsi)
{
	int known_bytes = 0;

	for (int token = 0; token < WSI_TOKEN_COUNT; token++)
		known_bytes += lws_hdr_total_length(wsi, (enum lws_token_indexes)token);
	return known_bytes > HTTP_HEADER_BYTES_MAX || count_tls_bytes(wsi) - c->answered_bytes > HTTP_HEADER_BYTES_MAX;
}

static int start_request(struct link_hub *l, struct lws *wsi, struct http_session *s, const char *path)
{
	struct conn *c = conn_of(wsi);
	struct http_request *r;
	long long length = read_body_length(wsi);

	if (c == NULL || c->is_dropped)
		return -1;
	detach_request(s);
	s->request = r = request_new(l);
	r->wsi = wsi;
	set_sender(r, c);
	r->method = read_method(wsi);
	str_copy(r->path, sizeof r->path, path);
	read_headers(r);
	if (are_headers_too_large(c, wsi)) {
		r->must_close = true;
		set_reply(r, 431, "application/json",
		          "{\"version\":1,\"error\":\"invalid\",\"message\":\"the headers are too large\"}");
		return 0;
	}
	if (strlen(path) >= sizeof r->path || !read_args(r)) {
		r->must_close = true;
		set_reply(r, 414, "application/json",
		          "{\"version\":1,\"error\":\"invalid\",\"message\":\"the URL is too long: use at most 16 query "
		          "arguments of 511 bytes each, and a path of 1023 bytes\"}");
		return 0;
	}
	r->is_too_large = length > HTTP_BODY_MAX;
	r->must_close = length < 0 || length > SWALLOW_MAX;
	if (length < 0)
		set_reply(r, 411, "application/json",
		          "{\"version\":1,\"error\":\"invalid\",\"message\":\"send the body with Content-Length\"}");
	else if (length == 0 || r->must_close)
		dispatch(r);
	return 0;
}

static int add_header(const struct http_request *r, const char *name, const char *value, unsigned char **p, unsigned char *end)
{
	return lws_add_http_header_by_name(r->wsi, (const unsigned char *)name, (const unsigned char *)value,
	                                   (int)strlen(value), p, end);
}

static int add_headers(const struct http_request *r, size_t len, unsigned char **p, unsigned char *end)
{
	unsigned i;

	if (lws_add_http_common_headers(r->wsi, (unsigned)r->status, r->content_type, len, p, end) != 0 ||
	    add_header(r, "x-request-id:", r->id, p, end) != 0)
		return -1;
	if (r->must_close && add_header(r, "connection:", "close", p, end) != 0)
		return -1;
	for (i = 0; i < r->headers_count; i++)
		if (add_header(r, r->headers[i].name, r->headers[i].value, p, end) != 0)
			return -1;
	return 0;
}

static bool has_body(const struct http_request *r)
{
	return r->method == NULL || (strcmp(r->method, "HEAD") != 0 && strcmp(r->method, "OPTIONS") != 0);
}

static int write_head(const struct http_request *r, size_t len)
{
	AUTO(free_local) unsigned char *head = mem_alloc(LWS_PRE + HEAD_MAX);
	unsigned char *p = head + LWS_PRE, *end = p + HEAD_MAX;

	if (add_headers(r, len, &p, end) != 0)
		return -1;
	return lws_finalize_write_http_header(r->wsi, head + LWS_PRE, &p, end);
}

static int write_body(const struct http_request *r, size_t len)
{
	unsigned char *body = mem_alloc(LWS_PRE + len);
	int n;

	memcpy(body + LWS_PRE, r->reply, len);
	n = lws_write(r->wsi, body + LWS_PRE, len, LWS_WRITE_HTTP_FINAL);
	free(body);
	return n < 0 ? -1 : 0;
}

/* libwebsockets allows one write for each callback, so the body waits for the next one. */
static int write_reply(struct lws *wsi, struct http_session *s)
{
	struct http_request *r = s->request;
	size_t len = strlen(r->reply);
	struct conn *c = conn_of(wsi);
	bool must_close = r->must_close;
	int rc;

	if (r->method != NULL && strcmp(r->method, "OPTIONS") == 0)
		len = 0;
	if (r->is_head_sent) {
		rc = write_body(r, len);
	} else {
		rc = write_head(r, len);
		r->is_head_sent = true;
		if (rc == 0 && len > 0 && has_body(r)) {
			lws_callback_on_writable(wsi);
			return 0;
		}
	}
	detach_request(s);
	if (rc != 0 || must_close)
		return -1;
	if (c != NULL)
		c->answered_bytes = count_tls_bytes(wsi);
	return lws_http_transaction_completed(wsi) != 0 ? -1 : 0;
}

static int add_body(struct http_request *r, const void *in, size_t len)
{
	if (r == NULL || r->is_answered || r->is_with_owner)
		return 0;
	if (r->body.len + len > HTTP_BODY_MAX)
		r->is_too_large = true;
	if (!r->is_too_large)
		buf_add(&r->body, in, len);
	return 0;
}

int link_http_callback(struct lws *wsi, enum lws_callback_reasons reason, void *user, void *in, size_t len)
{
	struct link_hub *l = lws_context_user(lws_get_context(wsi));
	struct http_session *s = user;

	switch (reason) {
	case LWS_CALLBACK_WSI_DESTROY: /* comes here for every wsi of the context, links included */
		link_wsi_gone(wsi);
		return 0;
	case LWS_CALLBACK_OPENSSL_LOAD_EXTRA_SERVER_VERIFY_CERTS:
		return link_tls_server_context(l, user);
	case LWS_CALLBACK_HTTP_CONFIRM_UPGRADE:
		return strcmp(in, "websocket") == 0 ? 0 : -1;
	case LWS_CALLBACK_FILTER_PROTOCOL_CONNECTION: /* a WebSocket without our subprotocol */
		return -1;
	case LWS_CALLBACK_HTTP:
		return l->is_stopping ? -1 : start_request(l, wsi, s, in);
	case LWS_CALLBACK_HTTP_BODY:
		return add_body(s->request, in, len);
	case LWS_CALLBACK_HTTP_BODY_COMPLETION:
		if (s->request != NULL && !s->request->is_answered && !s->request->is_with_owner)
			dispatch(s->request);
		return 0;
	case LWS_CALLBACK_HTTP_WRITEABLE:
		return s->request != NULL && s->request->is_answered ? write_reply(wsi, s) : 0;
	case LWS_CALLBACK_CLOSED_HTTP:
	case LWS_CALLBACK_HTTP_DROP_PROTOCOL:
		if (s != NULL)
			detach_request(s);
		return 0;
	default:
		return 0;
	}
}

void link_http_stop(struct link_hub *l)
{
	struct http_request *r, *next;

	/* A connection that is still open frees its request when libwebsockets ends it, soon. */
	for (r = l->requests; r != NULL; r = next) {
		next = r->next;
		r->is_with_owner = false;
		if (r->wsi == NULL)
			request_free(r);
	}
}

bool link_http_is_busy(const struct link_hub *l, const struct lws *wsi)
{
	const struct http_request *r;

	for (r = l->requests; r != NULL; r = r->next)
		if (r->wsi == wsi && r->is_with_owner)
			return true;
	return false;
}

/* Frames. On a new link each side first sends {"node":NAME,"hello":OBJECT}; to the other's it answers {"welcome":true} or
 * {"refused":REASON}. The link is up for a side that has said and heard welcome, so neither ever sees it up and refused.
 *
 * Frames that wait together travel as one WebSocket message, with a SEPARATOR between them: with hundreds of groups there are
 * hundreds a second, and each message costs both sides more than what is in it. A hello says "bundles" when its node can take
 * them apart; older builds do not. */
#include "core/link/link_internal.h"

#include "core/base/clock.h"
#include "core/base/try.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define BUNDLE_MAX (64 * 1024) /* bytes of several frames */
#define PING_MS    5000
#define SEPARATOR  '\x1e'      /* of RFC 7464: no JSON text has it */

char *frame_hello(const struct link_hub *l)
{
	struct buf b = {0};

	buf_printf(&b, "{\"node\":\"%s\",\"hello\":%s,\"bundles\":true}", l->config->node, l->hello);
	return b.data;
}

char *frame_welcome(void)
{
	return mem_strdup("{\"welcome\":true}");
}

char *frame_refused(const char *reason)
{
	AUTO(free_local) char *utf8 = str_utf8(reason); /* a reason may quote what came from outside, and be cut */
	json_auto_t *o = json_pack("{s:s}", "refused", utf8[0] != '\0' ? utf8 : "unknown reason");
	char *text = json_dumps(o, JSON_COMPACT);

	if (text == NULL)
		abort(); /* no memory */
	return text;
}

enum frame_kind frame_parse(const char *text, size_t len, struct greeting *ret)
{
	json_auto_t *o = json_loadb(text, len, 0, NULL);
	const char *name = json_string_value(json_object_get(o, "node"));
	const char *refused = json_string_value(json_object_get(o, "refused"));
	json_t *hello = json_object_get(o, "hello");
	enum frame_kind kind = FRAME_OTHER;

	if (refused != NULL) {
		ret->text = mem_strdup(refused);
		kind = FRAME_REFUSED;
	} else if (json_is_true(json_object_get(o, "welcome"))) {
		kind = FRAME_WELCOME;
	} else if (name != NULL && str_is_name(name) && json_is_object(hello)) {
		str_copy(ret->name, sizeof ret->name, name);
		ret->text = json_dumps(hello, JSON_COMPACT);
		ret->takes_bundles = json_is_true(json_object_get(o, "bundles"));
		kind = ret->text != NULL ? FRAME_HELLO : FRAME_OTHER;
	}
	return kind;
}

void conn_queue(struct conn *c, const char *json, size_t len)
{
	struct frame *f = mem_alloc(sizeof *f);

	f->data = mem_alloc(LWS_PRE + len);
	f->len = len;
	memcpy(f->data + LWS_PRE, json, len);
	if (c->last != NULL)
		c->last->next = f;
	else
		c->first = f;
	c->last = f;
	c->queued_bytes += len;
	if (c->is_open)
		lws_callback_on_writable(c->wsi);
}

char *frame_next(char **at, char *end, size_t *ret_len)
{
	char *frame = *at, *stop;

	if (frame > end)
		return NULL;
	stop = memchr(frame, SEPARATOR, (size_t)(end - frame));
	if (stop == NULL)
		stop = end;
	else
		*stop = '\0';
	*ret_len = (size_t)(stop - frame);
	*at = stop + 1;
	return frame;
}

static struct frame *take_first(struct conn *c)
{
	struct frame *f = c->first;

	c->first = f->next;
	if (c->first == NULL)
		c->last = NULL;
	c->queued_bytes -= f->len;
	return f;
}

static void frame_free(struct frame *f)
{
	free(f->data);
	free(f);
}

/* Bytes of the frames that may go together with the first one, separators included. */
static size_t bundle_size(const struct conn *c)
{
	const struct frame *f = c->first;
	size_t size = f->len;

	while (c->takes_bundles && f->next != NULL && size + 1 + f->next->len <= BUNDLE_MAX) {
		f = f->next;
		size += 1 + f->len;
	}
	return size;
}

/* What is written next: the first frame, or a bundle. */
static struct frame *take_message(struct conn *c)
{
	size_t size = bundle_size(c);
	struct frame *message = take_first(c), *f;

	if (size == message->len)
		return message;
	message->data = mem_resize(message->data, LWS_PRE + size);
	while (message->len < size) {
		f = take_first(c);
		message->data[LWS_PRE + message->len] = SEPARATOR;
		memcpy(message->data + LWS_PRE + message->len + 1, f->data + LWS_PRE, f->len);
		message->len += 1 + f->len;
		frame_free(f);
	}
	return message;
}

static int write_one(struct conn *c)
{
	struct frame *f = take_message(c);
	int n = lws_write(c->wsi, (unsigned char *)f->data + LWS_PRE, f->len, LWS_WRITE_TEXT);

	frame_free(f);
	return n < 0 ? -1 : 0;
}

static bool is_ping_due(const struct conn *c)
{
	return c->peer != NULL && c->peer->up == c &&
	       (c->ping_ns == 0 || clock_now_ns() - c->ping_ns >= PING_MS * CLOCK_NS_PER_MS);
}

/* A WebSocket ping, which every version answers. TCP's own estimate is of no use here: it includes delayed ACKs. */
static int write_ping(struct conn *c)
{
	unsigned char payload[LWS_PRE + sizeof c->ping_ns];

	c->ping_ns = clock_now_ns();
	memcpy(payload + LWS_PRE, &c->ping_ns, sizeof c->ping_ns);
	return lws_write(c->wsi, payload + LWS_PRE, sizeof c->ping_ns, LWS_WRITE_PING) < 0 ? -1 : 0;
}

void conn_pong(struct conn *c, const void *payload, size_t len)
{
	if (c->ping_ns != 0 && len == sizeof c->ping_ns && memcmp(payload, &c->ping_ns, len) == 0)
		c->round_trip_ns = clock_now_ns() - c->ping_ns;
}

/* libwebsockets allows one write for each callback. */
int conn_write(struct conn *c)
{
	int rc = 0;

	if (c->first != NULL)
		rc = write_one(c);
	else if (is_ping_due(c))
		rc = write_ping(c);
	if (rc == 0 && (c->first != NULL || is_ping_due(c)))
		lws_callback_on_writable(c->wsi);
	return rc;
}

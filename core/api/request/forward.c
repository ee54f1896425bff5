/* A request that only the controller can answer goes to it over the peer link, and its answer comes back the same way:
 * {"t":"api","id":7,"method":"POST","path":"/v1/...","args":["name=value"],"body":"...","from":"10.0.0.9","who":["admin","alice"],
 *  "request":"...","trace":"...","at":1767225600000,
 *  "credential":{"token":"HASH","serial":"...","fingerprint":"...","not_after":1798761600}}
 * {"t":"api-reply","id":7,"status":200,"type":"application/json","body":"..."}; with "again":true nothing was done, and another
 * node is the controller or will be.
 * Only members' links carry them (the hub links with nobody else), and the node that forwards has seen the credential.
 * The controller decides whether it is still valid. The controller itself sends none: it has checked the credential, and its
 * "who" is believed. */
#include "core/api/request/forward.h"

#include "core/api/request/dispatch.h"
#include "core/api/request/lane.h"
#include "core/api/request/postpone.h"
#include "core/base/clock.h"
#include "core/base/downgrade.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/node/node.h"
#include "core/node/old_peers.h"
#include "core/node/pending.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LANE_MAX        64 /* except for followers */
#define GET_MS          45000  /* a long poll takes up to 30 s */
#define POST_MS         175000 /* mha-shell waits 180 s for a switchover */
#define BACKUP_MS       1795000 /* and 1800 s for a backup of the store */
#define RELINK_MS       4000   /* longer than the leader waits for the confirmations of a revocation */
#define REQUEST_MAX     (160 * 1024)
#define LINK_FILLED_MAX (1024 * 1024) /* beyond 2 MiB the link is dropped, and heartbeats need room too */
#define ROOT_FILLED_MAX (1536 * 1024)

/* A request of a peer that we work on as the controller. */
struct foreign {
	char node[33];
	json_int_t id;
	bool is_root;
};

static const char *const who_names[] = {[HTTP_NOBODY] = "nobody",
                                        [HTTP_NODE] = "node",
                                        [HTTP_READER] = "reader",
                                        [HTTP_OPERATOR] = "operator",
                                        [HTTP_ADMIN] = "admin"};

static bool is_link_full(const char *node, const char *json, bool is_root)
{
	return link_queued(this_node->hub, node) + strlen(json) > (is_root ? ROOT_FILLED_MAX : LINK_FILLED_MAX);
}

/* --- the node that forwards --- */

static json_t *error_reply(int status, enum err_code code, const char *text)
{
	json_auto_t *body = json_pack("{s:i,s:s,s:s}", "version", 1, "error", err_name(code), "message", text);
	AUTO(free_local) char *json = json_dumps(body, JSON_COMPACT);
	json_t *o = json_pack("{s:i,s:s,s:s}", "status", status, "type", "application/json", "body", json);

	return o;
}

static void fail(struct http_request *r, int status, enum err_code code, const char *text)
{
	json_auto_t *o = error_reply(status, code, text);

	http_reply(r, status, "application/json", object_text(o, "body"));
}

/* It was sent, and there will be no answer. */
static void give_up(struct http_request *r, const char *what, const char *node)
{
	bool is_post = strcmp(http_method(r), "POST") == 0;
	char text[256];

	snprintf(text, sizeof text, "%s the leader, %s%s", what, node,
	         is_post ? ": the request may have completed or may still be running" : "");
	if (is_post)
		fail(r, 504, ERR_AMBIGUOUS, text);
	else
		fail(r, 503, ERR_UNREACHABLE, text);
}

static void reply_came(struct pending *p, int node, const json_t *o)
{
	const char *type = json_string_value(json_object_get(o, "type")), *body = json_string_value(json_object_get(o, "body"));
	json_int_t status = object_number(o, "status");

	if (status < 100 || status > 599 || type == NULL || body == NULL) {
		log_warn("peer", "invalid response from %s", node_name(node));
		return;
	}

	struct http_request *r = pending_cancel(p);

	if (!json_is_true(json_object_get(o, "again")) || !postpone(r))
		http_reply(r, (int)status, type, body);
}

static void timed_out(const struct pending *p, enum pending_outcome)
{
	give_up(p->arg, "timed out waiting for", node_name(__builtin_ctz(p->asked)));
}

/* A request of ours that another node works on. arg is its struct http_request. */
static const struct pending_kind forwarded = {.reply = "api-reply", .on_reply = reply_came, .on_end = timed_out};

static char *encode(const struct http_copy *h, uint64_t id)
{
	const struct credential *c = &h->credential;
	json_t *args = json_array();
	char *text;
	unsigned i;

	for (i = 0; i < h->args_count; i++)
		json_array_append_new(args, json_string(h->args[i]));

	json_auto_t *o = json_pack("{s:s,s:I,s:s,s:s,s:o,s:s,s:s,s:[s,s],s:s,s:s,s:I}", "t", "api", "id", (json_int_t)id,
	                           "method", h->method, "path", h->path, "args", args, "body", h->body, "from", h->from, "who",
	                           who_names[h->who], h->name, "request", h->id, "trace", h->trace, "at", (json_int_t)h->at_ms);

	if (!node_is_controller()) /* which has authorized what it passes on */
		json_object_set_new(o, "credential",
		                    json_pack("{s:s,s:s,s:s,s:I}", "token", c->token, "serial", c->serial, "fingerprint",
		                              c->fingerprint, "not_after", (json_int_t)c->not_after_s));
	text = o != NULL ? json_dumps(o, JSON_COMPACT) : NULL; /* NULL: not UTF-8 */
	return text;
}

static bool is_lane_full(enum lane lane)
{
	const struct pending *p;
	unsigned count = 0;

	PENDING_FOREACH(p, &forwarded)
		count += lane_of(p->arg) == lane;
	return count >= (lane == LANE_FOLLOWER ? LANE_FOLLOWERS_MAX : LANE_MAX);
}

static int64_t limit_ms(const struct http_request *r)
{
	if (strcmp(http_path(r), "/v1/store/backup") == 0)
		return BACKUP_MS;
	return strcmp(http_method(r), "POST") == 0 ? POST_MS : GET_MS;
}

void forward_request(struct http_request *r, int node)
{
	const char *peer = node_name(node);
	struct http_copy h;
	char text[256];

	if (is_lane_full(lane_of(r))) {
		fail(r, 503, ERR_REFUSED, "too many requests are waiting for the leader: try again");
		return;
	}
	if (old_peers_is_ignored(node)) {
		snprintf(text, sizeof text, OLD_PEER_TEXT, peer);
		fail(r, 503, ERR_UNREACHABLE, text);
		return;
	}
	http_describe(r, &h);

	/* Not by pending_ask: the client is told why a frame cannot be sent. */
	struct pending *p = pending_begin(&forwarded, r, clock_now_ms() + limit_ms(r));
	AUTO(free_local) char *json = encode(&h, p->id);

	if (json == NULL) {
		fail(pending_cancel(p), 400, ERR_INVAL, "the request is not valid UTF-8");
	} else if (strlen(json) > REQUEST_MAX) {
		fail(pending_cancel(p), 413, ERR_INVAL, "the request is too large");
	} else if (is_link_full(peer, json, http_is_root(r))) {
		fail(pending_cancel(p), 503, ERR_UNREACHABLE, "the connection to the leader is busy: try again");
	} else if (link_send(this_node->hub, peer, json, strlen(json))) {
		p->asked = node_bit(node);
	} else if (!postpone(pending_cancel(p))) {
		snprintf(text, sizeof text, "not connected to the leader, %s", peer);
		fail(r, 503, ERR_UNREACHABLE, text);
	}
}

void forward_link_down(int node)
{
	struct pending *p;

	PENDING_FOREACH(p, &forwarded) {
		if ((p->asked & node_bit(node)) == 0)
			continue;
		/* Revoking a replaced certificate closes the links that were opened with it. The response uses the next one. */
		if (strcmp(http_path(p->arg), "/v1/certs/revoke") == 0)
			p->deadline_ms = clock_now_ms() + RELINK_MS;
		else
			give_up(pending_cancel(p), "lost the connection to", node_name(node));
	}
}

/* --- the controller --- */

/* Takes o. Returns NULL if o is NULL. */
static char *encode_reply(json_int_t id, json_t *o)
{
	char *json;

	json_object_set_new(o, "t", json_string("api-reply"));
	json_object_set_new(o, "id", json_integer(id));
	json = json_dumps(o, JSON_COMPACT);
	json_decref(o);
	return json;
}

static void send_reply(const char *node, json_int_t id, json_t *o)
{
	AUTO(free_local) char *json = encode_reply(id, o);

	/* A link that is down has told the other side all it will hear. */
	if (json != NULL)
		(void)link_send(this_node->hub, node, json, strlen(json));
}

static void answered(void *arg, int status, const char *content_type, const char *body)
{
	struct foreign *x = arg;
	AUTO(free_local)
	char *json = encode_reply(x->id, json_pack("{s:i,s:s,s:s}", "status", status, "type", content_type, "body", body));
	json_t *error = NULL;

	if (json == NULL)
		error = error_reply(500, ERR_IO, "the response is not valid UTF-8");
	else if (strlen(json) > LINK_FRAME_MAX)
		error = error_reply(500, ERR_IO,
		                    "the response exceeds 1 MiB: request less (limit=...), or connect to the leader directly");
	else if (is_link_full(x->node, json, x->is_root))
		error = error_reply(504, ERR_AMBIGUOUS,
		                    "the connection to the leader is busy: the request completed, but its response could not "
		                    "be sent");
	if (error != NULL)
		send_reply(x->node, x->id, error);
	else
		(void)link_send(this_node->hub, x->node, json, strlen(json));
	free(x);
}

static void decode_credential(const json_t *o, struct credential *ret)
{
	str_copy(ret->token, sizeof ret->token, object_text(o, "token"));
	str_copy(ret->serial, sizeof ret->serial, object_text(o, "serial"));
	str_copy(ret->fingerprint, sizeof ret->fingerprint, object_text(o, "fingerprint"));
	ret->not_after_s = object_number(o, "not_after");
}

static bool decode(const json_t *o, struct http_copy *ret)
{
	const json_t *args = json_object_get(o, "args"), *who = json_object_get(o, "who"), *arg;
	const char *kind = json_string_value(json_array_get(who, 0));
	size_t i;

	memset(ret, 0, sizeof *ret);
	ret->method = json_string_value(json_object_get(o, "method"));
	ret->path = json_string_value(json_object_get(o, "path"));
	ret->body = json_string_value(json_object_get(o, "body"));
	ret->from = json_string_value(json_object_get(o, "from"));
	ret->name = json_string_value(json_array_get(who, 1));
	ret->id = json_string_value(json_object_get(o, "request"));
	ret->trace = json_string_value(json_object_get(o, "trace"));
	ret->at_ms = object_number(o, "at");
	decode_credential(json_object_get(o, "credential"), &ret->credential);
	json_array_foreach(args, i, arg) if (json_is_string(arg) && ret->args_count < HTTP_ARGS_MAX)
	        ret->args[ret->args_count++] = json_string_value(arg);
	while (kind != NULL && ret->who < HTTP_ADMIN && strcmp(kind, who_names[ret->who]) != 0)
		ret->who++;
	return ret->method != NULL && ret->path != NULL && ret->body != NULL && ret->from != NULL && ret->name != NULL &&
	       kind != NULL && strcmp(kind, who_names[ret->who]) == 0;
}

void forward_frame(int node, const char *, const json_t *o)
{
	const char *peer = node_name(node);
	json_int_t id = object_number(o, "id");
	struct http_request *r;
	struct http_copy h;
	struct foreign *x;
	char text[128];
	json_t *no;

	if (!decode(o, &h) || id <= 0) {
		log_warn("peer", "%s forwarded an invalid request", peer);
		return;
	}
	/* It is never passed on a second time: no request goes in circles. */
	if (!this_node->member.is_member || (!node_has_generation() && !dispatcher.is_ours(h.method, h.path))) {
		snprintf(text, sizeof text, "%s is not the leader: an election is in progress", this_node->config->node);
		no = error_reply(503, ERR_NOQUORUM, text);
		json_object_set_new(no, "again", json_true());
		send_reply(peer, id, no);
		return;
	}
	x = mem_alloc(sizeof *x);
	x->id = id;
	str_copy(x->node, sizeof x->node, peer);
	r = http_request_new(this_node->hub, &h, answered, x);
	if (r == NULL) {
		answered(x, 405, "application/json",
		         "{\"version\":1,\"error\":\"invalid\",\"message\":\"use GET, HEAD, OPTIONS or POST\"}");
		return;
	}
	x->is_root = http_is_root(r);
	dispatcher.serve(r);
}

void forward_refuse_old(int node, const json_t *o)
{
	char text[256];

	if (strcmp(object_text(o, "t"), "api") != 0)
		return;
	snprintf(text, sizeof text, OLD_PEER_TEXT, node_name(node));
	send_reply(node_name(node), object_number(o, "id"), error_reply(503, ERR_UNREACHABLE, text));
}

#include "core/api/request/known.h"

#include "core/api/request/postpone.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/crypto/digest.h"
#include "core/crypto/tls.h"
#include "core/crypto/trust_files.h"
#include "core/link/message.h"
#include "core/node/heartbeats.h"
#include "core/node/node.h"
#include "core/node/outbox.h"
#include "core/records/policy_rows.h"
#include "core/records/records.h"
#include "core/trust/trust.h"

#include <assert.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define FRESH_MS       5000
#define UNKNOWN_MS     1000 /* for a token that may be new */
#define PATIENCE_MS    1000 /* then the request is answered with what there is */
#define READ_MS        5000
#define SAVE_RETRY_MS  5000
#define LIST_MAX_BYTES (LINK_FRAME_MAX / 2)

struct response {
	struct http_request *http;
	json_t *body;
};

static struct {
	json_t *tags, *access; /* as read_sql gives them; NULL: not known yet */
	int source;            /* the leader that has read the access list, or NODE_NONE */
	uint64_t generation;   /* of the last such leader */
	node_set sent_to;
	json_t *saved; /* the access list on disk, apart from its version; NULL: none */
	int64_t save_retry_ms;
	unsigned changes, asked_changes; /* calls of known_forget: so far, and before the running read */
	uint64_t asked_generation;       /* 0: that read is of the local copy */
	int64_t read_ms;
	bool is_asking;
	void (*next)(struct http_request *r);
} known = {.source = NODE_NONE};

static const char read_sql[] =
        "SELECT json_object('access', json_object('version', (SELECT max(id) FROM event), "
        "'tokens', (SELECT json_group_object(hash, json_object('name', name, 'role', role, 'expires', expires_at)) "
        "FROM secret_token), "
        "'admins', (SELECT json_group_object(serial, " TRUST_FINGERPRINT_SQL ") "
        "FROM certificate WHERE kind = 'admin' AND revoked_at = 0)), "
        "'tags', (SELECT json_group_object(name, value) FROM policy WHERE name GLOB 'instance:*'))";

bool known_is_current(void)
{
	if (node_has_generation())
		return known.source == this_node->self && known.generation == this_node->generation;
	return known.source != NODE_NONE && known.source == heartbeats_controller();
}

int64_t known_version(void)
{
	return object_number(known.access, "version");
}

static void replace(json_t **kept, json_t *value)
{
	json_decref(*kept);
	*kept = json_incref(value);
}

void known_load(void)
{
	json_auto_t *file = NULL;
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/tls/" TRUST_ACCESS, this_node->config->state_dir);
	file = json_load_file(path, 0, NULL);
	if (strcmp(object_text(file, "uuid"), this_node->member.uuid) != 0)
		return;
	replace(&known.saved, json_object_get(file, "access"));
	replace(&known.access, known.saved);
}

static bool is_saved(const char *key)
{
	return json_equal(json_object_get(known.access, key), json_object_get(known.saved, key));
}

/* A store that starts without a quorum can lack its last commits, and so lack new tokens and still have dropped ones.
 * A new version alone is not saved, so that a failover does not wait for the disk. */
static void save_access(void)
{
	struct err e = ERR_INIT;

	if (known.saved == known.access || !known_is_current() || !this_node->member.is_member ||
	    tls_is_off(this_node->config) || clock_now_ms() < known.save_retry_ms)
		return;
	if (!is_saved("tokens") || !is_saved("admins")) {
		json_auto_t *file = json_pack("{s:s,s:O}", "uuid", this_node->member.uuid, "access", known.access);
		AUTO(free_local) char *text = json_dumps(file, JSON_COMPACT);

		if (trust_files_save(this_node->config, TRUST_ACCESS, text, &e) != ERR_OK) {
			if (known.save_retry_ms == 0)
				log_warn("api", "could not save the access list: %s -> retrying", e.text);
			known.save_retry_ms = clock_now_ms() + SAVE_RETRY_MS;
			return;
		}
	}
	known.save_retry_ms = 0;
	replace(&known.saved, known.access);
}

static void send_access(void)
{
	if (!node_is_controller() || !known_is_current())
		return;
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		json_t *frame;

		if ((known.sent_to & node_bit(node)) != 0 || !link_is_up(this_node->hub, node_name(node)))
			continue;
		known.sent_to |= node_bit(node);
		frame = json_pack("{s:s,s:I}", "t", "api-access", "generation", (json_int_t)known.generation);
		if (json_dumpb(known.access, NULL, 0, JSON_COMPACT) <= LIST_MAX_BYTES)
			json_object_set(frame, "access", known.access);
		outbox_send_object(node, frame);
	}
}

void known_frame(int node, const char *type, const json_t *o)
{
	uint64_t generation = (uint64_t)object_number(o, "generation");
	json_t *access = json_object_get(o, "access");

	(void)type;
	if (generation < known.generation)
		return;
	known.generation = generation;
	known.source = NODE_NONE;
	if (access == NULL)
		return; /* too large: the local copy of the store has to do */
	known.source = node;
	replace(&known.access, access);
	save_access();
}

void known_link_down(int node)
{
	known.sent_to &= ~node_bit(node);
	if (known.source == node)
		known.source = NODE_NONE;
}

static void take_access(json_t *access)
{
	if (node_has_generation() && known.asked_generation == this_node->generation) {
		if (!known_is_current() || !json_equal(access, known.access))
			known.sent_to = 0;
		known.source = this_node->self;
		known.generation = this_node->generation;
		replace(&known.access, access);
		send_access();
	} else if (!known_is_current() && (known.access == NULL || object_number(access, "version") > known_version())) {
		replace(&known.access, access);
	}
}

static void send_response(const struct pending *p, enum pending_outcome)
{
	struct response *held = p->arg;

	api_json(held->http, 200, held->body);
	free(held);
}

static void serve_request(const struct pending *p, enum pending_outcome)
{
	known.next(p->arg);
}

/* Both wait for the running read. */
static const struct pending_kind responses = {.on_end = send_response}, requests = {.on_end = serve_request};

void known_respond(struct http_request *r, json_t *response)
{
	struct response *held = mem_alloc(sizeof *held);

	assert(known.is_asking);
	*held = (struct response){r, response};
	pending_begin(&responses, held, PENDING_FOREVER);
}

static void ask(void);

static void read_cb(void *arg, const struct store_answer *got)
{
	json_auto_t *all = records_value(got);

	(void)arg;
	known.is_asking = false;
	if (known.asked_changes != known.changes) {
		ask();
		return;
	}
	if (all != NULL) {
		replace(&known.tags, json_object_get(all, "tags"));
		take_access(json_object_get(all, "access"));
	} else {
		log_debug("api", "could not read the access list and tags, using cached values: %s %s", got->sqlstate,
		          got->message);
	}
	known.read_ms = clock_now_ms();
	pending_end_all(&responses, PENDING_READY);
	pending_end_all(&requests, PENDING_READY);
}

/* The controller sees what was committed last; others go by the copy of their own node, which needs no leader. */
static void ask(void)
{
	if (known.is_asking)
		return;
	known.is_asking = true;
	known.asked_changes = known.changes;
	known.asked_generation = node_has_generation() ? this_node->generation : 0;
	if (known.asked_generation != 0)
		records_look(read_sql, READ_MS, read_cb, NULL);
	else
		records_look_local(read_sql, read_cb, NULL);
}

static bool has_tag_filter(const struct http_request *r)
{
	struct http_copy h;
	unsigned i;

	http_describe(r, &h);
	for (i = 0; i < h.args_count; i++)
		if (strncmp(h.args[i], "tag_", 4) == 0)
			return true;
	return false;
}

/* What these answer depends on tags. */
static bool is_about_replicas(const struct http_request *r)
{
	const char *path = http_path(r);

	return strcmp(path, "/replica") == 0 || strcmp(path, "/read-only") == 0 || strcmp(path, "/synchronous") == 0;
}

bool known_lacks_certificate(struct http_request *r)
{
	const struct credential *c = http_credential(r);
	const char *fingerprint = json_string_value(json_object_get(json_object_get(known.access, "admins"), c->serial));

	if (!trust_is_managed() || http_who(r, NULL) != HTTP_ADMIN || c->serial[0] == '\0' || c->token[0] != '\0')
		return false;
	return fingerprint == NULL || (fingerprint[0] != '\0' && strcmp(fingerprint, c->fingerprint) != 0);
}

static bool is_older(int64_t limit_ms)
{
	return known.read_ms == 0 || clock_now_ms() - known.read_ms >= limit_ms;
}

static bool needs_access_list(struct http_request *r)
{
	struct credential c = *http_credential(r);

	if (known_is_current())
		return false;
	if (http_bearer(r)[0] != '\0')
		digest_hex(http_bearer(r), c.token);
	if (known_lacks_certificate(r) || (c.token[0] != '\0' && known_token(c.token, NULL) == HTTP_NOBODY))
		return node_has_generation() || is_older(UNKNOWN_MS);
	return c.token[0] != '\0' && is_older(FRESH_MS);
}

bool known_wait(struct http_request *r, void (*next)(struct http_request *r))
{
	bool needs_tags = is_about_replicas(r) && is_older(FRESH_MS);
	/* A load balancer takes a late answer for a bad one: it is told what was read last, while that is read anew. */
	bool is_waiting = needs_access_list(r) || (needs_tags && (has_tag_filter(r) || known.read_ms == 0));

	if ((!is_waiting && !needs_tags) || !this_node->member.is_member)
		return false;
	if (is_waiting && !request_hold(&requests, r, clock_now_ms() + PATIENCE_MS))
		return false;
	known.next = next;
	ask();
	return is_waiting;
}

void known_tick(void)
{
	if (node_is_controller() && !known_is_current() && is_older(UNKNOWN_MS))
		ask();
	send_access();
	save_access();
}

void known_forget(void)
{
	known.read_ms = 0;
	known.changes++;
	if (known.source == this_node->self)
		known.source = NODE_NONE;
	ask();
}

enum http_who known_token(const char *hash, const char **ret_name)
{
	static const enum http_who roles[] = {HTTP_READER, HTTP_OPERATOR, HTTP_ADMIN};
	static const char *const names[] = {"read", "operate", "admin"};
	const json_t *token;
	int64_t expires_ms;
	int i;

	token = json_object_get(json_object_get(known.access, "tokens"), hash);
	expires_ms = object_number(token, "expires");
	if (token == NULL || (expires_ms != 0 && clock_wall_ms() >= expires_ms))
		return HTTP_NOBODY;
	if (ret_name != NULL)
		*ret_name = object_text(token, "name");
	for (i = 0; i < 3; i++)
		if (strcmp(object_text(token, "role"), names[i]) == 0)
			return roles[i];
	return HTTP_NOBODY;
}

const char *known_tag(const char *group, const char *node, const char *tag)
{
	return object_text(known.tags, policy_name(group, node, tag));
}
